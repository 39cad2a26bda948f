#include "broker/product/actions.hpp"

#include <google/protobuf/descriptor.h>

#include "broker/api/http/proto_json.hpp"
#include "proto/api.pb.h"
#include "proto/product.pb.h"

namespace dunlin::product {
namespace {

// What a route refuses, in the words of the product.
fault to_fault(const api::response& r) {
  api::Error e;
  if (api::from_answer(r.body, e))
    e.set_error("the node responded with " + std::to_string(r.status));
  const std::string text = e.error() + (e.hint().empty() ? "" : ". Hint: " + e.hint());
  if (r.status >= 500) return {503, "ServiceUnavailable", text, e.message_id()};
  if (r.status == 403) return {400, "PermissionCheckFailed", text};
  if (r.status == 429) return {429, "Throttling", text};
  return {400, "ParameterCheckFailed", text};
}

void pass_refusal_on(const exchange& x, const api::response& r) {
  api::response refusal = to_response(to_fault(r), x.request_id);
  for (const auto& header : r.headers)
    if (header.first == "Retry-After") refusal.headers.push_back(header);
  x.done(std::move(refusal));
}

}  // namespace

api::response to_response(const fault& f, const std::string& request_id) {
  Error e;
  e.set_code(f.code);
  e.set_message(api::clean(api::shortened(f.message)));
  e.set_request_id(request_id);
  e.set_host_id("dunlin");
  if (!f.message_id.empty()) e.set_msg_id(f.message_id);
  return api::json_response(e, f.status);
}

void exchange::answer(google::protobuf::Message& m) const {
  const auto* field = m.GetDescriptor()->FindFieldByName("request_id");
  m.GetReflection()->SetString(&m, field, request_id);
  done(api::json_response(m));
}

void exchange::refuse(const fault& f) const { done(to_response(f, request_id)); }

void exchange::look_for(const std::string& method, const std::string& path, go_on then) const {
  api::request r{.method = method, .path = path};
  r.by = {given.key, api::role::backend, address};
  node->ask(std::move(r), [self = *this, then = std::move(then)](const api::response& a) {
    if (a.status == 404) return then("");
    if (a.status >= 300) return pass_refusal_on(self, a);
    then(a.body);
  });
}

void exchange::send(api::request r, go_on then) const {
  r.early_response = early_response;
  r.by = {given.key, api::role::backend, address};
  node->ask(std::move(r), [self = *this, then = std::move(then)](const api::response& a) {
    if (a.status >= 300) return pass_refusal_on(self, a);
    then(a.body);
  });
  if (!early_response || !*early_response) return;
  *early_response = [of_route = std::move(*early_response), id = request_id] {
    return to_response(to_fault(of_route()), id);
  };
}

void exchange::ask(const std::string& method, const std::string& path, const std::string& body,
                   go_on then) const {
  send({.method = method, .path = path, .body = body}, std::move(then));
}

void exchange::ask_query(const std::string& method, const std::string& path,
                         const std::string& query, go_on then) const {
  send({.method = method, .path = path, .query = *api::parse_query(query)}, std::move(then));
}

void exchange::read_list(list_query q, list_visitor visit, std::function<void(size_t)> then) const {
  const auto refused = [self = *this](const api::response& r) { pass_refusal_on(self, r); };
  if (!node->catalog_calls->is_loaded()) return refused(api::catalog_is_loading());
  api::with_catalog(node->catalog_calls, refused,
                    [q = std::move(q), visit = std::move(visit), then = std::move(then),
                     refused](const catalog::store& items) {
                      const auto passed = read_catalog_list(items, q, visit);
                      passed.ok() ? then(*passed) : refused(api::disk_fault(passed.status()));
                    });
}

const std::vector<action>& actions() {
  static const std::vector<action> all = [] {
    std::vector<action> out;
    for (const auto& part :
         {message_actions(), token_actions(), ban_actions(), device_actions(), identity_actions(),
          instance_actions(), trace_actions(), certificate_actions(), refused_actions()})
      out.insert(out.end(), part.begin(), part.end());
    return out;
  }();
  return all;
}

}  // namespace dunlin::product
