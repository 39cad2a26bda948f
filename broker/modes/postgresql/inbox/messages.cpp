// Carries the messages, and gives each request to the part of the coordinator that serves it.
#include "broker/modes/postgresql/inbox/messages.hpp"

#include <memory>
#include <utility>

#include "broker/modes/postgresql/inbox/claims/claims.hpp"
#include "broker/modes/postgresql/inbox/groups/groups.hpp"
#include "broker/modes/postgresql/inbox/reader.hpp"
#include "broker/modes/postgresql/inbox/session/session_link.hpp"
#include "broker/modes/postgresql/inbox/store/pack.hpp"
#include "broker/modes/postgresql/inbox/subscriptions.hpp"
#include "broker/modes/postgresql/inbox/writer/aside_writer.hpp"
#include "broker/modes/postgresql/inbox/writer/writer.hpp"
#include "broker/mqtt/topic.hpp"

namespace dunlin::inbox {
namespace {

// A node that has just failed delays a SUBACK by no more than this.
constexpr uint64_t peers_timeout_ms = 500;

struct request_server {
  coordinator& co;
  session_actor who;

  std::function<void()> reply_with(session_event e) const {
    return [who = who, e = std::move(e)]() mutable { to_session(who, std::move(e)); };
  }

  void operator()(requests::write_in_order& r) const {
    co.writer().write(
        who, std::move(r.what), r.then ? reply_with(std::move(*r.then)) : [] {});
  }

  void operator()(requests::change_subscriptions& r) const {
    if (!r.after_publishes) return change(r);
    co.writer().write(who, {}, [*this, r = std::move(r)]() mutable { change(r); });
  }
  void change(requests::change_subscriptions& r) const {
    for (subscription_change& c : r.changes) {
      if (mqtt::parse_shared(c.filter))
        c.wanted ? join(c.of, c.filter, *c.wanted, r.stored)
                 : co.groups().leave(c.of.queue, c.filter);
      co.subscriptions().change(std::move(c), r.stored);
    }
    const auto reply = reply_with(events::subscriptions_effective{});
    if (!r.then) return co.subscriptions().when_effective(reply);
    co.subscriptions().when_effective([*this, then = *r.then, reply] { flush(then, reply); });
  }

  void operator()(requests::flush_peers r) const { flush(r, nullptr); }
  void flush(requests::flush_peers r, const std::function<void()>& then) const {
    const auto once = [who = who, r, then, sent = std::make_shared<std::atomic<bool>>(false)] {
      if (sent->exchange(true)) return;
      to_session(who, events::peers_flushed{r.inbox_end});
      if (then) then();
    };
    if (!co.shared().await_peers || !co.shared().await_peers(once)) return once();
    co.after(peers_timeout_ms, once);
  }

  void operator()(const requests::join_group& r) const { join(r.member, r.filter, r.wanted, true); }
  void join(const grant& member, const std::string& filter, const core::subscription& s,
            bool is_stored) const {
    if (const auto shared = mqtt::parse_shared(filter))
      co.groups().join(member, filter,
                       pack_member(s, core::share_of(shared->group, shared->filter)),
                       is_stored && s.options.qos > 0);
  }
  void operator()(const requests::offer_room& r) const { co.groups().set_room(r); }

  void operator()(const requests::fetch_chunks& r) const { co.reader().fetch(r.what); }
  void operator()(const requests::report_progress& r) const {
    if (r.urgent)
      co.writer().report_urgent(r.of, r.done, reply_with(events::progress_committed{r.done}));
    else
      co.writer().report(r.of, r.done, r.caught_up);
  }
  void operator()(requests::set_aside& r) const {
    co.aside().write(std::move(r.what), reply_with(events::stored_aside{}));
  }
  void operator()(const requests::return_aside& r) const {
    co.aside().put_back(r.what, [*this](const return_result& result) {
      reply_with(events::aside_returned{result})();
    });
  }
  void operator()(requests::await_lease) const { co.when_leased(reply_with(events::leased{})); }

  void operator()(const requests::flush_session& r) const {
    co.writer().write(who, {.of = r.of, .is_last = true, .is_urgent = r.is_urgent},
                      [*this] { co.subscriptions().when_written(reply_with(events::flushed{})); });
  }
  void operator()(const requests::note_leaving& r) const { co.writer().note_leaving(who, r); }
  void operator()(requests::release_session& r) const {
    co.writer().note_released(who);
    co.claims().release(std::move(r.what), std::move(r.closing));
  }
};

}  // namespace

void to_session(const session_actor& who, session_event e) {
  caf::anon_send(who, session_task{[e = std::move(e)](session& s) mutable {
                   if (session_link* link = session_link::of(s))
                     std::visit([link](auto& event) { link->on(event); }, e);
                 }});
}

void to_coordinator(const service& shared, const session_actor& from, session_request r) {
  shared.post([from, r = std::move(r)](coordinator& co) mutable {
    std::visit(request_server{co, from}, r);
  });
}

}  // namespace dunlin::inbox
