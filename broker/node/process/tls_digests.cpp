#include "broker/node/process/tls_digests.hpp"

#include <fstream>
#include <sstream>
#include <utility>

#include "base/stable_hash.hpp"

namespace dunlin {
namespace {

uint64_t digest_of_files(const proto::Tls& tls) {
  std::ostringstream all;
  const auto add = [&all](const std::string& path) {
    all << std::ifstream(path).rdbuf();
    all.clear();  // a file that is not configured, or empty, sets the failbit
  };
  for (const auto* path : {&tls.certificate(), &tls.key(), &tls.ca(), &tls.crl()}) add(*path);
  for (const auto& host : tls.sni()) {
    add(host.certificate());
    add(host.key());
  }
  return stable_hash(all.str());
}

}  // namespace

std::map<std::string, uint64_t> tls_digests(const proto::Config& c) {
  std::map<std::string, uint64_t> out;
  if (c.cluster().has_tls()) out["cluster.tls"] = digest_of_files(c.cluster().tls());
  for (const auto& l : c.listeners())
    if (l.has_tls()) out["listeners." + l.name() + ".tls"] = digest_of_files(l.tls());
  return out;
}

std::vector<std::string> changed_tls(const std::vector<std::string>& keys, const proto::Config& c,
                                     std::map<std::string, uint64_t>& known) {
  auto now = tls_digests(c);
  std::vector<std::string> out;
  for (const std::string& key : keys)
    if (std::exchange(known[key], now[key]) != now[key]) out.push_back(key);
  return out;
}

}  // namespace dunlin
