// A delayed message is stored with its author's login, which is checked when the message is due.
// Unlike a will, the message does not depend on the credential that the author has used.
#pragma once

#include "broker/routing/node_context.hpp"

namespace dunlin {

class client;

// For publish_item::author. The client is connected.
core::shared_text author_of_delayed(const client& c, const mqtt::message& m);
// For routing_context::check_delayed. May read the catalog.
core::author_verdict check_delayed_author(const node_context& n, const core::publisher& from,
                                          const mqtt::message& m, core::author_check when);

}  // namespace dunlin
