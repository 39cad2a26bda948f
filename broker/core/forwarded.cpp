#include "broker/core/forwarded.hpp"

#include <cstring>

namespace dunlin::core {
namespace {

// In front of the message's own bytes. `flags` tells which of the optional numbers follow.
struct head {
  uint32_t size;  // of the message's bytes
  uint32_t slot;
  uint16_t flags;
};
constexpr size_t head_bytes = 10;
constexpr uint16_t qos_bits = 3, retained = 4, sole_receiver = 8, has_expiry = 16,
                   has_properties = 32, has_route = 64, has_stamp = 128, has_member = 256,
                   relabeled = 512, relabeled_p2p = 1024;

template <class Number>
void put(Number n, char*& at) {
  std::memcpy(at, &n, sizeof n);
  at += sizeof n;
}
template <class Number>
bool take(std::string_view& bytes, Number& into) {
  if (bytes.size() < sizeof into) return false;
  std::memcpy(&into, bytes.data(), sizeof into);
  bytes.remove_prefix(sizeof into);
  return true;
}

}  // namespace

void append_forwarded(const mqtt::message& m, const forwarding& f, uint64_t now_ms,
                      std::string& out) {
  const std::string_view bytes = m.bytes();
  const bool expires = m.expires_ms() != mqtt::message::never;
  head h{static_cast<uint32_t>(bytes.size()), f.slot, m.qos()};
  if (m.retain()) h.flags |= retained;
  if (f.sole_receiver) h.flags |= sole_receiver;
  if (expires) h.flags |= has_expiry;
  if (!m.properties().empty()) h.flags |= has_properties;
  if (!f.route.empty()) h.flags |= has_route;
  if (m.stamp()) h.flags |= has_stamp;
  if (!f.member.empty()) h.flags |= has_member;
  if (m.is_relabeled()) h.flags |= relabeled | (m.is_relabeled_p2p() ? relabeled_p2p : 0);
  char numbers[head_bytes + 2 * sizeof(uint64_t) + sizeof(uint32_t) + 2 * sizeof(uint16_t)];
  std::memcpy(numbers, &h, head_bytes);
  char* end = numbers + head_bytes;
  // The clocks of two nodes differ, so the time that is left travels.
  if (expires) put<uint64_t>(m.expires_ms() > now_ms ? m.expires_ms() - now_ms : 0, end);
  if (!m.properties().empty()) put(static_cast<uint32_t>(m.properties().size()), end);
  if (!f.route.empty()) put(static_cast<uint16_t>(f.route.size()), end);
  if (m.stamp()) put<uint64_t>(m.stamp(), end);
  if (!f.member.empty()) put(static_cast<uint16_t>(f.member.size()), end);
  out.append(numbers, end);
  if (!f.route.empty()) out.append(f.route);
  if (!f.member.empty()) out.append(f.member);
  out.append(bytes);
}

bool take_forwarded(std::string_view& bytes, uint64_t now_ms, forwarded& into) {
  if (bytes.size() < head_bytes) return false;
  head h;
  std::memcpy(&h, bytes.data(), head_bytes);
  bytes.remove_prefix(head_bytes);
  mqtt::message::form f;
  uint64_t left_ms = 0;
  uint16_t route_size = 0, member_size = 0;
  if (h.flags & has_expiry) {
    if (!take(bytes, left_ms)) return false;
    f.expires_ms = now_ms + left_ms;
  }
  if (h.flags & has_properties && !take(bytes, f.properties_size)) return false;
  if (h.flags & has_route && !take(bytes, route_size)) return false;
  if (h.flags & has_stamp && !take(bytes, f.stamp)) return false;
  if (h.flags & has_member && !take(bytes, member_size)) return false;
  const size_t texts = size_t{route_size} + member_size;
  if (bytes.size() < texts + h.size) return false;
  f.qos = h.flags & qos_bits;
  f.retain = h.flags & retained;
  into.route = bytes.substr(0, route_size);
  into.member = bytes.substr(route_size, member_size);
  into.msg = mqtt::message::make(bytes.substr(texts, h.size), f);
  if (into.msg && h.flags & relabeled) into.msg->set_relabeled((h.flags & relabeled_p2p) != 0);
  into.slot = h.slot;
  into.sole_receiver = h.flags & sole_receiver;
  bytes.remove_prefix(texts + h.size);
  return into.msg && f.qos <= 2;
}

}  // namespace dunlin::core
