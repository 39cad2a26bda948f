// What a run is to do: the command line of dunlin-load as a value.
//
// Used by main and by every part that depends on an option. parse() checks all of it, resolves the
// targets and says what is wrong in one line; it never touches the broker.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "broker/mqtt/packet.hpp"
#include "load/endpoint.hpp"
#include "load/tls_client.hpp"

namespace dunlin::load {

enum class scenario {
  connect,
  subscribe,
  fan_in,
  fan_out,
  pairs,
  shared,
  retained,
  rules,
  failover,
  fleet,
  driven
};

// Counts and rates are those of one worker. identity.hpp describes the patterns.
struct fleet_options {
  uint32_t devices = 1000;
  uint32_t first_device = 0;
  std::string credentials;           // a CSV file; empty: none
  std::string instance;              // of Alibaba Cloud; empty: logins are not signed
  std::string client_id, cert, key;  // patterns
  std::string report_topic = "reports/%c", command_topic = "commands/%c";
  std::string broadcast_topic;                  // driven; empty: none
  double command_rate = 0, reconnect_rate = 0;  // per second
  double offline = 1;                           // seconds
  uint32_t backends = 1;
  std::string backend_user, backend_password, backend_cert, backend_key;

  // Impatient devices. In seconds; 0: off.
  double ack_timeout = 0, ping_timeout = 0, retransmit = 0, retry_delay = 0;
  std::string will_topic;  // a pattern; empty: no will

  bool times_responses() const { return ack_timeout > 0 || ping_timeout > 0 || retransmit > 0; }
};

struct options {
  scenario what = scenario::connect;
  std::vector<endpoint> targets;  // each node once
  // Indexes into `targets`, which clients take in turn: those that only subscribe, and all others.
  std::vector<uint32_t> subscribe_at, publish_at;
  bool reconnect = false;  // clients whose node goes away during the run go to the others
  std::optional<double> connect_timeout = {};  // seconds, for each attempt
  bool allow_remote = false;
  tls_files certificates;
  std::shared_ptr<const tls_context> tls;  // when a target is reached by TLS

  mqtt::version version = mqtt::version::v311;
  uint8_t qos = 0;
  uint8_t subscribe_qos = 0;  // default: qos
  bool persistent = false;
  bool keep_sessions = false;
  std::string user, password;  // of all clients; empty: none
  uint16_t keep_alive_s = 300;
  std::string client_prefix;  // default: one of this run

  uint32_t publishers = 50;
  uint32_t subscribers = 1;
  uint32_t topics = 1;  // fan-out
  uint32_t pairs = 500;
  bool one_way = false;  // pairs: one client publishes, and the other subscribes
  uint32_t abandon = 0;  // failover: further clients, which do not reconnect
  uint32_t clients = 1000;
  uint32_t per_client = 1000;      // subscriptions of one client
  uint32_t wildcard_percent = 20;  // of the subscriptions
  uint32_t batch = 1;              // filters in one SUBSCRIBE
  uint32_t messages = 10'000;      // retained
  std::string p2p;             // pairs: parent topic of point-to-point; empty: subscribed topics
  std::string group = "load";  // of $share
  std::string topic;           // parent of the topics used

  fleet_options fleet;

  uint32_t payload_bytes = 64;
  uint32_t window = 32;      // QoS 1 and 2: unacknowledged messages of one publisher
  uint64_t outstanding = 0;  // messages sent and not yet received; 0: no bound
  double rate = 0;           // messages a second of all publishers; 0: closed loop
  bool independent = false;  // with a rate: each publisher at a moment of its own (arrivals.hpp)
  uint64_t count = 0;        // messages of all publishers, instead of a time; 0: no limit
  double seconds = 10;
  double warmup = 1;
  double hold = 2;  // connect, subscribe: idle this long before memory is read
  double setup_max = 60;
  double drain_max = 10;
  double late_max = 1;      // seconds; see held.hpp
  double connect_rate = 0;  // connections a second; 0: as fast as they are taken
  uint32_t connecting_max = 256;
  uint32_t per_address = 0;  // connections from one loopback source address; 0: all
  uint32_t threads = 1;

  std::string verify_embedded;  // rules: http://host:port of the broker's HTTP interface; empty:
                                // not verified
  endpoint queue_api;           // the same, resolved
  std::string queue;            // rules: the embedded queue's topic
  std::string queue_group = "load";
  std::string api_key;         // for verify_embedded; empty: none
  std::string verify_webhook;  // where worker 0 listens for the requests of a rule

  uint32_t workers = 1;      // programs that load the broker together (team.hpp)
  uint32_t worker = 0;       // the number of this one
  std::string first_worker;  // host:port of worker 0, for the others

  std::string metrics;     // where to serve /metrics; empty: nowhere
  std::vector<int> pids;   // the broker's processes
  std::string json;        // file, "-" for standard output, empty: none
  double goal_p99_ms = 0;  // 0: no goal
  bool quiet = false;      // no progress line
};

// The target of a client that is at this turn in the list for its kind.
inline uint32_t target_at(const options& o, bool only_subscribes, uint32_t turn) {
  const std::vector<uint32_t>& at = only_subscribes ? o.subscribe_at : o.publish_at;
  return at[turn % at.size()];
}

inline std::string will_topic(const options& o) { return o.topic + "/wills"; }

inline bool has_devices(const options& o) {
  return o.what == scenario::fleet || o.what == scenario::driven;
}

inline bool verifies_rule(const options& o) {
  return !o.verify_embedded.empty() || !o.verify_webhook.empty();
}

struct client_counts {
  uint64_t at_targets = 0, at_subscriber_targets = 0;
  uint64_t all() const { return at_targets + at_subscriber_targets; }
};
client_counts clients_of(const options& o);

struct parsed {
  std::optional<options> value;
  int exit_code = 0;    // when there is no value
  std::string message;  // help, or what is wrong
};

parsed parse(int argc, const char* const* argv);

const char* name_of(scenario s);

}  // namespace dunlin::load
