#include "broker/api/handle_devices.hpp"

#include <ranges>
#include <set>

#include "base/control_characters.hpp"
#include "base/wall_clock.hpp"
#include "broker/access/catalog/accounts.hpp"
#include "broker/access/catalog/device_secrets.hpp"
#include "broker/api/http/proto_json.hpp"

namespace dunlin::api {
namespace {

failure refuse_device(int status, const catalog::Device& d, const std::string& why) {
  return error_response(status, "device \"" + clean(d.client_id()) + "\": " + why);
}

// The key stays when the secret changes: the device's session belongs to it.
result<catalog_change> renew_device(catalog::Device d, const catalog::store& items,
                                    catalog::Device& shown) {
  const auto found = items.find("device/" + d.client_id());
  if (!found.ok()) return disk_fault(found.status());
  if (d.key().empty()) d.set_key(*found ? (*found)->device().key() : "DC." + make_secret());
  if (d.secret().empty()) d.set_secret("DC." + make_secret());
  if (const std::string fault = fault_of(d); !fault.empty())
    return error_response(400, fault, device_form);
  const auto item = replace_device(found->value_or(catalog::Item()), d, wall_clock_ms());
  if (!item.ok()) return refuse_device(409, d, std::string(item.status().message()));
  shown = item->device();
  return catalog_change{.items = {*item}};
}

// Nothing: the node can take all of them.
std::optional<failure> check_devices(const catalog::Devices& batch,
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
result<catalog_change> merge_devices(const catalog::Devices& batch, const catalog::store& items,
                                     catalog::ImportResult& report) {
  const int64_t now_ms = wall_clock_ms();
  report.Clear();
  catalog_change change;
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
      report.set_unchanged(report.unchanged() + 1);
      continue;
    }
    if (*found)
      report.set_changed(report.changed() + 1);
    else
      report.set_added(report.added() + 1);
    change.items.push_back(*std::move(item));
  }
  return change;
}

}  // namespace

task<catalog::Device> put_device(provider& p, request, catalog::Device in) {
  const auto product = p.catalog->product();
  if (!product) co_return no_catalog();
  if (!product->device_role(in.role())) co_return unknown_role(in.role());
  catalog::Device out;
  co_await change_item(p, "device/" + in.client_id(),
                       [&](const catalog::store& items) { return renew_device(in, items, out); });
  co_return out;
}

task<catalog::ImportResult> import_devices(provider& p, request r) {
  const auto product = p.catalog->product();
  if (!product) co_return no_catalog();
  const catalog::store* items = co_await read_catalog(p);
  catalog::Devices batch;
  if (const auto wrong = from_json(r.body, batch))
    co_return error_response(
        400, *wrong, R"(send {"devices": [{"clientId": "ID", "key": "K", "secret": "S"}]})");
  std::string().swap(r.body);
  if (const auto refusal = check_devices(batch, *product)) co_return *refusal;
  const bool dry_run = r.is_true("dryRun");
  const auto ids = batch.devices() | std::views::transform(&catalog::Device::client_id);
  const std::string subject = subject_of_import(dry_run, "device", {ids.begin(), ids.end()});

  catalog::ImportResult report;
  const auto merge = [&](const catalog::store& now) { return merge_devices(batch, now, report); };
  if (!dry_run)
    co_await change_catalog(p, merge);
  else if (const auto tried = merge(*items); !tried)
    co_return tried.error();
  p.changes.add(r, 200, p.now_ms(), subject);
  co_return report;
}

}  // namespace dunlin::api
