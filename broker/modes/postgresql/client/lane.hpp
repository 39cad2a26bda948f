// One connection and one thread that executes calls of SQL functions in the order of their
// submission. Any thread may submit; callbacks run on the lane's thread, and may submit more.
//
//   // CREATE FUNCTION release(node int, ids uuid[]) RETURNS bytea
//   db.sessions().write("release", parameters(std::move(ids)), [](absl::StatusOr<std::string> r) {});
//   // CREATE FUNCTION load(ids uuid[]) RETURNS TABLE(...)
//   db.reader(0).read("load", parameters(std::move(ids)), [](absl::StatusOr<rows> r) {});
//
// A call is one transaction and one round trip. It is repeated through deadlocks, outages,
// failovers, a full disk and a read-only server, and later calls wait behind it. It fails only
// - with Cancelled, when the node stops or was expelled: a write may or may not have committed;
// - with Internal, for a data error (connection.hpp), unless its call_mode says otherwise: nothing
//   was written.
#pragma once

#include <absl/status/statusor.h>

#include <concepts>
#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "base/histogram.hpp"
#include "broker/modes/postgresql/client/connection.hpp"

namespace dunlin::postgresql {

// What a lane does with a data error.
enum class call_mode : uint8_t {
  fail,      // it logs the error, and passes it to the callback
  repeat,    // as for an outage: later calls wait
  postpone,  // it repeats the call after the next beat, and later calls pass it
  silent,    // it passes the error to the callback
  trial,     // the same, and a write that succeeds is rolled back and has no result
};

template <class T>
struct completion {
  template <std::invocable<absl::StatusOr<T>> F>
  completion(F f, call_mode m = call_mode::fail) : done(std::move(f)), mode(m) {}
  std::function<void(absl::StatusOr<T>)> done;
  call_mode mode;
  // If set, a call that the server has cancelled for a timeout is not repeated. It has written
  // nothing, and this is called instead of `done`, after the next beat.
  std::function<void()> too_slow{};
};

class lane {
 public:
  struct options {
    server to{};
    std::string name{};
    int32_t number = 0;  // in the table `lane`
    std::string schema{};
    // Called when the database says that the node was expelled, or has lost commits.
    std::function<void(const absl::Status&)> on_fenced{};
  };
  explicit lane(options o);
  ~lane() { stop(); }

  // Runs `function(node, arguments...)` exactly once, and only while the node is not expelled. Its
  // result is kept in the lane's row for a repetition, so it must be small. NULL arrives as "".
  using write_callback = completion<std::string>;
  void write(std::string_view function, parameters arguments, write_callback done);

  // Runs `SELECT * FROM function(arguments...)`, possibly more than once. A failover cannot take
  // back what it returns.
  using read_callback = completion<rows>;
  void read(std::string_view function, parameters arguments, read_callback done);
  // The same without the wait for a standby. The function calls confirm() if its result needs it.
  void read_unconfirmed(std::string_view function, parameters arguments, read_callback done);

  // Reports `why` as the lane's error, and calls `again` after the next beat.
  void postpone(const absl::Status& why, std::function<void()> again);

  const std::string& name() const { return options_.name; }
  const histogram& latency() const { return latency_; }  // of a call, with its repetitions
  uint64_t retries() const { return retries_; }
  std::string error() const;  // why a call is being repeated; empty: none is

  // Why the last attempt to connect has failed; empty: it has succeeded.
  std::string connection_error() const;

  // For `database`, before the first beat.
  absl::Status connect() { return connection_.open(); }
  void disconnect() { connection_.close(); }
  // For `database`. Calls wait for the first beat, and after a failure for the next one.
  // `server` identifies the primary. When it changes the lane reconnects, because a deposed primary
  // may go on answering unconfirmed reads.
  void beat_succeeded(int32_t node, int64_t first_serial, int64_t server);
  // Cancels all calls, also later ones, and returns after their callbacks.
  void stop();

 private:
  enum class kind : uint8_t { write, read, unconfirmed_read };
  struct call {
    bool writes() const { return is == kind::write && done.mode != call_mode::trial; }
    kind is;
    std::string function;
    parameters arguments;
    read_callback done;
  };
  void submit(call c);
  void run();
  void execute(call c);
  std::string statement_of(const call& c) const;
  parameters leading_arguments(const call& c) const;
  absl::Status connect_for_call();
  absl::StatusOr<rows> repeat(const call& c, bool& uncertain);
  absl::StatusOr<rows> forfeit(const absl::Status& failure);
  bool await_beat(bool next);
  bool set_error(std::string why);  // true: it has changed

  const options options_;
  connection connection_;
  histogram latency_;
  std::atomic<uint64_t> retries_{0};

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<call> calls_;
  uint64_t beats_ = 0;
  int64_t server_ = 0;
  bool server_changed_ = false, awaits_beat_ = false;
  std::string error_, connection_error_;
  std::vector<std::function<void()>> postponed_;
  std::string postponed_error_;
  std::chrono::steady_clock::time_point postponed_until_{};  // its error is reported until then
  bool stopping_ = false;
  // Set by the first beat; from then on they belong to the lane's thread.
  int32_t node_ = 0;
  int64_t serial_ = 0;  // of the last write that has committed

  std::thread thread_;
};

}  // namespace dunlin::postgresql
