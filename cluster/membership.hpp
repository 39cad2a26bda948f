// Which nodes of the cluster are alive: the SWIM protocol. Pure: the caller brings time, messages
// and a random seed, and carries out the effects.
//
// Used by broker/peers/other_nodes.hpp.
//
//   membership nodes(self, {}, seed);
//   nodes.meet(member_of_the_handshake, now_ms);
//   nodes.receive("n2", gossip, now_ms);
//   for (auto& m : nodes.take_effects().messages) links[m.to].send(m.gossip);
//
// Each node pings a few others every half second. If one of them does not answer, it asks others to
// ping that node. If they have no answer either, everybody hears that the node is suspected. The
// node has 1.5 s to say that it lives; then it is dead. News travels with every message, and at
// once to a few members.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "proto/cluster.pb.h"

namespace dunlin::cluster {

// The numbers are those of proto::Gossip::News::Standing.
enum class standing { alive, suspected, dead, left };

struct membership_options {
  uint64_t probe_every_ms = 500;
  uint64_t probe_timeout_ms = 200;  // then others are asked to ping; longer than a round trip
  uint64_t suspicion_ms = 1500;     // how long a suspected node may take to say that it lives
  // How long dead nodes are remembered. The caller goes on dialling them, so that a split heals.
  uint64_t forget_after_ms = 24 * 3'600'000;
};

// A node as this one sees it.
struct member {
  proto::Member process;
  cluster::standing standing = standing::alive;
  bool reachable = true;  // false while others hear it and this node has not for about 2 s
  uint64_t since_ms = 0;  // when its standing changed
};

struct membership_effects {
  struct message {
    std::string to;  // the name of a node; without a connection to it the message is lost
    proto::Gossip gossip;
  };
  struct change {
    proto::Member process;
    cluster::standing standing;
    bool gone;  // the process has ended; false: it is only silent, and may come back as it was
    std::string evidence;  // for the log: "no answer to n1 for 2.0 s, also not to n2, n3"
    bool removed = false;  // by an operator
  };
  std::vector<message> messages;
  std::vector<change> changes;
  // A later process has this node's name, so this one must end. It may have ended itself: then the
  // clock was ahead when it began.
  std::optional<member> replaced_by;
};

class membership {
 public:
  membership(proto::Member self, const membership_options& options, uint64_t seed);
  membership(const membership&) = delete;  // fresh_ points into peers_

  // A handshake or a list of members has named this process. If it is a later process of a known
  // node, the former one is dead at once. If it has this node's name and is later, this process has
  // been replaced.
  void meet(const proto::Member& process, uint64_t now_ms);

  // An earlier process of this node has known that one. It is dead until anything is heard of it.
  void miss(const std::string& name, uint64_t now_ms);

  void receive(const std::string& from, const proto::Gossip& gossip, uint64_t now_ms);

  // Bytes of any kind have come from this node, so it is alive.
  void heard_from(const std::string& name, uint64_t now_ms);

  // A connection to this process was refused: nobody listens there, and so it is dead at once.
  void process_gone(const proto::Member& process, uint64_t now_ms);

  // An operator says that this node does not come back: everybody sees it as one that left.
  // False unless a node with this name has died or left.
  bool remove(const std::string& name, uint64_t now_ms);

  // This node tells all others that it will shut down.
  void announce_leaving(uint64_t now_ms);
  bool is_leaving() const { return self_.member().leaving(); }

  // This node says goodbye to all others.
  void leave(uint64_t now_ms);

  // To be called about every 100 ms.
  void tick(uint64_t now_ms);

  // What has to be done because of the calls above. To be called after each of them.
  membership_effects take_effects();

  // All other nodes, also those that are dead or have left, by name.
  std::vector<member> members() const;

 private:
  using news = proto::Gossip::News;

  // All times but since_ms are values of lived_.
  struct peer {
    news known;                 // what this node knows about it and tells others
    int untold = 0;             // how often this is still to be told
    uint64_t since_ms = 0;      // when its standing changed, on the caller's clock
    uint64_t pinged = 0;        // the last time
    uint64_t silent_since = 0;  // the first ping after which nothing came from it; 0: none
    uint64_t heard = 0;         // the last time that anything came from it
    uint64_t vouched = 0;       // the last time that another node had an answer from it
    uint64_t suspected = 0;
    bool others_asked = false;  // since the last ping
    std::string others;         // who was asked the last time
  };

  void advance(uint64_t now_ms);
  void judge(peer& p);
  void forget();
  void probe();
  void ping(peer& p);
  void ask_others(peer& p);
  void remind(peer& p);
  void tell_all();
  void hear(const std::string& name);

  void learn(const news& n);
  void learn_of_self(const news& n);
  peer& introduce(const proto::Member& process);
  void spread(peer& p);
  void set(peer& p, const news& n);
  void give_up(peer& p, news::Standing to, const std::string& evidence, bool process_gone);
  std::string silence(const peer& p) const;

  void send(const std::string& to, proto::Gossip::Kind kind, const std::string& target = {},
            const std::string& asker = {});
  void add_news(const std::string& to, proto::Gossip& g);
  std::vector<peer*> choose(size_t count, const std::function<bool(const peer&)>& fits);

  membership_options options_;
  std::mt19937_64 random_;
  news self_;
  std::map<std::string, peer> peers_;
  std::vector<peer*> fresh_;  // whose news is still to be told
  std::string repeated_;      // the node whose old news was repeated last
  membership_effects effects_;
  bool push_ = false;  // there is news that cannot wait for the next ping

  uint64_t now_ms_ = 0;
  // The time that this process has lived through, in ms. It stands still while the process does,
  // because the others are not silent then. It does not begin with 0, which stands for "long ago".
  uint64_t lived_ = 3'600'000;
  uint64_t next_probe_ = 0;
};

}  // namespace dunlin::cluster
