// Operators' queries of the database (broker/modes/postgresql/sql/40_operator.sql). They have a
// connection and a thread of their own, so that they delay no message. Unlike the calls of a lane
// they are not repeated: during an outage they fail with the reason. Thread-safe.
//
//   queries.find("lamp", [](absl::StatusOr<std::optional<operate::stored_client>> found) { ... });
#pragma once

#include <absl/status/statusor.h>

#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "broker/api/provider.hpp"
#include "broker/modes/postgresql/client/database.hpp"
#include "broker/operate/database_facts.hpp"
#include "broker/session/control/queue_front.hpp"

namespace dunlin {

class database_queries {
 public:
  // Called once, on any thread.
  template <class T>
  using reply = std::function<void(absl::StatusOr<T>)>;

  database_queries(postgresql::database& db, postgresql::server to);
  ~database_queries() { stop(); }

  void find(const std::string& client_id, reply<std::optional<operate::stored_client>> done);
  // The same for a client ID or "$share/name/filter".
  void find_receiver(const std::string& name, reply<std::optional<operate::stored_client>> done);
  // Uses prefix, contains, user and most of the query. With `filters`, lists only their
  // subscribers; without, a topic of the query is a filter that a subscription must overlap with.
  // If the search takes long, the page has what was found by then.
  void list(operate::client_query what, std::vector<std::string> filters, std::string from,
            reply<operate::offline_page> done);
  // The client IDs of a user's persistent sessions, including those that a node has.
  void list_of_user(const std::string& user, const std::string& after, size_t most,
                    reply<std::vector<std::string>> done);

  using stored_clients = std::vector<operate::stored_client>;
  // The queues and drops of these sessions of this node. One that has ended is left out.
  void summarize(const std::vector<std::pair<std::string, operate::backlog_facts>>& connected,
                 reply<stored_clients> done);
  // Of the groups, the offline sessions and those of this node.
  void most_dropped(size_t most, reply<stored_clients> done);

  // Adds the messages of the client's inbox from `front.sequence` on, up to `most` in all.
  void read_queue(const std::string& client_id, size_t most, queue_start front,
                  reply<queue_start> done);

  struct census {
    operate::database_totals totals = {};
    bool is_reporter = false;  // exactly one node counts, and adds the totals to its own gauges
  };
  void take_census(bool volunteers, uint32_t window_max, reply<census> done);

  // Any function that can be repeated.
  void execute(const char* function, postgresql::parameters p, reply<postgresql::rows> done);

  void stop();

 private:
  using clock = std::chrono::steady_clock;
  struct job {
    std::function<absl::Status()> run;
    std::function<void(absl::Status)> failed;
    clock::time_point deadline = {};
  };
  void submit(job j);
  void find_all(const char* function, postgresql::parameters p, reply<stored_clients> done);
  void work();
  absl::Status why_not(const job& j) const;
  absl::StatusOr<postgresql::rows> call(const char* function, const postgresql::parameters& p);

  postgresql::database& db_;
  const std::string schema_ = postgresql::function_schema();
  postgresql::connection connection_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<job> jobs_;
  bool stopping_ = false;
  std::thread thread_;
};

// Awaits the query that `begin` starts with its callback, and fails with api::database_error().
template <class T>
api::task<T> await_query(std::function<void(const database_queries::reply<T>&)> begin) {
  absl::StatusOr<T> found = co_await api::callback<absl::StatusOr<T>>(std::move(begin));
  if (!found.ok()) co_return api::database_error(found.status());
  co_return *std::move(found);
}

// The topic filters that match the topic. None if it has too many levels to enumerate them.
std::optional<std::vector<std::string>> filters_matching(std::string_view topic);

}  // namespace dunlin
