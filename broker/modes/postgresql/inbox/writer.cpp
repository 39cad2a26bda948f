#include "broker/modes/postgresql/inbox/writer.hpp"

#include <absl/container/btree_map.h>
#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <utility>

#include "base/stable_hash.hpp"
#include "broker/modes/postgresql/inbox/pack.hpp"
#include "broker/modes/postgresql/inbox/reader.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::inbox {
namespace {

queue_limits limits_of(const node_context& n) {
  const proto::Limits& l = n.limits();
  return {.messages_max = l.queue_messages_max(),
          .bytes_max = l.queue_bytes_max(),
          .window_max = l.inflight_max(),
          .drops_oldest = l.queue_full() == proto::Limits::DROP_OLDEST,
          .grace_ms = l.slow_grace_ms()};
}

std::optional<int64_t> affinity_of(const node_context& n, std::string_view group,
                                   const publish_item& item, const core::publisher& from) {
  const auto of = [](std::string_view text) {
    return static_cast<int64_t>(stable_hash(text) >> 1);
  };
  switch (n.shared_settings()->topics.strategy_of(mqtt::parse_shared(group)->group)) {
    case core::share_strategy::hash_client:
      return of(from.client_id.empty() ? item.routed_to() : from.client_id.view());
    case core::share_strategy::hash_topic:
      return of(item.routed_to());
    case core::share_strategy::sticky:
      return oldest_member;
    default:
      return std::nullopt;
  }
}

// The subscriptions of the session that all[begin] belongs to.
std::span<const subscriber> same_session(const std::vector<subscriber>& all, size_t begin) {
  size_t end = begin + 1;
  while (end < all.size() && all[end].id == all[begin].id) ++end;
  return {all.data() + begin, end - begin};
}

}  // namespace

// -- what comes in --------------------------------------------------------------------------------

void writer::add_unmatched(job j) {
  unmatched_messages_ += j.batch.items.size();
  if (j.writes()) ++unmatched_writes_;
  unmatched_.push_back(std::move(j));
}

void writer::publish(publish_batch b, const caf::strong_actor_ptr& from) {
  co_.note_client(b.from.client_id.view());
  accepted response{.read = b.read, .refusals = {}};
  add_unmatched({.from = from, .batch = std::move(b), .response = std::move(response)});
}

void writer::write(const session_actor& from, session_write w, std::function<void()> done) {
  has_urgent_ = has_urgent_ || w.is_urgent;
  add_unmatched({.from = caf::actor_cast<caf::strong_actor_ptr>(from),
                 .extra = std::move(w),
                 .done = std::move(done)});
}

void writer::report(const grant& of, const progress& done, bool caught_up) {
  const proto::Limits& l = co_.node().limits();
  progress_.add(of, done, co_.home().now_ms(),
                {.interval_ms = caught_up ? co_.shared().ack_interval_ms : 0,
                 .queue_messages_max = l.queue_messages_max(),
                 .queue_bytes_max = l.queue_bytes_max()});
}

void writer::report_urgent(const grant& of, const progress& done, std::function<void()> committed) {
  progress_.add_urgent(of, done);
  await_progress_.push_back(std::move(committed));
}

void writer::delete_mail(const std::vector<int64_t>& ids) {
  read_mail_.insert(read_mail_.end(), ids.begin(), ids.end());
}

void writer::add_publisher(const std::string& client_id, int64_t queue,
                           const std::vector<receipt>& all) {
  publisher& p = publishers_[client_id];
  p.queue = queue;
  for (const receipt& r : all)
    if (!r.routed) p.inherited[r.packet_id] = r.through;
}

// -- match ----------------------------------------------------------------------------------------

bool writer::may_match() {
  return unmatched_writes_ == 0 ||
         pace_.try_start(unmatched_writes_,
                         has_urgent_ || unmatched_messages_ >= batch_pacer::full_messages);
}

void writer::begin_match() {
  const auto routes = co_.node().inboxes->routes.load();
  matcher_ = std::make_unique<matcher>();
  for (; !unmatched_.empty() && matcher_->lookups() < lookups_max; unmatched_.pop_front()) {
    job& j = matching_.emplace_back(std::move(unmatched_.front()));
    unmatched_messages_ -= j.batch.items.size();
    if (j.writes()) --unmatched_writes_;
    j.to.reserve(j.batch.items.size());
    for (const publish_item& item : j.batch.items)
      j.to.push_back(item.delay_s == 0 && !item.only_receipt
                         ? matcher_->add(item.routed_to(), *routes)
                         : nullptr);
  }
  if (unmatched_.empty()) has_urgent_ = false;
  continue_match();
}

