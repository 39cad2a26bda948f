#include "broker/modes/postgresql/admin/shared_items.hpp"

#include <algorithm>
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
  postgresql::array<postgresql::key> keys;
  postgresql::array<int64_t> stamps, expiries;
  postgresql::array<postgresql::bytea> values;
  for (const item& i : all) {
    keys.push_back(postgresql::key_of(i.name));
    stamps.push_back(static_cast<int64_t>(i.stamp));
    expiries.push_back(i.expires_ms);
    values.push_back(std::string_view(i.value));
  }
  return postgresql::parameters(static_cast<int32_t>(f), std::move(keys), std::move(stamps),
                                std::move(expiries), std::move(values));
}

void shared_items::put(const std::vector<item>& all, std::function<void()> committed) {
  db_.kept().write("put_items", to_parameters(family_, all), if_committed(std::move(committed)));
}

void shared_items::when_written(std::function<void()> done) {
  db_.kept().write("write_nothing", {}, if_committed(std::move(done)));
}

void shared_items::refresh() {
  if (!reading_.exchange(true)) read_page();
}

void shared_items::read_page() {
  constexpr int32_t page = 2000;
  const auto received = [this](const absl::StatusOr<postgresql::rows>& rows) {
    if (!rows.ok() || rows->empty()) {
      if (rows.ok()) is_loaded_ = true;
      reading_ = false;
      return;
    }
    std::vector<std::string> values;
    for (const postgresql::row r : *rows) values.emplace_back(r[1].bytes());
    apply_(std::move(values), [this, last = (*rows)[rows->size() - 1][0].int64()](bool applied) {
      if (!applied) {
        reading_ = false;  // the next heartbeat tries again
        return;
      }
      version_ = last;
      read_page();
    });
  };
  db_.kept().read("load_items",
                  postgresql::parameters(static_cast<int32_t>(family_), version_, page),
                  {received, postgresql::call_mode::postpone});
}

}  // namespace dunlin
