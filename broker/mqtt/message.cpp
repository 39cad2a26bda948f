#include "broker/mqtt/message.hpp"

#include <cstddef>
#include <new>

#include "base/kept_bytes.hpp"
#include "broker/mqtt/properties.hpp"
#include "broker/mqtt/property_table.hpp"
#include "broker/mqtt/wire.hpp"

namespace dunlin::mqtt {
namespace {

// The size of the properties of a 5.0 packet.
size_t property_bytes(const message& m, const send_form& f) {
  size_t n = m.properties().size() + f.subscription_ids.size();
  if (m.expires_ms() != message::never) n += 5;
  if (f.topic_alias) n += 3;
  return n;
}

uint32_t remaining_length(const message& m, version v, const send_form& f) {
  size_t topic = f.omit_topic ? 0 : m.topic().size();
  size_t n = 2 + topic + (f.qos ? 2 : 0) + m.payload().size();
  if (v == version::v5) {
    size_t props = property_bytes(m, f);
    n += varint_size(static_cast<uint32_t>(props)) + props;
  }
  return static_cast<uint32_t>(n);
}

void put_properties(const message& m, const send_form& f, writer& w) {
  w.varint(static_cast<uint32_t>(property_bytes(m, f)));
  if (m.expires_ms() != message::never) {
    w.u8(property::message_expiry_interval);
    w.u32(m.remaining_expiry_s(f.now_ms));
  }
  if (f.topic_alias) {
    w.u8(property::topic_alias);
    w.u16(f.topic_alias);
  }
  w.bytes(m.properties());
  w.bytes(f.subscription_ids);
}

}  // namespace

inline message* message::allocate(size_t body_bytes) {
  kept_bytes::add(sizeof(message) + body_bytes);
  return new (::operator new(sizeof(message) + body_bytes)) message;
}

void message::free(const message* m) noexcept {
  kept_bytes::remove(m->footprint());
  ::operator delete(const_cast<message*>(m));
}

template <class Content>
inline message_ptr message::made_of(const Content& c, uint64_t now_ms) {
  const size_t props = c.props.forwarded.empty() ? 0 : forwarded_size(c.props);
  const size_t bytes = 2 + c.topic.size() + c.payload.size() + props;
  message* m = allocate(bytes);
  m->payload_size_ = static_cast<uint32_t>(c.payload.size());
  m->properties_size_ = static_cast<uint32_t>(props);
  m->topic_size_ = static_cast<uint16_t>(c.topic.size());
  m->qos_ = c.qos;
  m->retain_ = c.retain;
  if (c.props.message_expiry_interval)
    m->expires_ms_ = now_ms + uint64_t{*c.props.message_expiry_interval} * 1000;
  writer w(m->body());
  w.binary(c.topic);
  w.bytes(c.payload);
  if (props) copy_forwarded(c.props, w.position());
  return message_ptr(m);
}

message_ptr message::make(const message_content& c) { return made_of(c, c.now_ms); }
message_ptr message::make(const publish& p, uint64_t now_ms) { return made_of(p, now_ms); }

message_ptr message::make(std::string_view bytes, const form& f) {
  if (bytes.size() < 2) return {};
  const size_t topic =
      static_cast<size_t>(static_cast<uint8_t>(bytes[0]) << 8 | static_cast<uint8_t>(bytes[1]));
  if (2 + topic + f.properties_size > bytes.size()) return {};
  message* m = allocate(bytes.size());
  m->payload_size_ = static_cast<uint32_t>(bytes.size() - 2 - topic - f.properties_size);
  m->properties_size_ = f.properties_size;
  m->topic_size_ = static_cast<uint16_t>(topic);
  m->qos_ = f.qos;
  m->retain_ = f.retain;
  m->expires_ms_ = f.expires_ms;
  m->stamp_ = f.stamp;
  writer(m->body()).bytes(bytes);
  return message_ptr(m);
}

message_ptr message::under(std::string_view topic) const {
  publish_properties props;
  props.forwarded = properties();
  message_ptr made = make({topic, payload(), qos_, retain_, props, 0});
  made.m_->expires_ms_ = expires_ms_;
  made.m_->stamp_ = stamp_;
  if (relabeled_ && topic == this->topic()) made->set_relabeled(relabeled_p2p_);
  return made;
}

size_t encoded_size(const message& m, version v, const send_form& f) {
  const uint32_t n = remaining_length(m, v, f);
  return 1 + varint_size(n) + n;
}

void encode(const message& m, version v, const send_form& f, std::string& out) {
  const uint8_t first_byte = publish_first_byte(f.qos, f.dup, f.retain);
  if (v != version::v5) return encode_v3(m, first_byte, f.packet_id, out);
  const uint32_t length = remaining_length(m, v, f);
  const size_t at = out.size();
  out.resize(at + 1 + varint_size(length) + length);
  writer w(out.data() + at);
  w.u8(first_byte);
  w.varint(length);
  w.binary(f.omit_topic ? std::string_view() : m.topic());
  if (f.qos) w.u16(f.packet_id);
  put_properties(m, f, w);
  w.bytes(m.payload());
}

// Copies the payload only once and clears no memory first: the append begins a few bytes in front
// of the body, in expires_ms_, and the header is then written over these bytes.
void encode_v3(const message& m, uint8_t first_byte, uint16_t packet_id, std::string& out) {
  const std::string_view body = m.v3_body();
  const size_t id = (first_byte & 0x06) ? 2 : 0;
  const auto length = static_cast<uint32_t>(body.size() + id);
  const size_t header = 1 + varint_size(length);
  static_assert(offsetof(message, expires_ms_) == sizeof(message) - sizeof m.expires_ms_ &&
                sizeof m.expires_ms_ >= 1 + 4 + 2);
  const size_t at = out.size();
  out.append(body.data() - header - id, header + id + body.size());
  writer w(out.data() + at);
  w.u8(first_byte);
  w.varint(length);
  if (id == 0) return;
  w.bytes(body.substr(0, 2 + m.topic().size()));
  w.u16(packet_id);
}

}  // namespace dunlin::mqtt
