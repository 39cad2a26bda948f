// How other_nodes recognizes a linked node that is older than 0.9. A node of 0.9 or earlier omits
// Hello.version, so its API is asked. With a database, an older node is normally refused before it
// links, because it omits Hello.process too (seed_probe.cpp, registrations.cpp).
#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>

#include <utility>

#include "broker/peers/other_nodes.hpp"
#include "broker/peers/too_old.hpp"

namespace dunlin {
namespace {

// Empty if the response to GET /api/v1/node has none.
std::string version_in(const proto::ApiAnswer& a) {
  google::protobuf::Struct object;
  if (!google::protobuf::util::JsonStringToMessage(a.body(), &object).ok()) return {};
  const auto found = object.fields().find("version");
  return found == object.fields().end() ? std::string() : found->second.string_value();
}

}  // namespace

void other_nodes::learn_version(const std::string& name, const std::string& in_hello) {
  if (!in_hello.empty()) return note_version(name, in_hello);
  others_[name].awaits_version = true;
  proto::ApiCall question;
  question.set_method("GET");
  question.set_path("/api/v1/node");
  call(name, std::move(question), [this, name](const proto::ApiAnswer& a) {
    if (!a.has_status()) return;  // the connection has ended, and the next one asks again
    first().post([this, name, told = version_in(a)] {
      note_version(name, told);
      update_ready();
    });
  });
}

void other_nodes::note_version(const std::string& name, const std::string& told) {
  entry& e = others_[name];
  const bool is_too_old = told.starts_with("0.") && !told.starts_with("0.9.");
  if (is_too_old && !e.is_too_old) log_too_old(name);
  e.is_too_old = is_too_old;
  e.awaits_version = false;
}

}  // namespace dunlin
