// The messages between the actors of one node that concern the other nodes of a cluster.
//
// A peer is another node, and the actor that speaks with it (broker/peers/peer.hpp). Peers have
// numbers, from 0 on. A part is a shard (0 ... n-1) or a registry (n ... 2n-1) of this node.
#pragma once

#include <caf/all.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/core/delayed.hpp"
#include "broker/core/incoming.hpp"
#include "broker/core/session_state.hpp"
#include "broker/operate/cluster_facts.hpp"
#include "broker/operate/session_facts.hpp"
#include "net/connection.hpp"
#include "proto/cluster.pb.h"
#include "runtime/local_message.hpp"

namespace dunlin {

// Messages for the receivers on the other node.
struct forward {
  uint32_t part = 0;
  std::string records;                    // core::append_forwarded
  std::vector<uint64_t> batches;          // their numbers come back in `forwarded`
  std::vector<uint32_t> counts;           // how many records each has
  bool copies = false;                    // of retained messages, for the other node's store alone
  uint32_t retained = 0;                  // how many of the messages are
  bool promised = false;                  // some have QoS 1 or 2
  std::vector<uint64_t> reported = {};    // the batches of inbound rules
  std::vector<uint32_t> sources = {};     // batch_end::source() of each batch
  std::vector<uint64_t> unadmitted = {};  // the batches that pay at the gates there
  std::vector<uint64_t> of_api = {};      // the batches whose report needs no pause
};
// The other node has the messages of these batches, but for those that are refused.
struct forwarded {
  struct refused {
    uint64_t batch;
    std::vector<core::refusal> messages;
  };
  uint32_t peer = 0;
  std::vector<uint64_t> batches;
  std::vector<refused> refusals;
};

// Something new about what the clients of a part want. The other node's parts learn it.
struct announce {
  uint32_t part = 0;
  uint64_t serial = 0;
  std::shared_ptr<const proto::Interests> what;
};
// All parts of the other node know the announcement with this serial.
struct announced {
  uint32_t peer = 0;
  uint64_t serial = 0;
  bool differs = false;  // the other node does not know what it should
};
// To a part: what the clients of another node want. Without any news it is only a question that the
// part has to answer.
struct learn {
  uint32_t peer = 0;
  uint32_t question = 0;
  std::shared_ptr<const proto::Interests> what;
  bool all_told = false;  // by all its parts: what it wanted before it was away does not hold
  // What it does not want any more holds until all_told: the sessions may be at a node that this
  // one has not heard yet.
  bool lingers = false;
  bool missed = false;  // as in proto::Frame
};
// The answer to learn: what the part knows of the slots of a digest, or else of all slots.
struct learned {
  uint32_t question = 0;
  uint64_t count = 0, sum = 0;
  bool lacks_copies = false;  // the part does not have all retained messages of the other node yet
};

// The node is not heard any more, or is heard again. Nobody waits for a silent node, and the peer
// keeps what it misses.
struct peer_silent {
  uint32_t peer = 0;
  bool silent = true;
};
// The other node will shut down. Without `leaving`: it was wrongly said to have ended.
struct peer_leaving {
  uint32_t peer = 0;
  bool leaving = true;
};
// What this node knew of the other one is void. The other one may join again at once.
struct peer_left {
  uint32_t peer = 0;
  bool away = false;  // its sessions will be back: the peer goes on taking messages for them
};

// The other node has dialled this one, or this one the other, and both have said Hello.
struct attach_peer {
  net::connection_ptr connection;
  std::shared_ptr<const proto::Hello> theirs;
  std::shared_ptr<proto::Hello> ours;  // still to be sent; null: this node has dialled
};
// What the cluster's membership says about the node.
struct peer_standing {
  proto::Member process;
  bool alive = true;
  bool gone = false;      // its process has ended
  bool removed = false;   // an operator says that the node does not come back
  bool expelled = false;  // by the database: it is dialed only after it has made contact
};
struct say_gossip {
  proto::Gossip what;
};
struct say_gates {
  proto::Gates what;
};
struct describe_peer {};
// call_api: an operator asks the API of the other node. answer_api: this node's API has answered a
// request of the other node.
using api_answered = std::function<void(const proto::ApiAnswer&)>;
struct call_api {
  proto::ApiCall what;
  api_answered done;  // with no status when the node cannot be asked
};
struct answer_api {
  proto::ApiAnswer what;
};
// Bans that were made or removed here, as text (broker/guard/ban_file.hpp).
struct share_bans {
  std::string bans;
};

// The database has news for the other node.
struct poke_peer {
  std::string appended = {};  // a copy of them, which saves the poll; as in proto::Frame
  std::vector<std::string> commands_for = {};       // instead: these clients have new commands
  std::vector<std::string> commands_finished = {};  // instead: as in proto::Frame
};
// The other node's process with this ID in the database was expelled.
struct report_expulsion {
  int32_t process = 0;
};

// -- sessions that move to another node ---------------------------------------

// One step of the move. A peer gets it to send it to the other node; a registry or session gets it
// from the other node.
struct transfer;
// A barrier. The peer calls `passed` on its reactor when everything has arrived that the other node
// had for this one at the time of the request, or when that node is unresponsive.
struct want_fence {
  std::function<void()> passed;
};

// Runs in the order of the peer's mailbox. The cluster hook talks to its own parts with it.
class peer_hook;
struct peer_task {
  std::function<void(peer_hook&)> run;
};

// This node shuts down: the peer gives the wills that it keeps to another node, if the clients' own
// node is dead or shuts down as well.
struct hand_over_wills;
// This node shuts down: another one publishes the message when its time has come.
struct keep_delayed {
  core::delayed::entry what;
  uint32_t wait_s = 0;
};
// To a registry: the node shuts down, and gives its sessions to other nodes.
struct hand_over_sessions {
  bool patiently = false;  // they wait while no node takes them
};

struct accepted;
struct describe_client;
using peer_actor = caf::typed_actor<
    caf::reacts_to<forward>, caf::reacts_to<announce>, caf::reacts_to<accepted>,
    caf::reacts_to<learned>, caf::reacts_to<attach_peer>, caf::reacts_to<peer_standing>,
    caf::reacts_to<say_gossip>, caf::reacts_to<transfer>, caf::reacts_to<want_fence>,
    caf::reacts_to<peer_task>, caf::reacts_to<hand_over_wills>, caf::reacts_to<keep_delayed>,
    caf::reacts_to<call_api>, caf::reacts_to<answer_api>, caf::reacts_to<share_bans>,
    caf::reacts_to<poke_peer>, caf::reacts_to<say_gates>, caf::reacts_to<report_expulsion>,
    caf::replies_to<describe_peer>::with<operate::peer_facts>,
    caf::replies_to<describe_client>::with<operate::session_facts>>;

struct transfer {
  peer_actor other;
  std::shared_ptr<const proto::Transfer> what;
  std::string messages = {};
  // To a peer, with STATE and END: it calls this when a crash cannot lose the step any more.
  std::function<void()> safe = {};
  bool is_returned = false;  // as in moving::step
};
struct hand_over_wills {
  peer_actor to;
};
// The client's node has died: its will is published, unless the client is somewhere else.
struct publish_orphan {
  std::string client_id;
  std::shared_ptr<const core::will> what;
  uint32_t dead_peer = ~0u;     // that node, which may have started again; ~0: not known
  int64_t silent_since_ms = 0;  // that node, as a time of day; 0: it was not silent
};
// To a shard: the node shuts down, and this peer gets the delayed messages.
struct hand_over_delayed {
  peer_actor to;
};
struct peer_joined {
  uint32_t peer = 0;
  peer_actor who;
  bool stores =
      false;  // while that node is silent, the peer answers when its own disk has messages
};

}  // namespace dunlin

