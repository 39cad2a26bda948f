#include "broker/cli/ask.hpp"

#include <iostream>

#include "broker/cli/json_object.hpp"

namespace dunlin::commands {

constexpr std::chrono::milliseconds timeout{35'000};  // longer than the longest long poll

absl::StatusOr<api::http_reply> try_to_ask(const node_command& c, const std::string& method,
                                           const std::string& path, const std::string& body) {
  auto reply = api::call(c.url, method, path, body, timeout, c.key, c.trust);
  const auto is_denied = [](const auto& r) {
    return r.ok() && (r->status == 401 || r->status == 403);
  };
  for (const std::string& key : c.other_keys) {
    if (!is_denied(reply)) break;
    if (key == c.key) continue;
    auto again = api::call(c.url, method, path, body, timeout, key, c.trust);
    if (!is_denied(again)) c.key = key;
    if (!is_denied(again) || reply->status == 401) reply = std::move(again);
  }
  return reply;
}

std::optional<api::http_reply> ask(const node_command& c, const std::string& method,
                                   const std::string& path, const std::string& body) {
  if (c.guessed && method != "GET") {
    std::cerr << "the configuration does not identify the node to contact. Hint: name it with "
                 "--url, for example --url "
              << c.url << '\n';
    return {};
  }
  auto reply = try_to_ask(c, method, path, body);
  if (reply.ok()) return std::move(*reply);
  std::cerr << std::string(reply.status().message()) << '\n';
  return {};
}

bool understood(const std::optional<api::http_reply>& r, google::protobuf::Message& to,
                int status) {
  if (!r) return false;
  if (r->status == status && !api::from_answer(r->body, to)) return true;
  refused(*r);
  return false;
}

int report_done(const node_command& c, const std::string& text, uint64_t count) {
  std::cout << (c.json ? json_object().count("count", count).line() : text + '\n');
  return ok;
}

int refused(const api::http_reply& r) {
  api::Error e;
  if (api::from_answer(r.body, e))
    std::cerr << "the node responded with " << r.status << '\n';
  else if (e.hint().empty())
    std::cerr << e.error() << '\n';
  else
    std::cerr << e.error() << (e.error().ends_with('.') ? "" : ".") << " Hint: " << e.hint()
              << '\n';
  return failed;
}

}  // namespace dunlin::commands
