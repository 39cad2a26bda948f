// One blocking connection to PostgreSQL, for one thread. It connects when it is first used, and
// again after a failure. It retries nothing: `lane` does.
//
//   connection c({.url = "postgresql://dunlin@db/dunlin"});
//   const auto result = c.execute("SELECT $1 + 1", parameters(int32_t{1}));
//
// | status code        | meaning                                                              |
// | Unavailable        | outage, timeout, full disk, read-only server, login or privilege:    |
// |                    | the outcome is unknown, and a later attempt may succeed              |
// | Aborted            | deadlock or lock timeout: rolled back, and may be repeated at once   |
// | FailedPrecondition | the node was expelled                                                |
// | DataLoss           | the database has lost commits                                        |
// | NotFound           | a schema, table or function does not exist                           |
// | Cancelled          | interrupt() was called                                               |
// | AlreadyExists      | a trial has succeeded and was rolled back (lane.hpp)                 |
// | Internal           | a data error, which may depend on the rows that the statement uses:  |
// |                    | damage, a limit, a constraint, a trigger, or any unknown SQLSTATE    |
//
// Messages say what to do, and never contain the password.
#pragma once

#include <absl/status/statusor.h>

#include <atomic>
#include <chrono>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "broker/modes/postgresql/client/hosts.hpp"
#include "broker/modes/postgresql/client/parameters.hpp"
#include "broker/modes/postgresql/client/rows.hpp"

struct pg_conn;

namespace dunlin::postgresql {

struct server {
  std::string url{};
  std::string password_file{};  // optional; read for each new connection
};

inline constexpr std::chrono::milliseconds call_timeout{5'000};

class connection {
 public:
  // `name` is shown in pg_stat_activity.
  explicit connection(server to, std::string name = "dunlin");
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;
  ~connection();

  // Connects to the first host that responds and accepts writes, unless the connection is open.
  absl::Status open();
  bool is_open() const { return connection_ != nullptr; }
  // Whether it is open, and no pooler may give each transaction another backend.
  bool has_own_backend() const { return is_open() && has_own_backend_ && !has_lost_statement_; }

  // One statement, in one round trip. On a timeout the connection is closed and the statement is
  // not cancelled, because a cancelled COMMIT reports success without a standby.
  absl::StatusOr<rows> execute(const std::string& sql, const parameters& arguments = {},
                               std::chrono::milliseconds timeout = call_timeout);
  // The same for one of a fixed set of statements. After its first success it is prepared, unless a
  // pooler may give each transaction another backend.
  absl::StatusOr<rows> execute_prepared(const std::string& sql, const parameters& arguments,
                                        std::chrono::milliseconds timeout = call_timeout);
  // Several statements without parameters, in one transaction.
  absl::Status execute_script(const std::string& sql, std::chrono::milliseconds timeout);

  // This machine's address on the open connection, as in "10.0.0.1" or "[fd00::1]". For a local
  // server or proxy, another address of the machine: loopback only if it has none.
  std::string local_host() const;

  void close_if_broken();                        // between statements; it sends nothing
  void close();                                  // the next statement connects again
  bool timed_out() const { return timed_out_; }  // the last statement
  // From any thread: the running statement and all later ones return Cancelled.
  void interrupt();

 private:
  using deadline = std::chrono::steady_clock::time_point;
  using statement = std::pair<std::string, std::vector<unsigned>>;  // with its parameters' types
  absl::Status open_host(host_settings settings);
  absl::StatusOr<rows> run(const std::string& sql, const parameters& arguments,
                           std::chrono::milliseconds timeout, bool prepares);
  void prepare(statement s);
  void make_backend_keep_memory();
  absl::Status broken();
  absl::Status await(deadline until);
  absl::StatusOr<rows> collect(std::chrono::milliseconds timeout);

  const server server_;
  const std::string name_;
  pg_conn* connection_ = nullptr;
  const int interruption_;  // an eventfd
  std::atomic<bool> interrupted_{false};
  std::map<statement, std::string> prepared_;  // their names
  bool has_own_backend_ = false;
  bool has_lost_statement_ = false;  // to a proxy that passes for the server; never reset
  bool keeps_memory_ = false;        // the backend
  bool cannot_keep_memory_ = false;  // the statement has failed; never reset
  bool timed_out_ = false;
  bool unreplicated_ = false;  // the server has stopped waiting for a standby
};

}  // namespace dunlin::postgresql