void writer::continue_match() {
  if (auto request = matcher_->next_request())
    return co_.store().match(std::move(*request), co_.reply<match_result>([this](match_result r) {
      matcher_->take(std::move(r));
      continue_match();
    }));
  std::exchange(matcher_, nullptr)->finish();
  for (job& j : std::exchange(matching_, {})) matched_.push_back(std::move(j));
}

// -- append ---------------------------------------------------------------------------------------

// False: the slice has ended before the last subscriber.
bool writer::add_item(job& j, append_builder& b, const slice_end& end) {
  static const std::vector<subscriber> nobody;
  const publish_item& item = j.batch.items[j.item];
  const std::vector<subscriber>& all = j.to[j.item] ? *j.to[j.item] : nobody;
  if (all.empty() && item.for_inboxes) drops_.count_unmatched(item, j.batch.from);
  if (!std::exchange(j.is_admitted, true) && !all.empty() && item.is_awaited()) {
    const bool refused = co_.store().is_full();
    if (!j.batch.from.report)
      j.response.refusals.push_back(
          {item.slot, refused ? mqtt::reason::quota_exceeded : mqtt::reason::success});
    else if (refused)
      j.batch.from.report->note(item.slot, false);
    if (refused) {
      co_.home().count().published.add();
      co_.home().count().refused.add();
      return true;
    }
  }
  const publisher* from = nullptr;  // if the message has a receipt
  key through{};
  if (item.qos2_id != 0 || item.is_will)
    if (const auto p = publishers_.find(j.batch.from.client_id.view()); p != publishers_.end()) {
      from = &p->second;
      if (const auto had = from->inherited.find(item.qos2_id); had != from->inherited.end())
        through = had->second;
    }
  if (j.subscriber > 0) through = std::max(through, all[j.subscriber - 1].id);
  const uint64_t queue_bytes_max = co_.node().limits().queue_bytes_max();
  while (j.subscriber < all.size()) {
    const auto session = same_session(all, j.subscriber);
    const subscriber& s = session.front();
    if (b.is_chunk_complete(s.queue, queue_bytes_max)) {
      if (from && j.subscriber > 0 && all[j.subscriber - 1].id > through)
        b.set_receipt(from->queue, item.qos2_id, all[j.subscriber - 1].id, through);
      return false;
    }
    j.subscriber += session.size();
    if (s.id <= through) continue;
    if (!j.batch.only_group.empty() && s.group != j.batch.only_group.view()) continue;
    const bool is_publisher =
        std::ranges::any_of(session,
                            [](const subscriber& i) { return i.wants.options.no_local; }) &&
        s.id == postgresql::key_of(j.batch.from.client_id.view());
    const core::delivery d = merge_subscriptions(item.msg, session, is_publisher);
    const uint32_t before = j.batch.from.report ? b.count_of(s.queue) : 0;
    if (co_.node().observer && d.qos > 0 && s.group.empty() &&
        mqtt::has_message_id(item.msg->properties()))
      drops_.observe({item.msg, s.id, s.queue, b.count_of(s.queue)});
    if (d.qos > 0 && s.group.empty()) b.add(s.id, s.queue, d, all.size());
    // The shards serve the groups that were not in the routes when the message was published.
    if (!s.group.empty() && item.for_inboxes && j.batch.routes &&
        j.batch.routes->has_group(s.group))
      b.add_to_group(s.id, s.queue, d, affinity_of(co_.node(), s.group, item, j.batch.from));
    if (j.batch.from.report && b.count_of(s.queue) > before)
      placed_.push_back(
          {j.batch.from.report, item.slot, s.id, s.queue, before, item.msg->footprint()});
    if (j.subscriber < all.size() && end.is_reached(b)) {
      if (from) b.set_receipt(from->queue, item.qos2_id, s.id, through);
      return false;
    }
  }
  if (from) b.set_receipt(from->queue, item.qos2_id, last_key, through);
  return true;
}

// False: a part of it is left for the next call.
bool writer::add_job(job& j, append_builder& b) {
  const slice_end end{b.rows() + rows_max / 2, b.bytes() + bytes_max / 2};
  for (; j.item < j.batch.items.size(); ++j.item, j.subscriber = 0, j.is_admitted = false)
    if (end.is_reached(b) || !add_item(j, b, end)) return false;
  const session_write& w = j.extra;
  for (const uint16_t packet_id : w.forget) b.set_receipt(w.of.queue, packet_id, std::nullopt);
  if (const auto p = publishers_.find(w.client_id.view()); p != publishers_.end())
    for (const uint16_t packet_id : w.forget) p->second.inherited.erase(packet_id);
  for (const core::delivery& d : w.own) b.add(w.of.id, w.of.queue, d);
  if (w.is_last) progress_.remove(w.of.queue);
  return true;
}

