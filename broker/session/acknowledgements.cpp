#include "broker/session/acknowledgements.hpp"

#include "broker/mqtt/encode.hpp"
#include "broker/session/command_link.hpp"

namespace dunlin {

using mqtt::packet_type;
using mqtt::reason;

void take_acknowledgement(session_base& s, const mqtt::ack& a, bool has_commands, core::tally& t) {
  core::session_state& state = s.state();
  auto& sent = s.home().count().packets_sent;
  session_hook* hook = s.hook();
  switch (a.type) {
    case packet_type::puback:
      if (!state.to_client.puback(a.packet_id, t, a.code) && has_commands)
        command_link::of(s)->on_puback(a.packet_id, a.code);
      break;
    case packet_type::pubrec: {
      if (hook) hook->before_pubrel();
      std::string& out = s.connection()->out();
      const size_t before = out.size();
      const bool known = state.to_client.pubrec(a.packet_id, a.code, out, t);
      if (hook && hook->defers_pubrel(known))
        out.resize(before);
      else
        sent[packet_type::pubrel].add();
      break;
    }
    case packet_type::pubcomp:
      state.to_client.pubcomp(a.packet_id);
      break;
    default: {
      const bool known = state.from_client.release(a.packet_id);
      if (hook && hook->defers_pubcomp(a.packet_id, known)) break;
      mqtt::encode_ack(packet_type::pubcomp, a.packet_id,
                       known ? reason::success : reason::packet_identifier_not_found,
                       state.to_client.client().ver, s.connection()->out());
      sent[packet_type::pubcomp].add();
    }
  }
}

}  // namespace dunlin
