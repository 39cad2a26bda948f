// A history: what MQTT clients sent and saw, and which faults were injected, in the order in which
// one observer noticed it. A packet is recorded before it is sent and after it is received.
//
// As text, one event a line (tests/history/README.md has all fields):
//   10 connect a#1 node=n1 expiry=3600
//   12 connack a#1 present
//   15 publish a#1 message=m1 topic=t qos=1
//   20 fault n1 kind=kill
#pragma once

#include <absl/status/statusor.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace dunlin::history {

enum class action : uint8_t {
  connect,  // with `message`, it has a will
  connack,  // only one that accepts
  subscribe,
  suback,  // only one that grants
  unsubscribe,
  unsuback,
  publish,  // every transmission
  ack,      // PUBACK or PUBREC with success
  refuse,   // the same with an error
  deliver,  // what the application gets: not the repetition of an unreleased QoS 2 message
  disconnect,
  close,     // the client closes the socket
  closed,    // the broker has closed it
  retained,  // what a new subscription finds on a topic once all is quiet
  fault,
  heal,
  complete,  // the client sends PUBACK or PUBCOMP
  end,
  // Only in histories of commands.
  rule,  // it takes all receipts
  submit,
  record,  // in a response
  receipt,
};

struct event {
  uint64_t ms = 0;
  action what = action::end;
  // A connection as "CLIENT#NUMBER"; for `fault`, `heal` and `retained` a node, or "database".
  std::string subject{};
  std::string node{};
  std::string topic{};    // or filter
  std::string message{};  // a name that is unique in the history, usually the payload
  std::string kind{};     // of a fault
  uint32_t qos = 0, expiry_s = 0, delay_s = 0;
  bool clean = false, present = false, retain = false, dup = false;
  bool empty = false;  // the payload is empty, so with `retain` it deletes
  // Only in unsettled histories.
  uint32_t id = 0;      // the packet identifier
  uint32_t window = 0;  // the client's Receive Maximum; 0: none
  std::string group{};  // the shared subscription that a delivery is for
  // Only in the record or receipt of a command. `kind` is its state, and `group` the rule.
  uint32_t attempts = 0, digest = 0;
  uint32_t created_ms = 0, expires_ms = 0, sent_ms = 0, finished_ms = 0;
  bool is_new = false;  // the response was 201
};

using events = std::vector<event>;

std::string to_text(const event& e);
std::string to_text(const events& all);
// An error names the line.
absl::StatusOr<events> parse(std::string_view text);

}  // namespace dunlin::history
