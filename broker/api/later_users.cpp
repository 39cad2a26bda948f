#include "broker/api/later_users.hpp"

#include <utility>

#include "broker/access/catalog/former_users.hpp"
#include "broker/api/http/proto_json.hpp"

namespace dunlin::api {

void later_users::change(std::shared_ptr<const provider> p, catalog_ptr c, respond done,
                         attempt a) {
  const auto later = std::make_shared<later_users>();
  later->node_ = std::move(p);
  later->catalog_ = std::move(c);
  later->done_ = std::move(done);
  later->attempt_ = std::move(a);
  later->run();
}

std::optional<response> later_users::admit(const catalog_calls& c, const catalog::store& items,
                                           const catalog::User& u,
                                           std::vector<catalog::Item>& changes) {
  const auto is_other_than = [&](const std::string& hash) {
    const bool has_moved = c.is_configured_user && c.is_configured_user(u.name());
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

void later_users::run() {
  attempt_(shared_from_this(), [me = shared_from_this()](response r) {
    me->needs_purges() && r.status == 200 ? me->purge_next() : me->done_(std::move(r));
  });
}

void later_users::purge_next() {
  if (unpurged_.empty()) return run();
  const std::string name = std::move(unpurged_.extract(unpurged_.begin()).value());
  purge_former_user(node_, catalog_, name, [me = shared_from_this()](response r) {
    r.status < 400 ? me->purge_next() : me->done_(std::move(r));
  });
}

}  // namespace dunlin::api
