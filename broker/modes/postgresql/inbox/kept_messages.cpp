#include "broker/modes/postgresql/inbox/kept_messages.hpp"

#include <algorithm>
#include <utility>

#include "broker/modes/postgresql/inbox/store/pack.hpp"
#include "broker/routing/router.hpp"

namespace dunlin::inbox {
namespace {

// A removal stays this long, so that a node with an older value learns of it.
constexpr int64_t removal_kept_ms = int64_t{24} * 3'600'000;

bool is_at_delayed_limit(const node_context& n) {
  return n.inboxes->delayed_messages >= n.limits().delayed_messages_max() ||
         n.inboxes->delayed_bytes >= n.limits().delayed_bytes_max();
}

// From then on the other nodes forward their retained messages, and the database has the rest.
bool receives_retained(const node_context& n) { return !n.clustered || n.joined; }

}  // namespace

void kept_messages::keep(const std::vector<kept_message>& all, std::function<void(bool)> done) {
  const bool has_delayed = std::ranges::any_of(all, [](const auto& m) { return m.delay_s != 0; });
  const bool refuses =
      done && has_delayed && (co_.store().is_full() || is_at_delayed_limit(co_.node()));
  if (batches_.empty() || batches_.back().bytes >= batch_bytes_max) batches_.emplace_back();
  batch& b = batches_.back();
  ++b.requests;
  b.messages += all.size();
  if (!all.empty()) co_.note_client(all.front().from.client_id.view());
  const int64_t offset_ms = co_.store().wall_clock_offset_ms();
  for (const kept_message& m : all) {
    if (m.delay_s != 0 && refuses) {
      co_.home().count().published.add();
      co_.home().count().refused.add();
      continue;
    }
    std::string packed =
        pack_published(m.msg, m.delay_s != 0 ? m.from : core::publisher{}, offset_ms);
    b.bytes += packed.size();
    if (m.delay_s != 0) {
      b.delayed.push_back({m.delay_s, std::move(packed)});
      continue;
    }
    if (co_.node().clustered) b.forwarded.push_back(m.msg);
    const key id = postgresql::key_of(m.msg->topic());
    const int64_t now_ms = static_cast<int64_t>(co_.home().now_ms()) + offset_ms;
    b.retained[id] = {
        id, m.msg->stamp(),
        m.msg->payload().empty() ? now_ms + removal_kept_ms : expiry_of(*m.msg, offset_ms),
        std::move(packed)};
  }
  if (done) b.done.emplace_back([done = std::move(done), refuses](bool) { done(!refuses); });
}

void kept_messages::send_batch() {
  batch b = std::move(batches_.front());
  batches_.pop_front();
  std::vector<retained_row> retained;
  retained.reserve(b.retained.size());
  for (auto& [id, row] : b.retained) retained.push_back(std::move(row));
  writing_ = true;
  ++co_.node().inboxes->unfinished;
  co_.store().keep(
      std::move(retained), std::move(b.delayed),
      co_.reply<bool>([this, done = std::move(b.done), forwarded = std::move(b.forwarded),
                       sent_ms = co_.home().now_ms()](bool) {
        pace_.note_commit(sent_ms);
        writing_ = false;
        --co_.node().inboxes->unfinished;
        for (const auto& f : done) f(true);
        give_to_shards(forwarded);
      }));
}

// -- retained messages of other nodes -------------------------------------------------------------

void kept_messages::load_retained() {
  loading_ = true;
  const auto reported = co_.view().due.retained;
  const bool has_joined = receives_retained(co_.node());
  const auto loaded = [this, reported, has_joined](const retained_page& p) {
    give_to_shards(unpack(p.rows));
    loading_ = false;
    const bool has_advanced = std::exchange(retained_version_, p.version) != p.version;
    if (has_advanced && !p.is_last) return load_retained();
    loaded_ = reported;
    if (has_joined) co_.node().inboxes->has_retained = true;
  };
  co_.store().load_retained(retained_version_, co_.reply<retained_page>(loaded));
}

std::vector<mqtt::message_ptr> kept_messages::unpack(const std::vector<retained_row>& rows) const {
  const int64_t offset_ms = co_.store().wall_clock_offset_ms();
  std::vector<mqtt::message_ptr> all;
  all.reserve(rows.size());
  for (const retained_row& row : rows) {
    core::publisher from;
    mqtt::message_ptr msg = unpack_published(row.message, offset_ms, from);
    if (!msg) continue;
    msg->set_stamp(row.stamp);
    all.push_back(std::move(msg));
  }
  return all;
}

void kept_messages::give_to_shards(const std::vector<mqtt::message_ptr>& committed) {
  const node_context& node = co_.node();
  std::vector<publish_batch> batches(node.shards.size());
  for (const mqtt::message_ptr& m : committed)
    batches[node.shard_of(m->topic())].items.push_back({m});
  for (size_t i = 0; i < batches.size(); ++i) {
    batches[i].from.what = core::publisher::kind::copy;
    if (!batches[i].items.empty()) caf::anon_send(node.shards[i], std::move(batches[i]));
  }
}

// -- delayed messages that are due ----------------------------------------------------------------

void kept_messages::claim_delayed() {
  // They must find the subscribers on all nodes.
  const bool wants_more = !co_.node().starting && !co_.node().draining;
  if (!wants_more && claimed_.empty()) return;
  if (wants_more && claimed_.empty() && retry_denied()) return;
  const bool takes_more = wants_more && to_retry_ == 0 &&
                          (denied_.empty() || rights_version_ == co_.node().rights_version.load());
  publishing_ = true;
  ++co_.node().inboxes->unfinished;
  const auto claimed = [this](std::vector<int64_t> ids) {
    claimed_ = std::move(ids);
    if (claimed_.empty()) {
      publishing_ = false;
      --co_.node().inboxes->unfinished;
      return;
    }
    co_.store().load_delayed(
        claimed_, co_.reply<std::vector<std::string>>([this](const auto& all) { publish(all); }));
  };
  co_.store().claim_delayed(std::exchange(claimed_, {}), takes_more,
                            co_.reply<std::vector<int64_t>>(claimed));
}

void kept_messages::publish(const std::vector<std::string>& messages) {
  responses_due_ = 1;
  std::vector<int64_t> ids = std::exchange(claimed_, {});
  // Another node has published some, so this one was expelled, and its claims have ended.
  if (ids.size() != messages.size()) claimed_ = std::exchange(ids, {});
  for (size_t i = 0; i < messages.size(); ++i) {
    core::delayed::entry e;
    e.msg = unpack_published(messages[i], co_.store().wall_clock_offset_ms(), e.publisher);
    publish_or_hold(ids.empty() ? 0 : ids[i], std::move(e));
  }
  accepted_by_receiver();
}

// An `id` of 0 is unknown.
void kept_messages::publish_or_hold(int64_t id, core::delayed::entry e) {
  auto& counters = co_.home().count();
  const uint64_t now_ms = co_.home().now_ms();
  const bool has_expired = !e.msg || e.msg->expired(now_ms);
  const auto verdict =
      has_expired ? core::author_verdict::drop : co_.node().check_delayed(e, now_ms);
  if (verdict == core::author_verdict::wait && id != 0) {
    if (e.denied_until_ms == 0) e.denied_until_ms = now_ms + core::denied_wait_ms;
    denied_.emplace_back(id, std::move(e));
    return;
  }
  if (id != 0) claimed_.push_back(id);
  counters.delayed_published.add();
  if (verdict != core::author_verdict::publish) {
    counters.published.add();
    (has_expired ? counters.expired : counters.refused).add();
    return;
  }
  router& r = router::of_this_thread();
  r.add(co_.node(), {.msg = std::move(e.msg), .was_delayed = true});
  responses_due_ += r.send_all(co_, co_.node(), 0, e.publisher);
}

// False: none has to be checked again.
bool kept_messages::retry_denied() {
  constexpr size_t retries_max = 1000;
  const uint64_t version = co_.node().rights_version.load();
  if (to_retry_ == 0 && !denied_.empty() &&
      (version != rights_version_ || denied_.front().second.denied_until_ms <= co_.home().now_ms()))
    to_retry_ = denied_.size();
  if (to_retry_ == denied_.size()) rights_version_ = version;
  if (to_retry_ == 0) return false;
  publishing_ = true;
  ++co_.node().inboxes->unfinished;
  responses_due_ = 1;
  for (; to_retry_ > 0 && claimed_.size() < retries_max; --to_retry_) {
    auto [id, e] = std::move(denied_.front());
    denied_.pop_front();
    publish_or_hold(id, std::move(e));
  }
  accepted_by_receiver();
  return true;
}

void kept_messages::accepted_by_receiver() {
  if (--responses_due_ > 0) return;
  claim_delayed();
  --co_.node().inboxes->unfinished;
}

// -- time -----------------------------------------------------------------------------------------

void kept_messages::tick() {
  if (!co_.store().has_lease()) return;
  if (!co_.node().inboxes->has_retained && !loading_ && receives_retained(co_.node()))
    load_retained();
  if (co_.home().now_ms() < next_poll_ms_) return;
  const postgresql::due_work& due = co_.view().due;
  const bool has_news = postgresql::due_work::has_changed(due.retained, loaded_);
  if (!has_news && !due.timed_messages) return;
  next_poll_ms_ = co_.home().now_ms() + poll_interval_ms;
  if (has_news && !loading_) load_retained();
  if (due.timed_messages && !publishing_) claim_delayed();
}

void kept_messages::flush() {
  if (writing_ || batches_.empty()) return;
  const batch& b = batches_.front();
  const bool is_full = b.messages >= batch_pacer::full_messages || b.bytes >= batch_bytes_max;
  if (pace_.try_start(b.requests, is_full)) send_batch();
}

}  // namespace dunlin::inbox
