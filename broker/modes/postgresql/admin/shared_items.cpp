#include "broker/modes/postgresql/admin/shared_items.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/wall_clock.hpp"
#include "broker/guard/ban_file.hpp"

namespace dunlin {
namespace {

postgresql::lane::write_callback if_committed(std::function<void()> f) {
  auto done = [f = std::move(f)](const absl::StatusOr<std::string>& result) {
    if (result.ok()) f();
  };
  return {std::move(done), postgresql::call_mode::repeat};
}

// For upkeep that a later read repeats.
postgresql::lane::write_callback without_retry() {
  return {[](const absl::StatusOr<std::string>&) {}, postgresql::call_mode::silent};
}

postgresql::parameters item_parameters(shared_items::family f,
                                       const std::vector<shared_items::item>& all, auto... more) {
  postgresql::array<postgresql::key> keys;
  postgresql::array<int64_t> stamps, expiries;
  postgresql::array<postgresql::bytea> values;
  for (const shared_items::item& i : all) {
    keys.push_back(postgresql::key_of(i.name));
    stamps.push_back(static_cast<int64_t>(i.stamp));
    expiries.push_back(i.expires_ms);
    values.push_back(std::string_view(i.value));
  }
  return postgresql::parameters(static_cast<int32_t>(f), std::move(keys), std::move(stamps),
                                std::move(expiries), std::move(values), more...);
}

}  // namespace

shared_items::item to_shared_item(const guard::ban& b) {
  // A ban that has ended stays for a while, so that a node with an older copy learns of the end.
  constexpr int64_t ended_kept_ms = int64_t{30} * 24 * 3'600'000;
  return {std::string(to_string(b.kind)).append("/").append(b.value),
          static_cast<uint64_t>(b.since_ms),
          b.until_ms == 0 ? 0 : std::max(b.until_ms, wall_clock_ms()) + ended_kept_ms,
          guard::write_bans({b})};
}

postgresql::parameters shared_items::to_parameters(family f, const std::vector<item>& all) {
  return item_parameters(f, all);
}

void shared_items::put(const std::vector<item>& all, std::function<void()> committed) {
  db_.kept().write("put_items", to_parameters(family_, all), if_committed(std::move(committed)));
}

void shared_items::put_if_unchanged(const std::vector<item>& all, int64_t seen,
                                    std::function<void(absl::Status)> done) {
  const auto written = [done = std::move(done)](const absl::StatusOr<std::string>& conflict) {
    if (!conflict.ok())
      return done(absl::UnavailableError("the database has not confirmed the change"));
    done(conflict->empty() ? absl::OkStatus() : absl::AbortedError("an item has changed"));
  };
  if (all.empty()) return db_.kept().write("write_nothing", {}, written);
  db_.kept().write("change_items", item_parameters(family_, all, seen), written);
}

void shared_items::when_written(std::function<void()> done) {
  db_.kept().write("write_nothing", {}, if_committed(std::move(done)));
}

void shared_items::follow(postgresql::due_work::version latest) {
  {
    const std::lock_guard lock(mutex_);
    if (reading_ || !postgresql::due_work::has_changed(latest, followed_)) return;
    followed_ = latest;
  }
  refresh();
}

void shared_items::refresh() {
  {
    const std::lock_guard lock(mutex_);
    if (std::exchange(reading_, true)) return;
    std::ranges::move(waiting_, std::back_inserter(served_));
    waiting_.clear();
  }
  read_page();
}

// A read that is under way may have begun before the commit, so the caller waits for the next one.
void shared_items::catch_up(std::function<void(int64_t)> done) {
  {
    const std::lock_guard lock(mutex_);
    waiting_.push_back(std::move(done));
  }
  refresh();
}

// After a failure, the next heartbeat tries again.
void shared_items::end_read(bool is_complete) {
  const int64_t version = version_;
  std::vector<std::function<void(int64_t)>> served;
  bool again = false;
  if (is_complete) is_loaded_ = true;
  {
    const std::lock_guard lock(mutex_);
    if (is_complete) served.swap(served_);
    if (!is_complete) followed_.reset();
    again = is_complete && !waiting_.empty();
    reading_ = false;
  }
  for (const auto& done : served) done(version);
  if (again) refresh();
}

void shared_items::add_missing_expiries(const postgresql::rows& page,
                                        const std::vector<std::string>& values) {
  postgresql::array<int64_t> versions, expiries;
  bool has_any = false;
  for (size_t i = 0; i < values.size(); ++i) {
    const int64_t expires_ms = page[i][2].is_null() ? expiry_of_(values[i]) : 0;
    if (expires_ms == 0) continue;
    versions.push_back(page[i][0].int64());
    expiries.push_back(expires_ms);
    has_any = true;
  }
  if (!has_any) return;
  db_.kept().write("set_item_expiries",
                   postgresql::parameters(static_cast<int32_t>(family_), std::move(versions),
                                          std::move(expiries)),
                   without_retry());
}

void shared_items::read_page() {
  constexpr int32_t page = 2000;
  const auto received = [this](const absl::StatusOr<postgresql::rows>& rows) {
    if (!rows.ok() || rows->empty()) return end_read(rows.ok());
    std::vector<std::string> values;
    for (const postgresql::row r : *rows) values.emplace_back(r[1].bytes());
    if (expiry_of_) add_missing_expiries(*rows, values);
    const bool is_last = std::cmp_less(values.size(), int32_t{page});
    const int64_t last = (*rows)[rows->size() - 1][0].int64();
    apply_(std::move(values), [this, last, is_last](bool applied) {
      if (applied)
        version_ = last;
      else
        db_.kept().write("keep_unread_items",
                         postgresql::parameters(static_cast<int32_t>(family_), version_),
                         without_retry());
      applied && !is_last ? read_page() : end_read(applied);
    });
  };
  db_.kept().read("load_items",
                  postgresql::parameters(static_cast<int32_t>(family_), version_, page),
                  {received, postgresql::call_mode::postpone});
}

}  // namespace dunlin
