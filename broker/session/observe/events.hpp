// What a node notes of its clients for operators (operate/client_events.hpp).
//
// Called by sessions, beside the lines for the log.
//   note_connected(node.events, connection, request, session_present);
#pragma once

#include <atomic>
#include <memory>
#include <string_view>

#include "broker/operate/client_events.hpp"
#include "broker/routing/actors.hpp"

namespace dunlin {

class session_base;

void note_connected(operate::client_events& all, const net::connection& c, const connect_request& r,
                    bool session_present);
// `by`: who ended the connection.
void note_disconnected(operate::client_events& all, std::string_view client_id,
                       const net::connection& c, std::string_view by, mqtt::reason code,
                       std::string_view why);
// The first messages that the client misses for this reason, also for the log. `count` goes on.
// Reasons live as long as the process.
void note_dropped(session_base& s, std::string_view reason,
                  std::shared_ptr<const std::atomic<uint64_t>> count);
// A session ends that would have outlived its connection. Its queue is still there.
void note_session_end(session_base& s, std::string_view reason);
// The same for a session that is not in memory. An `at_ms` of 0 is now.
void note_session_end(operate::client_events& all, std::string_view client_id,
                      std::string_view reason, uint64_t messages, int64_t at_ms);
// A subscription is over the limit with this configuration key.
void log_refused_subscription(const session_base& s, const char* key);

// For the node's observer, which is not null: these have arrived after the end of their session.
void observe_session_end(const session_base& s, const std::vector<core::delivery>& late);

// These two do nothing without an observer. The first may give the message an ID, in properties
// that are valid until the next message on this thread.
void observe_publish(const session_base& s, mqtt::publish& p);
void observe_refusal(const session_base& s, const mqtt::publish& p, mqtt::reason why);

}  // namespace dunlin
