// Writes what a session does into the trace that an operator has begun (`dunlin trace client ID`).
// A session without a trace has no tracer.
//
// Nothing on the way of a packet is changed for it. It reads again what came in, and what was
// appended to the connection's output: sent() has to be called before the output is flushed, at the
// end of every call of the session.
#pragma once

#include <string>
#include <string_view>

#include "broker/operate/session_trace.hpp"
#include "broker/routing/actors.hpp"

namespace dunlin {

class session_base;

class tracer {
 public:
  tracer(session_base& s, operate::trace_ptr t);

  bool over() const;
  void packet_in(const mqtt::frame& f);
  void sent();
  void note(const char* what, std::string_view reason, std::string detail = {});
  void tally(const core::tally& t);
  void connected(const connect_request& r, bool session_present);
  void disconnected(const char* what, mqtt::reason code, std::string_view by, std::string_view why);
  // The call ends: tells what was sent and how long the queue is.
  void end_call();

 private:
  operate::trace_time now() const;

  session_base& session_;
  operate::session_trace to_;
  uint64_t told_bytes_ = 0;  // of all that the connection's output ever had
};

}  // namespace dunlin
