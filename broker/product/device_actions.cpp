// Credentials of single devices, which the catalog keeps (docs/security/access-control.md).
#include <absl/strings/numbers.h>

#include "broker/access/catalog/catalog.hpp"
#include "broker/product/actions.hpp"
#include "proto/catalog.pb.h"
#include "proto/product.pb.h"

namespace dunlin::product {
namespace {

const std::string devices_path = "/api/v1/devices";

std::string device_path(const exchange& x) {
  return devices_path + '/' + api::percent_encode(x["ClientId"]);
}

task<catalog::Device> find_device(const exchange& x) {
  auto found = co_await x.look_for<catalog::Device>("GET", device_path(x));
  if (!found)
    co_return refusal(404, "ResourceNotFound",
                      "the client has no credential: create one with RegisterDeviceCredential");
  co_return *std::move(found);
}

DeviceCredential to_credential(const exchange& x, const catalog::Device& d) {
  DeviceCredential out;
  auto& c = *out.mutable_device_credential();
  c.set_client_id(d.client_id());
  c.set_instance_id(x["InstanceId"]);
  c.set_device_access_key_id(d.key());
  c.set_device_access_key_secret(d.secret());
  c.set_create_time(d.created_ms());
  c.set_update_time(d.changed_ms());
  return out;
}

task<DeviceCredential> get(const exchange& x) {
  co_return to_credential(x, co_await find_device(x));
}

// A second call replaces the secret, and the former one ends.
task<DeviceCredential> make(const exchange& x) {
  catalog::Device d;
  d.set_client_id(x["ClientId"]);
  co_return to_credential(x, co_await x.ask<catalog::Device>("POST", devices_path, d));
}

task<DeviceCredential> renew(const exchange& x) {
  co_await find_device(x);
  co_return co_await make(x);
}

task<Result> remove_device(const exchange& x) {
  co_await x.look_for("DELETE", device_path(x));
  co_return Result();
}

task<DeviceCredentials> list_devices(const exchange& x) {
  uint32_t size = 0, page = 1;
  if (!absl::SimpleAtoi(x["PageSize"], &size) || size < 1 || size > 100 ||
      (x.given.has("PageNo") && (!absl::SimpleAtoi(x["PageNo"], &page) || page < 1)))
    co_return wrong_parameter("PageSize must be from 1 to 100, and PageNo at least 1");
  DeviceCredentials out;
  auto& list = *out.mutable_device_credential_client_id_list();
  list.set_page_no(page);
  list.set_page_size(size);
  const list_query query{.kind = "device/",
                         .prefix = x["GroupId"] + "@@@",
                         .from = x["NextToken"],
                         .skip = x.given.has("NextToken") ? 0 : size_t{page - 1} * size};
  const size_t passed = co_await x.read_list(query, [&](const catalog::Item& item) {
    const bool has_room = static_cast<uint32_t>(list.client_id_list_size()) < size;
    if (has_room)
      list.add_client_id_list(item.device().client_id());
    else
      list.set_next_token(catalog::place_of(item.key()));
    return has_room;
  });
  // Counting the rest for each page would read the whole group.
  if (query.from.empty() && list.next_token().empty()) list.set_total(static_cast<double>(passed));
  co_return out;
}

}  // namespace

std::vector<action> device_actions() {
  return {{"RegisterDeviceCredential", {"InstanceId", "ClientId"}, make},
          {"GetDeviceCredential", {"InstanceId", "ClientId"}, get},
          {"RefreshDeviceCredential", {"InstanceId", "ClientId"}, renew},
          {"UnRegisterDeviceCredential", {"InstanceId", "ClientId"}, remove_device},
          {"ListDeviceCredentialClientId",
           {"InstanceId", "GroupId", "PageSize"},
           list_devices,
           {"PageNo", "NextToken"}}};
}

}  // namespace dunlin::product
