#include "broker/api/later_users.hpp"

#include "broker/access/catalog/former_users.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/api/user_purge.hpp"

namespace dunlin::api {

task<> later_users::change(std::string key, catalog_editor edit) {
  for (;;) {
    co_await change_item(node_, key, [&](const catalog::store& items) {
      result<catalog_change> edited = edit(items);
      if (edited && !unpurged_.empty()) edited->items.clear();
      return edited;
    });
    if (unpurged_.empty()) co_return;
    for (const std::string& name : unpurged_)
      if (co_await purge_former_user(node_, name)) has_purged_ = true;
    unpurged_.clear();
  }
}

std::optional<failure> later_users::admit(const catalog::store& items, const catalog::User& u,
                                          std::vector<catalog::Item>& changes) {
  const auto is_other_than = [&](const std::string& hash) {
    const bool has_moved = node_.catalog->is_configured_user(u.name());
    return !has_moved && !catalog::has_credential(hash, u);
  };
  const auto listing = catalog::find_listing(items, u.name());
  if (!listing.ok()) return disk_fault(listing.status());
  if (*listing && is_other_than((*listing)->credential_hash()))
    return error_response(503, '"' + clean(u.name()) + "\" belongs to a user with another password",
                          catalog::describe_listing(**listing));
  const auto former = catalog::find_former_user(items, u.name());
  if (!former.ok()) return disk_fault(former.status());
  if (former->empty()) return {};
  if (is_other_than(*former)) unpurged_.insert(u.name());
  const auto s = catalog::forget_former_user(items, catalog::configured_kind, u.name(), changes);
  return s.ok() ? std::nullopt : std::optional(disk_fault(s));
}

}  // namespace dunlin::api
