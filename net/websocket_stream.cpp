#include "net/websocket_stream.hpp"

#include <algorithm>

namespace dunlin::net {
namespace {

// Of the MQTT packet that `bytes` begin with.
size_t size_of_packet(std::string_view bytes) {
  constexpr size_t header_max = 5;
  size_t remaining = 0;
  for (size_t i = 1; i < std::min(bytes.size(), header_max); ++i) {
    const auto digit = static_cast<uint8_t>(bytes[i]);
    remaining |= size_t{digit & 127u} << 7 * (i - 1);
    if (digit < 128) return i + 1 + remaining;
  }
  return bytes.size();
}

}  // namespace

long websocket_stream::read_some(char* into, size_t max) {
  for (;;) {
    if (ws_.over()) {
      flush();
      return 0;
    }
    const long n = below_->read_some(into, max);
    if (n <= 0) return n;
    const size_t mqtt = ws_.receive(into, static_cast<size_t>(n));
    if (ws_.has_output()) {
      take_output();
      flush();
    }
    if (ws_.refusal() != websocket_refusal::none && !std::exchange(told_, true))
      on_refused_(context_, ws_.refusal());
    if (mqtt > 0) return static_cast<long>(mqtt);
  }
}

// Output for a peer that has left is discarded. Reading ends the connection, after its last input.
long websocket_stream::write_some(const char* from, size_t size) {
  if (!flush() || ws_.over()) return static_cast<long>(size);
  if (!pending_.empty()) return would_block;
  if (!ws_.open()) return failed;
  static thread_local std::string frames;
  size_t taken = 0;
  while (taken < size && pending_.empty()) {
    frames.clear();
    // A packet that fits into a frame is not divided.
    for (const size_t end = std::min(size, taken + frame_bytes_max); taken < end;) {
      if (packet_left_ == 0) packet_left_ = size_of_packet({from + taken, size - taken});
      const size_t n = std::min({packet_left_, size - taken, frame_bytes_max});
      websocket_server::frame({from + taken, n}, frames);
      taken += n;
      packet_left_ -= n;
    }
    const size_t written = write_below(frames.data(), frames.size());
    if (failed_) return static_cast<long>(size);
    pending_.assign(frames, written);
  }
  return static_cast<long>(taken);
}

bool websocket_stream::flush() {
  if (pending_.empty() || failed_) return !failed_;
  pending_.erase(0, write_below(pending_.data(), pending_.size()));
  if (pending_.empty()) std::string().swap(pending_);
  return !failed_;
}

int websocket_stream::end() {
  if (!failed_) {
    ws_.close(websocket_close::normal);
    take_output();
    flush();
  }
  return below_->end();
}

void websocket_stream::take_output() {
  // A peer that sends pings and takes no output must not fill our memory with pongs.
  constexpr size_t pending_max = 2 * frame_bytes_max + (16 << 10);
  std::string more = ws_.take_output();
  if (pending_.size() <= pending_max || ws_.over()) pending_ += more;
}

size_t websocket_stream::write_below(const char* from, size_t size) {
  size_t done = 0;
  while (done < size) {
    const long n = below_->write_some(from + done, size - done);
    if (n == would_block) break;
    if (n <= 0) {
      failed_ = true;
      break;
    }
    done += static_cast<size_t>(n);
  }
  return done;
}

}  // namespace dunlin::net