void writer::send_append() {
  append_builder b(co_.store().wall_clock_offset_ms());
  std::vector<job> complete, unfinished;
  absl::flat_hash_set<const void*> behind;  // publishers with an unfinished job
  for (; !matched_.empty() && b.rows() < rows_max && b.bytes() < bytes_max; matched_.pop_front()) {
    job& j = matched_.front();
    const bool is_complete = !behind.contains(j.from.get()) && add_job(j, b);
    if (!is_complete) behind.insert(j.from.get());
    (is_complete ? complete : unfinished).push_back(std::move(j));
  }
  matched_.insert(matched_.begin(), std::make_move_iterator(unfinished.begin()),
                  std::make_move_iterator(unfinished.end()));
  const bool mail_is_due = lazy_is_due_ && !read_mail_.empty();
  lazy_is_due_ = !progress_.move_to(b, co_.home().now_ms(), 2 * rows_max);
  for (auto& f : std::exchange(await_progress_, {})) complete.push_back({.done = std::move(f)});
  if (b.empty() && !mail_is_due) return finish(std::move(complete));
  const size_t incoming_bytes = b.bytes();
  auto request = std::make_shared<append_request>(std::move(b).finish());
  request->read_mail = std::exchange(read_mail_, {});
  request->limits = limits_of(co_.node());
  request->limits.total_bytes_max = co_.shared().bytes_max;
  request->limits.incoming_bytes = incoming_bytes;
  appending_ = true;
  auto committed = [this, request, jobs = std::move(complete)](const append_result& r) mutable {
    appending_ = false;
    appended(*request, r);
    if (!placed_.empty()) reports_.appended(std::exchange(placed_, {}), r, request->limits);
    if (!r.crowded.empty()) throttle(jobs, r.crowded);
    finish(std::move(jobs));
  };
  co_.store().append(request, co_.reply<append_result>(std::move(committed)));
}

void writer::appended(const append_request& request, const append_result& result) {
  absl::btree_map<int32_t, std::string> by_owner;
  for (const auto& [owner, mail] : result.mail) put_number(by_owner[owner], mail);
  for (const auto& to : result.owned) {
    const queue_change& c = request.queues[to.index];
    appended_chunk chunk{c.queue, to.claim, to.next};
    if (c.body == 0 && c.pack.size() <= shared_store::page_bytes) {
      chunk.count = to.count;
      chunk.messages = c.pack;
    }
    std::string& out = by_owner[to.owner];
    if (out.empty()) put_number(out, int64_t{0});
    pack_appended(chunk, out);
  }
  for (auto& [node, chunks] : by_owner)
    node == co_.view().self ? co_.reader().take(chunks) : co_.poke(node, std::move(chunks));
  if (!request.groups.empty()) {
    co_.reader().poll_soon();
    co_.shared().poke({}, {});
  }
  co_.reader().mail_deleted(request.read_mail);
  drops_.count(result);
}

// Backpressure: takes out the jobs that filled a crowded queue, and responds to them later.
void writer::throttle(std::vector<job>& jobs, const std::vector<int64_t>& crowded) {
  const absl::flat_hash_set<int64_t> queues(crowded.begin(), crowded.end());
  const auto has_crowded = [&](const subscribers_ptr& all) {
    return all &&
           std::ranges::any_of(*all, [&](const auto& s) { return queues.contains(s.queue); });
  };
  std::vector<job> now, later;
  for (job& j : jobs)
    (std::ranges::any_of(j.to, has_crowded) ? later : now).push_back(std::move(j));
  jobs = std::move(now);
  co_.after(co_.node().limits().slow_grace_ms(),
            [this, later = std::move(later)]() mutable { finish(std::move(later)); });
}

void writer::finish(std::vector<job> jobs) {
  if (jobs.empty()) return;
  co_.when_leased([jobs = std::move(jobs)]() mutable {
    for (job& j : jobs)
      if (j.done)
        j.done();
      else if (j.from)
        caf::anon_send(caf::actor_cast<publisher_actor>(j.from), std::move(j.response));
  });
}

void writer::flush() {
  drops_.flush();
  if (!co_.node().inboxes->has_routes) return;
  while (!matcher_ && !unmatched_.empty() && may_match()) begin_match();
  const bool batch_is_near = matcher_ || !unmatched_.empty();  // it takes the progress along
  const auto progress_is_due = [this] {
    return !await_progress_.empty() || (lazy_is_due_ && pace_.could_start());
  };
  while (!appending_ && (!matched_.empty() || (!batch_is_near && progress_is_due()))) send_append();
}

}  // namespace dunlin::inbox
