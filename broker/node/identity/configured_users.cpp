#include "broker/node/identity/configured_users.hpp"

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "base/log.hpp"
#include "broker/access/catalog/former_users.hpp"
#include "broker/access/catalog/restricted_names.hpp"
#include "broker/config/to_settings.hpp"

namespace dunlin {
namespace {

using catalog::configured_kind;
using catalog::Item;

catalog::User credential_of(const proto::User& u) {
  catalog::User out;
  out.set_name(u.name());
  out.set_secret(u.has_scram() ? u.scram() : u.password());
  out.set_hash(u.hash());
  return out;
}

std::string key_of(const std::string& name) { return std::string(configured_kind) + name; }

bool is_recorded(const catalog::store& items, const catalog::User& u) {
  const auto found = items.find(key_of(u.name()));
  return found.ok() && *found && catalog::has_credential((*found)->credential_hash(), u);
}

absl::Status add_present_user(const catalog::store& items, const catalog::User& u,
                              std::vector<Item>& changes) {
  if (!is_recorded(items, u)) {
    Item& item = changes.emplace_back();
    item.set_key(key_of(u.name()));
    item.set_revoked(false);  // see Item in proto/catalog.proto
    item.set_credential_hash(catalog::credential_hash(u));
  }
  return catalog::forget_former_user(items, catalog::user_kind, u.name(), changes);
}

// A user that has moved to the catalog is no former one.
absl::Status add_absent_user(const catalog::store& items, const std::string& name,
                             const Item& recorded, bool has_external_grants,
                             std::vector<Item>& changes) {
  const auto moved = items.find(std::string(catalog::user_kind) + name);
  Item& removal = changes.emplace_back();
  removal.set_key(recorded.key());
  if (moved.ok() && !*moved) removal.set_credential_hash(recorded.credential_hash());
  removal.set_shared_its_name(!has_external_grants);
  return moved.status();
}

}  // namespace

// If the catalog has this credential as the present one, another node has done the purge.
bool configured_users::is_later_user(const catalog::User& u, const catalog::store& items) const {
  const auto omitted = omitted_.find(u.name());
  const std::string former = omitted != omitted_.end()
                                 ? omitted->second
                                 : catalog::find_former_user(items, u.name()).value_or("");
  return !former.empty() && !catalog::has_credential(former, u) && !is_recorded(items, u);
}

void configured_users::hold_later_users(const proto::Config& c, const catalog::store& items) {
  const std::lock_guard lock(mutex_);
  for (const proto::User& u : c.access().users())
    if (!in_force_->users.contains(u.name()) && is_later_user(credential_of(u), items))
      held_.insert(u.name());
  published_.set(held_);
}

void configured_users::record(const proto::Config& c, const catalog::store& items) {
  const bool has_certificate_users = std::ranges::any_of(c.listeners(), [](const auto& l) {
    return l.tls().user_name_from() != proto::UserName::NONE;
  });
  auto now = std::make_shared<file>();
  now->has_external_grants = uses_external_grants(c);
  for (const proto::User& u : c.access().users()) {
    now->users.emplace(u.name(), credential_of(u));
    if (has_certificate_users) now->is_restricted[u.name()] = u.role() != access::default_role;
  }
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [name, u] : in_force_->users)
      if (!now->users.contains(name) && !held_.contains(name))
        omitted_[name] = catalog::credential_hash(u);
    std::erase_if(held_, [&](const std::string& name) { return !now->users.contains(name); });
    published_.set(held_);
    in_force_ = std::move(now);
    items_ = &items;
    is_outdated_ = true;
    if (std::exchange(is_running_, true)) return;
  }
  write();
}

void configured_users::write() {
  std::unique_lock lock(mutex_);
  is_outdated_ = false;
  const auto edit = [now = in_force_, held = held_](const catalog::store& items) {
    api::catalog_change change;
    absl::Status s;
    for (const auto& [name, u] : now->users)
      if (!held.contains(name)) s.Update(add_present_user(items, u, change.items));
    for (const auto& [name, is_restricted] : now->is_restricted)
      s.Update(catalog::set_restricted_name(items, name, is_restricted, change.items));
    s.Update(catalog::for_each(items, configured_kind, [&](const Item& recorded) {
      const std::string name = recorded.key().substr(configured_kind.size());
      if (!now->users.contains(name))
        s.Update(add_absent_user(items, name, recorded, now->has_external_grants, change.items));
    }));
    return s.ok() ? change : api::catalog_change(api::disk_fault(s));
  };
  lock.unlock();
  writer_.change({}, edit,
                 [this](const api::response& r) { r.status == 200 ? purge_next() : try_again(r); });
}

void configured_users::purge_next() {
  std::unique_lock lock(mutex_);
  if (is_outdated_) {
    lock.unlock();
    return write();
  }
  const auto next = std::ranges::find_if(
      held_, [&](const std::string& name) { return in_force_->users.contains(name); });
  if (next == held_.end()) {
    std::erase_if(omitted_, [&](const auto& entry) { return !held_.contains(entry.first); });
    is_running_ = has_failed_ = false;
    return;
  }
  const std::string name = *next;  // NOLINT(performance-unnecessary-copy-initialization): unlocks
  const bool is_due = is_later_user(in_force_->users.at(name), *items_);
  lock.unlock();
  const auto release = [this, name] {
    {
      const std::lock_guard held(mutex_);
      held_.erase(name);
      omitted_.erase(name);
      published_.set(held_);
    }
    write();
  };
  if (!is_due) return release();
  api::purge_sessions_and_commands(node_, name, [this, name, release](const api::response& r) {
    if (r.status != 200) return try_again(r);
    release();
    log::info("former_user_purged", {{"user", name}});
  });
}

void configured_users::try_again(const api::response& failure) {
  constexpr std::chrono::seconds pause{2};
  {
    const std::lock_guard lock(mutex_);
    if (!std::exchange(has_failed_, true))
      log::warn("configured_users_not_recorded", {{"error", failure.body}});
  }
  node_->after(pause, [this] { write(); });
}

}  // namespace dunlin
