#include "broker/product/actions.hpp"

#include <google/protobuf/descriptor.h>

#include "broker/api/catalog_provider.hpp"
#include "proto/api.pb.h"
#include "proto/product.pb.h"

namespace dunlin::product {
namespace {

// Marks a failure from refusal(), whose body is the message. It is never sent.
constexpr const char* code_header = "x-acs-error-code";

// What an action or a route refuses, in the words of the product.
fault to_fault(const api::response& r) {
  for (const auto& [name, code] : r.headers)
    if (name == code_header) return {r.status, code, r.body};
  api::Error e;
  if (api::from_answer(r.body, e))
    e.set_error("the node responded with " + std::to_string(r.status));
  const std::string text = e.error() + (e.hint().empty() ? "" : ". Hint: " + e.hint());
  if (r.status >= 500) return {503, "ServiceUnavailable", text, e.message_id()};
  if (r.status == 403) return {400, "PermissionCheckFailed", text};
  if (r.status == 429) return {429, "Throttling", text};
  return {400, "ParameterCheckFailed", text};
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

api::failure refusal(int status, std::string code, std::string message) {
  api::failure f(api::text_response(status, std::move(message)));
  f.headers.emplace_back(code_header, std::move(code));
  return f;
}

task<api::response> run_action(const action& a, const exchange& x) {
  const api::result<action_function::message_ptr> outcome = co_await api::attempt(a.run(x));
  if (outcome) {
    google::protobuf::Message& m = **outcome;
    const auto* field = m.GetDescriptor()->FindFieldByName("request_id");
    m.GetReflection()->SetString(&m, field, x.request_id);
    co_return api::json_response(m);
  }
  const api::failure& failed = outcome.error();
  if (!failed.exception.empty()) co_return failed;  // the router logs it
  api::response out = to_response(to_fault(failed), x.request_id);
  for (const auto& header : failed.headers)
    if (header.first == "Retry-After") out.headers.push_back(header);
  co_return out;
}

// The route sets its early response before it first waits, and the server reads it as soon as this
// task waits. Only serve() returns in between, where it can be given the product's form.
task<api::response> exchange::send(api::request r) const {
  r.early_response = early_response;
  r.by = {given.key, api::role::backend, address};
  co_return co_await api::callback<api::response>([&](auto& done) {
    routes.serve(std::move(r), done);
    if (!early_response || !*early_response) return;
    *early_response = [of_route = std::move(*early_response), id = request_id] {
      return to_response(to_fault(of_route()), id);
    };
  });
}

task<size_t> exchange::read_list(list_query q, list_visitor visit) const {
  if (!node.catalog->is_loaded()) co_return api::catalog_is_loading();
  const catalog::store* const items = co_await api::read_catalog(node);
  const auto passed = read_catalog_list(*items, q, visit);
  if (!passed.ok()) co_return api::disk_fault(passed.status());
  co_return *passed;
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
