#include "broker/api/handle_devices.hpp"

#include <set>

#include "base/control_characters.hpp"
#include "base/wall_clock.hpp"
#include "broker/access/catalog/accounts.hpp"
#include "broker/access/catalog/device_secrets.hpp"
#include "broker/api/http/proto_json.hpp"

namespace dunlin::api {
namespace {

response refuse_device(int status, const catalog::Device& d, const std::string& why) {
  return error_response(status, "device \"" + clean(d.client_id()) + "\": " + why);
}

// The key stays when the secret changes: the device's session belongs to it.
catalog_change renew_device(catalog::Device d, const catalog::store& items) {
  const auto found = items.find("device/" + d.client_id());
  if (!found.ok()) return disk_fault(found.status());
  if (d.key().empty()) d.set_key(*found ? (*found)->device().key() : "DC." + make_secret());
  if (d.secret().empty()) d.set_secret("DC." + make_secret());
  if (const std::string fault = fault_of(d); !fault.empty())
    return error_response(400, fault, device_form);
  const auto item = replace_device(found->value_or(catalog::Item()), d, wall_clock_ms());
  if (!item.ok()) return refuse_device(409, d, std::string(item.status().message()));
  return {json_response(item->device(), 201), {*item}};
}

// Nothing: the node can take all of them.
std::optional<response> check_devices(const catalog::Devices& batch,
                                      const access::product_keys& product) {
  std::set<std::string_view> ids;
  for (const catalog::Device& d : batch.devices()) {
    if (!product.device_role(d.role())) return unknown_role(d.role());
    if (has_control_character(d.client_id()))
      return refuse_device(400, d, "the client ID contains a control character");
    if (!ids.insert(d.client_id()).second)
      return refuse_device(400, d, "the client ID occurs twice");
  }
  return {};
}

// A credential keeps what the batch leaves out. An unchanged secret disconnects nobody.
catalog_change merge_devices(const catalog::Devices& batch, const catalog::store& items) {
  const int64_t now_ms = wall_clock_ms();
  catalog::ImportResult result;
  std::vector<catalog::Item> changed;
  for (catalog::Device d : batch.devices()) {
    const auto found = items.find("device/" + d.client_id());
    if (!found.ok()) return disk_fault(found.status());
    if (!*found && (d.key().empty() || d.secret().empty()))
      return refuse_device(400, d, "it has no credential, and a new one needs a key and a secret");
    const catalog::Item before = found->value_or(catalog::Item());
    const catalog::Device& old = before.device();
    if (d.key().empty()) d.set_key(old.key());
    if (d.secret().empty()) d.set_secret(old.secret());
    if (const std::string fault = fault_of(d); !fault.empty()) return refuse_device(400, d, fault);
    const bool keeps_secrets = d.key() == old.key() && d.secret() == old.secret() && !d.grace_s();
    absl::StatusOr<catalog::Item> item =
        keeps_secrets ? with_role_of(d, before) : replace_device(before, d, now_ms);
    if (!item.ok()) return refuse_device(409, d, std::string(item.status().message()));
    if (item->device().SerializeAsString() == old.SerializeAsString()) {
      result.set_unchanged(result.unchanged() + 1);
      continue;
    }
    *found ? result.set_changed(result.changed() + 1) : result.set_added(result.added() + 1);
    changed.push_back(*std::move(item));
  }
  return {json_response(result), std::move(changed)};
}

}  // namespace

void put_device(const catalog_ptr& c, const request& r, const respond& done) {
  const auto product = c->product();
  if (!product) return done(no_catalog());
  catalog::Device d;
  if (const auto wrong = from_json(r.body, d))
    return done(error_response(400, *wrong, device_form));
  if (!product->device_role(d.role())) return done(unknown_role(d.role()));
  change_item(c, "device/" + d.client_id(), done,
              [d](const catalog::store& items) { return renew_device(d, items); });
}

void import_devices(const std::shared_ptr<const provider>& p, const catalog_ptr& c,
                    const request& r, const respond& done) {
  const auto product = c->product();
  if (!product) return done(no_catalog());
  with_catalog(c, done, [p, c, product, r, done](const catalog::store& items) {
    const auto batch = std::make_shared<catalog::Devices>();
    if (const auto wrong = from_json(r.body, *batch))
      return done(error_response(
          400, *wrong, R"(send {"devices": [{"clientId": "ID", "key": "K", "secret": "S"}]})"));
    if (const auto refusal = check_devices(*batch, *product)) return done(*refusal);
    std::vector<std::string_view> ids;
    for (const catalog::Device& d : batch->devices()) ids.emplace_back(d.client_id());
    const bool dry_run = r.is_true("dryRun");
    const respond audit = with_audit_of_batch(p, r, dry_run, "device", ids, done);
    const auto edit = [batch](const catalog::store& now) { return merge_devices(*batch, now); };
    if (dry_run) return audit(edit(items).answer);
    change_catalog(c, audit, edit);
  });
}

}  // namespace dunlin::api
