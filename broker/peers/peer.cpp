#include "broker/peers/peer.hpp"

#include <utility>

#include "broker/commands/service.hpp"
#include "broker/routing/admission/admission.hpp"
#include "broker/routing/cluster/hook.hpp"
#include "broker/routing/inbox_gate.hpp"
#include "runtime/carried.hpp"

namespace dunlin {
namespace {

void release(const std::vector<want_fence>& waiting) {
  for (const want_fence& w : waiting) w.passed();
}

void report(node_link& link, const report_expulsion& e) {
  proto::Frame f;
  f.set_expelled(e.process);
  (link.ours.connection ? link.ours : link.theirs).say(f);
}

// It has no mail and begins with queue 0 (broker/modes/postgresql/inbox/store/pack.hpp).
bool names_groups(std::string_view appended) {
  return appended.find_first_not_of('\0') >= 2 * sizeof(int64_t);
}

void poke(node_link& link, poke_peer p) {
  proto::Frame f;
  if (!p.commands_finished.empty() && link.is_silent()) return;
  if (!p.commands_finished.empty())
    f.mutable_commands_finished()->Add(p.commands_finished.begin(), p.commands_finished.end());
  else if (!p.commands_for.empty() && !link.is_silent())
    f.mutable_commands_for()->Add(p.commands_for.begin(), p.commands_for.end());
  else if (p.appended.empty() || link.is_silent())  // nothing piles up for a paused node
    f.set_poke(true);
  else
    f.set_appended(std::move(p.appended));
  // Release 0.9 ignores the groups, and has to poll.
  if (f.has_appended() && names_groups(f.appended())) f.set_poke(true);
  link.ours.say(f);
}

}  // namespace

peer::peer(caf::actor_config& c, routing_context& n, peer_options o)
    : pinned(c),
      options_(std::move(o)),
      parts_{*this, n, options_.number},
      link_(home(), *this, options_),
      confirmations_(parts_, link_),
      hook_(make_hook()),
      messages_(parts_, *options_.events, link_, *hook_, confirmations_),
      operators_(parts_, *options_.events, link_) {}

std::unique_ptr<peer_hook> peer::make_hook() {
  if (!parts_.node.hook) return std::make_unique<peer_hook>(parts_);
  return parts_.node.hook->for_peer({parts_, options_, link_, confirmations_,
                                     [this](const proto::Answers& a) { messages_.answered(a); }});
}

peer::behavior_type peer::make_behavior() {
  return {[this](forward& f) { messages_.on(f); },
          [this](const announce& a) { messages_.on(a); },
          [this](accepted& a) { messages_.on(a); },
          [this](const learned& l) { messages_.on(l); },
          [this](attach_peer& a) { link_.accept(a); },
          [this](const peer_standing& s) {
            link_.stand(s);
            hook_->on(s);
          },
          [this](transfer& t) { hook_->on(t); },
          [this](want_fence& w) { on(w); },
          [this](const peer_task& t) { t.run(*hook_); },
          [this](const hand_over_wills& h) { hook_->on(h); },
          [this](const keep_delayed& d) { hook_->on(d); },
          [this](say_gossip& g) { link_.say(g.what); },
          [this](say_gates& g) {
            proto::Frame f;
            *f.mutable_gates() = std::move(g.what);
            link_.ours.say(f);
          },
          [this](call_api& c) { operators_.on(c); },
          [this](answer_api& a) { operators_.on(a); },
          [this](const share_bans& b) { operators_.on(b); },
          [this](poke_peer& p) { poke(link_, std::move(p)); },
          [this](const report_expulsion& e) { report(link_, e); },
          [this](const describe_peer&) {
            operate::peer_facts f;
            link_.describe(f);
            messages_.describe(f);
            return f;
          },
          [this](const describe_client&) { return operate::session_facts{.node = link_.name()}; }};
}

caf::invoke_message_result peer::consume(caf::mailbox_element& m) {
  DUNLIN_TSAN_ACQUIRE(this);
  current_element_ = &m;
  if (auto* a = carried<accepted>(m)) {
    messages_.on(*a);
  } else if (auto* f = carried<forward>(m)) {
    messages_.on(*f);
  } else {
    return pinned::consume(m);
  }
  DUNLIN_TSAN_RELEASE(this);
  return caf::invoke_message_result::consumed;
}

// -- barriers -----------------------------------------------------------------

void peer::on(want_fence& w) {
  if (link_.is_silent() || !link_.is_known()) return w.passed();
  fences_.add(std::move(w));
  send_fence();
}

void peer::on(const proto::Fence& f) {
  if (!f.passed()) return messages_.asked(f);
  release(fences_.passed(f.number()));
  send_fence();
}

void peer::send_fence() {
  const uint64_t number = fences_.next();
  if (number == 0) return;
  proto::Frame f;
  f.mutable_fence()->set_passed(false);
  f.mutable_fence()->set_number(number);
  link_.ours.send(f);
}

// -- from the link ------------------------------------------------------------

bool peer::take(node_link::half& h, std::string_view header, std::string_view body) {
  proto::Frame& f = received_;
  if (!f.ParseFromArray(header.data(), static_cast<int>(header.size()))) return false;
  if (!h.frames.take(f)) return true;  // it came before
  if (f.has_serial() && !confirmations_.is_new(f.serial())) {
    messages_.came_again(f.serial());
    return true;
  }
  if (f.has_messages()) return messages_.publish(f.messages(), body, f.serial());
  if (f.missed()) messages_.missed();
  if (f.has_interests()) messages_.learn(f.interests());
  if (f.has_answers()) messages_.answered(f.answers());
  if (f.has_fence()) on(f.fence());
  if (f.has_will() || f.has_delayed() || f.has_transfer()) return hook_->take(h, f, body);
  if (f.has_api_call()) operators_.serve(f.api_call());
  if (f.has_api_answer()) operators_.answered(f.api_answer());
  if (f.has_bans()) operators_.learn_bans(f.bans());
  if (command::service* s = parts_.node.commands) {
    for (const std::string& id : f.commands_for())
      s->run({.client_id = id, .what = command::find_next{}});
    for (const std::string& id : f.commands_finished()) s->finished_elsewhere(id);
  }
  if (const auto& gate = parts_.node.inboxes) {
    if (f.poke() && !f.has_appended()) gate->on_poke();
    if (f.has_appended()) gate->on_append(f.appended());
    if (f.has_expelled()) gate->on_expulsion(f.expelled());
  }
  if (f.has_gates())
    parts_.node.admission.post([number = options_.number, told = f.gates()](admission& a) {
      a.remote().take(number, told);
    });
  if (f.has_gossip()) {
    link_.measure(f.gossip());
    options_.events->gossip(link_.name(), f.gossip());
  }
  return true;
}

void peer::share_gates(bool shares) {
  if (!options_.admits) return;
  parts_.node.admission.post([shares = shares && link_.they_admit() && !link_.is_silent(),
                              number = options_.number, self = address()](admission& a) {
    shares ? a.remote().add_node(number, self) : a.remote().remove_node(number);
  });
}

void peer::met(bool again) {
  share_gates(true);
  hook_->joining(again);
  parts_.tell_all(peer_joined{options_.number, self(), hook_->backlog() != nullptr});
  // A node that has said goodbye answers for a moment longer.
  parts_.tell_all(peer_silent{options_.number, link_.is_silent()});
  messages_.met(again);
  hook_->joined(again);
}

void peer::silence_changed() {
  share_gates(link_.is_known());
  parts_.tell_all(peer_silent{options_.number, link_.is_silent()});
  hook_->silence_changed();
  if (link_.is_silent()) release(fences_.take_all());
}

void peer::forgotten() {
  share_gates(false);
  hook_->evict();
  release(fences_.take_all());
  hook_->evicted();
  messages_.forgotten();
}

}  // namespace dunlin
