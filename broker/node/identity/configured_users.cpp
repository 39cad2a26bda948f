#include "broker/node/identity/configured_users.hpp"

#include <absl/strings/escaping.h>

#include <algorithm>
#include <chrono>
#include <fstream>
#include <utility>
#include <vector>

#include "base/log.hpp"
#include "broker/access/catalog/former_users.hpp"
#include "broker/access/catalog/restricted_names.hpp"
#include "broker/config/to_settings.hpp"
#include "broker/guard/ban_writer.hpp"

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
                             const std::string& hash, bool has_external_grants, bool is_inferred,
                             std::vector<Item>& changes) {
  const auto recorded = items.find_with_removed(key_of(name));
  if (!recorded.ok()) return recorded.status();
  if (*recorded && (*recorded)->what_case() == Item::WHAT_NOT_SET) return absl::OkStatus();
  const auto moved = items.find(std::string(catalog::user_kind) + name);
  Item& removal = changes.emplace_back();
  removal.set_key(key_of(name));
  if (moved.ok() && !*moved)
    removal.set_credential_hash(hash.empty() && *recorded ? (*recorded)->credential_hash() : hash);
  removal.set_shared_its_name(!has_external_grants);
  removal.set_is_inferred(is_inferred);
  return moved.status();
}

bool has_inferred_removal(const catalog::store& items, const std::string& name) {
  const auto found = items.find_with_removed(key_of(name));
  return found.ok() && *found && (*found)->is_inferred();
}

}  // namespace

void configured_users::start(std::shared_ptr<const api::provider> p, api::catalog_ptr c) {
  node_ = std::move(p);
  catalog_ = std::move(c);
  std::ifstream in(names_path_);
  if (!node_->cluster || !in) return;
  const auto last_run = std::make_shared<file>();
  saved_names_.emplace();
  for (std::string line; std::getline(in, line);) {
    saved_names_->append(line).push_back('\n');
    if (std::string name; absl::CUnescape(line, &name)) last_run->users.try_emplace(name);
  }
  const std::lock_guard lock(mutex_);
  in_force_ = last_run;
}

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
  const bool is_start = items_ == nullptr;
  for (const proto::User& u : c.access().users()) {
    // While this node was down, it could not contest a removal.
    const bool has_stayed =
        in_force_->users.contains(u.name()) && (!is_start || has_inferred_removal(items, u.name()));
    if (!has_stayed && is_later_user(credential_of(u), items)) held_.insert(u.name());
  }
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
  std::unique_lock lock(mutex_);
  const bool is_start = std::exchange(items_, &items) == nullptr;
  for (const auto& [name, u] : in_force_->users)
    if (!now->users.contains(name) && !held_.contains(name))
      omitted_[name] = catalog::credential_hash(u);
  std::erase_if(held_, [&](const std::string& name) { return !now->users.contains(name); });
  std::erase_if(adopted_, [&](const std::string& name) { return now->users.contains(name); });
  published_.set(held_);
  in_force_ = std::move(now);
  if (is_start && !saved_names_) adopt_recorded_names(items);
  const bool follows = is_start && !adopted_.empty() && node_->cluster;
  request_write(std::move(lock));
  if (follows) follow_departures({}, true);
  if (!is_start) return;
  // So that the first external logins already find the removals.
  constexpr std::chrono::seconds wait_max{5};
  lock = std::unique_lock(mutex_);
  written_.wait_for(lock, wait_max, [this] { return omitted_.empty(); });
}

void configured_users::adopt_recorded_names(const catalog::store& items) {
  const absl::Status s = catalog::for_each(items, configured_kind, [this](const Item& recorded) {
    const std::string name = recorded.key().substr(configured_kind.size());
    if (in_force_->users.contains(name)) return;
    adopted_.insert(name);
    omitted_.try_emplace(name);
  });
  if (!s.ok()) log::error("catalog_not_read", {{"error", std::string(s.message())}});
}

