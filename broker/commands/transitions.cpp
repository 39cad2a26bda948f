#include "broker/commands/transitions.hpp"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

#include <algorithm>

#include "broker/mqtt/topic.hpp"

namespace dunlin::command {
namespace {

// A submission and a CONNECT can miss each other, and a wake-up can be lost. So the sweep looks at
// a new command, but late enough that most have ended by then.
constexpr int64_t first_sweep_ms = 500;
constexpr int64_t retry_ms_min = 5'000, retry_ms_max = 300'000;

int64_t retry_at(int64_t since_ms, const context& x) {
  return x.now_ms + std::clamp((x.now_ms - since_ms) / 4, retry_ms_min, retry_ms_max);
}

int64_t retention_ms(const context& x) { return int64_t{x.settings.retention_s()} * 1000; }

int64_t removal_ms(const Record& r, const context& x) {
  return std::max(r.finished_ms() + retention_ms(x), r.keep_until_deadline() ? r.expires_ms() : 0);
}

// Returns whether a rule still lacks the receipt.
bool update_receipt(Record& r, const context& x) {
  if (std::ranges::any_of(x.rules, [&](const receipt_rule& rule) { return rule.is_owed(r); })) {
    r.set_owes_receipt(true);
    r.set_due_ms(retry_at(r.finished_ms(), x));
    return true;
  }
  r.clear_owes_receipt();
  r.clear_spooled_by();
  r.set_due_ms(removal_ms(r, x));
  return false;
}

void finish(entry& e, Record::State state, std::string_view reason, const context& x) {
  e.record.set_state(state);
  if (!reason.empty()) e.record.set_reason(std::string(reason));
  e.record.set_finished_ms(x.now_ms);
  e.record.clear_reply_source();
  e.sends_receipt = update_receipt(e.record, x);
  e.changed = true;
}

// The only way to a state that means "never transmitted".
void finish_undelivered(entry& e, Record::State state, std::string_view reason, const context& x) {
  if (e.record.attempts() == 0) return finish(e, state, reason, x);
  if (e.record.has_withdrawn()) reason = name_of(e.record.withdrawn());
  finish(e, Record::UNCONFIRMED, reason.empty() ? name_of(state) : reason, x);
}

void expire_if_late(entry& e, const context& x) {
  if (is_final(e.record) || x.now_ms < e.record.expires_ms()) return;
  if (is_deliverable(e.record)) return finish_undelivered(e, Record::EXPIRED, "", x);
  finish(e, Record::ACKNOWLEDGED, "no_reply", x);
}

// For a backend's request, which any node may run. It leaves an attempted command to the sweep,
// because the client's node may still hold a PUBACK or reply that came in time.
bool check_deadline(entry& e, const context& x) {
  if (e.record.attempts() == 0) expire_if_late(e, x);
  return x.now_ms < e.record.expires_ms();
}

void withdraw(entry& e, Record::State how, const context& x) {
  if (e.record.attempts() == 0) return finish_undelivered(e, how, "", x);
  e.record.set_withdrawn(how);
  e.changed = true;
}

bool replaces(const Record& r, const Record& old) {
  return r.has_key() && old.key() == r.key() && is_deliverable(old) && !old.has_withdrawn();
}

// A replacement does not lengthen the queue, so it also fits if a rule has exceeded the limit.
bool has_room_for(const Record& r, const client_state& c, int64_t limit) {
  return c.count_deliverable() < limit || std::ranges::any_of(c.entries, [&](const entry& e) {
           return e.record.attempts() == 0 && replaces(r, e.record);
         });
}

// A rule that waits for one client delays all others, so it first stores more than open_max.
int64_t limit_before_rule_waits(const context& x) {
  constexpr int64_t backlog_max = 10'000;
  const bool is_lowered = x.settings.open_max() < proto::Commands::default_instance().open_max();
  return is_lowered || x.is_half_full ? x.settings.open_max() : backlog_max;
}

// The client may be on another node, so its progress is read from its records: the first one has
// ended before its deadline, or all have ended. An expiry alone is no progress.
bool makes_progress(client_state& c, const context& x) {
  // A longer gap is an outage of the store or a pause of the rule, and not the client's fault.
  constexpr int64_t gap_ms_max = 1000;
  const entry* e = c.first_deliverable();
  if (!e) return true;  // the first one has ended in this batch
  const Record& first = e->record;
  const full_queue last = c.full.value_or(full_queue());
  const bool has_moved = first.number() != last.number &&
                         (x.now_ms < last.expires_ms || first.created_ms() >= last.seen_ms);
  const int64_t waited_ms =
      has_moved ? 0 : last.waited_ms + std::clamp<int64_t>(x.now_ms - last.seen_ms, 0, gap_ms_max);
  c.full = full_queue{first.number(), first.expires_ms(), x.now_ms, waited_ms};
  return waited_ms < x.stall_ms + (first.attempts() == 0 ? x.settings.subscribe_wait_ms() : 0);
}

// Replaces the commands with the key of `r`. Returns why `r` is dropped; empty: it is queued.
std::string_view make_room(client_state& c, const Record& r, requirement needs, int64_t limit,
                           const context& x) {
  const bool has_room = has_room_for(r, c, limit);
  for (entry& e : c.entries) {
    if (!replaces(r, e.record) || !check_deadline(e, x)) continue;
    e.record.set_replaced_by(r.id());
    withdraw(e, Record::REPLACED, x);
  }
  if (needs == requirement::session && !c.session.exists) return "no_session";
  if (needs == requirement::connection && !c.session.connected) return "not_connected";
  return has_room ? "" : "queue_full";
}

outcome create(client_state& c, const submission& s, const context& x) {
  const int64_t born_ms = s.born_ms > 0 ? std::min(s.born_ms, x.now_ms) : x.now_ms;
  if (x.now_ms - born_ms >= retention_ms(x)) return outcome::too_old;
  if (!s.fault.empty()) return outcome::invalid;
  if (x.is_full) return outcome::full;
  if (s.can_wait && c.is_busy) return outcome::busy;
  const bool is_excess = s.can_wait && c.session.connected &&
                         !has_room_for(s.record, c, x.settings.open_max()) && makes_progress(c, x);
  const int64_t limit = is_excess ? limit_before_rule_waits(x) : x.settings.open_max();
  if (is_excess && !has_room_for(s.record, c, limit)) {
    c.is_busy = true;
    return outcome::busy;
  }
  entry e{.record = s.record, .content = s.content, .changed = true};
  Record& r = e.record;
  // By the time, so that numbers still rise after the store has forgotten the client.
  r.set_number(std::max(c.next_number, x.now_ms * 1000));
  c.next_number = r.number() + 1;
  if (!r.has_user() && !c.session.user.empty()) r.set_user(c.session.user);
  r.set_created_ms(x.now_ms);
  r.set_expires_ms(born_ms + int64_t{s.expiry_s} * 1000);
  // The sweeps of the commands before the excess already wake the client.
  r.set_due_ms(std::min(r.expires_ms(), x.now_ms + (is_excess ? retry_ms_max : first_sweep_ms)));
  expire_if_late(e, x);
  if (!is_final(r))
    if (const std::string_view why = make_room(c, r, s.needs, limit, x); !why.empty())
      finish_undelivered(e, Record::DROPPED, why, x);
  c.entries.push_back(std::move(e));
  return outcome::applied;
}

// The transitions of a record that exists.
struct record_change {
  entry& e;
  Record& r;
  const session_info& session;
  const context& x;

