// Devices that do what most fleets do: a retained will says "offline", and each connection begins
// with a retained "online" and its number. A service at each node greets whoever says that.
//
//   fleet f(nodes, random);
//   f.step();  f.read();      // while the nodes have trouble
//   f.settle();               // all is whole again, and lost devices stay away
//   EXPECT_EQ(f.fault(), "");
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tests/sim/nodes.hpp"

namespace dunlin::sim {

class fleet {
 public:
  fleet(nodes& n, fakes::seeded_random& r);

  // Whether all nodes run and hear each other from now on.
  void set_calm(bool calm) { calm_ = calm; }
  // A device comes, changes its node, is lost or says goodbye.
  void step();
  // What the nodes have sent, and what devices and services answer at once.
  void read();
  // A will that this node is just publishing may come once more from its keeper.
  void node_dies(size_t at);
  // A node runs again, without the sessions of its service.
  void node_started(size_t at) { add_service(at); }
  // Nodes were apart for so long that they have forgotten each other. Both sides may have told that
  // a device was lost, and in a split of three sides also of one that is connected.
  // `backlogs_are_lost`: then a service may miss a word that its node had got before, as a copy
  // from a third one.
  void nodes_have_forgotten(bool backlogs_are_lost);
  // Devices that are lost by now may be shown as anything.
  void wills_are_lost();
  // Lets devices that are cut off come back. Then each connects once more.
  void settle();
  // Empty when every node and service shows each device as it is, no loss was told twice, and each
  // device has heard all services.
  std::string fault();

 private:
  enum class wish : uint8_t { here, lost, away };
  struct device {
    client* c;
    std::string topic;
    connect_options options;  // without the will
    uint32_t will_delay_s = 0;
    wish wants = wish::away;
    bool online = false;       // CONNACK has come on the present connection
    size_t at = 0;             // the node of its last connection
    uint64_t since_ms = 0;     // when it began to connect, or was lost
    uint64_t accepted_ms = 0;  // its last CONNACK, or CONNECT if it has none
    bool is_tied = false;      // its former connection may count as the later one
    uint32_t connection = 0;   // counts them
    uint32_t losses = 0;       // how often it may have been told as lost
    std::string story = {};    // for the one who looks for a fault
    size_t greetings = 0;      // on the present connection
    bool unheard = false;      // services may have missed what was published of it since

    std::string word() const { return "online " + std::to_string(connection); }
  };
  struct service {
    client* c;
    client* counter;  // with No Local: it gets the wills, but no correction that repeats one
    size_t at;
    std::map<std::string, uint32_t> told = {};     // how often each device was lost
    std::map<std::string, std::string> last = {};  // what it has heard of each device
  };

  void add_service(size_t at);
  void connect(device& d);
  void read(device& d);
  void read(service& s);
  void note(const service& s, const std::string& id);
  std::string state_at(size_t at, const device& d);
  std::string wrongly_shown();

  nodes& nodes_;
  fakes::seeded_random& random_;
  std::vector<device> devices_;
  std::vector<service> services_;
  bool calm_ = true;
  std::string before_;  // what was shown wrongly before all devices connected once more
};

}  // namespace dunlin::sim
