// The black list: client IDs that may not connect. They are bans (docs/security/rate-limits.md).
#include <absl/strings/numbers.h>

#include <algorithm>

#include "broker/product/actions.hpp"
#include "proto/api.pb.h"
#include "proto/product.pb.h"

namespace dunlin::product {
namespace {

CodedResult ban_done() {
  CodedResult out;
  out.set_code(200);
  out.set_success(true);
  out.set_message("operation success");
  return out;
}

task<CodedResult> add(const exchange& x) {
  api::Ban b;
  b.set_client_id(x["ClientId"]);
  b.set_reason("AddCustomAuthConnectBlack");
  co_await x.ask("POST", "/api/v1/bans", b);
  co_return ban_done();
}

task<CodedResult> remove_ban(const exchange& x) {
  co_await x.look_for("DELETE", "/api/v1/bans/clientId/" + api::percent_encode(x["ClientId"]));
  co_return ban_done();
}

// Pages by the order of the list. NextToken is the client ID that the next page begins with.
task<BlackList> list_bans(const exchange& x) {
  size_t size = 0;
  if (!absl::SimpleAtoi(x["Size"], &size) || size < 1 || size > 100)
    co_return wrong_parameter("Size must be from 1 to 100");
  const std::string only = x["ClientId"], from = std::max(only, x["NextToken"]);
  // The route's places begin with the kind of the ban, and those of client IDs come first.
  const std::string query = "from=" + api::percent_encode("0/" + from) +
                            "&max=" + std::to_string(only.empty() ? size + 1 : 1);
  const auto all = co_await x.ask_query<api::Bans>("/api/v1/bans", query);
  std::vector<std::string> ids;
  for (const auto& b : all.bans())
    if (b.has_client_id() && (only.empty() || b.client_id() == only)) ids.push_back(b.client_id());
  BlackList out;
  out.set_code(200);
  out.set_success(true);
  out.mutable_data();  // the SDKs expect Data also when the list is empty
  if (ids.size() > size) out.mutable_data()->set_next_token(ids[size]);
  ids.resize(std::min(ids.size(), size));
  for (const auto& id : ids) {
    auto& one = *out.mutable_data()->add_results();
    one.set_client_id(id);
    one.set_permit_action("CONNECT");
    one.set_effect("DENY");
  }
  co_return out;
}

}  // namespace

std::vector<action> ban_actions() {
  return {{"AddCustomAuthConnectBlack", {"InstanceId", "ClientId"}, add},
          {"DeleteCustomAuthConnectBlack", {"InstanceId", "ClientId"}, remove_ban},
          {"QueryCustomAuthConnectBlack",
           {"InstanceId", "Size"},
           list_bans,
           {"ClientId", "NextToken"}}};
}

}  // namespace dunlin::product
