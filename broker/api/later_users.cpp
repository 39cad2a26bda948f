#include "broker/api/later_users.hpp"

#include <utility>

#include "broker/access/password_hash.hpp"

namespace dunlin::api {
namespace {

bool has_same_password(const std::string& former_hash, const catalog::User& u) {
  if (u.secret().empty()) return u.hash() == former_hash;
  return access::is_catalog_hash(former_hash) && access::verify_hash(former_hash, u.secret());
}

}  // namespace

void note_former_user(const catalog::User& u, std::vector<catalog::Item>& changes) {
  catalog::Item& item = changes.emplace_back();
  item.set_key(std::string(former_kind) + u.name());
  item.set_revoked(false);  // see Item in proto/catalog.proto
  item.set_former_hash(u.secret().empty() ? u.hash() : access::hash_password(u.secret()));
}

void later_users::change(std::shared_ptr<const provider> p, respond done, attempt a) {
  const auto later = std::make_shared<later_users>();
  later->node_ = std::move(p);
  later->done_ = std::move(done);
  later->attempt_ = std::move(a);
  later->run();
}

absl::Status later_users::admit(const catalog_calls& c, const catalog::store& items,
                                const catalog::User& u, std::vector<catalog::Item>& changes) {
  const std::string key = std::string(former_kind) + u.name();
  const auto former = items.find(key);
  if (!former.ok() || !*former) return former.status();
  const bool has_moved = c.is_configured_user && c.is_configured_user(u.name());
  if (!has_moved && !purged_.contains(u.name()) && !has_same_password((*former)->former_hash(), u))
    unpurged_.insert(u.name());
  changes.emplace_back().set_key(key);
  return absl::OkStatus();
}

void later_users::run() {
  attempt_(shared_from_this(), [me = shared_from_this()](response r) {
    me->needs_purges() && r.status == 200 ? me->purge_next() : me->done_(std::move(r));
  });
}

void later_users::purge_next() {
  if (unpurged_.empty()) return run();
  const std::string name = std::move(unpurged_.extract(unpurged_.begin()).value());
  purged_.insert(name);
  purge_sessions_and_commands(node_, name, [me = shared_from_this()](response r) {
    r.status == 200 ? me->purge_next() : me->done_(std::move(r));
  });
}

}  // namespace dunlin::api
