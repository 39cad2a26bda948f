#include "broker/node/identity/configured_users.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/log.hpp"
#include "broker/access/catalog/former_users.hpp"
#include "broker/access/catalog/restricted_names.hpp"
#include "broker/api/user_purge.hpp"
#include "broker/config/to_settings.hpp"

namespace dunlin {
namespace {

using catalog::configured_kind;
using catalog::Item;
using operate::cluster_facts;
using operate::member_facts;

catalog::User credential_of(const proto::User& u) {
  catalog::User out;
  out.set_name(u.name());
  out.set_secret(u.has_scram() ? u.scram() : u.password());
  out.set_hash(u.hash());
  return out;
}

bool is_listed_by(const Item& record, const std::string& node) {
  return std::ranges::count(record.listed_by(), node) > 0;
}

// Without a database, a dead node may be serving on the other side of a partition.
void keep_only_other_running_nodes(Item& record, const cluster_facts& c) {
  const Item before = record;
  record.clear_listed_by();
  for (const std::string& node : before.listed_by()) {
    const auto m = std::ranges::find(c.others, node, &member_facts::name);
    if ((m != c.others.end() && m->standing != "left" && !m->expelled) ||
        std::ranges::count(c.unlinked, node, &member_facts::name) > 0)
      record.add_listed_by(node);
  }
}

void add_listing(Item record, const catalog::User& u, const std::string& node,
                 const cluster_facts& c, std::vector<Item>& changes) {
  const bool has_hash = catalog::has_credential(record.credential_hash(), u);
  if (has_hash && record.has_revoked() && is_listed_by(record, node)) return;
  record.set_key(std::string(configured_kind) + u.name());
  record.set_revoked(false);  // see Item in proto/catalog.proto
  record.clear_shared_its_name();
  if (!has_hash) record.set_credential_hash(catalog::credential_hash(u));
  keep_only_other_running_nodes(record, c);
  record.add_listed_by(node);
  changes.push_back(std::move(record));
}

}  // namespace

void configured_users::start(api::provider& p) {
  node_ = &p;
  node_name_ = node_->configuration()->values.node().name();
}

// A node that is alone has written all records, under whatever name.
bool configured_users::is_own(const Item& record) const {
  return node_->cluster ? is_listed_by(record, node_name_) : !record.listed_by().empty();
}

bool configured_users::is_later_user(const catalog::User& u, const catalog::store& items,
                                     const cluster_facts& cluster) const {
  const auto differs = [&](const std::string& hash) {
    return !hash.empty() && !catalog::has_credential(hash, u);
  };
  if (const auto d = dropped_.find(u.name()); d != dropped_.end()) return differs(d->second);
  const auto listing = catalog::find_listing(items, u.name()).value_or(std::nullopt);
  if (!listing) return differs(catalog::find_former_user(items, u.name()).value_or(""));
  const auto serves_user = [&](const member_facts& m) {
    return m.standing == "alive" && is_listed_by(*listing, m.name);
  };
  const bool has_stayed = listing->has_revoked() || is_own(*listing) ||
                          std::ranges::any_of(cluster.others, serves_user);
  return !has_stayed && differs(listing->credential_hash());
}

void configured_users::hold_later_users(const proto::Config& c, const catalog::store& items) {
  const std::lock_guard lock(mutex_);
  for (const proto::User& u : c.access().users())
    if (!in_force_->users.contains(u.name()) && is_later_user(credential_of(u), items, {}))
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
  std::unique_lock lock(mutex_);
  items_ = &items;
  for (const auto& [name, u] : in_force_->users)
    if (!now->users.contains(name) && held_.erase(name) == 0)
      dropped_[name] = catalog::credential_hash(u);
  published_.set(held_);
  in_force_ = std::move(now);
  request_write(std::move(lock));
}

void configured_users::on_change(const std::vector<catalog::changed>& all) {
  const auto needs_write = [this](const catalog::changed& c) {
    Item record;
    if (!c.key.starts_with(configured_kind) || !record.ParseFromString(c.bytes)) return false;
    const std::string name = c.key.substr(configured_kind.size());
    return held_.contains(name) || in_force_->users.contains(name) != is_own(record);
  };
  std::unique_lock lock(mutex_);
  if (items_ && node_->cluster && std::ranges::any_of(all, needs_write))
    request_write(std::move(lock));
}

void configured_users::request_write(std::unique_lock<std::mutex> lock) {
  is_outdated_ = true;
  if (std::exchange(is_running_, true)) return;
  lock.unlock();
  api::start(run_until_successful());
}

api::task<> configured_users::run_until_successful() {
  constexpr std::chrono::seconds pause{2};
  for (bool is_first = true;; is_first = false) {
    const api::result<> r = co_await api::attempt(write_and_purge());
    if (r) co_return;
    if (is_first) log::warn("configured_users_not_recorded", {{"error", r.error().body}});
    co_await api::sleep_for(*node_, pause);
  }
}

// Ends when the records are up to date, and no name is left that a purge would release.
api::task<> configured_users::write_and_purge() {
  for (;;) {
    co_await node_->catalog->change({}, make_editor());
    co_await node_->catalog->on_worker();
    const auto cluster = replication_.last_cluster_facts().value_or(cluster_facts());
    std::optional<std::string> name;
    {
      const std::lock_guard lock(mutex_);
      if (!is_outdated_) {
        dropped_.clear();
        release_names(cluster);
      }
      if (is_outdated_) continue;
      name = find_name_to_purge();
      if (!name) {
        is_running_ = false;
        co_return;
      }
    }
    if (co_await api::purge_former_user(*node_, *name)) {
      {
        const std::lock_guard lock(mutex_);
        held_.erase(*name);
        published_.set(held_);
      }
      log::info("former_user_purged", {{"user", *name}});
    }
  }
}

// Takes a snapshot of the state, which the editor records. Later changes set is_outdated_ again.
api::catalog_editor configured_users::make_editor() {
  const std::lock_guard lock(mutex_);
  is_outdated_ = false;
  return [this, now = in_force_, held = held_,
          dropped = dropped_](const catalog::store& items) -> api::result<api::catalog_change> {
    const auto cluster = replication_.last_cluster_facts();  // the writer has just refreshed them
    if (!cluster) return api::node_timeout();
    std::map<std::string, Item> records;
    const auto keep = [&](const Item& i) { records[i.key().substr(configured_kind.size())] = i; };
    absl::Status s = catalog::for_each(items, configured_kind, keep, /*with_removed=*/true);
    for (const auto& [name, hash] : dropped) {
      if (!records.contains(name)) records[name].add_listed_by(node_name_);
      if (is_own(records[name])) records[name].set_credential_hash(hash);
    }
    api::catalog_change change;
    for (const auto& [name, u] : now->users) {
      if (held.contains(name)) continue;
      add_listing(records[name], u, node_name_, *cluster, change.items);
      records.erase(name);
      s.Update(catalog::forget_former_user(items, catalog::user_kind, name, change.items));
    }
    for (auto& [name, record] : records) {
      if (is_own(record)) {
        keep_only_other_running_nodes(record, *cluster);
        s.Update(catalog::forget_former_user(items, catalog::user_kind, name, change.items));
      } else if (!record.has_revoked()) {
        continue;
      }
      record.set_key(std::string(configured_kind) + name);
      record.clear_what();
      record.set_shared_its_name(!now->has_external_grants);
      // A user that has moved to the catalog is no former one.
      const auto moved = items.find(std::string(catalog::user_kind) + name);
      s.Update(moved.status());
      if (moved.ok() && *moved && record.listed_by().empty()) record.clear_credential_hash();
      change.items.push_back(std::move(record));
    }
    for (const auto& [name, is_restricted] : now->is_restricted)
      s.Update(catalog::set_restricted_name(items, name, is_restricted, change.items));
    if (!s.ok()) return api::disk_fault(s);
    return change;
  };
}

void configured_users::release_names(const cluster_facts& cluster) {
  for (const auto& [name, u] : in_force_->users)
    if (held_.contains(name) && !is_later_user(u, *items_, cluster))
      is_outdated_ = held_.erase(name) > 0;
  published_.set(held_);
}

std::optional<std::string> configured_users::find_name_to_purge() const {
  const auto next = std::ranges::find_if(held_, [this](const std::string& name) {
    const auto listing = catalog::find_listing(*items_, name).value_or(std::nullopt);
    if (listing)
      log::warn("former_user_not_purged",
                {{"user", name}, {"error", catalog::describe_listing(*listing)}});
    return !listing && in_force_->users.contains(name);
  });
  if (next == held_.end()) return std::nullopt;
  return *next;
}

}  // namespace dunlin
