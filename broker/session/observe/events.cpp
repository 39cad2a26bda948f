#include "broker/session/observe/events.hpp"

#include <string>
#include <utility>

#include "base/log.hpp"
#include "base/wall_clock.hpp"
#include "broker/operate/history/observer.hpp"
#include "broker/session/base.hpp"

namespace dunlin {

using kind = operate::client_event::kind;

namespace {

// In memory and in the storage.
size_t waiting(session_base& s) {
  const size_t first = s.state().to_client.queued_messages();
  if (!s.status().is_stored()) return first;
  return first + s.storage().backlog(s).messages;
}

// One line a second on each reactor: a message may be lost for many clients at once.
void log_dropped(session_base& s, std::string_view reason) {
  constexpr uint64_t told_every_ms = 1000;
  static thread_local uint64_t told_ms = 0, untold = 0;
  const uint64_t now_ms = s.home().now_ms();
  if (told_ms != 0 && now_ms - told_ms < told_every_ms) {
    ++untold;
    return;
  }
  told_ms = now_ms;
  log::warn("messages_dropped", {{"client_id", s.client_id()},
                                 {"reason", reason},
                                 {"connected", s.connection() != nullptr},
                                 {"other_clients_before", std::exchange(untold, 0)}});
}

}  // namespace

void note_connected(operate::client_events& all, const net::connection& c, const connect_request& r,
                    bool session_present) {
  std::string detail = "from " + c.peer();
  if (r.listener) detail += ", listener " + r.listener->name;
  all.add(r.client_id,
          {wall_clock_ms(), kind::connected, session_present ? "session present" : "new session",
           core::shared_text(detail), nullptr, c.id()});
}

void note_disconnected(operate::client_events& all, std::string_view client_id,
                       const net::connection& c, std::string_view by, mqtt::reason code,
                       std::string_view why) {
  std::string detail = "by the " + std::string(by);
  if (!why.empty()) detail += ": " + std::string(why);
  all.add(client_id, {wall_clock_ms(), kind::disconnected,
                      by == "network" ? std::string_view() : mqtt::to_string(code),
                      core::shared_text(detail), nullptr, c.id()});
}

void note_dropped(session_base& s, std::string_view reason,
                  std::shared_ptr<const std::atomic<uint64_t>> count) {
  const std::string detail = std::string(s.connection() ? "connected" : "offline") + ", " +
                             std::to_string(waiting(s)) + " messages wait";
  s.node().events.add(s.client_id(), {wall_clock_ms(), kind::messages_dropped, reason,
                                      core::shared_text(detail), std::move(count)});
  if (reason != "expired") log_dropped(s, reason);  // the publisher has asked for that
}

void note_session_end(session_base& s, std::string_view reason) {
  note_session_end(s.node().events, s.client_id(), reason,
                   waiting(s) + s.state().to_client.in_flight(), 0);
}

void note_session_end(operate::client_events& all, std::string_view client_id,
                      std::string_view reason, uint64_t messages, int64_t at_ms) {
  const std::string detail = std::to_string(messages) + " messages were waiting";
  all.add(client_id, {at_ms != 0 ? at_ms : wall_clock_ms(),
                      kind::session_ended,
                      reason,
                      core::shared_text(detail),
                      nullptr,
                      {},
                      at_ms != 0});
}

// One line a second on each reactor: a packet may have thousands of filters over the limit.
void log_refused_subscription(const session_base& s, const char* key) {
  constexpr uint64_t told_every_ms = 1000;
  static thread_local uint64_t told_ms = 0;
  const uint64_t now_ms = s.home().now_ms();
  if (told_ms != 0 && now_ms - told_ms < told_every_ms) return;
  told_ms = now_ms;
  log::warn("subscription_refused", {{"client_id", s.client_id()}, {"key", key}});
}

void observe_session_end(const session_base& s, const std::vector<core::delivery>& late) {
  for (const core::delivery& d : late) {
    if (!d.msg) continue;
    s.node().observer->count_drops(s.client_id(), "session_ended", 1);
    s.node().observer->record(d.msg->topic(), d.msg->properties(),
                              {.reason = "session_ended", .client_id = s.client_id()});
  }
}

[[gnu::noinline]] void observe_publish(const session_base& s, mqtt::publish& p) {
  if (auto* observer = s.node().observer)
    p.props.forwarded =
        observer->published({.topic = p.topic, .publisher = s.client_id()}, p.props.forwarded);
}

void observe_refusal(const session_base& s, const mqtt::publish& p, mqtt::reason why) {
  if (auto* observer = s.node().observer)
    observer->record(p.topic, p.props.forwarded,
                     {.reason = mqtt::to_string(why), .client_id = s.client_id()});
}

}  // namespace dunlin
