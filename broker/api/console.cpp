#include "broker/api/console.hpp"

#include <algorithm>
#include <cctype>
#include <string>
#include <string_view>

#include "console/pages.hpp"

namespace dunlin::api {

namespace {

// Only the console's own files run or are shown, no other site may frame it, and a script that
// makes markup from text fails.
constexpr std::string_view policy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types 'none'; connect-src 'self'";

// The MQTT client of the page may reach the other ports of the host that the page came from.
std::string websockets_for(const request& r) {
  const auto header = r.headers.find("host");
  if (header == r.headers.end()) return {};
  const std::string host = header->second.substr(0, header->second.find(':'));
  const auto is_plain = [](unsigned char c) { return std::isalnum(c) || c == '.' || c == '-'; };
  if (host.empty() || !std::ranges::all_of(host, is_plain)) return {};
  return " ws://" + host + ":* wss://" + host + ":*";
}

std::string type_of(std::string_view name) {
  if (name.ends_with(".html")) return "text/html; charset=utf-8";
  if (name.ends_with(".js")) return "text/javascript; charset=utf-8";
  if (name.ends_with(".css")) return "text/css; charset=utf-8";
  return "image/svg+xml";
}

response answer_with(const console::page& p, const request& q) {
  response r{200, type_of(p.name), std::string(p.text)};
  r.headers = {{"Content-Security-Policy", std::string(policy) + websockets_for(q)},
               {"X-Content-Type-Options", "nosniff"},
               {"Referrer-Policy", "no-referrer"},
               {"Cache-Control", "no-cache"}};  // after an upgrade, old and new files do not mix
  return r;
}

}  // namespace

// The files tell nothing about the node, so everybody gets them. Their scripts ask the API with the
// key that a person has typed in.
void add_console(router& r, provider& node) {
  for (const auto& p : console::pages()) {
    const bool first = p.name == "index.html";
    r.add("GET", "/console/" + std::string(first ? "" : p.name), right::none,
          [&p](const request& q) { return respond_with(answer_with(p, q)); });
  }
  // Tells no more than a 401 would, and keeps that error out of the browser's log.
  r.add("GET", "/console/login", right::none, [&node](const request&) {
    const bool has_keys = node.configuration()->values.http().keys_size() > 0;
    return respond_with({200,
                         "application/json",
                         has_keys ? R"({"keyRequired":true})" : R"({"keyRequired":false})",
                         {{"Cache-Control", "no-store"}}});
  });
  for (const char* path : {"/", "/console"})
    r.add("GET", path, right::none, [](const request&) {
      return respond_with({302, "text/plain", "", {{"Location", "/console/"}}});
    });
}

}  // namespace dunlin::api