DUNLIN_LOCAL_MESSAGE(dunlin::forward)
DUNLIN_LOCAL_MESSAGE(dunlin::forwarded)
DUNLIN_LOCAL_MESSAGE(dunlin::announce)
DUNLIN_LOCAL_MESSAGE(dunlin::announced)
DUNLIN_LOCAL_MESSAGE(dunlin::learn)
DUNLIN_LOCAL_MESSAGE(dunlin::learned)
DUNLIN_LOCAL_MESSAGE(dunlin::peer_joined)
DUNLIN_LOCAL_MESSAGE(dunlin::peer_silent)
DUNLIN_LOCAL_MESSAGE(dunlin::peer_leaving)
DUNLIN_LOCAL_MESSAGE(dunlin::peer_left)
DUNLIN_LOCAL_MESSAGE(dunlin::attach_peer)
DUNLIN_LOCAL_MESSAGE(dunlin::peer_standing)
DUNLIN_LOCAL_MESSAGE(dunlin::say_gossip)
DUNLIN_LOCAL_MESSAGE(dunlin::say_gates)
DUNLIN_LOCAL_MESSAGE(dunlin::transfer)
DUNLIN_LOCAL_MESSAGE(dunlin::want_fence)
DUNLIN_LOCAL_MESSAGE(dunlin::describe_peer)
DUNLIN_LOCAL_MESSAGE(dunlin::operate::peer_facts)
DUNLIN_LOCAL_MESSAGE(dunlin::call_api)
DUNLIN_LOCAL_MESSAGE(dunlin::answer_api)
DUNLIN_LOCAL_MESSAGE(dunlin::share_bans)
DUNLIN_LOCAL_MESSAGE(dunlin::poke_peer)
DUNLIN_LOCAL_MESSAGE(dunlin::report_expulsion)
DUNLIN_LOCAL_MESSAGE(dunlin::peer_task)
DUNLIN_LOCAL_MESSAGE(dunlin::hand_over_wills)
DUNLIN_LOCAL_MESSAGE(dunlin::keep_delayed)
DUNLIN_LOCAL_MESSAGE(dunlin::publish_orphan)
DUNLIN_LOCAL_MESSAGE(dunlin::hand_over_sessions)
DUNLIN_LOCAL_MESSAGE(dunlin::hand_over_delayed)