// In a rollout, the nodes that this one has joined contest its removals until the last has left.
void configured_users::follow_departures(processes before, bool is_first) {
  static constexpr std::chrono::seconds interval{1};
  node_->cluster([this, before = std::move(before), is_first](const auto& cluster) {
    if (!cluster) return node_->after(interval, [=, this] { follow_departures(before, is_first); });
    processes remaining;
    for (const operate::member_facts& m : cluster->others)
      if ((m.standing == "alive" || m.standing == "suspected") &&
          (is_first || before.contains({m.name, m.started_ms})))
        remaining.emplace(m.name, m.started_ms);
    if (remaining.size() < before.size() && !cluster->self.leaving) {
      std::unique_lock lock(mutex_);
      for (const std::string& name : adopted_) omitted_.try_emplace(name);
      request_write(std::move(lock));
    }
    if (!remaining.empty())
      node_->after(interval, [this, remaining] { follow_departures(remaining, false); });
  });
}

void configured_users::contest_removals(const std::vector<catalog::changed>& all) {
  const auto removes_own_user = [this](const catalog::changed& c) {
    if (!c.key.starts_with(configured_kind) && !c.key.starts_with(catalog::user_kind)) return false;
    const std::string name = c.key.substr(c.key.find('/') + 1);
    Item item;
    return in_force_->users.contains(name) && !held_.contains(name) &&
           item.ParseFromString(c.bytes) && item.what_case() == Item::WHAT_NOT_SET;
  };
  {
    const std::lock_guard lock(mutex_);
    if (!items_ || !node_->cluster || std::ranges::none_of(all, removes_own_user)) return;
  }
  node_->cluster([this](const std::optional<operate::cluster_facts>& cluster) {
    if (!cluster || !cluster->self.leaving) request_write(std::unique_lock(mutex_));
  });
}

void configured_users::request_write(std::unique_lock<std::mutex> lock) {
  is_outdated_ = true;
  if (std::exchange(is_running_, true)) return;
  lock.unlock();
  write();
}

void configured_users::write() {
  std::unique_lock lock(mutex_);
  is_outdated_ = false;
  const auto edit = [now = in_force_, held = held_, omitted = omitted_,
                     adopted = adopted_](const catalog::store& items) {
    api::catalog_change change;
    absl::Status s;
    for (const auto& [name, u] : now->users)
      if (!held.contains(name)) s.Update(add_present_user(items, u, change.items));
    for (const auto& [name, is_restricted] : now->is_restricted)
      s.Update(catalog::set_restricted_name(items, name, is_restricted, change.items));
    for (const auto& [name, hash] : omitted) {
      const auto again = now->users.find(name);
      if (again == now->users.end() || (held.contains(name) && !is_recorded(items, again->second)))
        s.Update(add_absent_user(items, name, hash, now->has_external_grants,
                                 adopted.contains(name), change.items));
    }
    return s.ok() ? change : api::catalog_change(api::disk_fault(s));
  };
  lock.unlock();
  catalog_->change({}, edit, [this](const api::response& r) {
    if (r.status != 200) return try_again(r);
    catalog_->on_worker([this] {
      if (node_->cluster) save_names();
      purge_next();
    });
  });
}

// Without the held names: after a restart, they have to be held again.
void configured_users::save_names() {
  std::string text;
  {
    const std::lock_guard lock(mutex_);
    if (is_outdated_) return;
    for (const auto& [name, u] : in_force_->users)
      if (!held_.contains(name)) text += absl::CEscape(name) + '\n';
  }
  if (text == saved_names_) return;
  if (const absl::Status s = guard::replace_file(names_path_, text); s.ok())
    saved_names_ = text;
  else
    log::warn("configured_users_not_recorded", {{"error", std::string(s.message())}});
}

void configured_users::purge_next() {
  std::unique_lock lock(mutex_);
  if (is_outdated_) {
    lock.unlock();
    return write();
  }
  omitted_.clear();
  written_.notify_all();
  const auto next = std::ranges::find_if(
      held_, [&](const std::string& name) { return in_force_->users.contains(name); });
  if (next == held_.end()) {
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
      published_.set(held_);
    }
    write();
  };
  if (!is_due) return release();
  api::purge_former_user(node_, catalog_, name, [this, name, release](const api::response& r) {
    if (r.status >= 400) return try_again(r);
    release();
    if (r.status == 200) log::info("former_user_purged", {{"user", name}});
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
