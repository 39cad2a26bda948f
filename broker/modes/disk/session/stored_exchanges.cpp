#include "broker/modes/disk/session/stored_exchanges.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/checked_cast.hpp"
#include "broker/modes/disk/store/exchange_table.hpp"
#include "broker/mqtt/encode.hpp"
#include "broker/session/session.hpp"
#include "broker/session/subscriber/queue_watch.hpp"
#include "broker/session/topic_rules.hpp"

namespace dunlin {

stored_exchanges::stored_exchanges(session_base& s)
    : session_(s),
      queue_(s.status().queue),
      connection_id_(s.connection() ? s.connection()->id() : 0) {}

stored_exchanges& stored_exchanges::of(session_base& s) {
  if (!s.hook()) checked_cast<session>(s).set_hook(std::make_unique<stored_exchanges>(s));
  return checked_cast<stored_exchanges>(*s.hook());
}

void stored_exchanges::resume(session_base& s, const store::checkpoint& c) {
  if (c.stored_in_flight == 0 && c.stored_ids.empty()) return;
  stored_exchanges& e = of(s);
  e.recovered_.insert(c.stored_ids.begin(), c.stored_ids.end());
  if (c.stored_in_flight == 0) return;
  e.first_sequence_ = c.first_sequence;
  e.qos2_end_ = e.end_sequence_ = c.first_sequence + c.stored_in_flight;
}

void stored_exchanges::remove(session_base& s) {
  if (s.node().disk->keeps_exchanges()) checked_cast<session>(s).set_hook(nullptr);
}

// -- messages to the client ---------------------------------------------------

void stored_exchanges::progress(const core::tally& t) {
  store_progress(t);
  if (const size_t sent = t.sent[1] + t.sent[2]; sent > 0) count_held(sent);
}

void stored_exchanges::store_progress(const core::tally& t) {
  // A new connection repeats packets, which must also wait for the open requests.
  if (const net::connection* c = session_.connection();
      c && t.sent_from != 0 && std::exchange(connection_id_, c->id()) != c->id() &&
      !holds_.empty()) {
    holds_ = {{last_request_, t.sent_from}};
    apply_holds();
  }

  const core::outgoing& o = session_.state().to_client;
  store::request r;
  const bool must_wait = t.sent[2] > 0 && qos2_end_ < o.end_sequence();
  if (must_wait) qos2_end_ = o.end_sequence();
  const bool has_qos2 = o.first_sequence() < qos2_end_;
  if (first_sequence_ < std::min(o.first_sequence(), end_sequence_)) {
    first_sequence_ = o.first_sequence();
    const uint64_t kept_from = has_qos2 ? first_sequence_ : std::exchange(end_sequence_, 0);
    r.steps.push_back({.what = step::kind::completed, .queue = queue_, .index = kept_from});
  }
  if (!must_wait && (!has_qos2 || end_sequence_ >= o.end_sequence())) {
    if (!r.steps.empty()) session_.node().disk->write(std::move(r));  // at worst, a PUBREL repeats
    return;
  }

  // QoS 1 messages in between and behind are included, so that they keep their identifiers. Those
  // behind need no sync: their steps reach the disk before their acknowledgements do.
  first_sequence_ = o.first_sequence();
  end_sequence_ = std::max(end_sequence_, first_sequence_);
  r.steps.reserve(o.end_sequence() - end_sequence_ + 1);
  const auto add = [&](const core::delivery& d, core::outgoing::stage at, bool in_flight) {
    if (in_flight)
      r.steps.push_back({.what = step::kind::sent,
                         .qos = store::exchange_qos(d, at),
                         .share = d.share,
                         .queue = queue_,
                         .index = end_sequence_++,
                         .msg = d.stored ? d.msg : mqtt::message_ptr()});
    return in_flight;
  };
  o.for_each_from(end_sequence_ - first_sequence_, add);
  if (must_wait)
    write(std::move(r), t.sent_from);
  else
    session_.node().disk->write(std::move(r));
}

// -- messages from the client -------------------------------------------------

store::exchange_step stored_exchanges::release_of(uint16_t packet_id) const {
  return {.what = step::kind::released, .queue = queue_, .index = packet_id};
}

bool stored_exchanges::repeats_stored(const mqtt::publish& p) {
  const auto found = recovered_.find(p.packet_id);
  if (found == recovered_.end()) return false;
  std::string_view topic = p.topic;
  uint32_t delay_s = 0;
  const settings& now = session_.node().in_force();
  const bool is_valid =
      !has_topic_rules(topic, now) || !is_error(change_topic(now, session_.user(), topic, delay_s));
  if (is_valid && delay_s == 0 && found->second == store::digest_of(topic, p.payload)) {
    ids_.insert(p.packet_id);
    return true;
  }
  recovered_.erase(found);
  ids_.erase(p.packet_id);
  session_.state().from_client.release(p.packet_id);  // the checkpoint may have had it
  write({.steps = {release_of(p.packet_id)}});
  return false;
}

bool stored_exchanges::defers_pubcomp(uint16_t packet_id, bool known) {
  if (!known && session_.state().from_client.has_qos2(packet_id)) return false;  // before PUBREC
  if (ids_.erase(packet_id) + recovered_.erase(packet_id) == 0) return false;
  releases_.push_back(release_of(packet_id));
  hold_responses();
  mqtt::encode_ack(mqtt::packet_type::pubcomp, packet_id, mqtt::reason::success,
                   session_.state().to_client.client().ver, session_.connection()->out());
  session_.home().count().packets_sent[mqtt::packet_type::pubcomp].add();
  return true;
}

// No PUBREL follows a PUBREC with an error. A client that gets no such PUBREC retransmits again, so
// a recovered identifier stays.
void stored_exchanges::release_rejected() {
  const core::incoming& in = session_.state().from_client;
  if (ids_.size() <= in.open_qos2()) return;
  const bool is_told =
      session_.connection() && session_.state().to_client.client().ver == mqtt::version::v5;
  store::request r;
  absl::erase_if(ids_, [&](uint16_t id) {
    if (in.has_qos2(id)) return false;
    if (!is_told && recovered_.contains(id)) return true;
    recovered_.erase(id);
    r.steps.push_back(release_of(id));
    return true;
  });
  if (!r.steps.empty()) write(std::move(r));
}

// -- waiting for the disk -----------------------------------------------------

// At once, because the connection may be closed, and so flushed, before the read ends.
void stored_exchanges::hold_responses() {
  if (responses_from_ != no_hold) return;
  responses_from_ = session_.connection()->output_end();
  apply_holds();
}

void stored_exchanges::before_pubrel() {
  hold_responses();
  ++pubrels_;
}

void stored_exchanges::acknowledged(core::tally& t) {
  if (responses_from_ == no_hold) return;
  write({.queue = queue_,
         .finished = std::exchange(t.finished, {}),
         .steps = std::exchange(releases_, {})},
        std::exchange(responses_from_, no_hold));
  count_held(std::exchange(pubrels_, 0));
}

void stored_exchanges::write(store::request r, uint64_t held_from) {
  size_t packets = 0;
  for (; !holds_.empty() && holds_.back().position >= held_from; holds_.pop_back())
    packets += holds_.back().packets;
  holds_.push_back({++last_request_, held_from, packets});
  apply_holds();
  r.sync = store::sync_need::always;
  session_.node().disk->write(std::move(r), [&home = session_.home(), self = std::weak_ptr(self_),
                                             request = last_request_](bool stored) {
    home.post([self, request, stored] {
      if (const auto e = self.lock()) (*e)->answered(request, stored);
    });
  });
}

// The store keeps what it could not write, so the success of a later request covers it.
void stored_exchanges::answered(uint64_t request, bool stored) {
  constexpr uint64_t retry_ms = 500;
  if (!stored) {
    if (!retry_timer_.armed())
      session_.home().timers().set(retry_timer_, session_.home().now_ms() + retry_ms);
    return;
  }
  holds_.erase(holds_.begin(), std::ranges::upper_bound(holds_, request, {}, &hold::request));
  apply_holds();
  count_held(0);
}

// The client cannot answer these packets, so their time must not make it look slow.
void stored_exchanges::count_held(size_t more_packets) {
  const net::connection* c = session_.connection();
  if (!c || c->id() != connection_id_) return;
  const auto end = std::ranges::find(holds_, no_hold, &hold::position);
  if (end != holds_.begin()) std::prev(end)->packets += more_packets;
  size_t packets = 0;
  for (const hold& h : holds_) packets += h.packets;
  if (queue_watch* w = checked_cast<session>(session_).deliveries().watch())
    w->note_held_packets(packets);
}

void stored_exchanges::apply_holds() {
  net::connection* c = session_.connection();
  if (!c || c->id() != connection_id_) return;
  c->hold_output_from(std::min(responses_from_, holds_.empty() ? no_hold : holds_[0].position));
}

}  // namespace dunlin
