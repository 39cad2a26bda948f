#include "broker/core/incoming.hpp"

#include <algorithm>
#include <utility>

#include "broker/mqtt/encode.hpp"

namespace dunlin::core {

using mqtt::packet_type;
using mqtt::reason;

namespace {

uint32_t digest_of_fingerprint(uint64_t fingerprint) {
  return static_cast<uint32_t>(fingerprint >> 32);
}

// MQTT 3.x gets an acknowledgement for any other code, because it would retransmit for ever.
bool may_succeed_later(reason code) { return is_error(code) && code != reason::topic_name_invalid; }

}  // namespace

uint32_t incoming::add(uint16_t id, uint8_t qos, uint64_t fingerprint) {
  slots_.emplace_back(slot{id, qos, reason::success, qos == 2 ? id : uint16_t{0}, qos == 1, false,
                           qos == 1 ? fingerprint : 0});
  ++unacknowledged_;
  if (qos == 2) {
    if (!qos2_) qos2_ = std::make_unique<absl::flat_hash_map<uint16_t, incoming::qos2>>();
    (*qos2_)[id] = {.digest = digest_of_fingerprint(fingerprint)};
  }
  return read_slots_++;
}

void incoming::add_answer(uint16_t id, uint8_t qos, reason code) {
  const bool resent = qos == 2 && qos2_ && qos2_->contains(id);  // its first PUBLISH counts already
  slots_.emplace_back(slot{id, qos, code, 0, !resent});
  ++read_slots_;
  if (!resent) ++unacknowledged_;
}

// If a PUBACK is lost, its message is routed again, but the retransmissions behind it may not be.
// A subscriber can then see the duplicate last.
// Acknowledgements leave in order, so a retransmission's cannot precede that of its original.
bool incoming::check_repeated(bool dup, bool retain, uint64_t fingerprint) {
  constexpr size_t slots_max = size_t{1} << 18;  // beyond it, routing makes the client wait
  if (!dup) {
    originals_->accepted.clear();  // a client retransmits before it sends anything new
    return false;
  }
  if (slots_.size() >= slots_max) return false;
  if (!originals_) originals_ = std::make_unique<originals>();
  originals& o = *originals_;
  const uint64_t end = o.first_slot + slots_.size();
  for (o.indexed_end = std::max(o.indexed_end, o.first_slot); o.indexed_end < end; ++o.indexed_end)
    if (const uint64_t f = slots_[o.indexed_end - o.first_slot].fingerprint)
      o.open[static_cast<uint16_t>(f)] = {f, o.indexed_end};

  const auto id = static_cast<uint16_t>(fingerprint);
  const auto accepted = o.accepted.extract(id);
  const auto open = o.open.find(id);
  const bool is_open = open != o.open.end() && open->second.fingerprint == fingerprint;
  if (!is_open && !(accepted && accepted.mapped().fingerprint == fingerprint)) {
    if (retain) o.retained_from = end;
    return false;
  }
  const uint64_t original = is_open ? open->second.slot : accepted.mapped().slot;
  if (retain && original < o.retained_from) return false;
  add(id, 1, fingerprint);
  if (is_open)
    o.next_repeat[original] = end;
  else
    slots_.back().code = accepted.mapped().code;
  return true;
}

// For the first slot, before it is removed.
void incoming::pass_on_outcome(const slot& s) {
  if (!originals_) originals_ = std::make_unique<originals>();
  originals& o = *originals_;
  const auto id = static_cast<uint16_t>(s.fingerprint);
  if (const auto next = o.next_repeat.extract(o.first_slot)) {
    slot& repeat = slots_[next.mapped() - o.first_slot];
    repeat.code = s.code;
    // Once it has an acknowledgement, the client may use the identifier for a new message.
    if (s.id != 0 && s.fingerprint != 0) {
      repeat.fingerprint = 0;
      for (auto i = o.next_repeat.find(next.mapped()); i != o.next_repeat.end();
           i = o.next_repeat.find(i->second))
        slots_[i->second - o.first_slot].fingerprint = 0;
      o.open.erase(id);
    }
  } else if (s.fingerprint != 0) {
    if (const auto i = o.open.find(id); i != o.open.end() && i->second.slot == o.first_slot)
      o.open.erase(i);
    if (s.id == 0 && !is_error(s.code))
      o.accepted[id] = {s.fingerprint, o.first_slot, s.code};
    else
      o.accepted.erase(id);
  }
  ++o.first_slot;
  if (slots_.size() == 1 && o.accepted.empty()) originals_.reset();
}

uint32_t incoming::end_read(uint32_t batches, uint32_t slots) {
  const uint32_t number = next_read();
  // Reads of only acknowledgements must not pile up behind one that waits.
  if (slots == 0 && batches == 0) return number;
  reads_.emplace_back(read{slots, batches});
  unanswered_ += batches;
  read_slots_ -= slots;
  return number;
}

void incoming::forget(uint32_t open_slot) {
  const size_t index = index_of_open(open_slot);
  slot& s = slots_[index];
  if (s.qos2_id != 0 && qos2_) qos2_->erase(s.qos2_id);
  if (qos2_ && qos2_->empty()) qos2_.reset();
  const uint16_t id = s.id;
  const bool has_fingerprint = s.fingerprint != 0;
  s = {};
  if (!originals_ || !has_fingerprint) return;
  originals& o = *originals_;
  o.open.erase(id);
  o.accepted.erase(id);
  uint64_t number = o.first_slot + index;
  while (const auto repeat = o.next_repeat.extract(number)) {
    number = repeat.mapped();
    slots_[number - o.first_slot] = {};
  }
}

void incoming::answered(uint32_t number, const std::vector<refusal>& refusals) {
  if (unanswered_ > 0) --unanswered_;
  const uint32_t index = number - first_read_;
  if (index >= reads_.size()) return;  // of a session that was cleared since
  read& r = reads_[index];
  if (r.answers_due > 0) --r.answers_due;
  if (refusals.empty()) return;
  size_t base = 0;
  for (uint32_t i = 0; i < index; ++i) base += reads_[i].slots;
  for (const refusal& f : refusals) {
    if (f.slot >= r.slots) continue;
    slot& s = slots_[base + f.slot];
    s.has_subscriber |= f.code == reason::success;
    if (is_error(f.code) || !is_error(s.code))
      s.code = s.has_subscriber && !is_error(f.code) ? reason::success : f.code;
    if (s.qos2_id == 0 || !qos2_ || !is_error(f.code) || f.by_rule) continue;
    if (const auto q = qos2_->find(s.qos2_id); q != qos2_->end()) q->second.digest = 0;
  }
}

std::vector<uint16_t> incoming::rejected_qos2(uint32_t number,
                                              const std::vector<refusal>& refusals) const {
  std::vector<uint16_t> ids;
  const uint32_t index = number - first_read_;
  if (index >= reads_.size()) return ids;
  size_t base = 0;
  for (uint32_t i = 0; i < index; ++i) base += reads_[i].slots;
  for (const refusal& f : refusals)
    if (is_error(f.code) && f.slot < reads_[index].slots && slots_[base + f.slot].qos2_id != 0)
      ids.push_back(slots_[base + f.slot].qos2_id);
  return ids;
}

// The shards have answered for a QoS 2 message: its identifier is stored, or free again after a
// refusal. If the client sent the message again on a later connection, this answers it there.
// MQTT 3.x cannot tell a refusal, so for the client the exchange goes on.
void incoming::settle(slot& s, mqtt::version v) {
  if (!qos2_) return;
  auto it = qos2_->find(s.qos2_id);
  if (it == qos2_->end() || it->second.stored) return;
  if (s.id == 0 && it->second.on_this_connection) s.id = s.qos2_id;
  if (!is_error(s.code)) {
    it->second.stored = true;
    return;
  }
  if (std::exchange(it->second.on_this_connection, false)) --unacknowledged_;
  const bool is_told = s.id != 0 && v == mqtt::version::v5;
  if (is_told || it->second.digest == 0)
    qos2_->erase(it);
  else
    it->second.refused_by_rules = true;
}

void incoming::write_code(const slot& s, mqtt::version v, uint32_t ack_bytes_max,
                          refusal_texts* texts, std::string& out) {
  const auto type = s.qos == 1 ? packet_type::puback : packet_type::pubrec;
  const auto own = texts ? texts->extract(s.id) : refusal_texts::node_type();
  // MQTT has no reason code of an acknowledgement for this, so only the text says that it is final.
  const bool too_large = s.code == reason::packet_too_large;
  const reason code = too_large ? reason::quota_exceeded : s.code;
  if (ack_bytes_max != 0 && is_error(code)) {
    mqtt::ack a{type,
                s.id,
                code,
                too_large ? "payload too large: see limits.payload_bytes_max" : mqtt::explain(code),
                {}};
    constexpr size_t around = 9;  // header 2, identifier 2, code 1, property length 1, property 3
    constexpr size_t longer = 4;  // a long text makes each of the two lengths take 3 bytes
    if (own && own.mapped().size() + around + longer <= ack_bytes_max)
      a.reason_string = own.mapped();
    if (a.reason_string.size() + around <= ack_bytes_max) return mqtt::encode(a, v, out);
  }
  mqtt::encode_ack(type, s.id, code, v, out);
}

mqtt::reason incoming::drain(mqtt::version v, std::string& out, uint64_t* pubacks,
                             uint64_t* pubrecs, uint32_t ack_bytes_max, refusal_texts* texts) {
  while (!reads_.empty() && reads_.front().answers_due == 0) {
    read& r = reads_.front();
    // Makes room for all acknowledgements of the read at once: a success always takes four bytes.
    constexpr size_t bytes = 4;
    size_t at = out.size();
    if (r.slots > 0) out.resize(at + bytes * r.slots);
    for (; r.slots > 0; --r.slots) {
      slot s = slots_.front();
      if (s.qos2_id != 0) settle(s, v);
      if (originals_ || s.id == 0) [[unlikely]]
        pass_on_outcome(s);
      slots_.pop_front();
      if (s.id == 0) continue;
      if (s.counted) --unacknowledged_;
      if (s.code != reason::success && (v == mqtt::version::v5 || may_succeed_later(s.code)))
          [[unlikely]] {
        out.resize(at);
        if (v != mqtt::version::v5) {
          --r.slots;
          return s.code;
        }
        write_code(s, v, ack_bytes_max, texts, out);
        at = out.size();
        out.resize(at + bytes * (r.slots - 1));
      } else {
        const auto type = s.qos == 1 ? packet_type::puback : packet_type::pubrec;
        char* p = out.data() + at;
        p[0] = static_cast<char>(static_cast<uint8_t>(type) << 4);
        p[1] = 2;
        p[2] = static_cast<char>(s.id >> 8);
        p[3] = static_cast<char>(s.id);
        at += bytes;
      }
      ++*(s.qos == 1 ? pubacks : pubrecs);
    }
    if (at < out.size()) out.resize(at);
    reads_.pop_front();
    ++first_read_;
  }
  return reason::success;
}

void incoming::receive_again(qos2& q) {
  if (q.on_this_connection) return;
  q.on_this_connection = true;
  ++unacknowledged_;
}

incoming::seen incoming::check_qos2(uint16_t id, uint64_t fingerprint) {
  if (!qos2_) return seen::no;
  auto it = qos2_->find(id);
  if (it == qos2_->end()) return seen::no;
  if (it->second.refused_by_rules) [[unlikely]] {
    // A client that has lost its state uses the identifier for another message.
    const bool is_same = it->second.digest == digest_of_fingerprint(fingerprint);
    qos2_->erase(it);
    return is_same ? seen::refused_by_rules : seen::no;
  }
  receive_again(it->second);
  return it->second.stored ? seen::answer : seen::wait;
}

bool incoming::release(uint16_t id) {
  if (!qos2_) return false;
  auto it = qos2_->find(id);
  if (it == qos2_->end() || !it->second.stored) return false;
  if (it->second.on_this_connection) --unacknowledged_;
  qos2_->erase(it);
  if (qos2_->empty()) qos2_.reset();
  return true;
}

std::vector<uint16_t> incoming::stored_qos2() const {
  std::vector<uint16_t> ids;
  if (qos2_)
    for (const auto& [id, q] : *qos2_)
      if (q.stored) ids.push_back(id);
  return ids;
}

void incoming::restore_qos2(uint16_t id) {
  if (!qos2_) qos2_ = std::make_unique<absl::flat_hash_map<uint16_t, qos2>>();
  (*qos2_)[id] = {.stored = true, .on_this_connection = false};
}

void incoming::disconnect() {
  for (size_t i = 0; i < slots_.size(); ++i) slots_[i].id = 0;
  if (qos2_)
    for (auto& [id, q] : *qos2_) q.on_this_connection = false;
  unacknowledged_ = 0;
  drain_unsent();  // or the retransmissions would get the refusals that are still here
}

void incoming::drain_unsent() {
  std::string unsent;
  uint64_t none = 0;
  drain(mqtt::version::v5, unsent, &none, &none);
}

void incoming::clear() {
  // Read numbers go on, so that a late answer to an earlier read is not taken for one to a new
  // read.
  first_read_ = next_read();
  slots_.clear();
  reads_.clear();
  qos2_.reset();
  originals_.reset();
  unacknowledged_ = 0;
  read_slots_ = 0;
}

}  // namespace dunlin::core
