// Shared by the simulations of wills in a cluster: a device that says "here", with the will "gone".
#pragma once

#include <string>

#include "tests/sim/cluster_fixture.hpp"

namespace dunlin::sim {

class ClusterWillsSim : public ClusterSim {
 protected:
  static connect_options device(bool retain = true, bool persistent = false) {
    connect_options o;
    if (persistent) o.clean = false, o.expiry_s = 3600;
    mqtt::will_message will;
    will.topic = "state", will.payload = "gone", will.qos = 1, will.retain = retain;
    o.will = will;
    return o;
  }
  // It says at each CONNACK that it is here.
  void come(client& c, size_t at, const connect_options& o) {
    nodes& n = *nodes_;
    n.begin_connect(at, c, o);
    for (int i = 0; i < 300 && c.take().find("connack 00") == std::string::npos; ++i) n.advance(10);
    c.publish("state", "here", 1, true);
    n.run();
  }
  // What every node has retained, and "?" when they do not agree.
  std::string state() {
    nodes& n = *nodes_;
    std::string all;
    for (size_t at = 0; at < n.size(); ++at) {
      if (!n.runs(at)) continue;
      client& s = n.connect(at, "reader" + std::to_string(at));
      s.subscribe("state", 1);
      n.run();
      const std::string here = s.payloads();
      all = all.empty() || all == here ? here : "?";
      s.disconnect();
      n.run();
    }
    return all;
  }
  static size_t count(client& watcher, std::string_view payload) {
    size_t n = 0;
    for (const received& r : watcher.take_packets()) n += r.payload == payload;
    return n;
  }
};

}  // namespace dunlin::sim
