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

struct device_listing {
  exchange_ptr x;
  std::string group;
  uint32_t size = 0, skip = 0;
  uint32_t passed = 0;  // credentials of the group so far, also those before the page
  DeviceCredentials out = {};
};

// Reads the catalog page by page until the answer is full. The next one begins where it stopped.
void list_from(const std::shared_ptr<device_listing>& l, const std::string& from) {
  const std::string query = from.empty() ? "" : "from=" + api::percent_encode(from);
  l->x->ask_query("GET", devices_path, query, [l](const std::string& body) {
    catalog::Devices page;
    api::from_answer(body, page);
    auto& list = *l->out.mutable_device_credential_client_id_list();
    for (const auto& d : page.devices()) {
      if (!d.client_id().starts_with(l->group + "@@@")) continue;
      ++l->passed;
      if (l->skip > 0) {
        --l->skip;
        continue;
      }
      if (static_cast<uint32_t>(list.client_id_list_size()) == l->size) {
        list.set_next_token(catalog::place_of("device/" + d.client_id()));
        return l->x->answer(l->out);
      }
      list.add_client_id_list(d.client_id());
    }
    if (!page.next().empty()) return list_from(l, page.next());
    // Counting the rest for each page would read the whole catalog each time.
    if ((*l->x)["NextToken"].empty()) list.set_total(l->passed);
    l->x->answer(l->out);
  });
}

void list_devices(const exchange_ptr& x) {
  auto l = std::make_shared<device_listing>(device_listing{x, (*x)["GroupId"]});
  uint32_t page = 1;
  if (!absl::SimpleAtoi((*x)["PageSize"], &l->size) || l->size < 1 || l->size > 100 ||
      (x->given.has("PageNo") && (!absl::SimpleAtoi((*x)["PageNo"], &page) || page < 1)))
    return x->refuse(
        {400, "ParameterCheckFailed", "PageSize must be from 1 to 100, and PageNo at least 1"});
  if (!x->given.has("NextToken")) l->skip = (page - 1) * l->size;
  auto& list = *l->out.mutable_device_credential_client_id_list();
  list.set_page_no(page);
  list.set_page_size(l->size);
  list_from(l, (*x)["NextToken"]);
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
