// The cluster as one node sees it, for operators: GET /api/v1/cluster, `dunlin cluster status` and
// the metrics.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace dunlin::operate {

// How this node and another one speak with each other.
struct peer_facts {
  bool dialled = false;   // the connection on which this node speaks is there
  bool accepted = false;  // ... and the one on which the other node speaks
  double round_trip_ms = 0;
  uint64_t backlog_messages = 0, backlog_bytes = 0;  // sent or kept for it, and not taken yet
  uint64_t bytes_sent = 0, bytes_received = 0;
  // What the other node has told: topics and filters that its clients subscribe to, and clients
  // that have a session there.
  uint64_t topics = 0, clients = 0;
  bool in_step = true;       // that was right when the other node last compared it
  bool knew_former = false;  // it has known an earlier process of this node
};

struct member_facts {
  std::string name = {};
  std::string address = {};             // where others dial it
  int64_t started_ms = 0;               // since the epoch, as the next one
  int64_t since_ms = 0;                 // when its standing changed
  std::string standing = {};            // alive, suspected, dead, left
  bool leaving = false;                 // it takes no clients any more
  bool reachable = true;                // false: others hear it and this node does not
  std::optional<peer_facts> link = {};  // nothing: it was not told in time
  bool other_roles = false;             // its access.roles differ from those of this node
  bool expelled = false;                // dead or left, and no longer registered in the database
  bool is_too_old = false;              // it is older than 0.9
  bool lacks_grants = false;            // it ignores the stored grants of external users
  bool other_rules = false;             // the rules of its configuration differ
  bool other_groups = false;            // its topics.shared_groups differ
};

// The node at this address and the one that tells it do not accept each other.
struct refusal_facts {
  std::string address = {};
  std::string why = {};
};

struct cluster_facts {
  std::string name = {};  // cluster.name
  member_facts self = {};
  std::vector<member_facts> others = {};  // by name
  std::vector<refusal_facts> refusals = {};
  std::vector<std::string> absent_seeds = {};  // addresses where no node answers
  std::vector<member_facts> unlinked = {};     // they use the database, but this node hears nothing
};

}  // namespace dunlin::operate
