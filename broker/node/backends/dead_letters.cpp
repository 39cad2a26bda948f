#include "broker/node/backends/dead_letters.hpp"

#include <algorithm>
#include <caf/all.hpp>
#include <thread>
#include <utility>
#include <vector>

#include "base/completion_guard.hpp"
#include "broker/operate/text_search.hpp"
#include "rules/record.hpp"
#include "runtime/spawn_function.hpp"

namespace dunlin {
namespace {

constexpr std::chrono::seconds store_timeout{30};
constexpr size_t retried_part_bytes_max = size_t{512} << 10;
constexpr std::chrono::seconds retry_wait_max{10};  // for another retry of the rule

struct retry {
  rules::running_rule rule;
  letters_done respond;
  completion_guard turn = {};  // while it lasts, no other retry reads the rule's letters
  std::vector<rules::dead_letter> letters = {};
  size_t next = 0;  // to give to the rule or the queue

  void done(absl::StatusOr<size_t> result) {
    turn.reset();
    respond(std::move(result));
  }
};
using retry_ptr = std::shared_ptr<retry>;

bool is_whole(const rules::dead_letter& l) { return rules::count_records(l.record) == 1u; }

// What the rule or the queue has now leaves the list. A damaged letter goes to its end.
void remove(const retry_ptr& r, size_t taken) {
  if (taken == 0) return r->done(size_t{0});
  std::vector<rules::dead_letter> damaged;
  for (size_t i = 0; i < taken; ++i)
    if (!is_whole(r->letters[i])) damaged.push_back(r->letters[i]);
  const size_t good = taken - damaged.size();
  const auto removed = [r, good](const absl::Status& s) {
    r->done(s.ok() ? absl::StatusOr<size_t>(good) : s);
  };
  const auto& id = r->rule.config.id();
  const auto remove_taken = [r, id, taken, removed](const absl::Status& s) {
    if (!s.ok()) return removed(s);
    r->rule.store->remove_dead_letters(id, taken, {.first = r->letters.front().number}, removed);
  };
  if (damaged.empty()) return remove_taken(absl::OkStatus());
  r->rule.store->add_dead_letters(id, std::move(damaged), remove_taken);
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

// One after the other, since not every queue takes different messages together.
void put_next(const retry_ptr& r) {
  while (r->next < r->letters.size() && !is_whole(r->letters[r->next])) ++r->next;
  if (r->next == r->letters.size()) return remove(r, r->next);
  std::vector<rules::queue_message> one;
  one.push_back(to_message(r->letters[r->next].record));
  r->rule.queue->send(r->rule.config.queue(), std::move(one),
                      [r](const rules::queue_result& result) {
                        if (result.what != rules::outcome::ok) {
                          if (r->next == 0) return r->done(absl::UnavailableError(result.error));
                          return remove(r, r->next);
                        }
                        ++r->next;
                        put_next(r);
                      });
}

// In parts, since the spool may be smaller than the list. What it has no room for stays there.
void give_to_rule(function_actor* self, const retry_ptr& r) {
  const size_t taken = r->next;
  rules::store part;
  for (; r->next < r->letters.size(); ++r->next) {
    const rules::dead_letter& l = r->letters[r->next];
    if (!is_whole(l)) continue;
    if (part.count > 0 && part.records.size() + l.record.size() > retried_part_bytes_max) break;
    part.records += l.record;
    ++part.count;
  }
  if (part.count == 0) return remove(r, r->next);
  self->request(r->rule.outbound, store_timeout, std::move(part))
      .then([self, r](const rules::stored&) { give_to_rule(self, r); },
            [r, taken](const caf::error&) {
              if (taken > 0) return remove(r, taken);
              r->done(absl::UnavailableError("the rule does not accept messages now"));
            });
}

// Blocks until `r` is the only retry of its rule: first on this node, then in the cluster.
absl::Status await_retry_turn(retry& r, const std::shared_ptr<running_retries>& running) {
  constexpr std::chrono::milliseconds poll{25};
  const std::string id = r.rule.config.id();
  const auto until = std::chrono::steady_clock::now() + retry_wait_max;
  for (; std::chrono::steady_clock::now() < until; std::this_thread::sleep_for(poll)) {
    if (!r.turn) {
      if (!running->add(id)) continue;
      r.turn = completion_guard([running, store = r.rule.store, id] {
        store->release_dead_letters(id);
        running->remove(id);
      });
    }
    const auto claimed = r.rule.store->claim_dead_letters(id);
    if (!claimed.ok() || *claimed) return claimed.status();
  }
  return absl::UnavailableError("another retry of these dead letters is still running");
}

bool letter_matches(const rules::dead_letter& l, const rules::dead_letter_query& q) {
  const auto has_text = [&q](std::string_view in) { return operate::has_part(in, q.text, true); };
  if (q.text.empty() || has_text(l.reason)) return true;
  std::string_view records = l.record;
  rules::device_message m;
  if (rules::next_record(records, m) != rules::record_walk::record) return false;
  return has_text(m.topic) || has_text(m.client_id) ||
         (q.searches_payloads && has_text(m.payload)) ||
         std::ranges::any_of(m.user_properties, [&](const auto& p) {
           return has_text(p.first) || has_text(p.second);
         });
}

}  // namespace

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

void retry_letters(caf::actor_system& system, const std::shared_ptr<running_retries>& running,
                   const rules::running_rule& rule, size_t most, letters_done done) {
  if (rule.status)
    return done(absl::FailedPreconditionError("a client's status is out of date by now"));
  const auto r = std::make_shared<retry>(retry{rule, std::move(done)});
  spawn_function<caf::detached>(system, [r, running, most](function_actor* self) {
    if (const absl::Status s = await_retry_turn(*r, running); !s.ok()) return r->done(s);
    auto letters = r->rule.store->list_dead_letters(r->rule.config.id(), most);
    if (!letters.ok()) return r->done(letters.status());
    r->letters = std::move(*letters);
    if (r->rule.outbound) return give_to_rule(self, r);
    put_next(r);
  });
}

void delete_letters(rules::spool& store, const std::string& rule, const letters_done& done) {
  const auto all = store.count_dead_letters(rule);
  store.remove_dead_letters(rule, all.messages, all, [done, all](const absl::Status& s) {
    done(s.ok() ? absl::StatusOr<size_t>(all.messages) : s);
  });
}

}  // namespace dunlin
