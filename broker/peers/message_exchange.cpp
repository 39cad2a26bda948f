#include "broker/peers/message_exchange.hpp"

#include <algorithm>
#include <memory>
#include <numeric>
#include <utility>

#include "broker/core/forwarded.hpp"
#include "broker/routing/cluster/peer_target.hpp"
#include "broker/routing/router.hpp"
#include "broker/routing/shared_groups.hpp"

namespace dunlin {
namespace {

std::shared_ptr<const proto::Interests> no_news(bool complete = false) {
  proto::Interests i;
  if (complete) i.set_complete(true);
  return std::make_shared<const proto::Interests>(std::move(i));
}

}  // namespace

// -- from the other node ------------------------------------------------------

bool message_exchange::publish(const proto::Messages& m, std::string_view body, uint64_t serial) {
  if (m.batch_size() != m.count_size()) return false;
  hook_.messages_arrived();
  if (serial) batches_due_[serial] = m.batch_size();
  for (int i = 0; i < m.batch_size(); ++i)
    if (!publish_batch_of(m, i, body, serial)) return false;
  return body.empty();
}

// False: the messages are damaged.
bool message_exchange::publish_batch_of(const proto::Messages& m, int batch, std::string_view& body,
                                        uint64_t serial) {
  using kind = core::publisher::kind;
  const routing_context& node = parts_.node;
  router& r = router::of_this_thread();
  const uint32_t read = jobs_.new_number();
  job j{.part = m.part(), .id = m.batch(batch), .serial = serial};
  std::shared_ptr<delivery_report> report;
  if (std::ranges::find(m.reported(), j.id) != m.reported().end()) {
    const caf::actor_addr self = parts_.self.address();
    report = std::make_shared<delivery_report>(self, read, remote_rule_pause(self, read));
    j.answers_due = 2;  // the report, and the end of the pause
  } else if (std::ranges::binary_search(m.of_api(), j.id)) {
    report = std::make_shared<delivery_report>(parts_.self.address(), read, rule_pause{});
    j.answers_due = 1;
  }
  // A batch whose publisher is unknown is its own source, or a whole node would get one share.
  const uint32_t source = batch < m.source_size() ? m.source(batch) : read;
  const bool is_admitted = link_.they_admit() && !std::ranges::binary_search(m.unadmitted(), j.id);
  core::forwarded f;
  bool whole = true;
  for (uint32_t n = m.count(batch); n > 0; --n) {
    whole = core::take_forwarded(body, parts_.self.home().now_ms(), f);
    if (!whole) break;
    if (report) report->add(f.msg, f.slot);
    if (f.sole_receiver && f.msg->qos() > 0)
      f.slot = std::min(f.slot, publish_item::unawaited) | publish_item::sole_receiver;
    if (f.member.empty()) {
      if (f.route.empty())
        r.add(node, std::move(f.msg), f.slot, r.repeats(f.msg->topic()));
      else
        r.add(node, {std::move(f.msg), f.slot, core::shared_text(f.route)});
      continue;
    }
    const auto chosen = member_text::parse(f.member);
    whole = chosen.has_value();
    if (!whole) break;
    publish_item item{std::move(f.msg), f.slot, core::shared_text(f.route)};
    // A filter with a wildcard in its first two levels stands in every shard. Then the topic
    // decides which shard gets the message.
    const std::string_view filter = chosen->filter.view();
    const size_t shard =
        node.shard_of(node_topology::in_every_shard(filter) ? item.routed_to() : filter);
    parts_.self.send(node.shards[shard],
                     publish_to_member{read, std::string(f.member), std::move(item), report, source,
                                       is_admitted});
    ++j.answers_due;
  }
  j.answers_due += r.batches();
  r.send_all(parts_.self, node, read,
             {.what = m.copies() ? kind::copy : kind::peer,
              .is_late = m.late() || hook_.has_missed_moves(),
              .is_admitted = is_admitted,
              .source = source,
              .report = report});
  if (j.answers_due == 0)
    finish(j);
  else
    jobs_.begin(read, std::move(j));
  return whole;
}

// Its messages may still be on their way to the disk.
void message_exchange::came_again(uint64_t serial) {
  const job j{.answers_due = parts_.count(), .serial = serial, .repeated = true};
  parts_.tell_all(dunlin::learn{parts_.peer, jobs_.begin(j), no_news()});
}

void message_exchange::missed() {
  const uint64_t now_ms = parts_.self.home().now_ms();
  if (now_ms < missed_until_ms_) return;
  missed_until_ms_ = now_ms + hearing_ms;
  parts_.tell_all(dunlin::learn{
      .peer = parts_.peer, .question = jobs_.new_number(), .what = no_news(), .missed = true});
}

void message_exchange::learn(const proto::Interests& i) {
  part_facts& t = their_parts_[i.part()];
  t.clients = i.clients();
  if (i.has_void_()) t.count = 0;
  t.count += static_cast<uint64_t>(i.added_size() + i.added_text_size());
  t.count -= static_cast<uint64_t>(i.removed_size() + i.removed_text_size());
  if (i.has_digest()) t.count = i.digest().count();
  const auto what = std::make_shared<const proto::Interests>(i);
  const auto shards = static_cast<uint32_t>(parts_.node.shards.size());  // and as many registries
  const uint32_t question = jobs_.begin({i.part(), i.serial(), shards, {}, what});
  const dunlin::learn news{parts_.peer, question, what, false, begin_lingering()};
  for (uint32_t n = 0; n < shards; ++n) parts_.tell(i.clients() ? shards + n : n, news);
}

bool message_exchange::begin_lingering() {
  net::reactor& home = parts_.self.home();
  if (!hook_.catches_up() && home.now_ms() >= missed_until_ms_) return false;
  if (!linger_timer_.armed()) home.timers().set(linger_timer_, home.now_ms() + hearing_ms);
  return true;
}

void message_exchange::end_lingering() {
  if (link_.is_known() && all_parts_have(&part_facts::told)) end_waiting(true);
}

void message_exchange::answered(const proto::Answers& a) {
  const int answers = std::min(a.part_size(), a.batch_size());
  absl::flat_hash_map<uint32_t, forwarded> by_part;
  for (const auto& r : a.refusal()) {
    if (r.answer() >= static_cast<uint32_t>(answers)) continue;
    if (a.part(static_cast<int>(r.answer())) == no_part &&
        mqtt::is_error(static_cast<mqtt::reason>(r.code())))
      hook_.backlog_message_refused();
    auto& refusals = by_part[a.part(static_cast<int>(r.answer()))].refusals;
    const uint64_t batch = a.batch(static_cast<int>(r.answer()));
    if (refusals.empty() || refusals.back().batch != batch) refusals.push_back({batch, {}});
    refusals.back().messages.push_back({r.slot(), static_cast<mqtt::reason>(r.code())});
  }
  for (int i = 0; i < answers; ++i) by_part[a.part(i)].batches.push_back(a.batch(i));
  for (auto& [part, f] : by_part) {
    f.peer = parts_.peer;
    parts_.tell(part, std::move(f));
  }
  for (const auto& k : a.known())
    parts_.tell(k.part(), announced{parts_.peer, k.serial(), k.differs()});
  if (disk_backlog* kept = hook_.backlog())
    for (const uint64_t serial : a.confirmed()) kept->confirm(serial);
}

// Each part first sends what it has to this peer, and then tells the peer that it has done so.
void message_exchange::asked(const proto::Fence& f) {
  hook_.barrier_requested();
  job j{0, f.number(), parts_.count()};
  j.fence = true;
  parts_.tell_all(dunlin::learn{parts_.peer, jobs_.begin(std::move(j)), no_news()});
}

void message_exchange::pass_fence(uint64_t number) {
  const auto pass = [this, number] {
    proto::Frame f;
    f.mutable_fence()->set_passed(true);
    f.mutable_fence()->set_number(number);
    link_.ours.send(f);
  };
  hook_.backlog() ? hook_.backlog()->when_sent(pass) : pass();
}

// A process that has just begun wants nothing that the former one did not, so nobody waits for it.
void message_exchange::met(bool again) {
  if (!again) end_waiting(false);
}

// See joining_nodes.hpp.
void message_exchange::end_waiting(bool all_told) {
  parts_.tell_all(dunlin::learn{parts_.peer, jobs_.new_number(), no_news(true), all_told});
}

// A part may have sent something before it hears that the node is gone. The node must not get that
// when it comes back. So this peer asks each part a question, and drops the announcements that come
// from the part before its answer.
void message_exchange::forgotten() {
  jobs_.clear();
  batches_due_.clear();
  their_parts_.clear();
  answers_.Clear();
  for (uint32_t part = 0; part < parts_.count(); ++part) {
    const uint32_t question = jobs_.new_number();
    ends_due_.emplace(question, part);
    parts_.tell(part, dunlin::learn{parts_.peer, question, no_news()});
  }
}

// -- from shards and registries -----------------------------------------------

void message_exchange::on(forward& f) {
  disk_backlog* const kept = f.copies ? nullptr : hook_.backlog();
  if (!link_.is_known() && !kept) {
    const uint64_t all = std::accumulate(f.counts.begin(), f.counts.end(), uint64_t{0});
    if (!f.copies) parts_.self.home().count().forwards_lost.add(all - f.retained);
    return;
  }
  proto::Frame frame;
  auto& m = *frame.mutable_messages();
  m.set_part(f.part);
  m.mutable_batch()->Add(f.batches.begin(), f.batches.end());
  m.mutable_count()->Add(f.counts.begin(), f.counts.end());
  if (parts_.node.inboxes) {
    m.mutable_reported()->Add(f.reported.begin(), f.reported.end());
    m.mutable_of_api()->Add(f.of_api.begin(), f.of_api.end());
    m.mutable_unadmitted()->Add(f.unadmitted.begin(), f.unadmitted.end());
    m.mutable_source()->Add(f.sources.begin(), f.sources.end());
  }
  if (f.copies) m.set_copies(true);
  if (f.retained) m.set_retained(f.retained);
  if (kept && (f.promised || !kept->is_in_step()))
    kept->add(std::move(frame), std::move(f.records));
  else
    link_.ours.send(frame, std::move(f.records));
}

void message_exchange::on(const announce& a) {
  const bool is_void = std::any_of(ends_due_.begin(), ends_due_.end(),
                                   [&a](const auto& e) { return e.second == a.part; });
  if (is_void) return;  // see forgotten()
  proto::Frame frame;
  *frame.mutable_interests() = *a.what;
  frame.mutable_interests()->set_part(a.part);
  frame.mutable_interests()->set_serial(a.serial);
  frame.mutable_interests()->set_clients(a.part >= parts_.node.shards.size());
  if (hook_.has_missed_moves()) frame.set_missed(true);
  link_.ours.send(frame);
}

void message_exchange::on(accepted& a) {
  const auto add = [&a](job& j) {
    j.refusals.insert(j.refusals.end(), a.refusals.begin(), a.refusals.end());
  };
  if (const auto done = jobs_.answered(a.read, add)) finish(*done);
}

void message_exchange::on(const learned& l) {
  if (ends_due_.erase(l.question)) return;
  const auto add = [&l](job& j) {
    j.count += l.count;
    j.sum += l.sum;
    j.lacks_copies = j.lacks_copies || l.lacks_copies;
  };
  const auto done = jobs_.answered(l.question, add);
  if (!done) return;
  finish(*done);
  // Only this node may have seen retained messages differ, because one was under way. Then the
  // other one sends no copies, and its next digest shows that none are missing.
  if (done->interests && (done->interests->complete() || done->interests->has_digest()))
    heard_all_of(*done);
  if (done->interests && done->interests->clients() && !done->interests->has_digest())
    their_sessions_ = done->count;
  if (their_sessions_ > 0 || all_parts_have(&part_facts::told))
    hook_.has_sessions(their_sessions_ > 0);
}

// A part of the other node has told everything that its clients want.
void message_exchange::heard_all_of(const job& j) {
  part_facts& t = their_parts_[j.part];
  if (!std::exchange(t.told, true) && all_parts_have(&part_facts::told))
    end_waiting(!begin_lingering());
  if (j.lacks_copies || std::exchange(t.complete, true)) return;
  if (all_parts_have(&part_facts::complete)) events_.caught_up(link_.name());
}

bool message_exchange::all_parts_have(bool part_facts::*what) const {
  const auto n = std::count_if(their_parts_.begin(), their_parts_.end(),
                               [what](const auto& p) { return p.second.*what; });
  return n == link_.their_part_count();
}

void message_exchange::finish(const job& j) {
  if (j.fence) return pass_fence(j.id);
  if (j.repeated) return confirmations_.confirm_when_stored(j.serial);
  auto& a = *answers_.mutable_answers();
  if (j.interests) {
    auto& k = *a.add_known();
    k.set_part(j.part);
    k.set_serial(j.id);
    const auto& d = j.interests->digest();
    if (!j.interests->has_digest()) return;
    const bool differs = d.count() != j.count || d.sum() != j.sum;
    if (differs) k.set_differs(true);
    their_parts_[j.part].in_step = !differs;
    return;
  }
  for (const core::refusal& r : j.refusals) {
    if (r.code == mqtt::reason::no_matching_subscribers && !(r.slot & publish_item::sole_receiver))
      continue;
    auto& refused = *a.add_refusal();
    refused.set_answer(static_cast<uint32_t>(a.part_size()));
    refused.set_slot(r.slot & ~publish_item::sole_receiver);
    refused.set_code(static_cast<uint32_t>(r.code));
  }
  a.add_part(j.part);
  a.add_batch(j.id);
  if (j.serial == 0 || --batches_due_[j.serial] > 0) return;
  batches_due_.erase(j.serial);
  a.add_confirmed(j.serial);
}

void message_exchange::send_answers() {
  if (!answers_.has_answers()) return;
  if (hook_.has_missed_moves()) answers_.set_missed(true);
  link_.theirs.send(answers_);
  answers_.Clear();
}

void message_exchange::describe(operate::peer_facts& f) const {
  if (const disk_backlog* kept = hook_.backlog()) {
    const auto [messages, bytes] = kept->size();
    f.backlog_messages += messages;
    f.backlog_bytes += bytes;
  }
  for (const auto& [part, t] : their_parts_) {
    (t.clients ? f.clients : f.topics) +=
        static_cast<uint64_t>(std::max<int64_t>(static_cast<int64_t>(t.count), 0));
    f.in_step = f.in_step && t.in_step;
  }
}

}  // namespace dunlin
