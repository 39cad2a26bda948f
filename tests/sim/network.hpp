// The network between simulated nodes. It delays, cuts and breaks their connections.
//
// The class `nodes` has one. A connection of two nodes is a pair of fake connections, and what one
// end sends comes out of the other end later, in order. A node is known by its address, and a
// process of a node that starts again by a number of its own.
//
//   network n(random);
//   members_options.dial = n.start("n0:7946", reactor, [&](connection_ptr c) { m.accept(c); });
//   n.cut("n0:7946", "n1:7946");  n.pass(10);
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "broker/peers/peer.hpp"
#include "tests/fakes/fake_connection.hpp"
#include "tests/fakes/random.hpp"

namespace dunlin::sim {

class network {
 public:
  explicit network(fakes::seeded_random& r) : random_(r) {}

  // -- processes --
  // A process listens at this address from now on. Returns what it dials others with.
  dialler start(const std::string& address, net::reactor& r,
                std::function<void(net::connection_ptr)> accept);
  // The process has ended. The others find its connections closed, and new ones are refused.
  void end(const std::string& address);
  // Closes everything, and refuses what is still dialled.
  void end_all();

  // -- faults --
  // From now on nothing gets from one node to the other; it waits, as TCP sends it again. New
  // connections between them find no answer, in either direction.
  void cut(const std::string& from, const std::string& to) { cuts_.insert({from, to}); }
  void heal(const std::string& from, const std::string& to) { cuts_.erase({from, to}); }
  // Ends the connections between the two. What is on its way is lost.
  void break_connections(const std::string& a, const std::string& b);
  // Calls to this address are refused although its process lives, as by a firewall.
  void refuse_calls(std::string to) { refusing_ = std::move(to); }
  // How long bytes are on their way: a random time up to this one.
  void set_delay_max(uint64_t ms) { delay_max_ms_ = ms; }

  // -- time --
  void pass(uint64_t ms) { now_ms_ += ms; }
  // Takes what the nodes have sent, and brings what is due. False when nothing has arrived.
  bool carry();
  // Whether anything is on its way that no cut holds.
  bool is_busy() const;

 private:
  using connection = caf::intrusive_ptr<fakes::fake_connection>;

  struct process {
    uint64_t number = 0;
    net::reactor* reactor = nullptr;
    std::function<void(net::connection_ptr)> accept;
  };
  struct call {
    std::string from, to;
    net::reactor* reactor;
    std::function<void(net::connection_ptr, int error)> done;
    uint64_t due_ms, gives_up_ms;
  };
  struct parcel {
    uint64_t due_ms;
    std::string bytes;
    bool end = false;  // of the connection
  };
  struct direction {
    std::string from, to;
    connection sender, receiver;
    std::deque<parcel> on_way = {};
    bool ended = false;
  };
  struct line {
    direction there, back;
  };

  uint64_t delay() { return random_.below(delay_max_ms_ + 1); }
  bool is_cut(const std::string& from, const std::string& to) const {
    return cuts_.contains({from, to});
  }
  bool answer(call& c);
  void collect(direction& d);
  bool deliver(direction& d);
  void push(direction& d, std::string bytes, bool end);

  fakes::seeded_random& random_;
  uint64_t now_ms_ = 0, delay_max_ms_ = 30, last_number_ = 0;
  std::map<std::string, process> processes_;  // by address
  std::set<std::pair<std::string, std::string>> cuts_;
  std::string refusing_;
  std::list<call> calls_;
  std::list<line> lines_;
};

}  // namespace dunlin::sim
