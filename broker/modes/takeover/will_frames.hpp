// The five meanings of the Will frame (proto/cluster.proto), each as a type. On the wire they
// differ only in which fields are set, and only this codec knows that. Pure.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "broker/core/session_state.hpp"
#include "proto/cluster.pb.h"

namespace dunlin {

using will_ptr = std::shared_ptr<const core::will>;

// The receiver publishes the will if the sender fails.
struct store_replica {
  std::string client_id;
  will_ptr will;
};
struct drop_replica {
  std::string client_id;
};
// The client's node is gone. The receiver publishes the will after its delay, unless the client has
// reconnected.
struct adopt_will {
  std::string client_id;
  will_ptr will;
};
// The sender published its replica while the receiver was unresponsive.
struct will_published {
  std::string client_id;
  uint32_t epoch = 0;  // of the will's CONNECT; 0: unknown
};
// The client has connected to the sender, which cancels its earlier wills on all nodes.
struct client_connected {
  std::string client_id;
  uint32_t epoch = 0;
};

using will_frame =
    std::variant<store_replica, drop_replica, adopt_will, will_published, client_connected>;

// Fills in `header`, and returns the frame's body.
std::string encode_will_frame(const will_frame& f, uint64_t now_ms, proto::Will& header);
// Nothing: the body is corrupt.
std::optional<will_frame> decode_will_frame(const proto::Will& header, std::string_view body,
                                            uint64_t now_ms);

}  // namespace dunlin
