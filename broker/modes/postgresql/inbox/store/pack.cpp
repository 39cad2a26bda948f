#include "broker/modes/postgresql/inbox/store/pack.hpp"

#include <algorithm>

#include "broker/modes/postgresql/inbox/store/store.hpp"

namespace dunlin::inbox {
namespace {

// Of a delivery.
constexpr uint8_t qos_bits = 3, retain_bit = 4, identifiers_bit = 8, retained_copy_bit = 16;
// Of a message, beside the first two above.
constexpr uint8_t expires_bit = 8, properties_bit = 16, relabeled_bit = 32, relabeled_p2p_bit = 64;
constexpr uint8_t will_version = 1;

mqtt::message_ptr unpack_message(byte_reader& in, int64_t offset_ms) {
  const auto flags = in.number<uint8_t>();
  mqtt::message::form f;
  f.qos = flags & qos_bits;
  f.retain = (flags & retain_bit) != 0;
  if ((flags & expires_bit) != 0)
    f.expires_ms = static_cast<uint64_t>(std::max<int64_t>(in.number<int64_t>() - offset_ms, 0));
  if ((flags & properties_bit) != 0) f.properties_size = in.number<uint32_t>();
  const std::string_view bytes = in.string();
  auto m = in.whole() && f.qos <= 2 ? mqtt::message::make(bytes, f) : mqtt::message_ptr();
  if (m && (flags & relabeled_bit) != 0) m->set_relabeled((flags & relabeled_p2p_bit) != 0);
  return m;
}

}  // namespace

int64_t expiry_of(const mqtt::message& m, int64_t offset_ms) {
  if (m.expires_ms() == mqtt::message::never) return never_ms;
  return static_cast<int64_t>(m.expires_ms()) + offset_ms;
}

void pack_message(const mqtt::message& m, int64_t offset_ms, std::string& out) {
  const bool expires = m.expires_ms() != mqtt::message::never;
  const auto properties = static_cast<uint32_t>(m.properties().size());
  put_number(out, static_cast<uint8_t>(m.qos() | (m.retain() ? retain_bit : 0) |
                                       (expires ? expires_bit : 0) |
                                       (properties != 0 ? properties_bit : 0) |
                                       (m.is_relabeled() ? relabeled_bit : 0) |
                                       (m.is_relabeled_p2p() ? relabeled_p2p_bit : 0)));
  if (expires) put_number(out, expiry_of(m, offset_ms));
  if (properties != 0) put_number(out, properties);
  put_string(out, m.bytes());
}

void pack_delivery_head(const core::delivery& d, std::string& out) {
  const bool has_ids = !d.subscription_ids.empty();
  const bool is_retained_copy = d.exempt && d.retain && d.share == 0;
  put_number(out, static_cast<uint8_t>(d.qos | (d.retain ? retain_bit : 0) |
                                       (has_ids ? identifiers_bit : 0) |
                                       (is_retained_copy ? retained_copy_bit : 0)));
  if (has_ids) put_string(out, d.subscription_ids.view());
}

void pack_delivery(const core::delivery& d, int64_t offset_ms, std::string& out) {
  pack_delivery_head(d, out);
  pack_message(*d.msg, offset_ms, out);
}

core::delivery unpack_delivery(byte_reader& in, int64_t offset_ms) {
  const auto flags = in.number<uint8_t>();
  core::delivery d;
  d.qos = std::min<uint8_t>(flags & qos_bits, 2);
  d.retain = (flags & retain_bit) != 0;
  d.exempt = (flags & retained_copy_bit) != 0;
  if ((flags & identifiers_bit) != 0) d.subscription_ids = core::shared_text(in.string());
  d.msg = unpack_message(in, offset_ms);
  return d;
}

void add_subscription_id(core::delivery& d, uint32_t id) {
  if (id == 0) return;
  std::string ids(d.subscription_ids.view());
  ids.push_back(0x0B);
  for (; id != 0; id >>= 7) ids.push_back(static_cast<char>((id & 127) | (id > 127 ? 128 : 0)));
  d.subscription_ids = core::shared_text(ids);
}

void pack_appended(const appended_chunk& c, std::string& out) {
  put_number(out, c.queue);
  put_number(out, c.claim);
  put_number(out, c.last);
  put_number(out, c.count);
  put_string(out, c.messages);
}

appended_chunk unpack_appended(byte_reader& in) {
  return {in.number<int64_t>(), in.number<int64_t>(), in.number<uint64_t>(), in.number<uint32_t>(),
          in.string()};
}

std::string pack_member(const core::subscription& s, uint32_t share) {
  std::string out;
  put_number(out, s.options.qos);
  put_number(out, static_cast<uint8_t>(s.options.retain_as_published));
  put_number(out, __builtin_bswap32(s.id));
  put_number(out, share);
  return out;
}

void apply_member(std::string_view member, core::delivery& d) {
  byte_reader in(member);
  d.qos = std::min(d.qos, in.number<uint8_t>());
  d.retain = in.number<uint8_t>() != 0 && d.retain;
  add_subscription_id(d, __builtin_bswap32(in.number<uint32_t>()));
  d.share = in.number<uint32_t>();
}

std::string pack_published(const mqtt::message_ptr& msg, const core::publisher& from,
                           int64_t offset_ms) {
  std::string out;
  put_number(out, static_cast<uint8_t>(from.what));
  put_string(out, from.client_id.view());
  pack_message(*msg, offset_ms, out);
  if (!from.user_name.empty() || !from.author.empty()) put_string(out, from.user_name.view());
  if (!from.author.empty()) put_string(out, from.author.view());
  return out;
}

mqtt::message_ptr unpack_published(std::string_view bytes, int64_t offset_ms,
                                   core::publisher& from) {
  byte_reader in(bytes);
  from.what = static_cast<core::publisher::kind>(in.number<uint8_t>());
  from.client_id = core::shared_text(in.string());
  mqtt::message_ptr msg = unpack_message(in, offset_ms);
  if (!in.rest().empty()) from.user_name = core::shared_text(in.string());
  if (!in.rest().empty()) from.author = core::shared_text(in.string());
  return msg;
}

std::string pack_will(const core::will& w) {
  std::string out;
  put_number(out, will_version);
  put_number(out, w.delay_s);
  put_number(out, static_cast<uint8_t>(w.expiry_s.has_value()));
  put_number(out, w.expiry_s.value_or(0));
  put_string(out, w.author.view());
  pack_message(*w.msg, 0, out);
  return out;
}

std::unique_ptr<core::will> unpack_will(std::string_view bytes) {
  byte_reader in(bytes);
  if (in.number<uint8_t>() != will_version) return nullptr;
  auto w = std::make_unique<core::will>();
  w->delay_s = in.number<uint32_t>();
  const bool expires = in.number<uint8_t>() != 0;
  if (const auto expiry_s = in.number<uint32_t>(); expires) w->expiry_s = expiry_s;
  w->author = core::shared_text(in.string());
  w->msg = unpack_message(in, 0);
  if (!w->msg) return nullptr;
  return w;
}

std::string pack_presence(const presence& p) {
  std::string out;
  put_string(out, p.channel_id);
  put_string(out, p.address);
  return out;
}

std::optional<presence> unpack_lost_presence(std::string_view bytes) {
  byte_reader in(bytes);
  presence p;
  p.claim = static_cast<int64_t>(__builtin_bswap64(in.number<uint64_t>()));
  p.channel_id = in.string();
  p.address = in.string();
  if (!in.whole()) return std::nullopt;
  return p;
}

}  // namespace dunlin::inbox
