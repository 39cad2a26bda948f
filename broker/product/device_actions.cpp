// Credentials of single devices, which the catalog keeps (docs/security/access-control.md).
#include <absl/strings/numbers.h>

#include <memory>

#include "broker/access/catalog/catalog.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/product/actions.hpp"
#include "proto/catalog.pb.h"
#include "proto/product.pb.h"

namespace dunlin::product {
namespace {

const std::string devices_path = "/api/v1/devices";

void answer_credential(const exchange_ptr& x, const std::string& body) {
  catalog::Device d;
  if (body.empty() || api::from_answer(body, d))
    return x->refuse({404, "ResourceNotFound",
                      "the client has no credential: create one with RegisterDeviceCredential"});
  DeviceCredential out;
  auto& c = *out.mutable_device_credential();
  c.set_client_id(d.client_id());
  c.set_instance_id((*x)["InstanceId"]);
  c.set_device_access_key_id(d.key());
  c.set_device_access_key_secret(d.secret());
  c.set_create_time(d.created_ms());
  c.set_update_time(d.changed_ms());
  x->answer(out);
}

void get(const exchange_ptr& x) {
  x->look_for("GET", devices_path + '/' + api::percent_encode((*x)["ClientId"]),
              [x](const std::string& body) { answer_credential(x, body); });
}

// A second call replaces the secret, and the former one ends.
void make(const exchange_ptr& x) {
  catalog::Device d;
  d.set_client_id((*x)["ClientId"]);
  x->ask("POST", devices_path, api::to_request_json(d),
         [x](const std::string& body) { answer_credential(x, body); });
}

void renew(const exchange_ptr& x) {
  x->look_for("GET", devices_path + '/' + api::percent_encode((*x)["ClientId"]),
              [x](const std::string& body) { body.empty() ? answer_credential(x, "") : make(x); });
}

void remove_device(const exchange_ptr& x) {
  x->look_for("DELETE", devices_path + '/' + api::percent_encode((*x)["ClientId"]),
              [x](const std::string&) {
                Result out;
                x->answer(out);
              });
}

void list_devices(const exchange_ptr& x) {
  uint32_t size = 0, page = 1;
  if (!absl::SimpleAtoi((*x)["PageSize"], &size) || size < 1 || size > 100 ||
      (x->given.has("PageNo") && (!absl::SimpleAtoi((*x)["PageNo"], &page) || page < 1)))
    return x->refuse(
        {400, "ParameterCheckFailed", "PageSize must be from 1 to 100, and PageNo at least 1"});
  const auto out = std::make_shared<DeviceCredentials>();
  auto* const list = out->mutable_device_credential_client_id_list();
  list->set_page_no(page);
  list->set_page_size(size);
  const std::string from = (*x)["NextToken"];
  x->read_list(
      {.kind = "device/",
       .prefix = (*x)["GroupId"] + "@@@",
       .from = from,
       .skip = x->given.has("NextToken") ? 0 : size_t{page - 1} * size},
      [list, size](const catalog::Item& item) {
        const bool has_room = static_cast<uint32_t>(list->client_id_list_size()) < size;
        if (has_room)
          list->add_client_id_list(item.device().client_id());
        else
          list->set_next_token(catalog::place_of(item.key()));
        return has_room;
      },
      [x, out, list, from](size_t passed) {
        // Counting the rest for each page would read the whole group.
        if (from.empty() && list->next_token().empty())
          list->set_total(static_cast<double>(passed));
        x->answer(*out);
      });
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
