// Every actor interface and message of the rules. The broker knows a rule only by these, and the
// rules do not know the broker.
//
//   shard   --store-->         outbound rule  the messages of one batch that match the rule's topic
//   session --client_event-->  status rule    a client of the rule's group has come or gone
//   inbound rule --inject-->   ingress        messages for devices, which the broker delivers
//   HTTP API --describe-->     any rule       what GET /api/v1/rules shows
#pragma once

#include <caf/all.hpp>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/completion_guard.hpp"
#include "rules/state.hpp"
#include "runtime/local_message.hpp"

namespace dunlin::rules {

class condition;
class filtered_counts;

// Asks an outbound rule to take messages. The answer comes when they are in the message queue, or
// with acknowledge: stored when they are on the disk, if that is sooner. When the rule cannot take
// them, the answer is an error (rules/errors.hpp).
struct store {
  std::string records;  // rules/record.hpp
  uint32_t count = 0;
  bool must_be_written = false;  // no client would repeat it after a crash
  bool may_wait = false;         // for store.batch_interval_ms; a shared spool paces every request
  bool may_overfill = false;     // other receivers have it, so a full spool must not refuse it
  bool may_drop = false;         // for when_blocked: drop; false: the sender keeps the messages
};
struct stored {
  uint32_t count = 0;
};

enum class client_event_kind : uint8_t { connect, disconnect, tcpclean };
struct client_event {
  client_event_kind kind;
  std::string client_id;
  std::string channel_id;              // unique for each network connection
  std::string client_ip;               // address:port
  int64_t time_ms;                     // since the epoch
  std::string certificate_chain = {};  // serial numbers, "DEVICE,CA"; empty: not of the registry
  int64_t sequence = 0;                // rises with each event of the client; 0: none
};

// A message from a backend for devices. With a topic {parent}/p2p/{clientId} that client gets it
// without a subscription.
struct inbound_message {
  std::string topic;        // the broker looks for subscribers of this topic
  std::string shown_topic;  // the receivers see this topic (mqttRealTopic); empty: `topic`
  std::string payload;
  uint8_t qos = 1;
  std::optional<uint32_t> expiry_s;
  std::string content_type;  // empty: none
  std::vector<std::pair<std::string, std::string>> user_properties;
  bool retain = false;
  std::string response_topic = {};  // empty: none
  std::optional<std::string> correlation_data = {};
  std::string id = {};  // by which its sender knows it; empty: none
};
struct inject {
  std::vector<inbound_message> messages;
  std::string bridge = {};  // the client ID of the bridge that brings them; empty: no bridge
  // Set by inbound rules, which get the results `partial` and `rejected`. The broker keeps it while
  // a receiver needs a pause, also after it has answered. The pause ends with its last copy.
  completion_guard pause = {};
  // A hash of the sender. Its messages keep their order, and those of others may pass them.
  uint64_t source = 0;
  bool reports_drops = false;  // the sender gets `partial` and `rejected` without a `pause`
};
enum class injection : uint8_t {
  met,          // every receiver has it, or its session keeps it
  no_receiver,  // nobody subscribes to its topic
  refused,      // the node cannot store it now
  invalid,      // its topic is not valid, or it exceeds the node's limits
  partial,      // some receivers have it, and the others have dropped and counted it
  rejected,     // every receiver has dropped it, for example because its queue is full
};
struct injected {
  std::vector<injection> results;  // one for each message, in order
  // With more than this on its way at once, a rule could fill a queue before it is paused.
  uint64_t window_messages = UINT32_MAX, window_bytes = UINT32_MAX;
};

struct describe {};
struct stop {};  // the rule finishes what is in flight, then its actor quits

using outbound_actor =
    caf::typed_actor<caf::replies_to<store>::with<stored>,
                     caf::replies_to<describe>::with<rule_status>, caf::reacts_to<stop>>;
using status_actor =
    caf::typed_actor<caf::reacts_to<client_event>, caf::replies_to<describe>::with<rule_status>,
                     caf::reacts_to<stop>>;
using inbound_actor =
    caf::typed_actor<caf::replies_to<describe>::with<rule_status>, caf::reacts_to<stop>>;
using ingress_actor = caf::typed_actor<caf::replies_to<inject>::with<injected>>;

}  // namespace dunlin::rules

DUNLIN_LOCAL_MESSAGE(dunlin::rules::store)
DUNLIN_LOCAL_MESSAGE(dunlin::rules::stored)
DUNLIN_LOCAL_MESSAGE(dunlin::rules::client_event)
DUNLIN_LOCAL_MESSAGE(dunlin::rules::inject)
DUNLIN_LOCAL_MESSAGE(dunlin::rules::injected)
DUNLIN_LOCAL_MESSAGE(dunlin::rules::describe)
DUNLIN_LOCAL_MESSAGE(dunlin::rules::rule_status)
DUNLIN_LOCAL_MESSAGE(dunlin::rules::stop)
