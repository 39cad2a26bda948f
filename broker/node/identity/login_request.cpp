#include "broker/node/identity/login_request.hpp"

#include <absl/strings/str_replace.h>

#include <string>

#include "base/crypto.hpp"
#include "base/json_string.hpp"
#include "broker/api/http/message.hpp"
#include "broker/api/http/proto_json.hpp"

namespace dunlin {
namespace {

api::form_fields fields_of_login(const proto::LoginService& options, const catalog::login& l) {
  const std::string host(host_of_client(l.address));
  api::form_fields all;
  // One pass, so a placeholder in a client's text stays text.
  for (const proto::LoginField& f : options.fields())
    all.emplace_back(f.name(), absl::StrReplaceAll(f.value(), {{"${clientid}", l.client_id},
                                                               {"${username}", l.user_name},
                                                               {"${password}", l.password},
                                                               {"${peerhost}", host},
                                                               {"${listener}", l.listener}}));
  if (!all.empty()) return all;
  if (options.format() == proto::LoginService::EMQX)
    return {{"clientid", l.client_id},
            {"username", l.user_name},
            {"password", l.password},
            {"peerhost", host}};
  // As in catalog::LoginQuestion.
  return {{"clientId", l.client_id}, {"userName", l.user_name},
          {"password", l.password},  {"address", l.address},
          {"listener", l.listener},  {"passwordBase64", crypto::to_base64(l.password)}};
}

std::string to_form(const api::form_fields& all) {
  std::string out;
  for (const auto& [name, value] : all)
    out += (out.empty() ? "" : "&") + api::percent_encode(name) + '=' + api::percent_encode(value);
  return out;
}

}  // namespace

std::string_view host_of_client(std::string_view address) {
  const std::string_view host = address.substr(0, address.rfind(':'));
  return host.starts_with('[') && host.ends_with(']') ? host.substr(1, host.size() - 2) : host;
}

// Without the cost of protobuf's JSON printer.
std::string to_json_object(const api::form_fields& all) {
  std::string out = "{";
  for (const auto& [name, value] : all) {
    if (out.size() > 1) out += ',';
    append_json_string(out, api::clean(name));
    out += ':';
    append_json_string(out, api::clean(value));
  }
  return out + "}\n";
}

http_client::request login_request(const proto::LoginService& options, const catalog::login& l) {
  const api::form_fields all = fields_of_login(options, l);
  http_client::request r{.method = "POST",
                         .url = options.url(),
                         .timeout = std::chrono::milliseconds(options.timeout_ms())};
  if (options.encoding() == proto::LoginService::QUERY) {
    r.method = "GET";
    r.url += (r.url.find('?') == std::string::npos ? '?' : '&') + to_form(all);
    return r;
  }
  const bool is_form = options.encoding() == proto::LoginService::FORM;
  r.headers.emplace_back("Content-Type", is_form ? form_type : "application/json");
  r.body = is_form ? to_form(all) : to_json_object(all);
  return r;
}

}  // namespace dunlin
