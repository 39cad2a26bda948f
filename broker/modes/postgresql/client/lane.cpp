#include "broker/modes/postgresql/client/lane.hpp"

#include <pthread.h>

#include <optional>

#include <utility>

#include "base/log.hpp"

namespace dunlin::postgresql {
namespace {

// The timeout doubles up to this, so that a call that is merely slow gets through.
constexpr std::chrono::milliseconds call_timeout_max{80'000};

// Longer than the time between two beats, so that an error that persists is shown without a gap.
constexpr std::chrono::milliseconds postponed_error_lifetime{2'000};

absl::Status lane_stopped() { return absl::CancelledError("the node is stopping"); }

// statement_timeout or transaction_timeout
bool is_server_timeout(const absl::Status& s) {
  return absl::IsUnavailable(s) && (s.message().find("SQLSTATE 57014") != std::string::npos ||
                                    s.message().find("SQLSTATE 25P04") != std::string::npos);
}

}  // namespace

lane::lane(options o)
    : options_(std::move(o)),
      connection_(options_.to, "dunlin " + options_.name),
      thread_([this] { run(); }) {}

void lane::write(std::string_view function, parameters arguments, write_callback done) {
  auto unpack = [done = std::move(done.done)](const absl::StatusOr<rows>& result) {
    if (!result.ok()) return done(result.status());
    done(result->empty() ? std::string() : std::string((*result)[0][0].bytes()));
  };
  read_callback unpacked(std::move(unpack), done.mode);
  unpacked.too_slow = std::move(done.too_slow);
  submit({kind::write, std::string(function), std::move(arguments), std::move(unpacked)});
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
    return c.done.done(lane_stopped());
  }
  calls_.push_back(std::move(c));
  lock.unlock();
  changed_.notify_one();
}

void lane::postpone(const absl::Status& why, std::function<void()> again) {
  const auto now = std::chrono::steady_clock::now();
  const std::lock_guard lock(mutex_);
  if (now >= postponed_until_ || postponed_error_ != why.message()) {
    postponed_error_ = std::string(why.message());
    log::warn("database_call_retried", {{"lane", options_.name}, {"error", postponed_error_}});
  }
  postponed_until_ = now + postponed_error_lifetime;
  postponed_.push_back(std::move(again));
  ++retries_;
}

void lane::beat_succeeded(int32_t node, int64_t first_serial, int64_t server) {
  std::unique_lock lock(mutex_);
  if (std::exchange(server_, server) != server && beats_ > 0) server_changed_ = true;
  if (beats_++ == 0) {
    node_ = node;
    serial_ = first_serial;
  }
  if (awaits_beat_) changed_.notify_one();
  const auto due = std::exchange(postponed_, {});
  lock.unlock();
  for (const auto& again : due) again();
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
  for (uint64_t seen_beats = 0;;) {
    std::unique_lock lock(mutex_);
    changed_.wait_for(lock, std::chrono::seconds(1), [&] { return stopping_ || !calls_.empty(); });
    const bool has_beaten = std::exchange(seen_beats, beats_) != beats_;
    if (calls_.empty() && stopping_) return;
    if (calls_.empty() && !has_beaten) continue;
    std::optional<call> next;
    if (!calls_.empty()) {
      next = std::move(calls_.front());
      calls_.pop_front();
    }
    const bool reconnects = std::exchange(server_changed_, false);
    lock.unlock();
    if (reconnects) connection_.close();
    if (next) {
      execute(std::move(*next));
    } else {  // the lease stands for idle lanes too
      connection_.close_if_broken();
      connect_for_call().IgnoreError();
    }
  }
}

// False: the lane stops.
bool lane::await_beat(bool next) {
  std::unique_lock lock(mutex_);
  const uint64_t seen = next ? beats_ : 0;
  awaits_beat_ = true;
  changed_.wait(lock, [&] { return stopping_ || beats_ > seen; });
  awaits_beat_ = false;
  return !stopping_;
}

std::string lane::error() const {
  const std::lock_guard lock(mutex_);
  const bool is_postponed = std::chrono::steady_clock::now() < postponed_until_;
  return error_.empty() && is_postponed ? postponed_error_ : error_;
}

std::string lane::connection_error() const {
  const std::lock_guard lock(mutex_);
  return connection_error_;
}

bool lane::set_error(std::string why) {
  const std::lock_guard lock(mutex_);
  error_.swap(why);
  return error_ != why;
}

parameters lane::leading_arguments(const call& c) const {
  if (c.writes()) return parameters(node_, options_.number, serial_ + 1);
  return c.is == kind::write ? parameters(node_) : parameters();
}

// The call has its leading arguments.
std::string lane::statement_of(const call& c) const {
  const std::string in = options_.schema + '.';
  std::string list;
  size_t number = 0;
  for (const parameters::value& v : c.arguments.values()) {
    ++number;
    if (c.writes() && (number == 2 || number == 3)) continue;  // the lane and the serial
    list.append(list.empty() ? "" : ",").append(v.name).append(v.name.empty() ? "" : " => ");
    list.append(v.begins_row ? "ROW($" : "$").append(std::to_string(number));
    if (v.ends_row) list += ')';
  }
  const std::string function = in + c.function + '(' + list + ')';
  if (c.is == kind::unconfirmed_read) return "SELECT * FROM " + function;
  // The subquery is evaluated once, also when there are no rows.
  if (c.is == kind::read)
    return "SELECT * FROM " + function + " WHERE (SELECT " + in + "confirm())";
  if (!c.writes()) return "SELECT " + in + "roll_back(" + function + ')';
  return "SELECT CASE WHEN " + in + "enter($1,$2,$3) THEN " + in + "finish($1,$2,$3," + function +
         ") ELSE " + in + "former_result($1,$2) END";
}

absl::Status lane::connect_for_call() {
  if (connection_.is_open()) return absl::OkStatus();
  absl::Status opened = connection_.open();
  const std::lock_guard lock(mutex_);
  connection_error_ = std::string(opened.message());
  return opened;
}

absl::StatusOr<rows> lane::repeat(const call& c, bool& uncertain) {
  const std::string sql = statement_of(c);
  bool reported = false, was_idle = connection_.is_open();
  for (auto timeout = call_timeout;; ++retries_, was_idle = false) {
    const absl::Status opened = connect_for_call();
    auto result = opened.ok() ? connection_.execute_prepared(sql, c.arguments, timeout) : opened;
    const absl::Status& status = result.status();
    const bool is_rolled_back = absl::IsAborted(status);
    // If the schema is gone, a beat restores its functions or ends the process.
    if (!is_rolled_back && !absl::IsUnavailable(status) && !absl::IsNotFound(status) &&
        !(absl::IsInternal(status) && c.done.mode == call_mode::repeat)) {
      if (reported) set_error({});
      return result;
    }
    uncertain = uncertain || absl::IsUnavailable(status);
    if (c.done.too_slow && is_server_timeout(status)) {
      if (reported) set_error({});
      return result;
    }
    if (connection_.timed_out() && opened.ok()) timeout = std::min(2 * timeout, call_timeout_max);
    // A deadlock is routine, and so is a connection that the server has closed while it was idle.
    if (is_rolled_back ? status.message().find("55P03") == std::string::npos
                       : was_idle && absl::IsUnavailable(status) && !connection_.timed_out())
      continue;
    reported = true;
    if (const std::string why(status.message()); set_error(why))
      log::warn("database_call_retried", {{"lane", options_.name}, {"error", why}});
    // Retrying sooner would leave a backend behind each time, and use up max_connections.
    if (!is_rolled_back && !await_beat(/*next=*/true)) return lane_stopped();
  }
}

// An abandoned attempt of a failed write may still commit. Returns its result if it has, and
// otherwise `failure`, once it no longer can.
absl::StatusOr<rows> lane::forfeit(const absl::Status& failure) {
  call c{kind::write, "forfeit", {}, {[](const absl::StatusOr<rows>&) {}, call_mode::repeat}};
  c.arguments = leading_arguments(c);
  bool uncertain = false;
  auto result = repeat(c, uncertain);
  if (!result.ok() || (*result)[0][0].bytes() != "forfeited") return result;
  ++serial_;
  return failure;
}

void lane::execute(call c) {
  if (!await_beat(/*next=*/false)) return c.done.done(lane_stopped());
  const auto began = std::chrono::steady_clock::now();
  parameters all = leading_arguments(c);
  const size_t leading = all.values().size();
  c.arguments = std::move(all.add(std::move(c.arguments)));
  bool uncertain = false;
  auto result = repeat(c, uncertain);
  if ((absl::IsInternal(result.status()) || is_server_timeout(result.status())) && c.writes() &&
      uncertain)
    result = forfeit(result.status());
  const absl::Status status = result.status();
  if (status.ok()) {
    if (c.writes()) ++serial_;
    latency_.add(std::chrono::nanoseconds(std::chrono::steady_clock::now() - began).count());
  } else if (absl::IsAlreadyExists(status)) {
    result = rows();
  } else if (is_server_timeout(status)) {
    return postpone(status, std::move(c.done.too_slow));
  } else if (absl::IsFailedPrecondition(status) || absl::IsDataLoss(status)) {
    options_.on_fenced(status);
    result = absl::CancelledError(status.message());
  } else if (absl::IsInternal(status) && c.done.mode == call_mode::postpone) {
    c.arguments = c.arguments.split_off(leading);
    return postpone(status, [this, c = std::move(c)]() mutable { submit(std::move(c)); });
  } else if (absl::IsInternal(status) && c.done.mode == call_mode::fail) {
    log::error("database_call_failed",
               {{"function", c.function}, {"error", std::string(status.message())}});
  }
  c.done.done(std::move(result));
}

}  // namespace dunlin::postgresql
