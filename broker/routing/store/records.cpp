#include "broker/routing/store/records.hpp"

#include <algorithm>

namespace dunlin::store {
namespace {

constexpr uint8_t head_version = 1, subscription_version = 1, mark_version = 1;
// Version 0.9 takes either for the first.
constexpr uint8_t head_out_of_step = 1, head_purges_p2p = 2;

std::string session_key(uint64_t queue, char kind, std::string_view rest = {}) {
  std::string key;
  key.reserve(9 + rest.size());
  put_key_number(key, queue);
  key += kind;
  key += rest;
  return key;
}

// Bits of a message's flags, above the QoS.
enum : uint8_t {
  retain = 4,
  expires = 8,
  stamped = 16,
  with_properties = 32,
  relabeled = 64,
  relabeled_p2p = 128
};

}  // namespace

// -- sessions -----------------------------------------------------------------

change put_head(uint64_t queue, const head& h) {
  std::string value;
  value.reserve(36 + h.client_id.size() + h.user_name.size());
  put_number(value, head_version);
  put_number(value, h.expiry_s);
  put_number(value, h.epoch);
  put_number(value, h.offline_since_ms);
  put_number(value, h.sequence_reserved);
  put_string(value, h.client_id);
  put_string(value, h.user_name);
  const int flags = (h.out_of_step ? head_out_of_step : 0) | (h.purges_p2p ? head_purges_p2p : 0);
  put_number(value, static_cast<uint8_t>(h.will_waits));  // version 0.3 ends before it
  put_number(value, static_cast<uint8_t>(flags));         // and 0.6 before this
  put_number(value, static_cast<uint8_t>(h.sets_rate));   // and 0.7 before this
  return {family::sessions, session_key(queue, 'h'), std::move(value)};
}

change remove_head(uint64_t queue) {
  return {.in = family::sessions, .key = session_key(queue, 'h'), .removes = true};
}

change put_subscription(uint64_t queue, std::string_view filter, const core::subscription& s) {
  const mqtt::subscription_options& o = s.options;
  std::string value;
  put_number(value, subscription_version);
  put_number(value, static_cast<uint8_t>(o.qos | o.no_local << 2 | o.retain_as_published << 3 |
                                         o.retain_handling << 4));
  put_number(value, s.id);
  return {family::sessions, session_key(queue, 's', filter), std::move(value)};
}

change remove_subscription(uint64_t queue, std::string_view filter) {
  return {.in = family::sessions, .key = session_key(queue, 's', filter), .removes = true};
}

change put_awaits_retained(uint64_t queue, bool awaits) {
  change c{.in = family::sessions, .key = session_key(queue, 'r'), .removes = !awaits};
  if (awaits) put_number(c.value, mark_version);
  return c;
}

bool read_session_part(std::string_view key, std::string_view value, stored_session& into) {
  byte_reader in{value};
  const auto version = in.number<uint8_t>();
  if (key.size() < 9) return false;
  into.queue = queue_of(key);
  if (is_head(key)) {
    into.head.expiry_s = in.number<uint32_t>();
    into.head.epoch = in.number<uint32_t>();
    into.head.offline_since_ms = in.number<int64_t>();
    into.head.sequence_reserved = in.number<uint64_t>();
    into.head.client_id = in.string();
    into.head.user_name = in.string();
    into.head.will_waits = !in.rest().empty() && in.number<uint8_t>() != 0;
    const uint8_t flags = in.rest().empty() ? 0 : in.number<uint8_t>();
    into.head.out_of_step = (flags & head_out_of_step) != 0;
    into.head.purges_p2p = (flags & head_purges_p2p) != 0;
    into.head.sets_rate = !in.rest().empty() && in.number<uint8_t>() != 0;
    return in.whole() && version == head_version;
  }
  if (key[8] == 'r') {
    into.awaits_retained = true;
    return in.whole() && version == mark_version;
  }
  const auto bits = in.number<uint8_t>();
  core::subscription s{{.qos = static_cast<uint8_t>(bits & 3),
                        .no_local = (bits & 4) != 0,
                        .retain_as_published = (bits & 8) != 0,
                        .retain_handling = static_cast<uint8_t>(bits >> 4 & 3)},
                       in.number<uint32_t>()};
  into.subscriptions.emplace_back(key.substr(9), s);
  return in.whole() && key[8] == 's' && version == subscription_version;
}

// -- messages -----------------------------------------------------------------

head head_for_groups(std::string_view node, uint64_t queue, bool is_declared) {
  head h;
  h.client_id = std::string(1, '\0').append(node).append("/").append(std::to_string(queue));
  h.expiry_s = 7 * 24 * 3600;  // for version 0.7 and for clusters, which take it for a session
  h.epoch = is_declared ? 1 : 0;
  return h;
}

change remove_unread(uint64_t queue, uint64_t number, uint32_t share) {
  change c{.in = family::segments, .key = {}, .removes = true};
  put_key_number(c.key, queue);
  put_key_number(c.key, number);
  put_number(c.value, share);
  return c;
}

void append_message(const mqtt::message& m, int64_t clock_ms, std::string& out) {
  const bool may_expire = m.expires_ms() != mqtt::message::never;
  const std::string_view bytes = m.bytes();
  const auto properties = static_cast<uint32_t>(m.properties().size());
  put_number(out,
             static_cast<uint8_t>(m.qos() | (m.retain() ? retain : 0) | (may_expire ? expires : 0) |
                                  (m.stamp() ? stamped : 0) | (properties ? with_properties : 0) |
                                  (m.is_relabeled() ? relabeled : 0) |
                                  (m.is_relabeled_p2p() ? relabeled_p2p : 0)));
  if (may_expire) put_number(out, static_cast<int64_t>(m.expires_ms()) + clock_ms);
  if (m.stamp()) put_number(out, m.stamp());
  if (properties) put_number(out, properties);
  put_string(out, bytes);
}

mqtt::message_ptr take_message(byte_reader& in, int64_t clock_ms) {
  const auto flags = in.number<uint8_t>();
  mqtt::message::form f;
  f.qos = flags & 3;
  f.retain = flags & retain;
  // What has expired meanwhile expires at once.
  if (flags & expires)
    f.expires_ms = static_cast<uint64_t>(std::max<int64_t>(in.number<int64_t>() - clock_ms, 0));
  if (flags & stamped) f.stamp = in.number<uint64_t>();
  if (flags & with_properties) f.properties_size = in.number<uint32_t>();
  const std::string_view bytes = in.string();
  auto m = in.whole() && f.qos <= 2 ? mqtt::message::make(bytes, f) : mqtt::message_ptr();
  if (m && flags & relabeled) m->set_relabeled((flags & relabeled_p2p) != 0);
  return m;
}

}  // namespace dunlin::store
