// Finds the faults that no single key shows: two rules with one id, a rule without its queue, a
// port that is taken twice, a data directory that cannot be written.
//
// Used by config.cpp, after fill.cpp has checked each key and before anything listens.
//   check({values, origins, tree, wrong, warnings});   // wrong.status() has a line for each fault
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "broker/config/fill.hpp"
#include "broker/config/tree.hpp"
#include "net/transport_options.hpp"
#include "proto/config.pb.h"

namespace dunlin::configuration {

// What every check needs: the values, where each was set, and where faults and warnings go.
struct checker {
  const proto::Config& config;
  const origins& from;
  const node& tree;
  faults& wrong;
  std::vector<std::string>& warnings;

  // Where `key` was set, or else the entry or section that lacks it.
  place where(const std::string& key) const {
    if (const auto it = from.find(key); it != from.end()) return it->second;
    const node* at = &tree;
    place found = tree.where;
    for (size_t begin = 0; begin <= key.size();) {
      const size_t end = std::min(key.find('.', begin), key.size());
      const auto* next = member(*at, std::string_view(key).substr(begin, end - begin));
      if (next == nullptr) break;
      at = next;
      found = next->where;
      begin = end + 1;
    }
    return found;
  }
  // Whether the key is written with nothing behind it.
  bool is_blank(const std::string& section, const std::string& key) const {
    const node* s = member(tree, section);
    const node* value = s ? member(*s, key) : nullptr;
    return value && value->what == node::kind::null;
  }
  bool given(const std::string& key) const { return from.contains(key); }
  void fault(const std::string& key, std::string_view what, std::string_view hint = {}) const {
    wrong.add(where(key), key, what, hint);
  }
  void warn(const std::string& key, const std::string& what) const {
    warnings.push_back(where(key).to_string() + ": " + key + ": " + what);
  }

 private:
  static const node* member(const node& n, std::string_view key) {
    size_t i = 0;
    for (const auto& [name, value] : n.members) {
      if (n.what == node::kind::list ? std::to_string(i) == key : name == key) return &value;
      ++i;
    }
    return nullptr;
  }
};

void check(const checker& k);

// The parts of check(), each in a file of its own.
void check_access(const checker& k);  // access and guard: who may connect
void check_cluster(const checker& k);
void check_connectors(const checker& k);
void check_history(const checker& k);  // and opentelemetry
void check_http(const checker& k);
void check_listeners(const checker& k);  // also the addresses of http and cluster
void check_roles(const checker& k);      // access.roles
void check_rules(const checker& k);
void check_store(const checker& k);
void check_topics(const checker& k);

// Warns of what other brokers would take for a placeholder.
void check_placeholders(const checker& k, const std::string& path, const std::string& text);

// A `rocketmq` section at `path`.
void check_rocketmq(const checker& k, const std::string& path, const proto::Rocketmq& r);
// Loads the files of a client's `tls` section at `path`.
void check_client_tls(const checker& k, const std::string& path, const std::string& ca,
                      const std::string& certificate, const std::string& key);

// Loads the certificates of the `tls` section at `path`.
void check_certificates(const checker& k, const std::string& path, const net::tls_options& o);

// Whether a name is safe in files, URLs and metrics: up to 64 of A-Z a-z 0-9 _ -, among them a
// letter or a digit.
bool good_name(std::string_view s);

inline constexpr std::string_view address_form =
    "write \"127.0.0.1:1883\", \"0.0.0.0:1883\" or \"[::1]:1883\"";

}  // namespace dunlin::configuration
