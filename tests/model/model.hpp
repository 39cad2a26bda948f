// A reference model of an MQTT server, written from the specification (OASIS MQTT 5.0 and 3.1.1)
// and not from the broker: simple, slow, one thread, no packets. It says what every client must
// get.
//
//   model::server s;  s.connect("a", {});  s.subscribe("a", "t/#", {.qos = 1}, 0);
//   s.publish("b", {.topic = "t/x"});  // s now expects a copy for a
//
// Where the specification leaves a choice, the model does what Dunlin documents:
//   - A client with several matching subscriptions gets one copy with the highest QoS and all
//     identifiers (5.0 section 3.3.4), retained if one of them asks for retain as published.
//   - Offline clients get no QoS 0 messages.
//   - {parent}/p2p/{clientId} goes only to the session of that client.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

namespace dunlin::model {

inline constexpr uint32_t never_s = ~0u;

struct message {
  std::string topic, payload;
  int qos = 0;
  bool retain = false;
  std::optional<uint32_t> expiry_s{};
};

struct will {
  message what;
  uint32_t delay_s = 0;
};

struct subscription {
  int qos = 0;
  bool no_local = false, retain_as_published = false;
  int retain_handling = 0;
  uint32_t id = 0;
};

// Without any right everybody may do everything. A denial wins over every permission.
struct right {
  std::string filter;
  bool allows = true, publish = true, subscribe = true;
};

struct connection {
  bool v5 = true;
  bool clean_start = true;
  uint32_t expiry_s = 0;
  uint32_t keep_alive_s = 0;
  size_t receive_max = 65'535;
  std::optional<size_t> payload_max{};  // takes the place of the maximum packet size
  std::optional<will> last_will{};
  bool prompt = true;  // acknowledges everything at once
};

// A packet that a client must get: a PUBLISH, or a PUBREL if `released` is set.
struct copy {
  std::string topic, payload;
  int qos = 0;
  bool retain = false, dup = false;
  std::multiset<uint32_t> ids{};
  std::optional<uint64_t> expires_ms{};
  uint64_t due_ms = 0;        // when it must be sent
  bool loose_expiry = false;  // a will: a timer publishes it, so its expiry is not exact
  bool released = false;
  bool for_new_subscription = false;  // a retained message
  bool begun = false;                 // it counts as sent, so it does not expire any more
  bool maybe = false;                 // the client may or may not get it
  uint64_t serial = 0;                // for QoS 1 and 2: the number of the message in this session
};

// A message of a shared subscription. Exactly one of these clients must get it.
struct shared_choice {
  std::map<std::string, copy> candidates;  // by client ID
};

class server {
 public:
  explicit server(uint64_t now_ms) : now_ms_(now_ms) {}

  // -- what clients do --
  bool connect(const std::string& client,
               const connection& c);  // whether there was a session
  void disconnect(const std::string& client, bool with_will, std::optional<uint32_t> expiry_s);
  void lose(const std::string& client);
  void subscribe(const std::string& client, const std::string& filter, const subscription& s);
  bool unsubscribe(const std::string& client, const std::string& filter);
  void publish(const std::string& client, const message& m) { publish(client, m, false); }
  // A QoS 2 PUBLISH. With the same identifier it counts once until it is released.
  void publish_once(const std::string& client, uint16_t packet_id, const message& m);
  void release(const std::string& client, uint16_t packet_id);
  void heard_from(const std::string& client);  // any packet, for the keep-alive
  // The client has acknowledged at once everything that it had to get by then.
  void acknowledged(const std::string& client, uint64_t at_ms);

  // The permissions of all clients change. A client with a forbidden subscription is disconnected
  // and begins anew. Shared ones end at once, others at its next CONNECT if still forbidden then.
  void change_rights(std::vector<right> all);
  bool may_publish(const std::string& topic) const;
  bool may_subscribe(const std::string& filter) const;

  // For a client that does not acknowledge at once: its next acknowledgement, in order.
  enum class next { none, puback, pubrec, pubcomp };
  struct due_ack {
    next what = next::none;
    uint64_t serial = 0;
  };
  due_ack next_ack(const std::string& client) const;
  void acknowledge(const std::string& client);

  void advance(uint64_t to_ms);

  // The server ends at once, and starts with what docs/concepts/sessions.md says that it has
  // stored. No client may have a will.
  void crash();
  // False while retained messages are on their way: those come again in any order.
  bool crash_is_certain() const;

  // -- what they must see --
  bool connected(const std::string& client) const;
  bool has_session(const std::string& client) const { return sessions_.contains(client); }
  // Whether that client may get a message to this topic.
  bool receives(const std::string& client, const std::string& topic) const;
  std::vector<copy> take(const std::string& client) { return std::move(due_[client]); }
  std::vector<shared_choice> take_shared() { return std::move(shared_due_); }
  // Whether each group that takes this topic has a member that is online.
  bool shared_is_certain(const std::string& topic) const;
  uint64_t now_ms() const { return now_ms_; }

 private:
  struct flight {
    copy c;
    bool pubrec_came = false;
    bool sent = false;  // on this connection
  };
  struct session {
    connection how;
    bool connected = false;
    std::map<std::string, subscription> subscriptions;
    std::deque<flight> in_flight;
    std::deque<copy> queue;
    std::set<uint16_t> received_once;  // QoS 2 identifiers that are not released
    std::optional<uint64_t> will_due_ms, expires_ms;
    uint64_t heard_ms = 0;
    bool left_by_crash = false;  // its expiry counts from the last start
    bool begins_anew = false;    // its client hears that there is no session
  };
  struct kept {
    message what;
    std::optional<uint64_t> expires_ms;
    bool loose = false;
  };

  void publish(const std::string& from, const message& m, bool is_will);
  void keep(const message& m, const kept& k);
  void share(const message& m, const kept& k);
  void deliver(const std::string& client, copy c);
  void give(const std::string& client, copy c);
  void send(const std::string& client, session& s, copy c);
  void pump(const std::string& client, session& s);
  void resend(const std::string& client, session& s);
  std::optional<copy> own_will(const std::string& client, bool clean_start) const;
  std::optional<copy> copy_for(const session& s, const kept& k, bool its_own) const;
  void connection_ends(const std::string& client, bool with_will);
  void end_session(const std::string& client);
  // False: the client may have all its subscriptions.
  bool end_forbidden(session& s) const;
  static void forget_exchanges(session& s);
  void begin_anew(const std::string& client, session& s);
  void publish_will(const std::string& client);
  std::optional<std::pair<uint64_t, std::string>> next_event() const;
  void happen(const std::string& client);
  bool expired(const copy& c) const { return !c.begun && c.expires_ms && now_ms_ >= *c.expires_ms; }
  static bool too_large(const session& s, const copy& c) {
    return s.how.payload_max && c.payload.size() > *s.how.payload_max;
  }
  bool may_receive(const std::string& topic) const;
  bool is_withheld(const session& s, const copy& c) const {
    return too_large(s, c) || !may_receive(c.topic);
  }
  copy copy_of(const kept& k, int qos, bool retain) const;

  uint64_t now_ms_;
  uint64_t last_serial_ = 0;
  std::vector<right> rights_;
  std::map<std::string, session> sessions_;
  std::map<std::string, kept> retained_;
  std::map<std::string, std::vector<copy>> due_;
  std::vector<shared_choice> shared_due_;
};

// Whether the filter matches the topic (section 4.7).
bool matches(const std::string& filter, const std::string& topic);

}  // namespace dunlin::model
