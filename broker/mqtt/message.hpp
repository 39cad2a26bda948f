// A published message on its way through the broker: immutable, reference counted, one allocation.
//
// The session that decodes a PUBLISH makes it (or a rule does), and the queues of all subscribers
// on all reactors share it. It holds the topic, the payload and the properties that subscribers
// get, already encoded.
//
//   message_ptr m = message::make({.topic = "a/b", .payload = "hi", .qos = 1});
//   encode(*m, version::v5, {.qos = 1, .packet_id = 7}, out);  // appends one PUBLISH
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "broker/mqtt/packet.hpp"

namespace dunlin::mqtt {

class message;

class message_ptr {
 public:
  message_ptr() = default;
  message_ptr(const message_ptr& o) noexcept;
  message_ptr(message_ptr&& o) noexcept : m_(std::exchange(o.m_, nullptr)) {}
  message_ptr& operator=(message_ptr o) noexcept {
    std::swap(m_, o.m_);
    return *this;
  }
  ~message_ptr();
  const message* operator->() const { return m_; }
  const message& operator*() const { return *m_; }
  const message* get() const { return m_; }
  explicit operator bool() const { return m_ != nullptr; }
  bool operator==(const message_ptr& o) const = default;

 private:
  friend class message;
  explicit message_ptr(message* m) noexcept : m_(m) {}
  message* m_ = nullptr;
};

struct message_content {
  std::string_view topic;
  std::string_view payload;
  uint8_t qos = 0;
  bool retain = false;
  publish_properties props = {};
  uint64_t now_ms = 0;  // the broker's clock; needed if props.message_expiry_interval is set
};

class message {
 public:
  static constexpr uint64_t never = ~uint64_t{0};

  static message_ptr make(const message_content& c);
  static message_ptr make(const publish& p, uint64_t now_ms);

  // The same message with another topic.
  message_ptr under(std::string_view topic) const;

  std::string_view topic() const { return {body() + 2, topic_size_}; }
  std::string_view payload() const { return {body() + 2 + topic_size_, payload_size_}; }
  std::string_view properties() const {  // those that subscribers get, encoded
    return {body() + 2 + topic_size_ + payload_size_, properties_size_};
  }
  uint8_t qos() const { return qos_; }
  bool retain() const { return retain_; }
  // A backend has routed it by another topic than the one that receivers see (mqttRealTopic), so
  // their permissions say nothing about topic(). Set before the message is shared.
  bool is_relabeled() const { return relabeled_; }
  // That other topic was a point-to-point one, so it has come through no subscription.
  bool is_relabeled_p2p() const { return relabeled_p2p_; }
  void set_relabeled(bool is_p2p) const {
    relabeled_ = true;
    relabeled_p2p_ = is_p2p;
  }
  // When it expires, in milliseconds of the broker's clock; `never` without an expiry.
  uint64_t expires_ms() const { return expires_ms_; }
  bool expired(uint64_t now_ms) const { return now_ms >= expires_ms_; }
  // Rounded up. The longest interval does not wrap if the publisher's clock was ahead of this one.
  // On a busy node, the result can be one second longer than the published interval.
  uint32_t remaining_expiry_s(uint64_t now_ms) const {
    if (expired(now_ms)) return 0;
    return static_cast<uint32_t>(
        std::min<uint64_t>((expires_ms_ - now_ms + 999) / 1000, UINT32_MAX));
  }
  // In a cluster: when the message was published, different for each message. The first shard or
  // registry that has a message stamps it, before anybody else sees it. 0: it has none.
  uint64_t stamp() const { return stamp_; }
  void set_stamp(uint64_t s) const { stamp_ = s; }
  // Its place in the store (broker/modes/disk/store/segments.hpp), whose thread alone reads and
  // sets it. 0: none.
  uint64_t number() const { return number_; }
  void set_number(uint64_t n) const { number_ = n; }
  // The postgresql mode looks for subscribers in memory and in the database at the same time. Each
  // side reports that it has found none, and the second one gets true. That mode has no number().
  enum class searched : uint8_t { memory = 1, database = 2 };
  bool is_unmatched_after(searched side) const {
    const auto bit = static_cast<uint64_t>(side);
    return std::atomic_ref(number_).fetch_or(bit, std::memory_order_relaxed) == (bit ^ 3);
  }
  // The bytes that it takes in memory; queue limits count them.
  size_t footprint() const {
    return sizeof(message) + 2 + topic_size_ + payload_size_ + properties_size_;
  }
  // All that the message holds, as it lies in memory: the topic with its length in front, the
  // payload, the properties. Another node makes the same message of it.
  std::string_view bytes() const {
    return {body(), 2u + topic_size_ + payload_size_ + properties_size_};
  }
  struct form {
    uint32_t properties_size = 0;
    uint8_t qos = 0;
    bool retain = false;
    uint64_t expires_ms = never;
    uint64_t stamp = 0;
  };
  // Null when `bytes` cannot be those of a message.
  static message_ptr make(std::string_view bytes, const form& f);

