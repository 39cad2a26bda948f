// A history, indexed by connection, client and message. The rules (rules.hpp) read it.
#pragma once

#include <absl/status/status.h>

#include <deque>
#include <initializer_list>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tests/history/history.hpp"

namespace dunlin::history {

// The position of an event in the history. Cause and effect are judged by it, never by a clock.
using moment = size_t;
constexpr moment never = ~moment{0};

struct client;
struct message;

struct connection {
  std::string name{}, node{};
  client* owner = nullptr;
  const connection* next = nullptr;  // the client's next attempt
  bool clean = false, present = false, closed_by_broker = false;
  uint32_t expiry_s = 0, will_delay_s = 0;
  const message* will = nullptr;
  moment connect = never, connack = never, disconnect = never, end = never;
  moment served = 0;            // when the latest packet was sent that the broker then answered
  moment superseded = never;    // the first CONNACK for a CONNECT that was sent after `connack`
  moment session_ends = never;  // from here on MQTT allows its session to be gone
  // The CONNECT since which the session can have existed. Equal for connections of one session.
  moment session_begins = 0;
  std::map<std::string, moment> waiting{};  // requests without an answer

  bool accepted() const { return connack != never; }
};

struct message {
  std::string name{}, topic{};
  const connection* from = nullptr;  // of the first transmission
  uint32_t qos = 0, transmissions = 0;
  bool retain = false, empty = false, is_will = false;
  moment sent = never;  // first; for a will its CONNECT
  moment last_sent = never, acknowledged = never;
  moment first_delivered = never;
  std::set<std::string> nodes{};  // that it was sent to
};

struct subscription {
  const connection* on = nullptr;
  std::string text{};    // as it was sent
  std::string filter{};  // without "$share/NAME/"
  bool shared = false;
  uint32_t qos = 0;
  moment sent = never, granted = never;
  moment revoked = never, gone = never;  // UNSUBSCRIBE and UNSUBACK
};

struct delivery {
  const connection* on = nullptr;
  const message* what = nullptr;  // null: nobody has published it
  moment at = never;
};

struct client {
  std::string id{};
  std::deque<connection> connections{};
  std::vector<subscription> subscriptions{};
  std::vector<delivery> deliveries{};
  std::map<const message*, moment> arrived{};  // first, and not as a retained replay
  std::multimap<const message*, moment> at_qos2{};
};

struct fault {
  std::string kind{}, node{};
  uint64_t begin_ms = 0, end_ms = ~uint64_t{0} / 2;
};

// A connection that was answered after it had sent a request at `sent`.
struct answer {
  const connection* on = nullptr;
  moment sent = never, at = never;
};

class facts {
 public:
  explicit facts(const events& all) : all_(all) {}
  facts(const facts&) = delete;
  facts& operator=(const facts&) = delete;

  // Fails for a history that no client could have recorded.
  absl::Status read();

  const event& at(moment m) const { return all_[m]; }
  // `never` is the end of the history.
  uint64_t ms(moment m) const { return all_[std::min(m, all_.size() - 1)].ms; }
  // Whether a fault of one of these kinds was in effect at some time in that period. An empty
  // `node` stands for any.
  bool has_fault(std::initializer_list<std::string_view> kinds, uint64_t from_ms, uint64_t to_ms,
                 std::string_view node = {}) const;

  // Null if nobody has published it.
  const message* find_message(const std::string& name) const;

  std::map<std::string, client> clients;
  std::deque<message> messages;  // in the order of `sent`
  std::vector<answer> answers;
  std::vector<moment> probes;  // the `retained` events
  std::vector<fault> faults;

 private:
  std::string add(moment m);
  std::string add_connect(moment m);
  std::string add_to(connection& c, moment m);
  std::string add_message(connection& c, moment m);
  std::string add_answer(connection& c, const std::string& request, moment m);
  void link_sessions(client& c) const;

  const events& all_;
  std::map<std::string, connection*> connections_;
  std::map<std::string, message*> messages_;
};

// Section 4.7 of MQTT 5.
bool matches(std::string_view filter, std::string_view topic);
// The client ID in a topic "PARENT/p2p/ID", which goes to that client alone; otherwise empty.
std::string_view p2p_receiver(std::string_view topic);

}  // namespace dunlin::history
