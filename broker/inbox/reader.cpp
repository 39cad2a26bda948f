#include "broker/inbox/reader.hpp"

#include <algorithm>

#include "broker/inbox/claims.hpp"
#include "broker/inbox/groups.hpp"
#include "broker/inbox/session_link.hpp"
#include "broker/inbox/subscriptions.hpp"
#include "broker/inbox/writer.hpp"

namespace dunlin::inbox {

void reader::expect(int64_t queue) {
  const auto early = early_.find(queue);
  queues_[queue] = {.next = early == early_.end() ? 0 : early->second};
}

void reader::attach(int64_t queue, const session_actor& who) {
  owned_queue& q = queues_.at(queue);
  q.who = who;
  if (q.next > 0) announce({.queue = queue, .last = q.next});
}

void reader::announce(chunk c) {
  const auto found = queues_.find(c.queue);
  if (found == queues_.end()) {
    if (co_.claims().is_claiming()) early_[c.queue] = std::max(early_[c.queue], c.last);
  } else if (!found->second.who) {
    found->second.next = std::max(found->second.next, c.last);
  } else {
    to_session(found->second.who, [c = std::move(c)](session_link& s) { s.announced(c); });
  }
}

void reader::mail_deleted(const std::vector<int64_t>& ids) {
  for (const int64_t id : ids) read_mail_.erase(id);
}

bool reader::waits_for_more() {
  const uint64_t now_ms = co_.home().now_ms();
  if (!is_busy_ || now_ms >= next_poll_ms_) return false;
  if (!std::exchange(awaits_poll_time_, true))
    co_.after(next_poll_ms_ - now_ms, [this] { awaits_poll_time_ = false; });
  return true;
}

void reader::flush() {
  if (polling_ || (fetches_.empty() && (!poll_is_due_ || waits_for_more()))) return;
  next_poll_ms_ = co_.home().now_ms() + co_.shared().batch_interval_ms;
  poll_request r{.read_mail = {read_mail_.begin(), read_mail_.end()},
                 .groups = co_.groups().to_poll()};
  // A queue may be released and claimed again during the call, and the new session has not asked.
  std::vector<asker> askers;
  for (; !fetches_.empty() && r.fetches.size() < fetches_max; fetches_.pop_front())
    if (const auto from = fetch_from_.extract(fetches_.front())) {
      r.fetches.emplace_back(from.key(), from.mapped());
      askers.emplace_back(from.key(), queues_.at(from.key()).who);
    }
  polling_ = true;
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
  is_busy_ = !result.more_mail && !result.announced.empty() &&
             result.announced.front().queue != result.announced.back().queue;
  absl::flat_hash_map<int64_t, std::vector<chunk>> fetched;
  for (chunk& c : result.fetched) fetched[c.queue].push_back(std::move(c));
  for (const auto& [queue, who] : askers)
    to_session(who, [found = std::move(fetched[queue])](session_link& s) { s.fetched(found); });
  for (chunk& c : result.announced) announce(std::move(c));
  for (const grant& g : result.revoked) co_.claims().revoke(g);
  for (const key& id : result.freed) co_.claims().freed(id);
  for (const auto& [id, messages] : result.groups) co_.groups().has_messages(id, messages);
  co_.subscriptions().version_exists(result.routes_version);
}

}  // namespace dunlin::inbox
