#include "broker/modes/postgresql/admin/database_history.hpp"

#include <algorithm>
#include <span>
#include <utility>

#include "broker/operate/database_facts.hpp"

namespace dunlin {
namespace {

class database_history final : public operate::history_store {
  using event = operate::history_event;

 public:
  database_history(const postgresql::database& db, postgresql::server to)
      : db_(db), connection_(std::move(to), "dunlin history") {}

  bool is_shared() const override { return true; }

  absl::Status find_clients(std::vector<event>& events) override {
    postgresql::array<postgresql::key> ids;
    for (const event& e : events)
      if (e.session) ids.push_back(*e.session);
    if (ids.empty()) return absl::OkStatus();
    const auto found = call("client_ids_of($1)", postgresql::parameters(std::move(ids)));
    if (!found.ok()) return found.status();
    size_t next = 0;
    for (event& e : events)
      if (e.session) e.client_id = (*found)[next++][0].bytes();
    return absl::OkStatus();
  }

  absl::Status take_stored_drops(std::vector<event>& events) override {
    std::vector<std::string> clients = std::exchange(locked_, {});
    for (const event& e : events)
      if (e.what == "connected" && e.reason == "session present") clients.push_back(e.client_id);
    if (clients.empty()) return absl::OkStatus();
    postgresql::array<postgresql::key> ids;
    for (const std::string& id : clients) ids.push_back(operate::history_key_of(id));
    const auto taken = call("take_stored_drops($1)", postgresql::parameters(std::move(ids)));
    // A damaged session must not stop the history. The counts then stay in the rows.
    if (!taken.ok()) return connection_.timed_out() ? taken.status() : absl::OkStatus();
    for (const postgresql::row r : *taken) {
      if (r[1].bytes().empty())
        locked_.emplace_back(r[0].bytes());
      else
        events.push_back({.at_us = r[3].int64(),
                          .level = operate::history_level::session,
                          .what = "messages_dropped",
                          .reason = std::string(r[1].bytes()),
                          .detail = std::string(operate::stored_drops::detail),
                          .client_id = std::string(r[0].bytes()),
                          .count = static_cast<uint64_t>(r[2].int64())});
    }
    return absl::OkStatus();
  }

  absl::Status write(const std::vector<event>& events) override {
    constexpr size_t rows_max = 5000;
    absl::Status s;
    for (size_t at = 0; at < events.size() && s.ok(); at += rows_max)
      s = insert(std::span(events).subspan(at, std::min(rows_max, events.size() - at)));
    return s;
  }

  absl::StatusOr<bool> trim(int64_t before_us, uint64_t bytes_max) override {
    const auto bytes = static_cast<int64_t>(std::min<uint64_t>(bytes_max, INT64_MAX));
    const auto more = call("trim_history($1,$2)", postgresql::parameters(before_us, bytes));
    if (!more.ok()) return more.status();
    return (*more)[0][0].boolean();
  }

  absl::StatusOr<std::vector<event>> read(const operate::history_query& q) override {
    const bool of_client = q.message_id.empty();
    postgresql::parameters p(operate::history_key_of(of_client ? q.client_id : q.message_id),
                             q.since_us, q.before_us, static_cast<int32_t>(q.most));
    if (of_client) p.add(static_cast<int32_t>(q.level));
    const auto found = call(
        of_client ? "history_of_client($1,$2,$3,$4,$5)" : "history_of_message($1,$2,$3,$4)", p);
    if (!found.ok()) return found.status();
    std::vector<event> events;
    for (const postgresql::row r : *found)
      events.push_back(operate::decode_history_event(r[0].bytes()));
    return events;
  }

 private:
  absl::Status insert(std::span<const event> events) {
    postgresql::array<postgresql::key> clients, messages;
    postgresql::array<int64_t> times;
    postgresql::array<int32_t> levels;
    postgresql::array<postgresql::bytea> values;
    for (const event& e : events) {
      clients.push_back(operate::history_key_of(e.client_id.empty() ? e.message_id : e.client_id));
      times.push_back(e.at_us);
      levels.push_back(e.client_id.empty() ? -1 : static_cast<int32_t>(e.level));
      e.message_id.empty() ? messages.push_null()
                           : messages.push_back(operate::history_key_of(e.message_id));
      values.push_back(operate::encode_history_event(e));
    }
    return call("write_history($1,$2,$3,$4,$5)",
                postgresql::parameters(std::move(clients), std::move(times), std::move(levels),
                                       std::move(messages), std::move(values)))
        .status();
  }

  absl::StatusOr<postgresql::rows> call(const char* function, const postgresql::parameters& p) {
    if (!db_.has_lease()) return absl::UnavailableError("the database is unavailable");
    const std::string sql = "SELECT * FROM " + schema_ + '.' + function;
    const bool was_open = connection_.is_open();
    auto result = connection_.execute(sql, p);
    // The server may have closed the idle connection.
    if (was_open && absl::IsUnavailable(result.status()) && !connection_.timed_out())
      result = connection_.execute(sql, p);
    return result;
  }

  const postgresql::database& db_;
  const std::string schema_ = postgresql::function_schema();
  postgresql::connection connection_;
  std::vector<std::string> locked_;  // clients whose rows take_stored_drops() has to try again
};

}  // namespace

std::unique_ptr<operate::history_store> make_database_history(const postgresql::database& db,
                                                              postgresql::server to) {
  return std::make_unique<database_history>(db, std::move(to));
}

}  // namespace dunlin
