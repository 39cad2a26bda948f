#include "broker/node/identity/catalog_writer.hpp"

#include <limits>
#include <utility>

#include "base/wall_clock.hpp"
#include "broker/access/catalog/item_stamps.hpp"

namespace dunlin {
namespace {

std::vector<std::string> stamp_and_serialize(api::catalog_change c, uint64_t version) {
  catalog::stamps stamps;
  stamps.saw(version);
  std::vector<std::string> all;
  for (catalog::Item& i : c.items) {
    if (!c.is_restore) i.set_stamp(stamps.next(wall_clock_ms()));
    all.push_back(i.SerializeAsString());
  }
  return all;
}

}  // namespace

api::task<> catalog_writer::change(std::string key, api::catalog_editor edit) {
  const clock::time_point deadline = node_.now() + wait_max;
  co_await await_turn(key);
  const auto committed = co_await api::attempt(edit_and_commit(std::move(edit), deadline));
  if (!committed) {
    end_turn(key);
    co_await api::fail(committed.error());
  }
  // The next change starts only when this wait has begun, so that it does not prolong it.
  const auto in_force = co_await api::callback<api::result<>>([&](auto& done) {
    api::start(node_.await_in_force(), done);
    end_turn(key);
  });
  if (!in_force) co_await api::fail(in_force.error());
  if (const std::optional<api::failure>& refusal = *committed) co_await api::fail(*refusal);
}

api::task<> catalog_writer::await_turn(std::string key) {
  const bool is_admitted = co_await api::callback<bool>([&](auto& resume) {
    {
      const std::lock_guard lock(mutex_);
      // The task continues only after this function has returned, so not under the lock.
      if (waiting_.size() + running_.size() >= changes_max) return resume(false);
      waiting_.push_back({std::move(key), resume});
    }
    start_waiting();
  });
  if (!is_admitted)
    co_await api::fail(api::try_again("too many changes are waiting for the disk or the database"));
}

void catalog_writer::end_turn(const std::string& key) {
  {
    const std::lock_guard lock(mutex_);
    running_.erase(key);
  }
  start_waiting();
}

void catalog_writer::start_waiting() {
  std::vector<waiting_change> ready;
  {
    const std::lock_guard lock(mutex_);
    while (!waiting_.empty() && !running_.contains("")) {
      const std::string& key = waiting_.front().key;
      if (key.empty() ? !running_.empty() : running_.contains(key)) break;
      running_.insert(key);
      ready.push_back(std::move(waiting_.front()));
      waiting_.pop_front();
    }
  }
  for (const waiting_change& c : ready) c.resume(true);
}

api::task<std::optional<api::failure>> catalog_writer::edit_and_commit(api::catalog_editor edit,
                                                                       clock::time_point deadline) {
  for (int attempts = 0; attempts < attempts_max; ++attempts) {
    int64_t database_version = 0;
    if (database_)
      database_version =
          co_await api::callback<int64_t>([&](auto& done) { database_->catch_up(done); });
    co_await node_.on_worker();
    if (node_.now() > deadline)
      co_await api::fail(api::try_again(
          "the change waited too long for the disk or the database, and was not made"));
    const catalog::store& items = *items_;
    const uint64_t seen = items.version();
    api::result<api::catalog_change> edited = edit(items);
    // A refusal is an empty change.
    std::optional<api::failure> refusal;
    if (!edited) refusal = edited.error();
    const absl::Status s =
        co_await commit(std::move(edited).value_or(api::catalog_change()), seen, database_version);
    if (s.ok()) co_return refusal;
    if (!absl::IsAborted(s)) co_await api::fail(api::disk_fault(s));
  }
  co_return api::try_again("other requests keep changing the same item");
}

api::task<absl::Status> catalog_writer::commit(api::catalog_change c, uint64_t seen,
                                               int64_t database_version) {
  catalog::store& items = *items_;
  // The store stamps these itself, and its listener sends them to the peers.
  if (!database_ && !c.is_restore)
    co_return co_await api::callback<absl::Status>(
        [&](auto& done) { items.put_if_unchanged(std::move(c.items), seen, done); });
  if (c.is_restore) database_version = std::numeric_limits<int64_t>::max();
  const std::vector<std::string> all = stamp_and_serialize(std::move(c), items.version());
  if (database_) {
    const absl::Status committed = co_await api::callback<absl::Status>(
        [&](auto& done) { database_->commit(all, database_version, done); });
    if (!committed.ok()) co_return committed;
  }
  if (all.empty()) co_return absl::OkStatus();
  const absl::Status learned = co_await api::callback<absl::Status>([&](auto& done) {
    catalog::Page page;
    for (const std::string& bytes : all) page.add_items(bytes);
    items.learn(page, done);
  });
  if (learned.ok()) node_.send_to_peers(all);
  co_return learned;
}

}  // namespace dunlin
