// A WebSocket on top of another stream; transport.cpp puts it there.
//
// Each MQTT packet starts a frame, because some clients read only one packet of each. The frames
// for about frame_bytes_max are written together, and what the lower stream does not take of them
// is kept here.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "net/byte_stream.hpp"
#include "net/websocket.hpp"

namespace dunlin::net {

class websocket_stream final : public byte_stream {
 public:
  static constexpr size_t frame_bytes_max = 64 << 10;
  using refused = void (*)(void* context, websocket_refusal why);

  websocket_stream(std::unique_ptr<byte_stream> below, const upgrade_rules& rules,
                   refused on_refused, void* context)
      : below_(std::move(below)), ws_(rules), on_refused_(on_refused), context_(context) {}

  long read_some(char* into, size_t max) override;
  long write_some(const char* from, size_t size) override;
  bool emptied() const override { return !ws_.over() && below_->emptied(); }
  bool flush() override;
  int end() override;

 private:
  void take_output();
  size_t write_below(const char* from, size_t size);  // what it took; sets failed_

  std::unique_ptr<byte_stream> below_;
  websocket_server ws_;
  std::string pending_;  // frames that the lower stream has yet to take, the first perhaps in part
  size_t packet_left_ = 0;  // bytes of the packet that the last frame has begun
  refused on_refused_;
  void* context_;
  bool failed_ = false, told_ = false;
};

}  // namespace dunlin::net
