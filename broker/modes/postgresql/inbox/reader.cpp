#include "broker/modes/postgresql/inbox/reader.hpp"

#include <algorithm>
#include <utility>

#include "broker/modes/postgresql/inbox/claims/claims.hpp"
#include "broker/modes/postgresql/inbox/groups/groups.hpp"
#include "broker/modes/postgresql/inbox/store/pack.hpp"
#include "broker/modes/postgresql/inbox/subscriptions.hpp"
#include "broker/modes/postgresql/inbox/writer/writer.hpp"

namespace dunlin::inbox {

void reader::expect(const grant& g) {
  const auto early = early_.find(g.queue);
  owned_queue& q = queues_[g.queue];  // new: the previous claim has detached it
  q.claim = g.claim;
  q.next = early == early_.end() ? 0 : early->second;
}

void reader::attach(int64_t queue, const session_actor& who) {
  owned_queue& q = queues_.at(queue);
  q.who = who;
  announce({.queue = queue, .last = std::exchange(q.next, 0)});
}

void reader::announce(chunk c) {
  const auto found = queues_.find(c.queue);
  if (found == queues_.end()) {
    if (co_.claims().is_claiming()) early_[c.queue] = std::max(early_[c.queue], c.last);
    return;
  }
  owned_queue& q = found->second;
  q.next = std::max(q.next, c.last);
  if (q.who && c.last > 0) to_session(q.who, events::announced{std::move(c)});
}

void reader::take(std::string_view appended) {
  byte_reader in(appended);
  const auto mail = in.number<int64_t>();
  while (!in.rest().empty()) {
    const appended_chunk c = unpack_appended(in);
    if (!in.whole()) return;
    if (c.queue == 0) {
      co_.groups().has_turn(byte_reader(c.messages).number<key>(), c.count);
      continue;
    }
    // Between two claims the database may have dropped the chunk.
    const auto q = queues_.find(c.queue);
    const bool is_current = q != queues_.end() && q->second.claim == c.claim;
    announce({.queue = c.queue,
              .last = c.last,
              .count = is_current ? c.count : 0,
              .messages = std::string(c.messages)});
  }
  if (mail != 0 && read_mail_.insert(mail).second) co_.writer().delete_mail({mail});
}

void reader::mail_deleted(const std::vector<int64_t>& ids) {
  for (const int64_t id : ids) read_mail_.erase(id);
}

// A node that cannot poke this one has only the mail. The heartbeat reports what a poke has missed,
// except for the messages of groups.
void reader::tick() {
  if (std::cmp_less(co_.node().inboxes->reachable_peers + 1, co_.live_nodes())) return poll_soon();
  if (co_.home().now_ms() < next_poll_ms_) return;
  if (co_.view().due.mail || !co_.groups().to_poll().empty()) poll_soon();
}

void reader::flush() {
  if (polling_ || (!poll_is_due_ && fetches_.empty())) return;
  // Under load, mail overtakes the copies that other nodes send, and causes a fetch. If that read
  // the mail again, every chunk would be fetched from then on.
  poll_request r{.with_mail = poll_is_due_,
                 .read_mail = {read_mail_.begin(), read_mail_.end()},
                 .groups = co_.groups().to_poll()};
  // A queue may be released and claimed again during the call, and the new session has not asked.
  std::vector<asker> askers;
  for (; !fetches_.empty() && r.fetches.size() < fetches_max; fetches_.pop_front())
    if (const auto wanted = wanted_.extract(fetches_.front())) {
      r.fetches.push_back(wanted.mapped());
      askers.emplace_back(wanted.key(), queues_.at(wanted.key()).who);
    }
  const uint64_t free_pages = co_.node().guard.kept.queue_max(false) / shared_store::page_bytes;
  for (fetch_request& f : r.fetches)
    f.pages =
        static_cast<uint32_t>(std::clamp<uint64_t>(free_pages / r.fetches.size(), 1, f.pages));
  polling_ = true;
  if (poll_is_due_) next_poll_ms_ = co_.home().now_ms() + idle_poll_interval_ms;
  poll_is_due_ = false;
  auto done = co_.reply<poll_result>([this, askers = std::move(askers)](poll_result result) {
    polling_ = false;
    polled(askers, std::move(result));
  });
  co_.store().poll(std::move(r), std::move(done));
}

void reader::polled(const std::vector<asker>& askers, poll_result result) {
  read_mail_.insert(result.mail.begin(), result.mail.end());
  co_.writer().delete_mail(result.mail);
  if (result.more_mail) poll_soon();
  if (!result.mail.empty() || !result.groups.empty()) next_poll_ms_ = 0;  // more may follow
  absl::flat_hash_map<int64_t, std::vector<chunk>> fetched;
  for (chunk& c : result.fetched) fetched[c.queue].push_back(std::move(c));
  for (const auto& [queue, who] : askers)
    if (std::ranges::count(result.failed, queue) == 0)  // it would take the queue for empty
      to_session(who, events::fetched{std::move(fetched[queue])});
  for (chunk& c : result.announced) announce(std::move(c));
  for (const grant& g : result.revoked) co_.claims().revoke(g);
  for (const key& id : result.freed) co_.claims().freed(id);
  for (const auto& [id, messages] : result.groups) co_.groups().has_messages(id, messages);
  co_.subscriptions().version_exists(result.routes_version);
}

}  // namespace dunlin::inbox
