#include "broker/modes/postgresql/inbox/writer/writer.hpp"

#include <absl/container/btree_map.h>
#include <absl/container/flat_hash_set.h>

#include <algorithm>
#include <utility>

#include "base/kept_bytes.hpp"
#include "broker/modes/postgresql/inbox/groups/groups.hpp"
#include "broker/modes/postgresql/inbox/reader.hpp"
#include "broker/modes/postgresql/inbox/store/batch_halves.hpp"
#include "broker/modes/postgresql/inbox/store/pack.hpp"
#include "broker/mqtt/control_characters.hpp"

namespace dunlin::inbox {
namespace {

void send_to_nodes(const coordinator& co, absl::btree_map<int32_t, std::string> appended) {
  for (auto& [node, chunks] : appended)
    node == co.view().self ? co.reader().take(chunks) : co.poke(node, std::move(chunks));
}

}  // namespace

queue_limits writer::limits() const { return co_.shared().limits(co_.node().in_force()); }

// The same, with the share of store.postgresql.bytes_max that find_lagging_queues() gives a queue.
queue_limits writer::limits_within_room() const {
  constexpr uint64_t room_min = uint64_t{1} << 20;
  queue_limits l = limits();
  if (l.total_bytes_max == 0) return l;
  const uint64_t left = l.total_bytes_max - std::min(l.total_bytes_max, co_.store().queued_bytes());
  const uint64_t room = std::max(left / 4, room_min);
  l.bytes_max = std::min(l.bytes_max, room);
  for (group_capacity& g : l.groups) g.most.bytes = std::min(g.most.bytes, room);
  return l;
}

// -- what comes in --------------------------------------------------------------------------------

void writer::count_unmatched(const job& j) {
  unmatched_messages_ += j.batch.items.size();
  if (!j.writes()) return;
  ++unmatched_writes_;
  returning_.add(j.sender(), std::max<size_t>(j.batch.items.size(), 1));
}

void writer::add_unmatched(job j) { count_unmatched(unmatched_.emplace_back(std::move(j))); }

void writer::publish(publish_batch b, const caf::strong_actor_ptr& from) {
  co_.note_client(b.from.client_id.view());
  accepted response{.read = b.read, .refusals = {}};
  add_unmatched({.from = from,
                 .batch = std::move(b),
                 .response = std::move(response),
                 .since_ms = co_.home().now_ms()});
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
  const bool is_complete =
      unmatched_messages_ >= batch_pacer::full_messages || returning_.are_back();
  return unmatched_writes_ == 0 || pace_.try_start(unmatched_writes_, has_urgent_ || is_complete);
}

// While memory is scarce, the broadcasts under way have to free their lists first.
bool writer::may_read_later_pages() const {
  if (!matcher_.has_later_pages()) return false;
  const auto holds_lists = [](const source* s) {
    const job& j = s->jobs.front();
    return s->is_broadcasting && j.first_open < j.items.size() && j.items[j.first_open].is_admitted;
  };
  return kept_bytes::total() < co_.node().guard.kept.max_bytes() / 2 ||
         !turns_.has_turn_for(holds_lists);
}

void writer::begin_match() {
  const auto routes = co_.node().inboxes->routes.load();
  returning_.start_batch();
  while (!unmatched_.empty() && matcher_.lookups() < lookups_max) {
    job& j = unmatched_.front();
    unmatched_messages_ -= j.batch.items.size();
    if (j.writes()) --unmatched_writes_;
    const auto s = sources_.find(j.sender());
    const bool defers = s != sources_.end() && s->second.defers;
    std::list<job>& into = defers ? s->second.deferred : matching_;
    into.splice(into.end(), unmatched_, unmatched_.begin());
    if (defers) continue;
    j.items.reserve(j.batch.items.size());
    for (const publish_item& item : j.batch.items)
      j.items.push_back({item.delay_s == 0 && !item.only_receipt &&
                                 !mqtt::find_control_character(item.routed_to())
                             ? matcher_.add(item.routed_to(), *routes)
                             : nullptr});
  }
  if (unmatched_.empty()) has_urgent_ = false;
  send_match(matcher_.first_pages());
}

void writer::send_match(match_request r) {
  if (r.filters.empty() && r.clients.empty()) return matched({});
  is_matching_ = true;
  co_.store().match(std::move(r), co_.reply<match_result>(
                                      [this](match_result result) { matched(std::move(result)); }));
}

void writer::matched(match_result r) {
  is_matching_ = false;
  append_is_due_ = true;  // even without a job, because the progress has waited for this batch
  matcher_.take(std::move(r));
  turns_.note_pages();
  while (!matching_.empty()) {
    source& s = sources_[matching_.front().sender()];
    s.jobs.splice(s.jobs.end(), matching_, matching_.begin());
    if (s.jobs.size() > 1) continue;
    note_next_message(s);
    turns_.add(s);
  }
}

// -- append ---------------------------------------------------------------------------------------

void writer::send_append() {
  append_builder b(co_.store().wall_clock_offset_ms());
  append_is_due_ = false;
  std::vector<job> complete = take_turns(b);
  const bool mail_is_due = lazy_is_due_ && !read_mail_.empty();
  lazy_is_due_ = !progress_.move_to(b, co_.home().now_ms(), 2 * rows_max);
  for (auto& f : std::exchange(await_progress_, {})) complete.push_back({.done = std::move(f)});
  if (b.empty() && !mail_is_due) return finish(std::move(complete));
  const size_t incoming_bytes = b.bytes();
  auto request = std::make_shared<append_request>(std::move(b).finish());
  request->read_mail = std::exchange(read_mail_, {});
  request->limits = limits();
  request->limits.incoming_bytes = incoming_bytes;
  if (!request->groups.empty()) request->limits.blocking_groups = group_gates_.ids();
  for (queue_change& c : request->groups) c.last_member = last_members_[c.id];
  const auto first_rows =
      static_cast<size_t>(std::ranges::count(request->queues, false, &queue_change::has_receipt));
  append_request second;
  if (first_rows >= co_.shared().skipping_rows_min) second = split_off_second(*request);
  appending_ = true;
  send_part(std::move(request), std::move(second), {}, std::move(complete));
}

// Large calls of two nodes nearly always have a session in common. If one waited for that row, they
// would run in turn. So a second call writes such rows, before any job ends or another call begins.
void writer::send_part(std::shared_ptr<const append_request> request, append_request second,
                       append_result earlier, std::vector<job> jobs) {
  auto committed = [this, request, rest = std::move(second), all = std::move(earlier),
                    jobs = std::move(jobs),
                    sent_ms = co_.home().now_ms()](append_result result) mutable {
    pace_.note_commit(sent_ms);
    announce(*request, result);
    group_gates_.committed(*request);
    const std::vector<int64_t> skipped = std::exchange(result.skipped, {});
    join_outcomes(all, std::move(result));
    if (skipped.empty() && rest.queues.empty() && rest.groups.empty() && rest.receipts.empty())
      return appended(all, std::move(jobs));
    add_skipped(rest, *request, skipped);
    send_part(std::make_shared<const append_request>(std::move(rest)), {}, std::move(all),
              std::move(jobs));
  };
  co_.store().append(std::move(request), co_.reply<append_result>(std::move(committed)));
}

void writer::announce(const append_request& request, const append_result& result) {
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
  send_to_nodes(co_, std::move(by_owner));
  wake_members(result.turns);
  co_.reader().mail_deleted(request.read_mail);
}

void writer::wake_members(const std::vector<append_result::turn>& turns) {
  constexpr size_t groups_max = 100'000;  // some may have ended
  if (last_members_.size() > groups_max) last_members_.clear();
  absl::btree_map<int32_t, std::string> by_node;
  for (const append_result::turn& t : turns) {
    last_members_[t.group] = t.member;
    std::string& out = by_node[t.node];
    if (out.empty()) put_number(out, int64_t{0});
    const std::string group(t.group.begin(), t.group.end());
    pack_appended({.count = t.count, .messages = group}, out);
  }
  if (by_node.erase(0) > 0) co_.groups().wake_all_nodes();
  send_to_nodes(co_, std::move(by_node));
}

void writer::appended(const append_result& result, std::vector<job> jobs) {
  appending_ = false;
  drops_.count(result);
  pressure_.committed(result.lagging);
  if (!placed_.empty()) reports_.appended(std::exchange(placed_, {}), result, limits_within_room());
  charge(jobs);
  if (!result.crowded.empty()) throttle(jobs, result.crowded);
  finish(std::move(jobs));
}

// Takes out the jobs that filled the queue of a slow client, and responds to them later.
void writer::throttle(std::vector<job>& jobs, const std::vector<int64_t>& crowded) {
  if (co_.node().limits().back_pressure() == proto::Limits::NONE) return;
  const absl::flat_hash_set<int64_t> queues(crowded.begin(), crowded.end());
  const auto is_slow = [&](const subscriber& s) {
    return queues.contains(s.queue) && !pressure_.holds(s.id);
  };
  absl::flat_hash_map<const subscriber_list*, bool> lists;  // each is searched once
  const auto has_slow = [&](const std::shared_ptr<const lookup>& l) {
    const auto [at, is_new] = lists.try_emplace(l->found.get(), false);
    if (is_new && l->found) at->second = std::ranges::any_of(l->found->all(), is_slow);
    return at->second;
  };
  const auto has_crowded = [&](const placing& p) {
    return p.to && std::ranges::any_of(p.to->lookups, has_slow);
  };
  std::vector<job> now, later;
  for (job& j : jobs)
    (std::ranges::any_of(j.items, has_crowded) ? later : now).push_back(std::move(j));
  jobs = std::move(now);
  for (job& j : later) j.response.was_paced = true;
  co_.after(co_.node().limits().slow_grace_ms(),
            [this, later = std::move(later)]() mutable { finish(std::move(later)); });
}

void writer::finish(std::vector<job> jobs) {
  if (jobs.empty()) return;
  for (const job& j : jobs) returning_.respond(j.sender());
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
  const auto wants_append = [this] {
    if (append_is_due_ || turns_.has_turns()) return true;
    if (is_matching_ || !unmatched_.empty()) return false;  // that batch takes the progress along
    return !await_progress_.empty() || (lazy_is_due_ && pace_.could_start());
  };
  while (true) {
    // New batches and the later pages of long lists alternate.
    const bool has_pages = !is_matching_ && may_read_later_pages();
    if (!is_matching_ && !(has_pages && pages_are_next_) && !unmatched_.empty() && may_match()) {
      pages_are_next_ = true;
      begin_match();
    } else if (has_pages) {
      pages_are_next_ = false;
      send_match(matcher_.later_pages());
    } else if (!appending_ && wants_append()) {
      send_append();
    } else {
      break;
    }
  }
  const queue_limits present = limits();
  pressure_.flush(present);
  group_gates_.flush(present);
}

}  // namespace dunlin::inbox
