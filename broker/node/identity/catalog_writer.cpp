#include "broker/node/identity/catalog_writer.hpp"

#include <limits>
#include <utility>

#include "base/wall_clock.hpp"
#include "broker/access/catalog/item_stamps.hpp"

namespace dunlin {

struct catalog_writer::request {
  std::string key;
  api::catalog_editor edit;
  api::respond done;
  clock::time_point deadline;
  int attempts = 0;
};

void catalog_writer::change(std::string key, api::catalog_editor edit, api::respond done) {
  std::unique_lock lock(mutex_);
  if (waiting_.size() + running_.size() >= changes_max) {
    lock.unlock();
    return done(api::try_again("too many changes are waiting for the disk or the database"));
  }
  waiting_.push_back(std::make_shared<request>(
      request{std::move(key), std::move(edit), std::move(done), node_.now() + wait_max}));
  lock.unlock();
  start_waiting();
}

void catalog_writer::start_waiting() {
  std::vector<request_ptr> ready;
  {
    const std::lock_guard lock(mutex_);
    while (!waiting_.empty() && !running_.contains("")) {
      const std::string& key = waiting_.front()->key;
      if (key.empty() ? !running_.empty() : running_.contains(key)) break;
      running_.insert(key);
      ready.push_back(std::move(waiting_.front()));
      waiting_.pop_front();
    }
  }
  for (const request_ptr& r : ready) attempt(r);
}

void catalog_writer::finish(const request& r) {
  {
    const std::lock_guard lock(mutex_);
    running_.erase(r.key);
  }
  start_waiting();
}

void catalog_writer::refuse(const request& r, const api::response& why) {
  r.done(why);
  finish(r);
}

void catalog_writer::attempt(const request_ptr& r) {
  if (++r->attempts > attempts_max)
    return refuse(*r, api::try_again("other requests keep changing the same item"));
  const auto on_worker = [this, r](int64_t version) {
    node_.on_worker([this, r, version] { edit(r, version); });
  };
  database_ ? database_->catch_up(on_worker) : on_worker(0);
}

void catalog_writer::edit(const request_ptr& r, int64_t database_version) {
  if (node_.now() > r->deadline)
    return refuse(*r,
                  api::try_again(
                      "the change waited too long for the disk or the database, and was not made"));
  const catalog::store& items = *items_;
  const uint64_t seen = items.version();
  api::catalog_change c = r->edit(items);
  const auto committed = [this, r, answer = std::move(c.answer)](const absl::Status& s) {
    if (absl::IsAborted(s)) return attempt(r);
    if (!s.ok()) return refuse(*r, api::disk_fault(s));
    node_.when_in_force([r, answer] { r->done(answer); });
    finish(*r);
  };
  commit(std::move(c), seen, database_version, committed);
}

void catalog_writer::commit(api::catalog_change c, uint64_t seen, int64_t database_version,
                            const catalog::store::done& done) {
  catalog::store& items = *items_;
  // The store stamps these itself, and its listener sends them to the peers.
  if (!database_ && !c.is_restore) return items.put_if_unchanged(std::move(c.items), seen, done);
  catalog::stamps stamps;
  stamps.saw(items.version());
  const auto all = std::make_shared<std::vector<std::string>>();
  for (catalog::Item& i : c.items) {
    if (!c.is_restore) i.set_stamp(stamps.next(wall_clock_ms()));
    all->push_back(i.SerializeAsString());
  }
  const auto apply = [this, all, done](const absl::Status& committed) {
    if (!committed.ok() || all->empty()) return done(committed);
    catalog::Page page;
    for (const std::string& bytes : *all) page.add_items(bytes);
    items_.load()->learn(page, [this, all, done](const absl::Status& s) {
      if (s.ok()) node_.send_to_peers(*all);
      done(s);
    });
  };
  if (!database_) return apply(absl::OkStatus());
  database_->commit(*all, c.is_restore ? std::numeric_limits<int64_t>::max() : database_version,
                    apply);
}

}  // namespace dunlin
