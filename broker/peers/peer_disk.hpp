// The place on this node's disk where frames wait for one other node (disk_backlog.hpp).
//
//   auto away = open_peer_disks("data/peers", config.store());
//   std::unique_ptr<peer_disk> disk = away->disks("n2", reactor);
#pragma once

#include <absl/status/statusor.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "rules/spool.hpp"

namespace dunlin {

namespace net {
class reactor;
}

// The functions are those of rules::spool. None blocks; they answer later, on the caller's reactor.
class peer_disk {
 public:
  virtual ~peer_disk() = default;
  virtual rules::spool_state at_start() const = 0;  // what an earlier process has left
  virtual void append(rules::spool_entry e, std::function<void(bool stored)> done) = 0;
  virtual void remove(uint64_t from, uint64_t to, uint64_t next_message) = 0;
  // While the disk fails, the answer waits.
  using found = std::function<void(const std::vector<rules::spool_entry>&)>;
  virtual void read(uint64_t from, uint64_t to, size_t bytes_max, found f) = 0;
};

// What this node keeps for each one that is away (modes/takeover/peer_outage.hpp).
struct away_options {
  // Empty: this node stores no sessions.
  std::function<std::unique_ptr<peer_disk>(const std::string& node, net::reactor& home)> disks = {};
  uint64_t ms = 0, bytes_max = 0;
  std::vector<std::string> missed = {};  // nodes for which an earlier process has left something
};
absl::StatusOr<away_options> open_peer_disks(const std::string& path, const proto::Store& s);

}  // namespace dunlin
