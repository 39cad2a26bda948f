// Finds out whether a lost client is at another node by now: then nobody needs its will.
//
// A client of this node is lost, and its session ends with its connection. This node may have stood
// still or lost its network, and the client may have gone elsewhere. So the session waits until
// every other node has answered a fence: after that this node has heard of all their clients. If no
// other node answers, it waits until one is heard again, or has been forgotten, and then a moment
// for the rest. The will of a session that outlives its connection waits in the same way.
//
// The node of another client is lost, and this one keeps its will: see came_back(). That goes by
// the sessions that other nodes have, and says nothing of a node that has gone too. So while nodes
// come and go, each also tells the others of every CONNECT with a will: see has_connected_since().
//
// A node that could not hear this one may have published the will of a client that is connected
// here. So after a split or a standstill the sessions look at what is retained (look_for_will).
//
// A part of peer_registry.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/modes/takeover/recent_connects.hpp"
#include "broker/modes/takeover/will_frames.hpp"
#include "broker/routing/actors.hpp"
#include "broker/routing/cluster/peer_interests.hpp"

namespace dunlin {

class peer_registry;
class registry;

class lost_clients {
 public:
  lost_clients(peer_registry& owner, peer_interests& p);

  // A session ends, and may have the will of a lost client.
  void on(const forget_session& f);
  // A session stays, and the will of its lost client is due.
  void will_is_due(const std::string& client_id);
  // The registry knows this by now.
  void on(const learn& l);
  void on(const peer_joined& p);
  void on(const peer_silent& p);
  void on(const peer_leaving& p);
  void on(const peer_left& p);
  void on(const client_connected& c);

  // The client has connected here, or at another node.
  void came(const client_connected& c, bool with_will);
  // Other nodes may have counted this one as silent.
  void recheck_soon();
  void went(std::string_view client_id, uint32_t peer);
  // The client is told to reconnect, so its connection so far does not count as a return.
  void sent_away(const std::string& client_id);
  // The client's node has died. The node that has had the client since, or `here`.
  std::optional<uint32_t> came_back(const std::string& client_id) const;
  bool has_connected_since(const std::string& client_id, uint32_t epoch) const;

 private:
  struct question {
    forget_session who;
    bool stays = false;     // the session: only its client's will is due
    bool compared = false;  // the nodes that have the client know when it was here
  };
  static constexpr uint32_t here = 1u << 30;  // the number of no peer
  // A node that has forgotten this one joins again at once.
  static constexpr uint64_t join_max_ms = 500;
  // After a cut, silent nodes are heard again one by one: a link dials every 3 s.
  static constexpr uint64_t rest_max_ms = 5000;
  static constexpr uint64_t answer_max_ms = 500;  // after that, the nodes are asked once more

  // After a split: then the wills that have waited for its end are at every node.
  static constexpr uint64_t calm_ms = rest_max_ms + 2000;

  void ask();
  void barrier_passed(uint64_t number);
  void answer(question& q);
  void is_lost(const question& q);
  void nodes_change();
  void recheck_wills();

  peer_registry& owner_;
  registry& registry_;
  peer_interests& peers_;
  std::vector<question> next_, asked_;
  uint64_t fence_ = 0, asked_ms_ = 0;  // of those who are asked
  uint32_t fences_due_ = 0;            // 0: nobody is asked
  bool again_ = false;  // a node has fallen silent or left since: its fence says nothing
  net::member_timer<&lost_clients::ask> joining_{*this}, rest_{*this};
  net::member_timer<&lost_clients::recheck_wills> calm_{*this};
  recent_connects connects_, epochs_;
  uint64_t tells_until_ms_ = 0;  // of CONNECTs
};

}  // namespace dunlin