  // The topic with its length in front, then the payload: the body of a QoS 0 PUBLISH in MQTT 3.x.
  std::string_view v3_body() const { return {body(), 2u + topic_size_ + payload_size_}; }

 private:
  friend class message_ptr;
  friend void encode_v3(const message& m, uint8_t first_byte, uint16_t packet_id, std::string& out);
  message() = default;
  // Memory for a message with a body of this size. It counts as kept (base/kept_bytes.hpp) until
  // free().
  static message* allocate(size_t body_bytes);
  static void free(const message* m) noexcept;
  template <class Content>  // publish or message_content
  static message_ptr made_of(const Content& c, uint64_t now_ms);
  const char* body() const { return reinterpret_cast<const char*>(this + 1); }
  char* body() { return reinterpret_cast<char*>(this + 1); }

  mutable std::atomic<uint32_t> references_{1};
  uint32_t payload_size_ = 0;
  uint32_t properties_size_ = 0;
  uint16_t topic_size_ = 0;
  uint8_t qos_ = 0;
  bool retain_ : 1 = false;
  mutable bool relabeled_ : 1 = false, relabeled_p2p_ : 1 = false;
  mutable uint64_t number_ = 0;
  mutable uint64_t stamp_ = 0;
  uint64_t expires_ms_ = never;  // must be the last member, see encode_v3
};

inline message_ptr::message_ptr(const message_ptr& o) noexcept : m_(o.m_) {
  if (m_) m_->references_.fetch_add(1, std::memory_order_relaxed);
}
inline message_ptr::~message_ptr() {
  // If this is the only reference, the count needs no atomic write. Most messages end like this.
  if (m_ && (m_->references_.load(std::memory_order_acquire) == 1 ||
             m_->references_.fetch_sub(1, std::memory_order_acq_rel) == 1))
    message::free(m_);
}

// How one subscriber gets the message.
struct send_form {
  uint8_t qos = 0;
  bool dup = false;
  bool retain = false;
  uint16_t packet_id = 0;
  std::string_view subscription_ids = {};  // encoded (0x0B and a varint for each); 5.0 only
  uint16_t topic_alias = 0;                // 5.0 only; 0: none
  bool omit_topic = false;                 // 5.0 only: the client knows the alias
  uint64_t now_ms = 0;                     // to write the remaining expiry interval
};

// The size of the whole packet, to be compared with the client's maximum packet size.
size_t encoded_size(const message& m, version v, const send_form& f);
// Appends the PUBLISH packet.
void encode(const message& m, version v, const send_form& f, std::string& out);
// The same for MQTT 3.x, which has no properties. With QoS 0 there is no packet_id.
void encode_v3(const message& m, uint8_t first_byte, uint16_t packet_id, std::string& out);
inline uint8_t publish_first_byte(uint8_t qos, bool dup, bool retain) {
  return static_cast<uint8_t>(0x30 | (dup ? 8 : 0) | qos << 1 | (retain ? 1 : 0));
}

}  // namespace dunlin::mqtt
