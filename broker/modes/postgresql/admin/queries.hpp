// Operators' queries of the database (sql/functions/operator.sql). They have a connection and a
// thread of their own, so that they delay no message. Unlike the calls of a lane they are not
// repeated: during an outage they fail with the reason. Thread-safe.
//
//   const std::optional<operate::stored_client> found = co_await queries.find("lamp");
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

  // The tasks fail with api::database_error().
  api::task<std::optional<operate::stored_client>> find(const std::string& client_id);
  // The same for a client ID or "$share/name/filter".
  api::task<std::optional<operate::stored_client>> find_receiver(const std::string& name);
  // Uses prefix, contains, user and most of the query. With `filters`, lists only their
  // subscribers; without, a topic of the query is a filter that a subscription must overlap with.
  // If the search takes long, the page has what was found by then.
  api::task<operate::offline_page> list(operate::client_query what,
                                        std::vector<std::string> filters, std::string from);
  // The client IDs of a user's persistent sessions, including those that a node has.
  api::task<std::vector<std::string>> list_of_user(std::string user, std::string after,
                                                   size_t most);

  using stored_clients = std::vector<operate::stored_client>;
  // The queues and drops of these sessions of this node. One that has ended is left out.
  api::task<stored_clients> summarize(
      const std::vector<std::pair<std::string, operate::backlog_facts>>& connected);
  // Of the groups, the offline sessions and those of this node.
  api::task<stored_clients> most_dropped(size_t most);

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
  api::task<postgresql::rows> query(const char* function, postgresql::parameters p);

  void stop();

 private:
  using clock = std::chrono::steady_clock;
  struct job {
    std::function<absl::Status()> run;
    std::function<void(absl::Status)> failed;
    clock::time_point deadline = {};
  };
  void submit(job j);
  api::task<stored_clients> find_all(const char* function, postgresql::parameters p);
  api::task<std::optional<operate::stored_client>> find_one(const char* function,
                                                            postgresql::parameters p);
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

// The topic filters that match the topic. None if it has too many levels to enumerate them.
std::optional<std::vector<std::string>> filters_matching(std::string_view topic);

}  // namespace dunlin
