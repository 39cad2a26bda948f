#include "broker/modes/postgresql/client/lane.hpp"

#include <pthread.h>

#include <utility>

#include "base/log.hpp"

namespace dunlin::postgresql {
namespace {

// The timeout doubles up to this, so that a call that is merely slow gets through.
constexpr std::chrono::milliseconds call_timeout_max{80'000};

absl::Status lane_stopped() { return absl::CancelledError("the node is stopping"); }

}  // namespace

lane::lane(options o)
    : options_(std::move(o)),
      connection_(options_.to, "dunlin " + options_.name),
      thread_([this] { run(); }) {}

void lane::write(std::string_view function, parameters arguments, write_callback done) {
  submit({kind::write, std::string(function), std::move(arguments),
          [done = std::move(done)](const absl::StatusOr<rows>& result) {
            if (!done) return;
            if (!result.ok()) return done(result.status());
            done(std::string((*result)[0][0].bytes()));
          }});
}

void lane::read(std::string_view function, parameters arguments, read_callback done) {
  submit({kind::read, std::string(function), std::move(arguments), std::move(done)});
}

void lane::read_unconfirmed(std::string_view function, parameters arguments, read_callback done) {
  submit({kind::unconfirmed_read, std::string(function), std::move(arguments), std::move(done)});
}

void lane::submit(call c) {
  std::unique_lock lock(mutex_);
  if (stopping_) {
    lock.unlock();
    return c.done(lane_stopped());
  }
  calls_.push_back(std::move(c));
  lock.unlock();
  changed_.notify_one();
}

void lane::beat_succeeded(int32_t node, int64_t first_serial, int64_t server) {
  const std::lock_guard lock(mutex_);
  if (std::exchange(server_, server) != server && beats_ > 0) server_changed_ = true;
  if (beats_++ == 0) {
    node_ = node;
    serial_ = first_serial;
  }
  changed_.notify_one();
}

void lane::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_one();
  connection_.interrupt();
  if (thread_.joinable()) thread_.join();
}

void lane::run() {
  ::pthread_setname_np(::pthread_self(), ("pg-" + options_.name).substr(0, 15).c_str());
  for (;;) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return stopping_ || !calls_.empty(); });
    if (calls_.empty()) return;
    call next = std::move(calls_.front());
    calls_.pop_front();
    const bool reconnects = std::exchange(server_changed_, false);
    lock.unlock();
    if (reconnects) connection_.close();
    next.done(execute(next));
  }
}

// False: the lane stops.
bool lane::await_beat(bool next) {
  std::unique_lock lock(mutex_);
  const uint64_t seen = next ? beats_ : 0;
  changed_.wait(lock, [&] { return stopping_ || beats_ > seen; });
  return !stopping_;
}

std::string lane::error() const {
  const std::lock_guard lock(mutex_);
  return error_;
}

bool lane::set_error(std::string why) {
  const std::lock_guard lock(mutex_);
  error_.swap(why);
  return error_ != why;
}

std::string lane::statement_of(const call& c) const {
  const std::string in = options_.schema + '.';
  const size_t fence_arguments = c.writes() ? 3 : 0;
  std::string list = c.writes() ? "$1" : "";
  for (size_t i = 1; i <= c.arguments.values().size(); ++i)
    list += (list.empty() ? "$" : ",$") + std::to_string(fence_arguments + i);
  const std::string function = in + c.function + '(' + list + ')';
  if (c.is == kind::unconfirmed_read) return "SELECT * FROM " + function;
  // The subquery is evaluated once, also when there are no rows.
  if (!c.writes()) return "SELECT * FROM " + function + " WHERE (SELECT " + in + "confirm())";
  return "SELECT CASE WHEN " + in + "enter($1,$2,$3) THEN " + in + "finish($1,$2,$3," + function +
         ") ELSE " + in + "former_result($1,$2) END";
}

absl::StatusOr<rows> lane::repeat(const std::string& sql, const parameters& arguments,
                                  bool& uncertain) {
  for (auto timeout = call_timeout;; ++retries_) {
    auto result = connection_.execute(sql, arguments, timeout);
    if (absl::IsAborted(result.status())) continue;
    if (!absl::IsUnavailable(result.status())) {
      if (uncertain) set_error({});
      return result;
    }
    uncertain = true;
    if (connection_.timed_out()) timeout = std::min(2 * timeout, call_timeout_max);
    if (const std::string why(result.status().message()); set_error(why))
      log::warn("database_call_retried", {{"lane", options_.name}, {"error", why}});
    // Retrying sooner would leave a backend behind each time, and use up max_connections.
    if (!await_beat(/*next=*/true)) return lane_stopped();
  }
}

absl::StatusOr<rows> lane::execute(call& c) {
  if (!await_beat(/*next=*/false)) return lane_stopped();
  const auto began = std::chrono::steady_clock::now();
  const std::string sql = statement_of(c);
  parameters arguments =
      c.writes() ? parameters(node_, options_.number, serial_ + 1) : parameters();
  arguments.add(std::move(c.arguments));
  bool uncertain = false;
  auto result = repeat(sql, arguments, uncertain);
  const absl::Status& status = result.status();
  // A beat ends the process if the schema is gone. The first may have begun before this call.
  if (absl::IsNotFound(status) && !(await_beat(/*next=*/true) && await_beat(/*next=*/true)))
    return lane_stopped();
  if (status.ok()) {
    if (c.writes()) ++serial_;
    latency_.add(std::chrono::nanoseconds(std::chrono::steady_clock::now() - began).count());
  } else if (absl::IsFailedPrecondition(status) || absl::IsDataLoss(status)) {
    options_.on_fenced(status);
    return absl::CancelledError(status.message());
  } else if (!absl::IsCancelled(status)) {
    log::error("database_call_failed",
               {{"function", c.function}, {"error", std::string(status.message())}});
    // An abandoned attempt may still commit, and must not pass for the next call.
    call use_up_serial{kind::write, "write_nothing", {}, {}};
    if (c.writes() && uncertain && c.function != use_up_serial.function)
      execute(use_up_serial).IgnoreError();
  }
  return result;
}

}  // namespace dunlin::postgresql
