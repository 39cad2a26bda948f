// The packets that the node itself has for a client: CONNACK, SUBACK, UNSUBACK, AUTH, DISCONNECT,
// and notices to clients that use tokens.
//
// Used by the session and its client. Acknowledgements of messages come from core/incoming.hpp,
// messages from core/outgoing.hpp.
//
//   if (!send_auth(s, code, data)) fail(reason::packet_too_large, "...");
#pragma once

#include <string_view>

#include "broker/routing/actors.hpp"
#include "broker/session/subscriber/pending_answers.hpp"
#include "proto/config.pb.h"

namespace dunlin {

class session_base;

// These return false when the packet is larger than the client takes [MQTT-3.1.2-24].
// `explain`: the client wants to know why something was refused (Request Problem Information).

// Tells the client what the node promises to it. False: it got a refusal instead.
bool send_connack(session_base& s, const connect_request& r, const proto::Limits& promised,
                  bool session_present);
// SUBACK or UNSUBACK.
bool send_answer(session_base& s, const pending_answers::answer& a, bool explain);
bool send_auth(session_base& s, mqtt::reason code, std::string_view data);
// A message of the node, to which the client has not subscribed.
bool send_notice(session_base& s, std::string_view topic, std::string_view payload);
// Does nothing for clients of MQTT 3, which know no such packet from a server.
void send_disconnect(session_base& s, mqtt::reason code, std::string_view why, bool explain);

}  // namespace dunlin
