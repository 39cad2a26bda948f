#include "broker/session/observe/tracer.hpp"

#include "base/wall_clock.hpp"
#include "broker/session/base.hpp"

namespace dunlin {
namespace {

uint64_t appended(const net::connection& c) { return c.bytes_out() + c.unsent(); }

}  // namespace

tracer::tracer(session_base& s, operate::trace_ptr t) : session_(s), to_(std::move(t)) {
  if (const auto* c = s.connection()) told_bytes_ = appended(*c);
}

operate::trace_time tracer::now() const { return {session_.home().now_ms(), wall_clock_ms()}; }

bool tracer::over() const { return to_.over(session_.home().now_ms()); }

void tracer::packet_in(const mqtt::frame& f) {
  sent();
  to_.packet_in(f, session_.state().to_client.client().ver, now());
}

void tracer::sent() {
  net::connection* c = session_.connection();
  if (!c) return;
  const uint64_t fresh = appended(*c) - told_bytes_;
  if (fresh == 0) return;
  told_bytes_ += fresh;
  to_.mark = c->out().size() - fresh;
  to_.packets_out(c->out(), session_.state().to_client.client().ver, now());
}

void tracer::note(const char* what, std::string_view reason, std::string detail) {
  to_.note(what, reason, std::move(detail), now());
}

void tracer::tally(const core::tally& t) { to_.tally(t, now()); }

void tracer::connected(const connect_request& r, bool session_present) {
  told_bytes_ = appended(*session_.connection());
  std::string detail = session_.connection()->peer();
  if (r.listener) detail += " on listener " + r.listener->name;
  detail += ", MQTT " + std::string(mqtt::to_string(r.ver)) + ", keep-alive " +
            std::to_string(r.keep_alive_s) + " s, session expiry " +
            std::to_string(r.session_expiry_s) + " s";
  if (!r.user_name.empty()) detail += ", user " + r.user_name;
  if (r.clean_start) detail += ", clean start";
  if (r.last_will) detail += ", with a will";
  note("connected", session_present ? "session present" : "new session", std::move(detail));
}

void tracer::disconnected(const char* what, mqtt::reason code, std::string_view by,
                          std::string_view why) {
  sent();
  std::string detail = "by the " + std::string(by);
  if (!why.empty()) detail += ": " + std::string(why);
  note(what, by == "network" ? "" : mqtt::to_string(code), std::move(detail));
}

void tracer::end_call() {
  sent();
  const core::outgoing& o = session_.state().to_client;
  to_.queue(o.queued_messages(), o.queued_bytes(), now());
}

}  // namespace dunlin
