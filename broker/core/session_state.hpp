// What a session keeps while its client has no connection (MQTT 5.0 section 4.1): subscriptions,
// messages in flight and queued, QoS 2 identifiers, the will, and when the session ends.
//
// It knows no actor, clock or socket: this is what a store will keep, and what one node gives
// to another. The session's actor owns one.
//
//   session_state s;
//   s.subscribe(filter_ptr("a/+"), {.options = {.qos = 1}});
//   s.connected(/*expiry_s=*/60, "ann", std::move(will));
//   s.disconnected(now_ms);
//   s.expires_at_ms();  // now_ms + 60'000
#pragma once

#include <absl/container/flat_hash_map.h>

#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "broker/core/filter.hpp"
#include "broker/core/incoming.hpp"
#include "broker/core/outgoing.hpp"
#include "broker/mqtt/packet.hpp"

namespace dunlin::core {

// The message that the node publishes when a client goes without saying goodbye (MQTT 5.0 section
// 3.1.2.5).
struct will {
  mqtt::message_ptr msg;
  uint32_t delay_s = 0;
  std::optional<uint32_t> expiry_s = {};  // counts from the moment of publishing
  uint32_t epoch = 0;  // of its CONNECT, in the copy that another node keeps; 0: not known
  // A serialized catalog::LoginRecord. Keep it wherever the will is stored or sent: without it, the
  // will is published without a permission check, as version 0.3's wills are.
  shared_text author = {};

  // As it is published at this moment.
  mqtt::message_ptr message(uint64_t now_ms) const;
};

struct subscription {
  mqtt::subscription_options options = {};
  uint32_t id = 0;  // subscription identifier; 0: none
};

// A topic filter as the client wrote it, in its parts: "$share/group/filter" or "filter".
struct filter_parts {
  explicit filter_parts(const filter_ptr& text);

  filter_ptr filter;
  shared_text group;  // empty: not shared
};

class session_state {
 public:
  static constexpr uint32_t never_s = ~0u;  // as an expiry: the session never ends by itself

  session_state() = default;
  ~session_state() { forget_subscriptions(); }
  session_state(const session_state&) = delete;
  session_state& operator=(const session_state&) = delete;

  outgoing to_client;
  incoming from_client;

  // -- subscriptions, by the filter as the client wrote it --

  using by_filter = absl::flat_hash_map<filter_ptr, subscription, text_hash, text_equal>;
  const by_filter& subscriptions() const { return subscriptions_; }
  // Returns whether the subscription is new. An existing one gets the new options.
  bool subscribe(const filter_ptr& filter, const subscription& s);
  bool unsubscribe(std::string_view filter);   // false: there was none
  bool shares() const { return shared_ > 0; }  // at least one subscription is shared
  std::vector<filter_parts> shared_subscriptions() const;

  // -- connections come and go --

  void connected(uint32_t expiry_s, std::string_view user_name, std::unique_ptr<will> w);
  void disconnected(uint64_t now_ms) { disconnected_ms_ = now_ms; }
  std::string_view user_name() const { return user_name_.view(); }  // of the last connection
  const shared_text& shared_user_name() const { return user_name_; }
  void set_user_name(std::string_view n) { user_name_ = shared_text(n); }
  uint32_t expiry_s() const { return expiry_s_; }
  void set_expiry(uint32_t s) { expiry_s_ = s; }

  // While there is no connection:
  uint64_t offline_ms(uint64_t now_ms) const { return now_ms - disconnected_ms_; }
  uint64_t expires_at_ms() const;
  // When the will is due: after its delay or when the session ends, whichever is first
  // [MQTT-3.1.3-9].
  uint64_t will_due_ms() const;
  uint64_t next_event_ms() const { return will_ ? will_due_ms() : expires_at_ms(); }

  bool has_will() const { return will_ != nullptr; }
  const will& last_will() const { return *will_; }
  void set_will_author(shared_text author) { will_->author = std::move(author); }
  void forget_will() { will_.reset(); }
  mqtt::message_ptr take_will(uint64_t now_ms) {
    return std::exchange(will_, nullptr)->message(now_ms);
  }

  // The client does not know any more which messages were under way: they are sent as new ones.
  void forget_exchanges() {
    to_client.send_anew();
    from_client.clear();
  }
  // The session ends, or begins anew: everything but the will goes. Messages that were for it are
  // counted in `t`.
  void clear(tally& t);

 private:
  void forget_subscriptions();

  // Their text counts as kept memory (base/kept_bytes.hpp).
  by_filter subscriptions_;
  shared_text user_name_;
  std::unique_ptr<will> will_;
  uint64_t disconnected_ms_ = 0;
  uint32_t shared_ = 0;  // how many of the subscriptions are shared
  uint32_t expiry_s_ = 0;
};

}  // namespace dunlin::core
