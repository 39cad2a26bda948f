#include "broker/core/outgoing.hpp"

#include <absl/container/flat_hash_set.h>

#include "broker/core/prefetch.hpp"
#include "broker/core/sweep_step.hpp"
#include "broker/mqtt/added_properties.hpp"
#include "broker/mqtt/encode.hpp"

namespace dunlin::core {

using mqtt::packet_type;
using mqtt::reason;

namespace {

// Whether to search this queue for expired messages: once a minute, because many queues may be full
// when a message comes for all of them. It is noted here, and not in each session, since few are.
bool search_now(const outgoing* q, uint64_t now_ms) {
  thread_local absl::flat_hash_set<const outgoing*> searched;
  thread_local uint64_t minute = 0;
  if (std::exchange(minute, now_ms / 60'000) != minute) searched.clear();
  return searched.insert(q).second;
}

void add_step(const delivery& d, delivery_step::kind what, std::string_view reason, tally& t) {
  if (!t.steps) t.steps.reset(new std::vector<delivery_step>);
  t.steps->push_back({d.msg, what, d.qos, reason, d.share});
}

std::string_view name_of_drop(uint64_t tally::*why) {
  constexpr std::pair<uint64_t tally::*, std::string_view> names[] = {
      {&tally::expired, "expired"},
      {&tally::refused, "not_authorized"},
      {&tally::queue_full, "queue_full"},
      {&tally::memory_full, "memory_full"},
      {&tally::slow_subscriber, "slow_subscriber"},
      {&tally::too_large, "too_large"},
      {&tally::not_connected, "not_connected"}};
  for (const auto& [counter, name] : names)
    if (counter == why) return name;
  return "session_ended";
}

// The client will never get the message.
void drop_delivery(delivery& d, uint64_t tally::*why, tally& t) {
  t.drop(d, why);
  if (d.stored) [[unlikely]]
    t.finished.push_back({std::move(d.msg), d.share});
}

bool is_denied(const outgoing_extras* e, const delivery& d) {
  return e && e->gate && !e->gate->may_receive(d);
}

// The counter of a message that outgoing::write() has rejected.
uint64_t tally::*why_unsent(const outgoing_extras* e, const delivery& d) {
  return is_denied(e, d) ? &tally::refused : &tally::too_large;
}

// The same for a message in flight, which gets its step from release_delivery() only if observed.
[[gnu::noinline]] uint64_t tally::*note_unsent(const outgoing_extras* e, const delivery& d,
                                               tally& t) {
  const auto why = why_unsent(e, d);
  if (d.share && !d.observed) add_step(d, delivery_step::kind::dropped, name_of_drop(why), t);
  return why;
}

[[gnu::noinline]] void add_last_step(const outgoing_extras* e, const delivery& d,
                                     uint64_t tally::*how, tally& t) {
  if (how == &tally::delivered) return add_step(d, delivery_step::kind::acknowledged, {}, t);
  const bool by_client = how == &tally::refused && !is_denied(e, d);
  add_step(d, delivery_step::kind::dropped, by_client ? "rejected" : name_of_drop(how), t);
}

// A message in flight has ended.
[[gnu::always_inline]] inline void release_delivery(const std::unique_ptr<outgoing_extras>& e,
                                                    delivery& d, uint64_t tally::*how, tally& t) {
  if (d.stored || d.observed) [[unlikely]] {
    if (d.observed) add_last_step(e.get(), d, how, t);
    if (d.stored) t.finished.push_back({std::move(d.msg), d.share});
  }
}

// For a message over the client's maximum size. `write` comes back here if it is still too large.
[[gnu::noinline, gnu::cold]] bool write_smaller(outgoing& to, auto write, const delivery& d,
                                                const mqtt::send_form& form, std::string& out) {
  delivery smaller{};
  smaller.msg = mqtt::without_added_property(*d.msg);
  return smaller.msg && (to.*write)(smaller, form, out);
}

}  // namespace

void delete_steps::operator()(std::vector<delivery_step>* steps) const { delete steps; }

[[gnu::noinline]] void tally::drop(const delivery& d, uint64_t tally::*why) {
  this->*why += 1;
  if (d.msg && (d.share || mqtt::has_message_id(d.msg->properties())))
    add_step(d, delivery_step::kind::dropped, name_of_drop(why), *this);
}

// The functions that run for each message are inline.
[[gnu::always_inline]] inline outgoing::flight_entry* outgoing::find(uint16_t id) {
  if (id == 0 || flight_.empty()) return nullptr;
  const uint64_t first = first_sequence_ % ids;
  const uint64_t index = (id - 1u + ids - first) % ids;
  if (index >= transmitted_) return nullptr;
  flight_entry& f = flight_[index];
  return f.at == stage::done ? nullptr : &f;
}

[[gnu::always_inline]] inline void outgoing::put_in_flight(delivery&& d) {
  if (d.msg) flight_bytes_ += static_cast<uint32_t>(d.msg->footprint());
  flight_.emplace_back(std::move(d), stage::published);
}

[[gnu::always_inline]] inline void outgoing::finish(flight_entry& f, uint64_t tally::*how,
                                                    tally& t) {
  t.*how += 1;
  flight_bytes_ -= static_cast<uint32_t>(f.d.msg->footprint());
  release_delivery(extras_, f.d, how, t);
  retire(f);
  if (&f != &flight_.front()) f.d = {};
  pop_done();
}

[[gnu::always_inline]] inline void outgoing::pop_done() {
  while (!flight_.empty() && flight_.front().at == stage::done) {
    flight_.pop_front();
    ++first_sequence_;
    if (transmitted_ > 0) --transmitted_, --done_;
  }
}

// False when the gate denies the message, or the packet exceeds the client's maximum size
// [MQTT-3.1.2-24].
inline bool outgoing::write(const delivery& d, bool again, uint16_t id, uint64_t now_ms,
                            std::string& out, tally& t) {
  if (plain_) [[likely]] {
    mqtt::encode_v3(*d.msg, mqtt::publish_first_byte(d.qos, again, d.retain), id, out);
    return true;
  }
  const auto form = [&] {
    return mqtt::send_form{.qos = d.qos,
                           .dup = again,
                           .retain = d.retain,
                           .packet_id = id,
                           .subscription_ids = d.subscription_ids.view(),
                           .now_ms = now_ms};
  };
  if (extras_) [[unlikely]]
    return write_with_extras(d, form(), out, t);
  return write_v5(d, form(), out);
}

[[gnu::noinline]] bool outgoing::write_with_extras(const delivery& d, mqtt::send_form form,
                                                   std::string& out, tally& t) {
  if (is_denied(extras_.get(), d)) {
    extras_->gate->note_drop(d);
    return false;
  }
  if (!write_v5(d, form, out)) return false;
  if (d.observed) add_step(d, delivery_step::kind::sent, {}, t);
  return true;
}

bool outgoing::write_v5(const delivery& d, mqtt::send_form form, std::string& out) {
  if (client_.alias_max != 0) [[unlikely]]
    return write_with_alias(d, form, out);
  if (client_.packet_bytes_max != ~0u &&
      encoded_size(*d.msg, client_.ver, form) > client_.packet_bytes_max)
    return write_smaller(*this, &outgoing::write_v5, d, form, out);
  mqtt::encode(*d.msg, client_.ver, form, out);
  return true;
}

[[gnu::always_inline]] inline bool outgoing::transmit(size_t index, bool again, uint64_t now_ms,
                                                      std::string& out, tally& t) {
  flight_entry& f = flight_[index];
  const uint16_t id = id_of(first_sequence_ + index);
  if (f.at == stage::done) {
    ++done_;
    return true;
  }
  if (f.at == stage::released) {
    mqtt::encode_ack(packet_type::pubrel, id, reason::success, client_.ver, out);
    return true;
  }
  if (!write(f.d, again, id, now_ms, out, t)) return false;
  ++t.sent[f.d.qos];
  return true;
}

bool outgoing::write_with_alias(const delivery& d, mqtt::send_form& form, std::string& out) {
  if (!extras_) extras_ = std::make_unique<outgoing_extras>();
  alias_table& aliases =
      extras_->aliases ? *extras_->aliases : extras_->aliases.emplace(client_.alias_max);
  const auto use = aliases.use(d.msg->topic());
  form.topic_alias = use.alias;
  form.omit_topic = use.known;
  size_t size = encoded_size(*d.msg, client_.ver, form);
  if (size > client_.packet_bytes_max && use.alias != 0 && !use.known) {  // may fit without
    aliases.take_back(use.alias);
    form.topic_alias = 0;
    size = encoded_size(*d.msg, client_.ver, form);
  }
  if (size > client_.packet_bytes_max)
    return write_smaller(*this, &outgoing::write_v5, d, form, out);
  mqtt::encode(*d.msg, client_.ver, form, out);
  return true;
}

void outgoing::connect(const client_limits& l) {
  client_ = l;
  if (extras_) extras_->aliases.reset();
  plain_ = l.ver != mqtt::version::v5 && l.packet_bytes_max == ~0u && !(extras_ && extras_->gate);
  connected_ = true;
  transmitted_ = done_ = 0;
  if (queue_.empty() && flight_.empty()) has_observed_ = false;
  if (has_observed_) leave_fast_path();
  for (size_t i = 0; i < queue_.size(); ++i)
    if (queue_[i].is_copy) note_copy(queue_[i]);
}

void outgoing::leave_fast_path() {
  if (connected_ && !extras_) extras_ = std::make_unique<outgoing_extras>();
  plain_ = false;
}

void outgoing::set_gate(const delivery_gate* gate) {
  if (!extras_ && !gate) return;
  if (!extras_) extras_ = std::make_unique<outgoing_extras>();
  extras_->gate = gate;
  plain_ = false;
}

void outgoing::refuse_unsent(const std::function<bool(const delivery&)>& f, tally& t) {
  for (size_t i = transmitted_; i < flight_.size(); ++i) {
    flight_entry& e = flight_[i];
    if (e.at != stage::published || !f(e.d)) continue;
    flight_bytes_ -= static_cast<uint32_t>(e.d.msg->footprint());
    drop_delivery(e.d, &tally::refused, t);
    e = e.d.qos == 2 ? flight_entry{{.qos = 2}, stage::released} : flight_entry{{}, stage::done};
  }
  pop_done();
  for (size_t left = queue_.size(); left > 0; --left) {
    delivery d = std::move(queue_.front());
    queue_.pop_front();
    if (!f(d)) {
      queue_.push_back(std::move(d));
      continue;
    }
    queue_bytes_ -= d.msg->footprint();
    drop_delivery(d, &tally::refused, t);
  }
}

inline void outgoing::send_qos0(const delivery& d, uint64_t now_ms, std::string& out, tally& t) {
  if (!write(d, false, 0, now_ms, out, t)) return t.drop(d, why_unsent(extras_.get(), d));
  ++t.sent[0];
  ++t.delivered;
}

[[gnu::noinline]] void outgoing::note_copy(const delivery& d) {
  if (!connected_) return;
  if (!extras_) extras_ = std::make_unique<outgoing_extras>();
  extras_->queued_copies.insert(stable_hash(d.msg->topic()));
}

[[gnu::noinline]] void outgoing::forget_copy(const delivery& d) {
  if (extras_) extras_->queued_copies.extract(stable_hash(d.msg->topic()));
}

// A retained message with QoS 0 has passed the queue. The client must not end with an older value.
[[gnu::noinline]] void outgoing::drop_older_copies(const mqtt::message& sent, tally& t) {
  if (extras_->queued_copies.erase(stable_hash(sent.topic())) == 0) return;
  for (size_t at = 0; at < queue_.size();)
    if (queue_[at].is_copy && queue_[at].msg->topic() == sent.topic())
      drop_queued(at, &tally::expired, t);
    else
      ++at;
}

// Expired messages make room for this one: those in front at once, the others where it pays.
[[gnu::noinline]] void outgoing::make_room(const delivery& d, const limits& l, uint64_t now_ms,
                                           tally& t) {
  const auto full = [&] {
    const uint64_t bytes = queue_bytes_ + d.msg->footprint();
    return queue_.size() >= l.messages_max || bytes > l.bytes_max || bytes > l.memory_max;
  };
  const auto look_at_first = [&] {
    delivery first = std::move(queue_.front());
    queue_.pop_front();
    if (!first.msg->expired(now_ms)) return queue_.push_back(std::move(first));
    queue_bytes_ -= first.msg->footprint();
    drop_delivery(first, &tally::expired, t);
  };
  if (!full()) return;
  while (!queue_.empty() && queue_.front().msg->expired(now_ms)) look_at_first();
  if (full() && search_now(this, now_ms))
    for (size_t n = queue_.size(); n > 0; --n) look_at_first();
}

void outgoing::offer(delivery&& d, const limits& l, uint64_t now_ms, std::string* out, bool room,
                     tally& t) {
  ++t.queued;
  if (!queue_.empty()) make_room(d, l, now_ms, t);
  if (d.msg->expired(now_ms)) return drop_delivery(d, &tally::expired, t);
  if (d.qos == 0) {
    if (!out) {
      if (l.queue_qos0) return enqueue(std::move(d), l, t);
      return t.drop(d, &tally::not_connected);
    }
    if (!room && !d.exempt) return t.drop(d, &tally::slow_subscriber);
    // Behind QoS 0 messages that were queued while the client was offline [MQTT-4.6.0-6].
    if (l.queue_qos0 && !queue_.empty()) return enqueue(std::move(d), l, t);
    const uint64_t sent = t.sent[0];
    send_qos0(d, now_ms, *out, t);
    if (!queue_.empty() && extras_ && d.msg->retain() && !d.is_copy && d.share == 0 &&
        t.sent[0] > sent)
      drop_older_copies(*d.msg, t);
    return;
  }
  if (!out || !room || !queue_.empty() || transmitted_ < flight_.size() || !may_send_new())
    return enqueue(std::move(d), l, t);
  put_in_flight(std::move(d));
  const size_t index = transmitted_++;
  if (!transmit(index, false, now_ms, *out, t))
    finish(flight_[index], note_unsent(extras_.get(), flight_[index].d, t), t);
}

void outgoing::enqueue(delivery&& d, const limits& l, tally& t) {
  const size_t bytes = d.msg->footprint();
  if (!d.exempt && (queue_.size() >= l.messages_max || queue_bytes_ + bytes > l.bytes_max))
    return drop_delivery(d, &tally::queue_full, t);
  if (!d.exempt && queue_bytes_ + bytes > l.memory_max)
    return drop_delivery(d, &tally::memory_full, t);
  if (d.is_copy) [[unlikely]]
    note_copy(d);
  queue_bytes_ += bytes;
  t.expiry_ms = std::min(t.expiry_ms, d.msg->expires_ms());
  queue_.push_back(std::move(d));
}

bool outgoing::drop_oldest(uint64_t now_ms, tally& t) {
  size_t at = 0;
  while (at < queue_.size() && is_loan(queue_[at].share)) ++at;
  if (at == queue_.size()) return false;
  drop_queued(at, queue_[at].msg->expired(now_ms) ? &tally::expired : &tally::queue_full, t);
  return true;
}

void outgoing::drop_queued(size_t at, uint64_t tally::*why, tally& t) {
  for (; at > 0; --at) std::swap(queue_[at], queue_[at - 1]);
  delivery& d = queue_.front();
  queue_bytes_ -= d.msg->footprint();
  drop_delivery(d, why, t);
  queue_.pop_front();
}

void outgoing::sweep(sweep_step& step, tally& t) {
  const auto expiry = [](const delivery& d) { return d.msg->expires_ms(); };
  step.sweep(queue_, expiry, [&](delivery& d, size_t) {
    queue_bytes_ -= d.msg->footprint();
    drop_delivery(d, &tally::expired, t);
  });
}

void outgoing::pump(uint64_t now_ms, std::string& out, size_t out_bytes_max, tally& t) {
  if (!connected_) return;
  while (window_open() && out.size() <= out_bytes_max) {
    if (transmitted_ < flight_.size()) {  // sent on an earlier connection
      const size_t index = transmitted_++;
      if (transmit(index, true, now_ms, out, t)) continue;
      flight_entry& f = flight_[index];
      const auto why = note_unsent(extras_.get(), f.d, t);
      if (f.d.qos == 2 && why == &tally::refused) {
        // A client that has the message keeps its packet identifier until a PUBREL frees it.
        ++t.refused;
        flight_bytes_ -= static_cast<uint32_t>(f.d.msg->footprint());
        release_delivery(extras_, f.d, why, t);
        f = {{.qos = 2}, stage::released};
        transmit(index, true, now_ms, out, t);
      } else {
        finish(f, why, t);
      }
      continue;
    }
    if (queue_.empty() || !may_send_new()) return;
    prefetch_message(queue_, &delivery::msg);
    delivery d = std::move(queue_.front());
    queue_.pop_front();
    queue_bytes_ -= d.msg->footprint();
    if (d.is_copy) [[unlikely]]
      forget_copy(d);
    if (d.msg->expired(now_ms)) {
      drop_delivery(d, &tally::expired, t);
      continue;
    }
    if (d.qos == 0) {
      send_qos0(d, now_ms, out, t);
      continue;
    }
    put_in_flight(std::move(d));
    const size_t index = transmitted_++;
    if (!transmit(index, false, now_ms, out, t))
      finish(flight_[index], note_unsent(extras_.get(), flight_[index].d, t), t);
  }
}

void outgoing::send_anew() {
  const size_t queued = queue_.size();
  for (size_t i = 0; i < flight_.size(); ++i)
    if (flight_[i].at == stage::published) {
      queue_bytes_ += flight_[i].d.msg->footprint();
      queue_.push_back(std::move(flight_[i].d));
    }
  for (size_t i = 0; i < queued; ++i) {  // those that were queued before follow
    queue_.push_back(std::move(queue_.front()));
    queue_.pop_front();
  }
  first_sequence_ += flight_.size();
  flight_.clear();
  transmitted_ = done_ = flight_bytes_ = 0;
}

bool outgoing::puback(uint16_t id, tally& t, reason code) {
  flight_entry* f = find(id);
  if (!f || f->d.qos != 1) return false;
  if (!queue_.empty())
    prefetch_message(
        flight_, [](const flight_entry& e) -> auto& { return e.d.msg; });
  const bool refused = mqtt::is_error(code);  // and goes to nobody else [MQTT-4.8.2-6]
  finish(*f, refused ? &tally::refused : &tally::delivered, t);
  return true;
}

bool outgoing::pubrec(uint16_t id, reason code, std::string& out, tally& t) {
  flight_entry* f = find(id);
  if (!f || (f->at == stage::published && f->d.qos != 2)) {
    // There is no exchange to continue [MQTT-4.3.3]; this answer makes the client end it.
    mqtt::encode_ack(packet_type::pubrel, id, reason::packet_identifier_not_found, client_.ver,
                     out);
    return false;
  }
  if (mqtt::is_error(code)) {
    if (f->at == stage::released) {  // it was counted when the first PUBREC came
      retire(*f);
      pop_done();
    } else {
      finish(*f, &tally::refused, t);
    }
    return true;
  }
  if (f->at == stage::published) {
    ++t.delivered;  // the client has the message; PUBREL and PUBCOMP only free the identifier
    f->at = stage::released;
    flight_bytes_ -= static_cast<uint32_t>(f->d.msg->footprint());
    release_delivery(extras_, f->d, &tally::delivered, t);
    f->d.msg = {};
  }
  mqtt::encode_ack(packet_type::pubrel, id, reason::success, client_.ver, out);
  return true;
}

bool outgoing::pubcomp(uint16_t id) {
  flight_entry* f = find(id);
  if (!f || f->at != stage::released) return false;
  retire(*f);
  pop_done();
  return true;
}

std::vector<delivery> outgoing::take_shared(tally& t, uint32_t share) {
  std::vector<delivery> out;
  for (size_t i = 0; i < flight_.size(); ++i) {
    flight_entry& f = flight_[i];
    // Every message in flight was sent at least once, on this connection or an earlier one.
    if (f.at != stage::published || !f.d.share || f.d.qos == 2) continue;
    if (share != 0 && f.d.share != share) continue;
    flight_bytes_ -= static_cast<uint32_t>(f.d.msg->footprint());
    out.push_back(std::exchange(f.d, {}));
    f.at = stage::done;
    if (i < transmitted_) ++done_;
  }
  if (!out.empty()) pop_done();
  t.given_back += out.size();
  for (auto& d : take_unsent_shared(share, t)) out.push_back(std::move(d));
  return out;
}

std::vector<delivery> outgoing::take_unsent_shared(uint32_t share, tally& t) {
  std::vector<delivery> out;
  for (size_t i = 0, n = queue_.size(); i < n; ++i) {
    delivery d = std::move(queue_.front());
    queue_.pop_front();
    if (d.share && (share == 0 || d.share == share)) {
      queue_bytes_ -= d.msg->footprint();
      out.push_back(std::move(d));
    } else {
      queue_.push_back(std::move(d));
    }
  }
  t.given_back += out.size();
  return out;
}

void outgoing::restore(delivery&& d, stage at, bool in_flight) {
  if (d.msg) observe(d);
  if (in_flight) {
    put_in_flight(std::move(d));
    flight_.back().at = at;
  } else {
    queue_bytes_ += d.msg->footprint();
    queue_.push_back(std::move(d));
  }
}

void outgoing::set_slot(std::unique_ptr<command_slot> s) {
  if (!extras_) extras_ = std::make_unique<outgoing_extras>();
  extras_->slot = std::move(s);
  if (!extras_->slot && !extras_->aliases && !extras_->gate && !has_observed_) extras_.reset();
}

// Far from the identifiers before and after the end of the queue, and never that of the last
// command, whose repeated PUBACK would confirm this one.
bool outgoing::lend_identifier(uint64_t command_number) {
  constexpr uint64_t distance = 24'576, choices = 16'381;
  uint64_t sequence = end_sequence() + distance + command_number % choices;
  if (id_of(sequence) == slot()->packet_id) ++sequence;
  const uint64_t index = (sequence - first_sequence_) % ids;
  const bool is_in_use = index < flight_.size() && flight_[index].at != stage::done;
  if (is_in_use || transmitted_ - done_ > client_.window) return false;
  slot()->packet_id = id_of(sequence);
  has_lent_id_ = true;
  return true;
}

bool outgoing::is_next_id_lent() const {
  return id_of(first_sequence_ + transmitted_) == slot()->packet_id;
}

void outgoing::skip() {
  flight_.emplace_back(delivery{}, stage::done);
  ++transmitted_;
  ++done_;
  pop_done();
}

void outgoing::clear(tally& t) {
  for (size_t i = 0; i < flight_.size(); ++i) {
    if (flight_[i].at != stage::published) continue;
    drop_delivery(flight_[i].d, &tally::session_ended, t);
  }
  for (size_t i = 0; i < queue_.size(); ++i) drop_delivery(queue_[i], &tally::session_ended, t);
  flight_.clear();
  queue_.clear();
  queue_bytes_ = 0;
  flight_bytes_ = 0;
  transmitted_ = done_ = 0;
  first_sequence_ = 0;
}

}  // namespace dunlin::core
