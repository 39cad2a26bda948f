// A frame that this node keeps until another one has confirmed it, and its form on the disk:
//
//   version (1) | time | receiver | size of the header | header: proto::Frame | body
//
// Header and body are what nodes of protocol 1 send each other. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proto/cluster.pb.h"

namespace dunlin {

struct kept_frame {
  proto::Frame header;  // with Messages or a Transfer
  std::string body = {};
  int64_t made_ms = 0;    // wall clock
  uint64_t receiver = 0;  // the incarnation of the other node at that time

  uint32_t messages() const;  // that were published; not those of a session that moves
};

// In Messages.part of a frame from the disk: its publishers have had their answers.
inline constexpr uint32_t no_part = ~0u;

std::string to_record(const kept_frame& f);
// The frame for this process of the other node. Its messages have as much less time until they
// expire as the frame has waited. Nothing: the record is damaged, or of a newer version.
// `follows`: sessions may have left that node, so it passes the messages on, also as a new process.
std::optional<kept_frame> from_record(std::string_view record, int64_t now_ms, uint64_t receiver,
                                      bool follows = false);

// What the other node would answer if it took all messages of the frame, or refused them.
proto::Answers answers_to(const kept_frame& f, bool taken);

}  // namespace dunlin
