// A published message as it travels to another node, among many others in one piece of memory.
//
// broker/routing/cluster/peer_target.cpp writes them, and broker/peers/message_exchange.cpp reads
// them on the other node. Copies of retained messages, wills and moving sessions use this form.
//
//   append_forwarded(*msg, {.slot = slot}, now_ms, records);
//   std::string_view rest = records;
//   for (forwarded f; !rest.empty() && take_forwarded(rest, now_ms, f);) publish(f.msg);
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "broker/mqtt/message.hpp"

namespace dunlin::core {

// What travels beside the message.
struct forwarding {
  uint32_t slot = 0;  // names the message in a refusal (core::incoming)
  // No other node gets it: it is refused when nobody subscribes on that node.
  bool sole_receiver = false;
  std::string_view route = {};  // the topic that routes it, where subscribers see another one
  // The member of a shared subscription that gets it (broker/routing/shared_groups.hpp); else
  // empty.
  std::string_view member = {};
};
struct forwarded : forwarding {
  mqtt::message_ptr msg;
};

void append_forwarded(const mqtt::message& m, const forwarding& f, uint64_t now_ms,
                      std::string& out);
// Takes the first one from `bytes`. False when they are damaged.
bool take_forwarded(std::string_view& bytes, uint64_t now_ms, forwarded& into);

}  // namespace dunlin::core
