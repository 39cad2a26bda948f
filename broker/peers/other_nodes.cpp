#include "broker/peers/other_nodes.hpp"

#include <absl/strings/str_cat.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/log.hpp"
#include "broker/peers/too_old.hpp"
#include "broker/routing/cluster/hook.hpp"
#include "broker/routing/inbox_gate.hpp"
#include "cluster/frame.hpp"

namespace dunlin {
namespace {

constexpr char no_greeting[] =
    "it closes the connection without a handshake (is cluster.tls the same on both nodes?)";

proto::Member member_of(const other_nodes::options& o) {
  proto::Member m;
  m.set_name(o.name);
  m.set_incarnation(o.incarnation);
  m.set_address(o.address);
  if (o.config.has_client_address()) m.set_client_address(o.config.client_address());
  return m;
}

bool has_ended(cluster::standing s) {
  return s == cluster::standing::dead || s == cluster::standing::left;
}

const char* event_of(const cluster::membership_effects::change& c) {
  switch (c.standing) {
    case cluster::standing::suspected:
      return "node_suspected";
    case cluster::standing::dead:
      return "node_dead";
    case cluster::standing::left:
      return "node_left";
    case cluster::standing::alive:
      break;
  }
  return c.process.leaving() ? "node_leaving" : "node_alive";
}

}  // namespace

other_nodes::other_nodes(caf::actor_system& system, routing_context& n, options o)
    : system_(system),
      node_(n),
      options_(std::move(o)),
      self_{options_.config.name(), options_.config.secret(), member_of(options_),
            options_.config.has_accepted_secret() ? std::optional(options_.config.accepted_secret())
                                                  : std::nullopt},
      membership_(self_.node,
                  {.forget_after_ms =
                       std::max(cluster::membership_options{}.forget_after_ms, options_.away.ms)},
                  options_.random_seed),
      events_(make_events()) {}

// Peers call these on their own threads.
peer_events other_nodes::make_events() {
  return {.heard =
              [this](const std::string& name) {
                first().post([this, name] {
                  membership_.heard_from(name, now_ms());
                  act();
                });
              },
          .gossip =
              [this](const std::string& from, const proto::Gossip& g) {
                first().post([this, from, g] {
                  membership_.receive(from, g, now_ms());
                  act();
                });
              },
          .process_gone =
              [this](const proto::Member& m) {
                first().post([this, m] {
                  membership_.process_gone(m, now_ms());
                  act();
                });
              },
          .reached =
              [this](const std::string& name, const std::string& its_version) {
                first().post([this, name, its_version] {
                  learn_version(name, its_version);
                  entry& e = others_[name];
                  e.reached = true;
                  if (e.last_expulsion.process != 0) caf::anon_send(e.actor, e.last_expulsion);
                  update_ready();
                });
              },
          .caught_up =
              [this](const std::string& name) {
                first().post([this, name] {
                  others_[name].told = true;
                  others_[name].asked = false;
                  ask_for_backlogs();
                });
              },
          .refused =
              [this](const proto::Hello& theirs) {
                // A later process may have this node's name.
                first().post([this, theirs] {
                  if (theirs.later_has_ended()) return replaced_by(theirs.members(0), true);
                  for (const auto& m : theirs.members()) membership_.meet(m, now_ms());
                  act();
                });
              },
          .serve_api = options_.serve_api};
}

// What has waited for this node on another one's disk comes before a fence. It is for the stored
// sessions, and no new client shall get it. Some may have left this node, so a node that starts
// hears first where they are (modes/takeover/peer_outage.hpp).
void other_nodes::ask_for_backlogs() {
  // A suspected node counts, because it may still refute the suspicion.
  const auto is_unheard = [](const auto& o) {
    return o.second.may_be_alive && o.second.reachable && !o.second.told;
  };
  if (!is_ready() && (!has_asked_seeds() || std::ranges::any_of(others_, is_unheard))) return;
  for (auto& [name, other] : others_) {
    const bool hears = other.is_heard() && other.reached;
    if (!other.told || !hears || std::exchange(other.asked, true)) continue;
    const auto done = [this, name = name] {
      others_[name].caught_up = true;
      update_ready();
    };
    if (options_.away.disks)
      after_fences({other.actor}, [this, done] { first().post(done); });
    else
      done();
  }
}

// Nodes that start together find each other a moment later.
bool other_nodes::has_asked_seeds() const {
  if (now_ms() > started_ms_ + patience_ms) return true;
  return next_find_ms_ > 0 && asking_ == 0 &&
         (absent_.empty() || now_ms() > started_ms_ + absent_patience_ms);
}

void other_nodes::start() {
  probe_.stop();
  early_stage_.reset();
  started_ms_ = now_ms();
  for (const std::string& name : options_.away.missed) membership_.miss(name, now_ms());
  tick();
}

void other_nodes::tick() {
  membership_.tick(now_ms());
  act();
  look_who_is_reachable();
  const bool is_cut = std::ranges::any_of(
      others_, [](const auto& o) { return o.second.alive && !o.second.reachable; });
  if (node_.hook) node_.hook->membership_checked(is_cut, now_ms());
  if (node_.inboxes)
    node_.inboxes->reachable_peers =
        std::ranges::count_if(others_, [](const auto& o) { return o.second.is_heard(); });
  settle_unconfirmed();
  ask_for_backlogs();
  update_ready();
  if (asking_ == 0 && now_ms() >= next_find_ms_) find();
  first().timers().set(timer_, now_ms() + tick_ms);
}

// -- finding other nodes ------------------------------------------------------

void other_nodes::find() {
  const bool hurries = !is_ready() && !(database_ && progress_ == progress::refused);
  next_find_ms_ = now_ms() + (hurries ? tick_ms : find_every_ms);
  ask_registered();
  for (const std::string& seed : options_.config.seeds()) {
    ++asking_;
    options_.resolve(seed, [this, seed](const std::vector<std::string>& addresses) {
      ask_seed(seed, addresses);
      --asking_;
    });
  }
}

void other_nodes::ask_seed(const std::string& seed, const std::vector<std::string>& addresses) {
  std::vector<std::string>& known = seed_addresses_[seed];
  if (addresses.empty()) {
    absent_.insert(seed);
    // A failed lookup does not show that a node has gone.
    for (const std::string& address : known)
      if (refusals_.contains(address)) ask(address);
    return;
  }
  if (addresses != std::vector{seed}) absent_.erase(seed);  // a name, which is known now
  for (const std::string& address : std::exchange(known, addresses))
    if (std::ranges::find(addresses, address) == addresses.end()) refusals_.erase(address);
  for (const std::string& address : addresses) ask(address);
}

void other_nodes::ask_registered() {
  for (const std::string& address : std::exchange(asked_registered_, registered_)) {
    const auto has_it = [&address](const auto& all) {
      return std::ranges::count(all, address) > 0;
    };
    const auto is_seed = [&has_it](const auto& seed) { return has_it(seed.second); };
    if (!has_it(registered_) && std::ranges::none_of(seed_addresses_, is_seed))
      refusals_.erase(address);
  }
  for (const std::string& address : registered_) ask(address, /*is_seed=*/false);
}

bool other_nodes::is_known(const std::string& address) const {
  if (address == self_.node.address()) return true;
  const auto all = membership_.members();
  return std::any_of(all.begin(), all.end(), [&](const cluster::member& m) {
    return m.process.address() == address && m.standing == cluster::standing::alive;
  });
}

// Asks the node at this address who the others are.
void other_nodes::ask(const std::string& address, bool is_seed) {
  // A known node may have begun to serve, which can outweigh a refusal.
  const bool asks_known = database_ && progress_ == progress::refused;
  if ((is_known(address) && !asks_known) || (is_seed && is_expelled_seed(address))) {
    absent_.erase(address);
    refusals_.erase(address);
    return;
  }
  const auto refused = refusals_.find(address);
  if (refused != refusals_.end() && now_ms() < refused->second.until_ms) return;
  ++asking_;
  options_.dial(first(), address, [this, address, is_seed](net::connection_ptr c, int) {
    if (!c) {
      --asking_;
      if (is_seed) absent_.insert(address);
      refusals_.erase(address);
      return;
    }
    absent_.erase(address);
    proto::Hello question = begin_hello();
    question.set_introduction(true);
    cluster::greet_called(
        self_, c, std::move(question),
        [this, address, is_seed, c](const net::connection_ptr& greeted, const proto::Hello& theirs,
                                    const proto::Hello&) {
          --asking_;
          if (cluster::is_early(theirs)) return note_early_stage(address, theirs, is_seed);
          if (!theirs.has_node() && roster_.has_only_expelled(address)) {  // it hangs
            if (is_seed) absent_.insert(address);
            refusals_.erase(address);
            return;
          }
          // A proxy without a node behind it. A node with TLS would wait for this one to speak.
          if (!theirs.has_node() && !options_.config.has_tls() && c->has_hung_up_at_once()) {
            refusals_[address] = {now_ms() + find_every_ms, no_greeting};
            return;
          }
          if (!greeted)
            return note_refusal(address, theirs,
                                theirs.has_refusal() ? theirs.refusal() : no_greeting);
          greeted->close();
          note_introduction(address, theirs);
        });
  });
}

void other_nodes::note_introduction(const std::string& address, const proto::Hello& theirs) {
  ++asking_;
  confirm(theirs, [this, address, theirs](bool is_in_database) {
    --asking_;
    if (!is_in_database) {
      const char* why = theirs.has_process() ? seed_probe::copy_text : too_old_text;
      if (!theirs.has_process()) log_too_old(theirs.node().name());
      return note_refusal(address, theirs, absl::StrCat("it ", why));
    }
    refusals_.erase(address);
    if (theirs.node().name() == self_.node.name())  // it is this node
      refusals_[address] = {.until_ms = ~0ull};
    meet(theirs);
    if (const auto met = others_.find(theirs.node().name()); met != others_.end())
      met->second.serves = theirs.stage() == proto::Hello::JOINED;
  });
}

void other_nodes::accept(net::connection_ptr c) {
  proto::Hello challenge = begin_hello();
  challenge.set_stage(
      early_stage_.value_or(is_ready() ? proto::Hello::JOINED : proto::Hello::JOINING));
  cluster::greet_caller(
      self_, std::move(c), std::move(challenge),
      [this](net::connection_ptr greeted, const proto::Hello& theirs, proto::Hello ours) {
        if (greeted && early_stage_) return greeted->close();
        if (greeted) admit(std::move(greeted), theirs, std::move(ours));
      });
}

void other_nodes::meet(const proto::Hello& h) {
  if (h.node().name() != self_.node.name()) membership_.meet(h.node(), now_ms());
  for (const auto& m : h.members())
    if (m.name() != self_.node.name()) membership_.meet(m, now_ms());
  act();
}

void other_nodes::join(net::connection_ptr c, const proto::Hello& theirs, proto::Hello ours) {
  const auto answer = [&] {
    cluster::append_frame(ours, {}, c->out());
    c->close();
  };
  const auto all = membership_.members();
  if (theirs.introduction()) {
    for (const auto& m : all)
      if (m.standing == cluster::standing::alive) *ours.add_members() = m.process;
    return answer();
  }
  for (const auto& m : all)
    if (m.process.name() == theirs.node().name() &&
        m.process.incarnation() > theirs.node().incarnation()) {
      ours.set_refusal("a newer process has its name, \"" + m.process.name() + '"');
      *ours.add_members() = m.process;
      ours.set_later_has_ended(has_ended(m.standing));
    }
  if (theirs.node().name() == self_.node.name())
    ours.set_refusal("this node has the same name, \"" + self_.node.name() + '"');
  if (ours.has_refusal()) {
    log::error("node_refused", {{"node", theirs.node().name()},
                                {"address", c->peer()},
                                {"why", ours.refusal()},
                                {"hint", "give each node its own node.name"}});
    return answer();
  }
  meet(theirs);
  const auto it = others_.find(theirs.node().name());
  if (it == others_.end()) return c->close();
  caf::anon_send(it->second.actor,
                 attach_peer{std::move(c), std::make_shared<const proto::Hello>(theirs),
                             std::make_shared<proto::Hello>(std::move(ours))});
}

// -- what the membership has decided ------------------------------------------

void other_nodes::act() {
  auto effects = membership_.take_effects();
  for (const auto& c : effects.changes) act_on(c);
  for (auto& m : effects.messages)
    if (const auto it = others_.find(m.to); it != others_.end() && it->second.actor)
      caf::anon_send(it->second.actor, say_gossip{std::move(m.gossip)});
  if (const auto& later = effects.replaced_by)
    replaced_by(later->process, has_ended(later->standing));
}

void other_nodes::replaced_by(const proto::Member& later, bool has_ended) {
  const auto end_this_process = std::exchange(options_.replaced, nullptr);
  if (!end_this_process) return;  // it is ending
  // Two processes cannot listen on one address. The others may not have noticed that one has ended.
  has_ended = has_ended || later.address() == self_.node.address();
  if (has_ended)
    log::error("node_too_early",
               {{"why",
                 "the clock was ahead when this node last started, and the other nodes accept only "
                 "a later start time"},
                {"hint", "start the node again: it has recorded the correction"}});
  else
    log::error("node_replaced",
               {{"by", later.address()}, {"why", "a newer process has the name of this node"}});
  end_this_process(later, has_ended);
}

void other_nodes::act_on(const cluster::membership_effects::change& c) {
  const bool alive = c.standing == cluster::standing::alive;
  const bool expected = alive || c.standing == cluster::standing::left;
  log::write(expected ? log::level::info : log::level::warn, event_of(c),
             {{"node", c.process.name()}, {"address", c.process.address()}, {"why", c.evidence}});
  entry& e = others_[c.process.name()];
  e.alive = alive;
  e.may_be_alive = alive || c.standing == cluster::standing::suspected;
  if (e.may_be_alive) e.expelled = false;
  if (e.process.incarnation() != c.process.incarnation()) e.last_expulsion = {};
  e.process = c.process;
  if (c.gone) e.reached = e.told = e.caught_up = e.awaits_version = e.is_too_old = e.serves = false;
  if (database_ && c.gone && c.standing == cluster::standing::dead)
    database_->note_ended(c.process.name());
  company_ = std::any_of(others_.begin(), others_.end(),
                         [](const auto& o) { return o.second.may_be_alive; });
  if (!e.actor) {
    const auto number = static_cast<uint32_t>(others_.size() - 1);
    const auto parts = static_cast<uint32_t>(node_.shards.size() + node_.registries.size());
    e.actor = spawn_pinned<peer>(system_, *node_.reactors[number % node_.reactors.size()], node_,
                                 peer_options{number, parts, &self_, c.process, options_.dial,
                                              &events_, &options_.away, node_.inboxes != nullptr});
  }
  if (c.standing != cluster::standing::suspected)
    caf::anon_send(e.actor,
                   peer_standing{c.process, alive && e.reachable, c.gone, c.removed, e.expelled});
}

// Other nodes may hear a node that this one does not. Then nobody here waits for that node.
void other_nodes::look_who_is_reachable() {
  for (const cluster::member& m : membership_.members()) {
    const auto it = others_.find(m.process.name());
    if (it == others_.end() || std::exchange(it->second.reachable, m.reachable) == m.reachable)
      continue;
    if (m.standing != cluster::standing::alive) continue;
    log::write(m.reachable ? log::level::info : log::level::warn,
               m.reachable ? "node_reachable" : "node_unreachable",
               {{"node", m.process.name()}, {"address", m.process.address()}});
    caf::anon_send(it->second.actor, peer_standing{m.process, m.reachable, false});
  }
}

std::string other_nodes::tell_hindrance() const {
  // Until all have told what they want, none has caught up.
  const auto& [name, other] = *std::ranges::min_element(others_, {}, [](const auto& o) {
    const entry& e = o.second;
    return std::tuple(!e.is_heard(), e.reached && e.told, e.caught_up);
  });
  const char* const why = other.reached ? "that node has not sent all of its state yet"
                                        : "this node cannot connect to that one";
  const char* const hint = other.reached
                               ? "can that node connect to cluster.advertise of this one?"
                               : "can this node connect to cluster.advertise of that one?";
  log::warn("node_waits", {{"for", name}, {"why", why}, {"hint", hint}});
  return absl::StrCat("joining the cluster, and waiting for node ", name, ": ", why, "; ", hint);
}

std::string other_nodes::why_not_ready() const {
  const std::lock_guard lock(hint_mutex_);
  return hint_.empty() ? "joining the cluster" : hint_;
}

// The node does not wait for ever for a seed, which may be gone for good. But it serves nobody
// while another node is alive and the two cannot connect to each other: messages would be lost.
void other_nodes::update_ready() {
  if (is_ready()) return;
  std::string hint = refusal_hint();
  const bool refused = !hint.empty();
  const bool late = now_ms() > started_ms_ + patience_ms;
  const bool waits = std::ranges::any_of(others_, [](const auto& o) {
    const entry& e = o.second;
    return e.is_heard() && (!e.reached || !e.caught_up || e.awaits_version);
  });
  const bool hindered = late && waits;
  if (refused && hint != hint_) log::warn("node_waits", {{"why", hint}});
  if (hindered && !refused) hint = progress_ == progress::hindered ? hint_ : tell_hindrance();
  {
    const std::lock_guard lock(hint_mutex_);
    hint_ = std::move(hint);
  }
  progress_ = refused ? progress::refused : hindered ? progress::hindered : progress::joining;
  if (refused || waits || !has_asked_seeds()) return;
  progress_ = progress::joined;
  node_.joined = true;
  log::info("cluster_joined", {{"nodes", others_.size() + 1}});
  if (!others_.empty()) return;
  for (const std::string& address : absent_)
    log::warn("seed_absent", {{"address", address},
                              {"why", "this node is alone, and no node responds at this address"},
                              {"hint", "start that node, or correct cluster.seeds of this one"}});
}

}  // namespace dunlin
