// The nodes in this node's database, and whether another node uses the same one. An ID cannot tell,
// because a copy has the ID and the rows of its original. But the heartbeats in a copy stand still.
// Pure: times are arguments.
//
//   roster r;  r.read(rows, now_ms);  ...  r.read(rows, now_ms);  if (r.confirms(hello)) ...
#pragma once

#include <absl/container/btree_map.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "proto/cluster.pb.h"

namespace dunlin {

struct roster_row {
  std::string process = {}, name = {}, address = {};
  int64_t beat = 0;
  bool expelled = false;
};

struct roster_entry {
  roster_row last;
  uint64_t first_read_ms = 0;
  std::optional<uint64_t> beat_seen_ms = {};
  std::vector<std::string> resolved = {};  // the numeric forms of its address
};

class roster {
 public:
  using row = roster_row;

  // All rows of the database.
  void read(const std::vector<row>& rows, uint64_t now_ms);
  // This node has joined. From here on a new row is a new node, and cannot come from a restore.
  void join_as(const std::string& process) { own_process_ = process; }

  // Whether the sender has been seen beating, or has no lease and its last heartbeat is here.
  bool confirms(const proto::Hello& h) const;
  std::optional<int64_t> beat_of(const std::string& process) const;
  std::vector<row> registered() const;      // not expelled
  std::set<std::string> addresses() const;  // also of expelled nodes
  void resolve(const std::string& address, const std::vector<std::string>& numeric);
  // Whether nodes have registered this address or a name for it, and all of them were expelled.
  bool has_only_expelled(const std::string& address) const;
  // The nodes that still beat, and have been here long enough to have linked with all others.
  std::vector<row> established(uint64_t now_ms) const;

 private:
  using entry = roster_entry;

  absl::btree_map<std::string, entry> entries_;  // by process
  std::string own_process_;                      // empty until this node has joined
};

}  // namespace dunlin
