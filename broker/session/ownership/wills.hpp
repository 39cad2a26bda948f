// Publishes wills (MQTT 5.0 section 3.1.2.5). The ownership decides when: session_ownership.hpp.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "broker/core/session_state.hpp"
#include "broker/routing/actors.hpp"
#include "broker/session/topic_rules.hpp"

namespace dunlin {

class registry;
class session_base;

// Takes the will from the session, so it cannot be published twice.
void publish_will(session_base& s);
// For the will of a client whose node has died. Calls `routed` on this reactor when all receivers
// have responded, or the will is denied.
void publish_recovered_will(registry& r, const publish_orphan& o,
                            const std::function<void()>& routed = {});
// The same for session_storage::routes_will().
void publish_taken_will(session_base& s, const core::will& w, uint32_t delay_s,
                        const std::function<void()>& routed);
// The will must not be published any more.
void drop_will(session_base& s);

// The session's will for a disk or another node. Null: it has none, or its topic is refused.
std::shared_ptr<const core::will> copy_will(session_base& s);
// The will as it is published, with its topic rewritten. Null: the topic is refused.
std::shared_ptr<const core::will> resolve_will(const settings& s, const core::topic_user& who,
                                               core::will w);

}  // namespace dunlin
