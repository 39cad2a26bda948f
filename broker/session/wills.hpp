// What a session does with its client's will (MQTT 5.0 section 3.1.2.5).
//
// In a cluster another node keeps a copy, and publishes it if this node dies. The node's disk has
// one as well, for a node that starts again (stored_wills.hpp).
#pragma once

#include <cstdint>
#include <memory>

#include "broker/core/session_state.hpp"
#include "broker/session/topic_rules.hpp"

namespace dunlin {

class client_host;
class session_base;

void publish_will(session_base& s);
// The client is lost, and its will is due. In a cluster the registry finds out first whether the
// client is at another node by now (lost_clients.hpp).
void publish_due_will(session_base& s);
// What the registry says of the will. `question`: one of those in moving::question that end with
// "will".
void take_will_answer(client_host& s, uint32_t question);
// The client does not want it to be published any more.
void drop_will(session_base& s);
// The will as it is published, with its topic rewritten: its keeper does not know the client. Null:
// the topic is refused.
std::shared_ptr<const core::will> for_keeper(const settings& s, const core::topic_user& who,
                                             core::will w);
// Gives the will to the disk and to another node, or tells them that there is none any more.
void share_will(session_base& s);

}  // namespace dunlin
