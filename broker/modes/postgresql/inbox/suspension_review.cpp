#include "broker/modes/postgresql/inbox/suspension_review.hpp"

#include <utility>

#include "broker/modes/postgresql/inbox/subscriptions.hpp"
#include "broker/session/connect/changed_rights.hpp"

namespace dunlin::inbox {

void suspension_review::tick() {
  const uint64_t version = co_.node().rights_version.load();
  // A node that is starting may not have the users of the catalog yet.
  if (rights_version_ == version || is_running_ || co_.node().starting ||
      co_.home().now_ms() < next_ms_ || !co_.store().has_lease())
    return;
  rights_version_ = version;
  is_running_ = true;
  co_.subscriptions().when_written([this] { read_page({}); });
}

void suspension_review::read_page(const suspension_row& after) {
  using result = std::optional<std::vector<suspension_row>>;
  co_.store().find_suspensions(after, page_rows, co_.reply<result>([this](result page) {
    page ? check(std::move(*page)) : retry_later();
  }));
}

void suspension_review::check(std::vector<suspension_row> page) {
  is_running_ = !page.empty();
  if (page.empty()) return;
  const suspension_row last = page.back();
  std::vector<suspension_row> changed;
  for (suspension_row& r : page) {
    if (r.filter.empty()) continue;  // the end of the page
    const bool is_permitted =
        is_permitted_again(co_.node().in_force(), {r.client_id, r.user_name}, r.filter);
    if (std::exchange(r.is_permitted, is_permitted) != is_permitted)
      changed.push_back(std::move(r));
  }
  if (changed.empty()) return read_page(last);
  co_.store().mark_suspensions(changed, co_.reply<bool>([this, last](bool is_stored) {
    is_stored ? read_page(last) : retry_later();
  }));
}

void suspension_review::retry_later() {
  is_running_ = false;
  rights_version_.reset();
  next_ms_ = co_.home().now_ms() + retry_ms;
}

}  // namespace dunlin::inbox
