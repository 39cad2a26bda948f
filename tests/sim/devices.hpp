// The workload of the random simulations of a cluster: devices (device.hpp) that publish,
// subscribe, leave and change nodes at random, whatever happens to the nodes.
//
//   devices all(nodes, random, log);
//   all.act();  nodes.advance(20);  all.work();    // during the faults
//   all.wind_down();  ...until all.are_quiet();  all.probe_retained();
#pragma once

#include <deque>
#include <string>

#include "tests/sim/device.hpp"

namespace dunlin::sim {

class devices {
 public:
  devices(nodes& n, fakes::seeded_random& r, recorder& log);

  // A random device does something.
  void act();
  // Packets move, and devices without a connection, or without a response, try another node.
  void work();
  // Those that have given up on a clean start may return now.
  void wind_down() { winding_down_ = true; }
  // Whether all stored sessions are connected, and no device waits for a response.
  bool are_quiet() const;
  // Whether each has at least sent CONNECT, so that the history shows a missing response.
  bool have_connections() const;
  // Records what each node retains.
  void probe_retained();

 private:
  enum class role : uint8_t {
    resident,  // keeps its session throughout
    restless,  // starts clean now and then
    visitor,   // has no subscriptions, and may never return, so that its will is due
    // Only without a database:
    service,   // stays on its node, so that no limitation of takeovers applies to it
    listener,  // only receives
    beacon,    // a visitor with a retained will and a retained "online", whom the services greet
  };
  struct member {
    device d;
    role is = role::resident;
    size_t home = 0;  // of a service
    uint64_t returns_ms = 0;
    uint64_t timeout_ms = 0;
    bool has_left = false;
  };

  void add(role r, device::profile p);
  void add_visitor(role r);
  void add_service(size_t node);
  void greet(const device& d);
  void connect(member& m);
  void leave(member& m);
  void publish(device& d);
  std::string number(size_t below) { return std::to_string(random_.below(below)); }

  nodes& nodes_;
  fakes::seeded_random& random_;
  recorder& log_;
  std::deque<member> members_;
  bool winding_down_ = false;
};

}  // namespace dunlin::sim
