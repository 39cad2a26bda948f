// Messages of AMQP as those of the rules, and back, with the product's names. Pure.
//
//   deliver(out, to_properties(m), m.body);
//   inject.messages.push_back(to_inbound(std::move(publish)));
#pragma once

#include "broker/product/amqp/protocol.hpp"
#include "rules/interfaces.hpp"
#include "rules/queue/message_queue.hpp"

namespace dunlin::amqp {

// The four headers that the SDKs need are always there, and texts.
properties to_properties(const rules::queue_message& m);

rules::inbound_message to_inbound(event::publish p);

}  // namespace dunlin::amqp
