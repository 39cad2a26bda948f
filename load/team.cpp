#include "load/team.hpp"

#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <random>
#include <sstream>
#include <thread>

#include "base/host_port.hpp"
#include "load/clock.hpp"
#include "load/endpoint.hpp"
#include "load/merge.hpp"
#include "load/team_frame.hpp"

namespace dunlin::load {
namespace {

constexpr int clock_samples = 5;

// The options in which workers must agree, or their figures could not be added.
std::string common_options(const options& o) {
  std::ostringstream out;
  out << name_of(o.what) << " --workers " << o.workers << " --warmup " << o.warmup << " --seconds "
      << o.seconds;
  if (o.what == scenario::fleet) {
    out << " --devices " << o.fleet.devices << " --rate " << o.rate << " --command-rate "
        << o.fleet.command_rate << " --reconnect-rate " << o.fleet.reconnect_rate << " --qos "
        << int(o.qos) << " --subscribe-qos " << int(o.subscribe_qos) << " --mqtt "
        << (o.version == mqtt::version::v5 ? "5" : "3.1.1") << " --offline " << o.fleet.offline
        << " --backends " << o.fleet.backends << " --window " << o.window << " --keep-alive "
        << o.keep_alive_s << " --late-max " << o.late_max << (o.persistent ? "" : " --clean")
        << (o.reconnect ? " --reconnect" : "");
  }
  if (o.what == scenario::fleet || verifies_rule(o)) out << " --payload " << o.payload_bytes;
  if (verifies_rule(o)) {
    out << (o.verify_webhook.empty() ? " --verify-embedded" : " --verify-webhook");
    if (o.what == scenario::rules) out << " --publishers " << o.publishers;
  }
  return out.str();
}

// Calls `attempt` with the address of worker 0 until it returns true, for --setup-max. The name of
// a pod is unknown for a while after its start.
template <class Attempt>
std::string with_first_worker(const options& o, Attempt attempt) {
  const uint64_t end = now_ns() + to_ns(o.setup_max);
  for (; !stop_requested(); std::this_thread::sleep_for(std::chrono::milliseconds(200))) {
    endpoint at;
    std::string wrong = resolve("--first-worker", o.first_worker, true, at);
    if (wrong.empty()) {
      const int fd = ::socket(at.address.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
      const timeval limit{.tv_sec = time_t(o.setup_max) + 1, .tv_usec = 0};
      ::setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
      if (attempt(fd, reinterpret_cast<const sockaddr*>(&at.address), at.length)) return {};
      const int error = errno;
      ::close(fd);
      if (error == EADDRINUSE) return "--first-worker " + o.first_worker + ": this port is taken";
      wrong = o.worker == 0 ? "worker 0 cannot listen at " : "worker 0 does not respond at ";
      wrong.append(o.first_worker).append(": ").append(strerror(error));
    }
    if (now_ns() > end) return wrong;
  }
  return "interrupted";
}

}  // namespace

team::team(const options& o) : options_(o), first_run_id_(std::random_device{}()) {}

team::~team() {
  for (const int fd : others_)
    if (fd >= 0) ::close(fd);
}

std::string team::gather() {
  if (options_.workers < 2) return {};
  if (!split_host_port(options_.first_worker))
    return "--first-worker " + options_.first_worker + ": write it as host:port";
  const std::string wrong = options_.worker == 0 ? wait_for_others() : find_first();
  if (!wrong.empty()) fail(wrong);
  return error_;
}

std::string team::wait_for_others() {
  int listener = -1;
  std::string wrong = with_first_worker(options_, [&](int fd, const sockaddr* at, socklen_t size) {
    const int on = 1;
    ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    listener = fd;
    return ::bind(fd, at, size) == 0 && ::listen(fd, SOMAXCONN) == 0;
  });
  if (!wrong.empty()) return wrong;
  others_.assign(options_.workers - 1, -1);
  const auto absent = [&] { return uint32_t(std::ranges::count(others_, -1)); };
  const uint64_t end = now_ns() + to_ns(options_.setup_max);
  while (wrong.empty() && absent() > 0 && now_ns() < end && !stop_requested()) {
    const int fd = becomes_readable(listener) ? ::accept(listener, nullptr, nullptr) : -1;
    if (fd >= 0) wrong = admit(fd);
  }
  ::close(listener);
  if (!wrong.empty()) return wrong;
  if (stop_requested()) return "interrupted";
  if (absent() > 0)
    return std::to_string(options_.workers - absent()) + " of " + std::to_string(options_.workers) +
           " workers had joined before the timeout (--setup-max)";
  for (size_t i = 0; i < others_.size(); ++i)
    if (!compare_clock(i)) return error_;
  for (const int fd : others_) send_frame(fd, {team_frame::ready, std::to_string(first_run_id_)});
  return {};
}

std::string team::admit(int fd) {
  constexpr double hello_s = 5;
  const auto hello = receive_frame(fd, hello_s, true);
  std::istringstream in(hello && hello->type == team_frame::hello ? hello->text : "");
  uint32_t index = 0;
  std::string theirs, wrong;
  if (std::getline(in >> index >> std::ws, theirs)) {  // anything else is not a worker
    if (const std::string ours = common_options(options_); theirs != ours) {
      wrong = "the workers' options differ: worker " + std::to_string(index) + " has " + theirs +
              ", but worker 0 has " + ours;
    } else if (index == 0 || index >= options_.workers || others_[index - 1] >= 0) {
      wrong = "two workers have --worker " + std::to_string(index);
    } else {
      others_[index - 1] = fd;
      return {};
    }
    send_frame(fd, {team_frame::failure, wrong});
  }
  ::close(fd);
  return wrong;
}

// The error is at most half of the shortest round trip.
bool team::compare_clock(size_t other) {
  uint64_t shortest = UINT64_MAX, offset = 0;
  for (int i = 0; i < clock_samples; ++i) {
    const uint64_t asked = now_ns();
    send_frame(others_[other], {team_frame::ready, {}});
    const auto answer = await(other);
    if (!answer) return false;
    const uint64_t round_trip = now_ns() - asked;
    if (round_trip >= shortest) continue;
    shortest = round_trip;
    uint64_t theirs = 0;
    std::istringstream(*answer) >> theirs;
    offset = asked + round_trip / 2 - theirs;
  }
  clock_offsets_.push_back(offset);
  return true;
}

std::string team::find_first() {
  int first = -1;
  const std::string wrong =
      with_first_worker(options_, [&](int fd, const sockaddr* at, socklen_t size) {
        first = fd;
        return ::connect(fd, at, size) == 0;
      });
  return wrong.empty() ? join(first) : wrong;
}

std::string team::join(int fd) {
  others_.push_back(fd);
  send_frame(fd,
             {team_frame::hello, std::to_string(options_.worker) + " " + common_options(options_)});
  for (int i = 0; i < clock_samples; ++i) {
    if (!await(0)) return error_;
    send_frame(fd, {team_frame::ready, std::to_string(now_ns())});
  }
  if (const auto id = await(0)) std::istringstream(*id) >> first_run_id_;
  return error_;
}

// Between two meetings, a worker connects and subscribes, or waits for its last messages.
double team::patience_s() const { return 2 * (options_.setup_max + options_.drain_max); }

std::optional<std::string> team::await(size_t other) {
  auto got = receive_frame(others_[other], patience_s(), true);
  if (got && got->type == team_frame::ready) return std::move(got->text);
  if (got && got->type == team_frame::failure) {
    fail(got->text);
  } else if (stop_requested()) {
    give_up("interrupted");
  } else {
    ::shutdown(others_[other], SHUT_RDWR);  // so that merge() does not wait for it again
    fail("worker " + std::to_string(options_.worker == 0 ? other + 1 : 0) +
         " has ended, or did not respond in time (--setup-max)");
  }
  return std::nullopt;
}

std::optional<std::vector<std::string>> team::meet(const std::string& text) {
  if (!error_.empty()) return std::nullopt;
  if (options_.worker != 0) send_frame(others_[0], {team_frame::ready, text});
  std::vector<std::string> texts{text};
  for (size_t i = 0; i < others_.size(); ++i) {
    auto got = await(i);
    if (!got) return std::nullopt;
    texts.push_back(std::move(*got));
  }
  met_at_ = now_ns();
  if (options_.worker == 0)
    for (const int fd : others_) send_frame(fd, {team_frame::ready, {}});
  return texts;
}

// A healthy worker can only have sent the empty frame of its next meet().
bool team::has_failed() {
  for (size_t i = 0; i < others_.size() && error_.empty(); ++i) {
    if (!has_text_or_ended(others_[i])) continue;
    while (await(i)) continue;
  }
  return !error_.empty();
}

void team::give_up(const std::string& why) {
  if (!others_.empty()) fail("worker " + std::to_string(options_.worker) + ": " + why);
}

void team::fail(const std::string& why) {
  if (!error_.empty()) return;
  error_ = why;
  for (const int fd : others_)
    if (fd >= 0) send_frame(fd, {team_frame::failure, why});
}

void team::merge(outcome& r) {
  if (!r.error.empty()) give_up(r.error);
  if (options_.worker != 0) {
    if (!send_frame(others_[0], {team_frame::result, write(r)}) && r.error.empty())
      r.error = "worker 0 did not accept the result";
    // To close a socket with unread data would reset it, and could discard the result.
    while (receive_frame(others_[0], patience_s(), true)) continue;
    return;
  }
  for (const int fd : others_) {
    auto got = receive_frame(fd, patience_s(), false);
    while (got && got->type != team_frame::result) got = receive_frame(fd, patience_s(), false);
    if (!(got && add(got->text, r)) && r.error.empty())
      r.error = "a worker has ended without a result";
  }
}

}  // namespace dunlin::load
