#include "broker/access/catalog/device_secrets.hpp"

#include <utility>

#include "base/crypto.hpp"
#include "broker/access/catalog/accounts.hpp"

namespace dunlin::catalog {
namespace {

bool is_in_grace_period(const Item& item, int64_t now_ms) {
  return static_cast<double>(now_ms) < item.device().previous_until_ms();
}

// Repeating the present secret only moves a deadline that has not passed.
absl::StatusOr<Item> replace_with_grace(Item item, const Device& wanted, int64_t now_ms) {
  Device& d = *item.mutable_device();
  if (wanted.key() != d.key())
    return absl::FailedPreconditionError(
        "a grace period applies only to the secret. Hint: keep the key");
  const bool is_pending = is_in_grace_period(item, now_ms);
  if (wanted.secret() != d.secret()) {
    // The device may have either of the two, so neither may end.
    if (is_pending && wanted.secret() != item.previous_secret())
      return absl::FailedPreconditionError(
          "the device has not used its last new secret yet. Hint: give it that one, which GET "
          "/api/v1/devices/ID shows; or omit the grace period, which ends both");
    item.set_previous_secret(d.secret());
    d.set_secret(wanted.secret());
    d.set_changed_ms(static_cast<double>(now_ms));
  } else if (!is_pending) {
    return item;
  }
  d.set_previous_until_ms(static_cast<double>(now_ms + int64_t{wanted.grace_s()} * 1000));
  return item;
}

}  // namespace

used_secret find_used_secret(const Item& item, std::string_view signature,
                             std::string_view client_id, int64_t now_ms) {
  const auto has_signed = [&](const std::string& secret) {
    return crypto::equal(access::sign(secret, client_id), signature) && !secret.empty();
  };
  if (has_signed(item.device().secret())) return used_secret::current;
  return has_signed(item.previous_secret()) && is_in_grace_period(item, now_ms)
             ? used_secret::previous
             : used_secret::none;
}

absl::StatusOr<Item> replace_device(const Item& before, const Device& wanted, int64_t now_ms) {
  Item item = with_role_of(wanted, before);
  if (before.has_device() && wanted.grace_s() > 0)
    return replace_with_grace(std::move(item), wanted, now_ms);
  item = without_previous_secret(std::move(item));
  item.clear_credential_stamp();
  item.set_key("device/" + wanted.client_id());
  Device& d = *item.mutable_device();
  d.set_client_id(wanted.client_id());
  d.set_key(wanted.key());
  d.set_secret(wanted.secret());
  d.set_changed_ms(static_cast<double>(now_ms));
  if (!before.has_device()) d.set_created_ms(d.changed_ms());
  return item;
}

Item with_role_of(const Device& wanted, Item item) {
  item.set_credential_stamp(credential_version(item));
  Device& d = *item.mutable_device();
  if (wanted.has_role()) d.set_role(wanted.role());
  if (d.role().empty()) d.clear_role();
  return item;
}

Item without_previous_secret(Item item) {
  item.set_credential_stamp(credential_version(item));
  item.clear_previous_secret();
  item.mutable_device()->clear_previous_until_ms();
  return item;
}

}  // namespace dunlin::catalog
