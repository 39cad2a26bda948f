// What happened to the clients of a node: they connected, went, were refused, missed messages.
//
// The node keeps the last events of all clients, also of those that have no session. Sessions and
// handshakes add them, on any thread; the API asks for those of one client.
//
//   client_events all;
//   all.add("lamp", {now_ms, client_event::kind::connected, "new session", core::shared_text(..)});
//   for (const client_event& e : all.of("lamp", 100)) ...  // the oldest first
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/core/shared_text.hpp"

namespace dunlin::operate {

struct client_event {
  enum class kind : uint8_t {
    connected,
    disconnected,
    refused,
    messages_dropped,
    session_ended,
    denied
  };

  int64_t at_ms = 0;  // since the epoch
  kind what = kind::connected;
  std::string_view reason = {};  // a text that lives as long as the process
  core::shared_text detail = {};
  // Of messages_dropped: how many so far. The client's session goes on counting.
  std::shared_ptr<const std::atomic<uint64_t>> count = nullptr;
  std::optional<uint64_t> connection = {};  // its ID in this process
  bool is_late = false;                     // it has happened in the database, some time ago
};
// Identifies a connection across restarts and nodes.
std::string channel_id(uint64_t connection);
std::string_view to_string(client_event::kind k);

class client_events {
 public:
  static constexpr size_t events_max = 100'000;  // about 10 MB
  static constexpr size_t detail_bytes_max = 256;

  explicit client_events(size_t most = events_max) : most_(most) {}

  // It gets each later event, under the lock of this object.
  using sink = std::function<void(std::string_view client_id, const client_event&)>;
  void set_sink(sink s) {
    const std::lock_guard lock(mutex_);
    sink_ = std::move(s);
  }

  // The oldest event makes room. Clients without an ID have no events.
  void add(std::string_view client_id, client_event e);
  // The last `most` events of this client.
  std::vector<client_event> of(std::string_view client_id, size_t most) const;

 private:
  struct entry {
    uint64_t client;  // the hash of its ID, which may have 64 KiB
    client_event event;
  };

  const size_t most_;
  mutable std::mutex mutex_;
  std::deque<entry> all_;
  sink sink_;
};

}  // namespace dunlin::operate