  outcome operator()(const submission& s) const {
    if (r.digest() != s.record.digest()) return outcome::conflict;
    // A campaign can include a client that got the command earlier, as a trial.
    if (s.record.keep_until_deadline() && !r.keep_until_deadline()) {
      r.set_keep_until_deadline(true);
      e.changed = true;
    }
    return outcome::unchanged;
  }
  outcome operator()(query) const { return outcome::unchanged; }
  outcome operator()(find_next) const { return outcome::unchanged; }

  outcome operator()(cancel) const {
    if (r.state() == Record::CANCELLED) return outcome::unchanged;
    if (!check_deadline(e, x) || !is_deliverable(r)) return outcome::conflict;
    if (r.has_withdrawn()) return outcome::unchanged;
    withdraw(e, Record::CANCELLED, x);
    return outcome::applied;
  }

  outcome operator()(const begin_attempt& t) const {
    expire_if_late(e, x);
    if (t.number != r.number() || !is_deliverable(r)) return outcome::conflict;
    if (r.has_withdrawn()) {
      finish_undelivered(e, r.withdrawn(), "", x);
      return outcome::conflict;
    }
    const uint32_t most = r.has_attempts_max() ? r.attempts_max() : x.settings.attempts_max();
    if (most != 0 && r.attempts() >= most) {
      finish(e, Record::UNCONFIRMED, "attempts_max", x);
      return outcome::conflict;
    }
    if (t.reply_source) *r.mutable_reply_source() = *t.reply_source;
    r.set_state(Record::SENT);
    r.set_attempts(r.attempts() + 1);
    r.set_sent_ms(x.now_ms);
    e.changed = true;
    return outcome::applied;
  }

