#include "broker/modes/postgresql/admin/queries.hpp"

#include <absl/strings/str_split.h>
#include <pthread.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "broker/modes/postgresql/inbox/store/pack.hpp"
#include "broker/modes/postgresql/inbox/store/postgresql_store.hpp"

namespace dunlin {
namespace {

constexpr size_t waiting_queries_max = 1024;
constexpr std::chrono::milliseconds offline_search_max{300};
// Rows for each statement. A search by topic reads so many for each filter.
constexpr int32_t scan_rows_max = 10'000, scan_subscribers_max = 2'000;

uint64_t count_in(const postgresql::field& f) {
  return static_cast<uint64_t>(std::max<int64_t>(f.int64(), 0));
}

// A row of the type session_summary.
operate::stored_client to_stored_client(const postgresql::row& r) {
  operate::stored_client c;
  c.found = true;
  c.client_id = r[1].bytes();
  c.user = r[2].bytes();
  c.session_expiry_s = count_in(r[3]);
  c.subscriptions = count_in(r[4]);
  c.queued_messages = count_in(r[5]);
  c.queued_bytes = count_in(r[6]);
  c.in_flight = count_in(r[7]);
  const auto filters = r[8].elements(), options = r[9].elements(), ids = r[10].elements();
  for (size_t i = 0; i < filters.size(); ++i) {
    const core::subscription s = inbox::decode_subscription(options[i].int32(), ids[i].int32());
    c.filters.push_back({std::string(filters[i].bytes()), s.options, s.id});
  }
  c.queue = r[11].int64();
  c.node = r[12].bytes();
  c.drops = {count_in(r[13]), std::string(r[14].bytes()), r[15].int64()};
  c.overflowed = {count_in(r[16]), r[17].int64()};
  c.expired = {count_in(r[18]), r[19].int64()};
  c.is_group = r[20].boolean();
  return c;
}

// A place is the session's id, then the beginning of its client ID.
postgresql::parameters list_parameters(const operate::client_query& what,
                                       const postgresql::array<postgresql::key>& filters,
                                       std::string place, size_t most) {
  using postgresql::bytea;
  postgresql::key id{};
  place.resize(std::max(place.size(), id.size()));
  std::memcpy(id.data(), place.data(), id.size());
  return postgresql::parameters(
      id, bytea{std::string_view(place).substr(id.size())}, bytea{what.prefix},
      bytea{what.contains}, bytea{what.user}, filters, static_cast<int32_t>(most),
      what.topic.empty() ? scan_rows_max : scan_subscribers_max,
      bytea{filters.empty() ? std::string_view(what.topic) : std::string_view("")},
      what.ignores_case);
}

}  // namespace

database_queries::database_queries(postgresql::database& db, postgresql::server to)
    : db_(db), connection_(std::move(to), "dunlin operator"), thread_([this] { work(); }) {}

api::task<std::optional<operate::stored_client>> database_queries::find(
    const std::string& client_id) {
  return find_one("find_session", postgresql::parameters(postgresql::key_of(client_id)));
}

api::task<std::optional<operate::stored_client>> database_queries::find_receiver(
    const std::string& name) {
  return find_one("find_group_or_session",
                  postgresql::parameters(inbox::group_key(name), postgresql::key_of(name)));
}

api::task<operate::offline_page> database_queries::list(operate::client_query what,
                                                        std::vector<std::string> filters,
                                                        std::string from) {
  postgresql::array<postgresql::key> keys;
  for (const std::string& filter : filters) keys.push_back(postgresql::key_of(filter));
  const auto until = clock::now() + offline_search_max;
  operate::offline_page page{.next = std::move(from)};
  do {
    const postgresql::rows found = co_await query(
        "list_sessions", list_parameters(what, keys, *page.next, what.most - page.items.size()));
    page.next.reset();
    for (const postgresql::row r : found)
      if (r[0].is_null())
        page.items.push_back(to_stored_client(r));
      else
        page.next = r[0].bytes();
  } while (page.next && page.items.size() < what.most && clock::now() < until);
  co_return page;
}

api::task<std::vector<std::string>> database_queries::list_of_user(std::string user,
                                                                   std::string after, size_t most) {
  using postgresql::bytea;
  postgresql::parameters p(bytea{user}, bytea{after}, static_cast<int32_t>(most));
  const postgresql::rows found = co_await query("sessions_of_user", std::move(p));
  std::vector<std::string> ids;
  for (const postgresql::row r : found) ids.emplace_back(r[0].bytes());
  co_return ids;
}

api::task<database_queries::stored_clients> database_queries::summarize(
    const std::vector<std::pair<std::string, operate::backlog_facts>>& connected) {
  postgresql::array<postgresql::key> ids;
  postgresql::array<int64_t> queues, sents;
  for (const auto& [client_id, backlog] : connected) {
    ids.push_back(postgresql::key_of(client_id));
    queues.push_back(static_cast<int64_t>(backlog.queue));
    sents.push_back(static_cast<int64_t>(backlog.sequence));
  }
  return find_all("summarize_connected", postgresql::parameters(ids, queues, sents));
}

api::task<database_queries::stored_clients> database_queries::most_dropped(size_t most) {
  return find_all("most_dropped",
                  postgresql::parameters(db_.node_id(), static_cast<int32_t>(most)));
}

api::task<database_queries::stored_clients> database_queries::find_all(const char* function,
                                                                       postgresql::parameters p) {
  const postgresql::rows found = co_await query(function, std::move(p));
  stored_clients all;
  for (const postgresql::row r : found) all.push_back(to_stored_client(r));
  co_return all;
}

api::task<std::optional<operate::stored_client>> database_queries::find_one(
    const char* function, postgresql::parameters p) {
  stored_clients all = co_await find_all(function, std::move(p));
  if (all.empty()) co_return std::nullopt;
  co_return std::move(all.front());
}

api::task<postgresql::rows> database_queries::query(const char* function,
                                                    postgresql::parameters p) {
  auto found = co_await api::callback<absl::StatusOr<postgresql::rows>>(
      [&](auto& done) { execute(function, std::move(p), done); });
  if (!found.ok()) co_return api::database_error(found.status());
  co_return *std::move(found);
}

void database_queries::read_queue(const std::string& client_id, size_t most, queue_start front,
                                  reply<queue_start> done) {
  auto run = [this, id = postgresql::key_of(client_id), most, front = std::move(front),
              done]() mutable {
    const auto chunks =
        call("peek_queue", postgresql::parameters(id, static_cast<int64_t>(front.sequence),
                                                  static_cast<int32_t>(most)));
    if (!chunks.ok()) return chunks.status();
    for (const postgresql::row r : *chunks) {
      const int64_t first = r[0].int64(), sent = r[1].int64(), end = r[2].int64();
      byte_reader in(r[5].bytes());
      for (int64_t at = end - r[3].int64(); at < end && front.size() < most; ++at) {
        core::delivery d = inbox::unpack_delivery(in, 0);
        if (at < first || !d.msg) continue;
        if (!r[4].bytes().empty()) inbox::apply_member(r[4].bytes(), d);
        front.add(d, at < sent, 0);
      }
    }
    done(std::move(front));
    return absl::OkStatus();
  };
  submit({std::move(run), std::move(done)});
}

void database_queries::take_census(bool volunteers, uint32_t window_max, reply<census> done) {
  const auto run = [this, volunteers, window_max, done] {
    const auto result =
        call("take_census", postgresql::parameters(db_.node_id(), volunteers, int64_t{window_max}));
    if (!result.ok()) return result.status();
    const postgresql::row r = (*result)[0];
    census c{.is_reporter = r[0].boolean()};
    if (!r[2].is_null()) {
      const auto n = r[2].elements();
      c.totals = {r[1].int64(),   count_in(n[0]), count_in(n[1]), count_in(n[2]),
                  count_in(n[3]), count_in(n[4]), count_in(n[5])};
    }
    done(c);
    return absl::OkStatus();
  };
  submit({run, std::move(done)});
}

void database_queries::execute(const char* function, postgresql::parameters p,
                               reply<postgresql::rows> done) {
  auto run = [this, function, p = std::move(p), done] {
    done(call(function, p));
    return absl::OkStatus();
  };
  submit({std::move(run), std::move(done)});
}

absl::StatusOr<postgresql::rows> database_queries::call(const char* function,
                                                        const postgresql::parameters& p) {
  std::string sql = "SELECT * FROM " + schema_ + '.' + function + '(';
  for (size_t i = 1; i <= p.values().size(); ++i) sql += (i > 1 ? ",$" : "$") + std::to_string(i);
  sql += ')';
  auto result = connection_.execute(sql, p);
  // The server may have closed the idle connection. All of these calls can be repeated.
  if (absl::IsUnavailable(result.status()) && !connection_.timed_out())
    result = connection_.execute(sql, p);
  return result;
}

void database_queries::submit(job j) {
  j.deadline = clock::now() + postgresql::call_timeout;
  if (absl::Status s = why_not(j); !s.ok()) return j.failed(std::move(s));
  std::unique_lock lock(mutex_);
  if (stopping_ || jobs_.size() >= waiting_queries_max) {
    const char* const why = stopping_ ? "the node is stopping" : "too many queries are waiting";
    lock.unlock();
    return j.failed(absl::UnavailableError(why));
  }
  jobs_.push_back(std::move(j));
  changed_.notify_one();
}

absl::Status database_queries::why_not(const job& j) const {
  if (db_.has_lease())
    return clock::now() < j.deadline ? absl::OkStatus()
                                     : absl::UnavailableError("timeout: earlier queries are slow");
  const std::string error = db_.health().error;
  return absl::UnavailableError(error.empty() ? "PostgreSQL has not responded yet" : error);
}

void database_queries::work() {
  ::pthread_setname_np(::pthread_self(), "pg-operator");
  for (;;) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return stopping_ || !jobs_.empty(); });
    if (jobs_.empty()) return;
    const job next = std::move(jobs_.front());
    jobs_.pop_front();
    lock.unlock();
    absl::Status s = why_not(next);
    if (s.ok()) s = next.run();
    if (!s.ok()) next.failed(std::move(s));
  }
}

void database_queries::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_one();
  connection_.interrupt();
  if (thread_.joinable()) thread_.join();
}

std::optional<std::vector<std::string>> filters_matching(std::string_view topic) {
  constexpr size_t levels_max = 8;  // 767 filters
  const std::vector<std::string> levels = absl::StrSplit(std::string(topic), '/');
  if (levels.size() > levels_max) return std::nullopt;
  std::vector<std::string> all, stems{""};
  for (const std::string& level : levels) {
    const bool wildcards = &level != levels.data() || !level.starts_with('$');  // [MQTT-4.7.2-1]
    for (const std::string& stem : std::exchange(stems, {})) {
      stems.push_back(stem + level + '/');
      if (!wildcards) continue;
      stems.push_back(stem + "+/");
      all.push_back(stem + '#');
    }
  }
  for (const std::string& stem : stems) {
    all.push_back(stem + '#');
    all.push_back(stem.substr(0, stem.size() - 1));
  }
  return all;
}

}  // namespace dunlin
