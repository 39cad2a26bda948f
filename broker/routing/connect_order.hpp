// Keeps the CONNECTs of one client ID in order while their logins are checked. Thread-safe.
//
// Checks run concurrently, so an older CONNECT can pass its check after a newer one was accepted.
// It would then take the session from the connection that the client is using.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <utility>

#include "net/connection.hpp"

namespace dunlin {

class connect_order {
 public:
  // Of a CONNECT that needs no check, and so is the newest.
  static constexpr uint64_t unchecked = ~uint64_t{0};

  // Returns the number of the CONNECT. end() has to follow before the connection is destroyed.
  uint64_t begin(const std::string& client_id, const net::connection& c);
  void end(const std::string& client_id, uint64_t number);

  // Whether an older CONNECT came with packets and a close. A newer one would discard those.
  bool has_older_input(const std::string& client_id, uint64_t number);
  // Calls `hand_over` and ends the CONNECT. False: a newer one has been accepted.
  bool accept(const std::string& client_id, uint64_t number,
              const std::function<void()>& hand_over);

 private:
  std::mutex mutex_;
  // Without those that a newer one has superseded.
  std::map<std::pair<std::string, uint64_t>, const net::connection*> open_;
  std::atomic<bool> is_empty_{true};
  uint64_t last_number_ = 0;
};

}  // namespace dunlin