  outcome operator()(const give_up& t) const {
    expire_if_late(e, x);
    if (t.number != r.number() || !is_deliverable(r)) return outcome::conflict;
    finish_undelivered(e, t.state, t.reason, x);
    return outcome::applied;
  }

  outcome operator()(acknowledge t) const {
    if (t.number != r.number() || r.state() != Record::SENT) return outcome::conflict;
    if (t.code >= 0x80)
      finish(e, Record::REJECTED, "0x" + absl::AsciiStrToUpper(absl::StrCat(absl::Hex(t.code))), x);
    else if (r.wants_reply())
      r.set_state(Record::AWAITING_REPLY);
    else
      finish(e, Record::ACKNOWLEDGED, "", x);
    e.changed = true;
    return outcome::applied;
  }

  outcome operator()(const take_reply& t) const {
    if (t.number != r.number() || is_final(r) || r.attempts() == 0 || !r.wants_reply())
      return outcome::conflict;
    *r.mutable_reply() = t.reply;
    finish(e, Record::REPLIED, "", x);
    return outcome::applied;
  }

  outcome operator()(stop_awaiting t) const {
    if (t.number != r.number() || r.state() != Record::AWAITING_REPLY) return outcome::conflict;
    finish(e, Record::ACKNOWLEDGED, "no_reply", x);
    return outcome::applied;
  }

  outcome operator()(sweep) const {
    if (x.now_ms < r.due_ms()) return outcome::unchanged;
    e.changed = true;
    if (r.owes_receipt()) {
      e.sends_receipt = update_receipt(r, x);
    } else if (is_final(r)) {
      r.set_due_ms(removal_ms(r, x));  // the retention may have been raised
      e.removed = x.now_ms >= r.due_ms();
    } else {
      // Only a wake-up for another node can be lost. A later connection looks for itself.
      const bool again = r.state() == Record::QUEUED && session.other_node != 0;
      r.set_due_ms(std::min(r.expires_ms(), again ? retry_at(r.created_ms(), x) : INT64_MAX));
      expire_if_late(e, x);
    }
    return outcome::applied;
  }

  outcome operator()(const note_spooled& t) const {
    if (t.number != r.number() || !r.owes_receipt() ||
        std::ranges::count(r.spooled_by(), t.rule) > 0)
      return outcome::unchanged;
    r.add_spooled_by(t.rule);
    update_receipt(r, x);
    e.changed = true;
    return outcome::applied;
  }
};

}  // namespace

entry* client_state::find(std::string_view id) {
  const auto at =
      std::ranges::find_if(entries, [&](const entry& e) { return e.record.id() == id; });
  return at == entries.end() ? nullptr : &*at;
}

const entry* client_state::first_deliverable() const {
  const auto at = std::ranges::find_if(entries, is_deliverable, &entry::record);
  return at == entries.end() ? nullptr : &*at;
}

int64_t client_state::count_deliverable() const {
  return stored_deliverable - std::ranges::count_if(entries, &entry::was_deliverable) +
         std::ranges::count_if(entries, is_deliverable, &entry::record);
}

bool client_state::has_changes() const { return std::ranges::any_of(entries, &entry::changed); }

bool receipt_rule::is_owed(const Record& r) const {
  const std::string topic = receipt_topic(r);
  return std::ranges::count(r.spooled_by(), id) == 0 &&
         std::ranges::any_of(filters,
                             [&](const std::string& f) { return mqtt::matches(f, topic); });
}

outcome perform(client_state& c, std::string_view id, const transition& t, const context& x) {
  if (entry* e = c.find(id)) return std::visit(record_change{*e, e->record, c.session, x}, t);
  const auto* s = std::get_if<submission>(&t);
  return s ? create(c, *s, x) : outcome::not_found;
}

}  // namespace dunlin::command
