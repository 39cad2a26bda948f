#include "broker/node/backends/dead_letters.hpp"

#include <algorithm>
#include <caf/all.hpp>
#include <span>
#include <thread>
#include <utility>
#include <vector>

#include "base/completion_guard.hpp"
#include "broker/node/backends/actor_task.hpp"
#include "broker/operate/text_search.hpp"
#include "rules/record.hpp"

namespace dunlin {
namespace {

constexpr std::chrono::seconds store_timeout{30};
constexpr size_t retried_part_bytes_max = size_t{512} << 10;
constexpr std::chrono::seconds retry_wait_max{10};  // for another retry of the rule

using letter_span = std::span<const rules::dead_letter>;

bool is_whole(const rules::dead_letter& l) { return rules::count_records(l.record) == 1u; }

// What the rule or the queue has now leaves the list. A damaged letter goes to its end. Gives the
// number of the others.
api::task<size_t> remove_taken(const rules::running_rule& rule, letter_span taken) {
  if (taken.empty()) co_return 0;
  const std::string& id = rule.config.id();
  std::vector<rules::dead_letter> damaged;
  for (const rules::dead_letter& l : taken)
    if (!is_whole(l)) damaged.push_back(l);
  const size_t good = taken.size() - damaged.size();
  if (!damaged.empty()) {
    const absl::Status added = co_await api::callback<absl::Status>(
        [&](auto& done) { rule.store->add_dead_letters(id, std::move(damaged), done); });
    if (!added.ok()) co_return dead_letter_error(added);
  }
  const absl::Status removed = co_await api::callback<absl::Status>([&](auto& done) {
    rule.store->remove_dead_letters(id, taken.size(), {.first = taken.front().number}, done);
  });
  if (!removed.ok()) co_return dead_letter_error(removed);
  co_return good;
}

// As the queue had it, before the inbound rule took it (rules/inbound/verdict.cpp).
rules::queue_message to_message(const std::string& record) {
  std::string_view records = record;
  rules::device_message d;
  rules::next_record(records, d);
  rules::queue_message m;
  m.body = d.payload;
  m.message_id = d.client_id;
  m.born_ms = m.available_ms = d.born_ms;
  for (const auto& [name, value] : d.user_properties) {
    if (name == "TAGS")
      m.tag = value;
    else if (name == "KEYS")
      m.keys.emplace_back(value);
    else
      m.properties.emplace_back(name, value);
  }
  return m;
}

// One after the other, since not every queue takes different messages together. Gives how many
// letters it has passed.
api::task<size_t> give_to_queue(const rules::running_rule& rule, letter_span letters) {
  for (size_t i = 0; i < letters.size(); ++i) {
    if (!is_whole(letters[i])) continue;
    const auto sent = co_await api::callback<rules::queue_result>([&](auto& done) {
      std::vector<rules::queue_message> one;
      one.push_back(to_message(letters[i].record));
      rule.queue->send(rule.config.queue(), std::move(one), done);
    });
    if (sent.what == rules::outcome::ok) continue;
    if (i == 0) co_return dead_letter_error(absl::UnavailableError(sent.error));
    co_return i;
  }
  co_return letters.size();
}

// In parts, since the spool may be smaller than the list. What it has no room for stays there.
// Gives how many letters it has passed.
api::task<size_t> give_to_rule(function_actor* self, const rules::running_rule& rule,
                               letter_span letters) {
  for (size_t next = 0;;) {
    const size_t taken = next;
    rules::store part;
    for (; next < letters.size(); ++next) {
      const rules::dead_letter& l = letters[next];
      if (!is_whole(l)) continue;
      if (part.count > 0 && part.records.size() + l.record.size() > retried_part_bytes_max) break;
      part.records += l.record;
      ++part.count;
    }
    if (part.count == 0) co_return next;
    const bool is_stored = co_await api::callback<bool>([&](auto& done) {
      self->request(rule.outbound, store_timeout, std::move(part))
          .then([done](const rules::stored&) { done(true); },
                [done](const caf::error&) { done(false); });
    });
    if (is_stored) continue;
    if (taken > 0) co_return taken;
    co_return dead_letter_error(absl::UnavailableError("the rule does not accept messages now"));
  }
}

api::task<size_t> give_back(function_actor* self, rules::running_rule rule,
                            std::vector<rules::dead_letter> letters) {
  size_t taken = 0;
  if (rule.outbound)
    taken = co_await give_to_rule(self, rule, letters);
  else
    taken = co_await give_to_queue(rule, letters);
  co_return co_await remove_taken(rule, letter_span(letters).first(taken));
}

// Blocks until the caller's is the only retry of the rule: first on this node, then in the cluster.
// While the result lasts, no other retry reads the rule's letters.
absl::StatusOr<completion_guard> await_retry_turn(const rules::running_rule& rule,
                                                  const std::shared_ptr<running_retries>& running) {
  constexpr std::chrono::milliseconds poll{25};
  const std::string id = rule.config.id();
  const auto until = std::chrono::steady_clock::now() + retry_wait_max;
  completion_guard turn;
  for (; std::chrono::steady_clock::now() < until; std::this_thread::sleep_for(poll)) {
    if (!turn) {
      if (!running->add(id)) continue;
      turn = completion_guard([running, store = rule.store, id] {
        store->release_dead_letters(id);
        running->remove(id);
      });
    }
    const auto claimed = rule.store->claim_dead_letters(id);
    if (!claimed.ok()) return claimed.status();
    if (*claimed) return turn;
  }
  return absl::UnavailableError("another retry of these dead letters is still running");
}

// Blocks the thread of `self`.
api::task<size_t> retry_in_turn(function_actor* self, std::shared_ptr<running_retries> running,
                                rules::running_rule rule, size_t most) {
  const auto turn = await_retry_turn(rule, running);
  if (!turn.ok()) co_return dead_letter_error(turn.status());
  auto letters = rule.store->list_dead_letters(rule.config.id(), most);
  if (!letters.ok()) co_return dead_letter_error(letters.status());
  // With attempt(), the turn ends before the response also after a failure.
  co_return co_await api::attempt(give_back(self, std::move(rule), *std::move(letters)));
}

bool letter_matches(const rules::dead_letter& l, const rules::dead_letter_query& q) {
  const auto has_text = [&q](std::string_view in) { return operate::has_part(in, q.text, true); };
  if (q.text.empty() || (q.searches_payloads && has_text(l.reason))) return true;
  std::string_view records = l.record;
  rules::device_message m;
  if (rules::next_record(records, m) != rules::record_walk::record) return false;
  if (has_text(m.topic) || has_text(m.client_id)) return true;
  if (!q.searches_payloads) return false;
  return has_text(m.payload) || std::ranges::any_of(m.user_properties, [&](const auto& p) {
           return has_text(p.first) || has_text(p.second);
         });
}

}  // namespace

api::failure dead_letter_error(const absl::Status& s) {
  const std::string why(s.message());
  if (absl::IsNotFound(s)) return api::error_response(404, why, "GET /api/v1/rules lists them");
  if (absl::IsFailedPrecondition(s))
    return api::error_response(409, why, "you can delete them instead");
  return api::error_response(503, why, "try again");
}

bool running_retries::add(const std::string& rule) {
  const std::lock_guard lock(mutex_);
  return rules_.insert(rule).second;
}

void running_retries::remove(const std::string& rule) {
  const std::lock_guard lock(mutex_);
  rules_.erase(rule);
}

absl::StatusOr<rules::dead_letter_page> find_letters(const rules::spool& store,
                                                     const std::string& rule,
                                                     const rules::dead_letter_query& q) {
  constexpr size_t searched_at_once = 1000;
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(1);
  const size_t at_once = q.text.empty() ? q.most : searched_at_once;
  rules::dead_letter_page page;
  // A complete page reads one more letter, to learn whether it is the last.
  bool is_complete = false;
  for (uint64_t from = q.from;;) {
    auto read = store.list_dead_letters(rule, is_complete ? 1 : at_once, from);
    if (!read.ok()) return read.status();
    if (read->empty()) return page;
    for (rules::dead_letter& l : *read) {
      if (is_complete || page.letters.size() == q.most) {
        page.next = l.number;
        return page;
      }
      from = l.number + 1;
      if (letter_matches(l, q)) page.letters.push_back(std::move(l));
    }
    is_complete = !page.letters.empty() || std::chrono::steady_clock::now() >= until;
  }
}

api::task<size_t> retry_letters(caf::actor_system& system, std::shared_ptr<running_retries> running,
                                rules::running_rule rule, size_t most) {
  if (rule.status)
    co_return dead_letter_error(
        absl::FailedPreconditionError("a client's status is out of date by now"));
  co_return co_await run_in_actor<caf::detached>(system, [&](function_actor* self) {
    return retry_in_turn(self, running, std::move(rule), most);
  });
}

api::task<size_t> delete_letters(std::shared_ptr<rules::spool> store, std::string rule) {
  const auto all = store->count_dead_letters(rule);
  const absl::Status s = co_await api::callback<absl::Status>(
      [&](auto& done) { store->remove_dead_letters(rule, all.messages, all, done); });
  if (!s.ok()) co_return dead_letter_error(s);
  co_return all.messages;
}

}  // namespace dunlin
