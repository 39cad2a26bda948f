#include "broker/commands/search.hpp"

namespace dunlin::command {
namespace {

struct running_search {
  static constexpr std::chrono::seconds time_max{1};
  static constexpr size_t page_bytes_max = 4 << 20;

  search_query query;
  std::function<void(const absl::StatusOr<search_page>&)> done;
  clock::time_point until = clock::now() + time_max;
  std::vector<Record> found = {};
  size_t bytes = 0;

  bool is_full() const { return found.size() >= query.most || bytes >= page_bytes_max; }

  bool matches(const Record& r) const {
    return (!query.state || *query.state == r.state()) &&
           (query.user.empty() || query.user == r.user()) &&
           (!query.range.open.has_value() || *query.range.open != is_final(r));
  }

  // Returns whether the page is complete.
  bool take(slice s) {
    for (auto& [position, record] : s.records) {
      if (matches(record)) {
        if (is_full()) return true;
        bytes += record.ByteSizeLong();
        found.push_back(std::move(record));
      }
      query.range.after = std::move(position);
    }
    query.range.after = std::move(s.next);
    return query.range.after.empty() || is_full() || clock::now() >= until;
  }
};

void continue_search(service& s, const std::shared_ptr<running_search>& r) {
  s.read_slice(r->query.range, [&s, r](absl::StatusOr<slice> read) {
    if (!read.ok()) return r->done(read.status());
    if (!r->take(*std::move(read))) return continue_search(s, r);
    r->done(search_page{std::move(r->found), r->query.range.after});
  });
}

}  // namespace

void search(service& s, search_query q,
            std::function<void(const absl::StatusOr<search_page>&)> done) {
  if (q.state && !q.range.open.has_value()) q.range.open = *q.state < Record::ACKNOWLEDGED;
  Record pattern;  // a queued record need not have the field
  if (q.state && *q.state != Record::QUEUED) pattern.set_state(*q.state);
  q.range.part = q.user.empty() ? pattern.SerializeAsString() : q.user;
  continue_search(s,
                  std::make_shared<running_search>(running_search{std::move(q), std::move(done)}));
}

}  // namespace dunlin::command
