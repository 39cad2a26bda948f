// The link to another node: two connections, of which each node has dialled one.
//
// Each node sends its requests on the connection that it has dialled itself: this one on `ours`,
// the other one on `theirs`. Confirmations and the answers to operators come back on the same
// connection. So neither side waits for the other's requests, and no two connections compete. After
// a break each connection goes on where it was (cluster/channel.hpp), unless the other node was
// away for too long.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "broker/operate/cluster_facts.hpp"
#include "broker/peers/peer_disk.hpp"
#include "broker/routing/cluster/peer_messages.hpp"
#include "cluster/channel.hpp"
#include "cluster/greeting.hpp"
#include "proto/cluster.pb.h"
#include "runtime/reactor.hpp"

namespace dunlin {

// Connects to an address: gives a connection, or null and the errno.
using dialler = std::function<void(net::reactor&, const std::string& address,
                                   std::function<void(net::connection_ptr, int error)>)>;

// Answers what operators ask at another node.
using api_server = std::function<void(const proto::ApiCall&, api_answered)>;

// What a peer tells about its node; called on the peer's thread.
struct peer_events {
  std::function<void(const std::string& name)> heard;
  std::function<void(const std::string& name, const proto::Gossip&)> gossip;
  std::function<void(const proto::Member&)> process_gone;
  // This node has connected to it. `its_version` is Hello.version, which may be empty.
  std::function<void(const std::string& name, const std::string& its_version)> reached;
  // It has told what its clients want, and sent the retained messages that were missing here.
  std::function<void(const std::string& name)> caught_up;
  std::function<void(const proto::Hello&)> refused;  // it has refused this node
  api_server serve_api;
};

struct peer_options {
  uint32_t number = 0;  // of this peer, in this node
  uint32_t parts = 0;   // shards and registries that this node has
  const cluster::identity* self = nullptr;
  proto::Member other;
  dialler dial;
  const peer_events* events = nullptr;
  const away_options* away = nullptr;
  bool admits = false;  // as in Hello
};

class node_link {
 public:
  // One of the two connections.
  struct half final : net::consumer {
    explicit half(node_link& l) : link(l) {}
    size_t consume(std::string_view bytes) override;
    void on_closed() override;
    void on_drained() override {}

    void send(proto::Frame& f, std::string body = {});
    // Without a number: it is lost when the connection breaks.
    void say(proto::Frame& f);
    void close();

    node_link& link;
    net::connection_ptr connection;  // null: there is none now
    cluster::channel frames;
    uint64_t bytes_sent = 0;  // on former connections
    uint64_t bytes_received = 0;
  };

  // The peer whose link it is; called on the link's thread.
  struct user {
    virtual bool take(half& h, std::string_view header, std::string_view body) = 0;
    virtual void all_taken() = 0;  // that has come by now
    // Both nodes know nothing of what the other one has said, and begin to tell it. `again`: it is
    // the same process as before.
    virtual void met(bool again) = 0;
    // One of the two nodes has forgotten the other one, and both have to tell everything again.
    virtual void forgotten() = 0;
    virtual void silence_changed() = 0;
    virtual void our_connection_ended() = 0;
    virtual peer_actor self() = 0;

   protected:
    ~user() = default;
  };
  node_link(net::reactor& home, user& u, const peer_options& o);

  void accept(attach_peer& a);
  void stand(const peer_standing& s);
  // On either connection.
  void say(proto::Gossip& g);
  // The other node has said this. An answer to a ping tells the round trip.
  void measure(const proto::Gossip& g);
  void describe(operate::peer_facts& f) const;

  const std::string& name() const { return other_.name(); }
  bool is_known() const { return greeting_.since != 0; }  // both have said Hello
  bool is_silent() const { return silent_; }  // nobody waits for it, but its frames are kept
  uint32_t their_part_count() const { return greeting_.parts; }
  uint64_t their_process() const { return greeting_.process; }
  bool they_admit() const { return greeting_.admits && options_.admits; }
  bool they_store() const { return greeting_.stores; }

  half ours{*this}, theirs{*this};

 private:
  // Lasts from the first ping without an answer to the next answer.
  class round_trip {
   public:
    void pinged() {
      if (began_ == clock::time_point{}) began_ = clock::now();
    }
    void answered() {
      if (began_ != clock::time_point{}) last_ = clock::now() - std::exchange(began_, {});
    }
    void forget_ping() { began_ = {}; }
    double ms() const { return std::chrono::duration<double, std::milli>(last_).count(); }

   private:
    using clock = std::chrono::steady_clock;
    clock::time_point began_;
    clock::duration last_{};
  };
  // What the other node's last Hello has said.
  struct greeting {
    uint64_t process = 0;  // its incarnation, to which the frames of both halves belong
    uint64_t since = 0;    // 0: it has been forgotten
    uint32_t parts = 0;
    bool stores = false;
    bool follows_another = false;  // this node has known an earlier process of it
    bool knew_former = false;      // and the other way round
    bool admits = false;
  };

  void dial();
  void dial_after(uint64_t ms);
  // The other node has answered the call, or refused it, or closed the connection (null).
  void called(net::connection_ptr c, const proto::Hello& theirs, uint64_t since);
  void attach(half& h, net::connection_ptr c, const proto::Hello& said, proto::Hello* answer);
  void heard();
  proto::Hello hello(const half& h, proto::Hello begun) const;
  void ended(half& h);
  void set_silent(bool silent);
  void lose_patience();
  void give_up();
  void forget();
  void drop_backlog();

  net::reactor& home_;
  user& user_;
  const peer_options& options_;
  proto::Member other_;
  uint64_t since_;  // when this node began to know the other one
  greeting greeting_;
  bool dialling_ = false, silent_ = false;
  bool alive_ = false;  // so say the nodes that hear it
  bool expelled_ = false;
  uint64_t heard_ms_ = 0;
  round_trip round_trip_;
  net::member_timer<&node_link::dial> redial_timer_{*this};
  // Runs while this node cannot connect to the other one, though that one is alive, and while the
  // other one is silent.
  net::member_timer<&node_link::lose_patience> patience_timer_{*this};
};

}  // namespace dunlin
