#include "tests/sim/world.hpp"

#include <sstream>

#include "base/log.hpp"
#include "broker/modes/disk/session/stored_sessions.hpp"
#include "broker/modes/postgresql/inbox/mode.hpp"
#include "broker/node/guard_hooks.hpp"
#include "broker/node/session_mode.hpp"
#include "broker/routing/admission/admission.hpp"
#include "broker/routing/ingress.hpp"
#include "broker/routing/shard.hpp"
#include "broker/session/connect/handshake.hpp"
#include "broker/session/ownership/registry.hpp"
#include "rules/errors.hpp"
#include "rules/record.hpp"

namespace dunlin::sim {

void fake_rule::release_one() {
  auto [promise, count] = std::move(held.front());
  held.pop_front();
  promise.deliver(rules::stored{count});
}

void fake_rule::fail_one() {
  auto promise = std::move(held.front().first);
  held.pop_front();
  promise.deliver(rules::make_error(rules::ec::spool_full));
}

namespace {

rules::outbound_actor::behavior_type rule(rules::outbound_actor::pointer self,
                                          std::shared_ptr<fake_rule> state) {
  return {[self, state](const rules::store& s) -> caf::result<rules::stored> {
            ++state->requests;
            rules::for_each_record(s.records, [&](const rules::device_message& m) {
              state->records.push_back(std::string(m.topic) + "=" + std::string(m.payload));
            });
            switch (state->how) {
              case fake_rule::mode::answer:
                return rules::stored{s.count};
              case fake_rule::mode::fail:
                return rules::make_error(rules::ec::spool_full);
              case fake_rule::mode::hold:
                break;
            }
            auto promise = self->make_response_promise<rules::stored>();
            state->held.emplace_back(promise, s.count);
            return promise;
          },
          [](const rules::describe&) { return rules::rule_status{}; },
          [self](const rules::stop&) { self->quit(); }};
}

rules::status_actor::behavior_type status(
    rules::status_actor::pointer self, std::shared_ptr<std::vector<rules::client_event>> events) {
  return {[events](const rules::client_event& e) { events->push_back(e); },
          [](const rules::describe&) { return rules::rule_status{}; },
          [self](const rules::stop&) { self->quit(); }};
}

void ask(caf::event_based_actor* self, const rules::ingress_actor& ingress,
         std::shared_ptr<std::string> answer, std::vector<rules::inbound_message> messages) {
  self->request(ingress, caf::infinite, rules::inject{std::move(messages)})
      .then([answer](const rules::injected& i) {
        static constexpr const char* names[] = {"met", "no_receiver", "refused", "invalid"};
        answer->clear();
        for (auto r : i.results)
          *answer += (answer->empty() ? "" : " ") + std::string(names[static_cast<int>(r)]);
      });
}

}  // namespace

world::world(const proto::Limits& limits, size_t reactors, bool clustered,
             std::unique_ptr<store::node_store> disk) {
  make_reactors(limits, reactors, clustered);
  node_.disk = std::move(disk);
  use_node_local_sessions(node_);
  start_actors();
}

world::world(const proto::Limits& limits, size_t reactors, bool clustered,
             std::unique_ptr<inbox::shared_store> database) {
  make_reactors(limits, reactors, clustered);
  inboxes_ = inbox::start(system_, node_, std::move(database),
                          [this](const std::string& name, std::string appended) {
                            if (others_) others_->poke(name, {.appended = std::move(appended)});
                          });
  inboxes_->await_peers = [this](std::function<void()> done) {
    return others_ && others_->await_messages(std::move(done));
  };
  inboxes_->ack_interval_ms = proto::Postgresql().ack_interval_ms();
  start_actors();
}

void world::apply_group_settings() {
  apply_queue_settings(node_, [] {});
  if (inboxes_) inbox::declare_groups(*inboxes_, [] {});
  run();
}

void world::pace_batches() {
  inboxes_->batch_interval_ms = proto::Postgresql().batch_interval_ms();
  inboxes_->post([](inbox::coordinator& c) {
    for (int n = 0; n < 20; ++n) c.note_client("busy" + std::to_string(n));
  });
}

void world::split_all_appends() { inboxes_->skipping_rows_min = 1; }

void world::make_reactors(const proto::Limits& limits, size_t reactors, bool clustered) {
  log::configure(log::level::off, log::format::text);
  system_.await_actors_before_shutdown(false);
  settings initial;
  initial.limits = limits;
  node_.put(std::move(initial));
  node_.clustered = clustered;
  for (uint32_t i = 0; i < reactors; ++i) {
    reactors_.push_back(std::make_unique<net::reactor>(system_, i, [this] { return now_ms_; }));
    node_.reactors.push_back(reactors_.back().get());
  }
}

void world::start_actors() {
  for (auto& r : reactors_) {
    node_.shards.push_back(spawn_pinned<shard>(system_, *r, node_));
    node_.registries.push_back(spawn_pinned<registry>(system_, *r, node_));
  }
  node_.admission.actor = spawn_pinned<admission>(system_, *reactors_.back(), node_);
  ingress_ = caf::actor_cast<rules::ingress_actor>(
      spawn_pinned<dunlin::ingress>(system_, *reactors_[0], node_));
  profile_->guard = &node_.guard.listener(profile_->name);
  node_.guard.set_wall_clock([this] { return static_cast<int64_t>(now_ms_); });
  start_guard(node_);
  if (node_.disk) restore_from_disk(node_, [] {});
  run();
}

// Ends every actor before the reactors, because the reactors have the actors' timers.
world::~world() {
  for (auto& c : clients_)
    if (c.open()) c.lose();
  run();
  for (auto& r : rules_) r->held.clear();
  for (const auto& r : node_.registries) caf::anon_send(r, shut_down{});
  run();
  auto end = [](const auto& a) { caf::anon_send_exit(a, caf::exit_reason::kill); };
  for (const auto& s : node_.shards) end(s);
  for (const auto& r : node_.registries) end(r);
  end(ingress_);
  node_.admission.has_stopped = true;
  end(node_.admission.actor);
  if (inboxes_) end(inboxes_->actor);
  for (const auto& a : helpers_) end(a);
  run();
  scheduler().trigger_timeouts();
  run();
  stop_guard(node_);
  node_.shards.clear();
  node_.registries.clear();
  node_.status_rules = {};
  ingress_ = nullptr;
  node_.admission.actor = nullptr;
  if (inboxes_) inboxes_->actor = nullptr, node_.inboxes->writer = nullptr;
  helpers_.clear();
  clients_.clear();
  run();
  node_.disk.reset();  // sessions may wait for its answers
  others_.reset();
}

client& world::make_client(std::string id, mqtt::version v) {
  return clients_.emplace_back(std::move(id), v);
}

void world::open(client& c, size_t reactor) {
  c.open(*reactors_[reactor]);
  reactors_[reactor]->post([this, conn = net::connection_ptr(&c.connection())] {
    begin_handshake(conn, node_, profile_);
  });
}

void world::begin_connect(client& c, const connect_options& o, size_t reactor) {
  open(c, reactor);
  c.connect(*reactors_[reactor], o);
}

void world::connect(client& c, const connect_options& o, size_t reactor) {
  begin_connect(c, o, reactor);
  run();
}

void world::drive() {
  for (bool worked = true; worked;) {
    worked = false;
    for (auto& r : reactors_)
      if (r->run_turn()) worked = true;
    if (scheduler().run() > 0) worked = true;
  }
  for (auto& r : reactors_) r->run_until_idle();
}

void world::run() {
  for (bool any = true; any;) {
    drive();
    any = false;
    for (auto& c : clients_)
      if (c.poll()) any = true;
  }
}

void world::advance(uint64_t ms, uint64_t step_ms) {
  constexpr uint64_t step = 50;
  while (ms > 0) {
    const uint64_t n = step_ms > 0       ? std::min(ms, step_ms)
                       : ms > 100 * step ? ms / 100
                                         : std::min(ms, step);
    pass(n);
    ms -= n;
    run();
  }
}

void world::pass(uint64_t ms) {
  now_ms_ += ms;
  scheduler().advance_time(std::chrono::milliseconds(ms));
}

void world::join(other_nodes::options o) {
  node_.name = o.name;
  others_ = std::make_unique<dunlin::other_nodes>(system_, node_, std::move(o));
  reactors_[0]->post([this] { others_->start(); });
}

fake_rule& world::bind_rule_to(const std::string& topic) {
  auto& r = *rules_.emplace_back(std::make_shared<fake_rule>());
  const rules::outbound_actor a = system_.spawn(rule, rules_.back());
  helpers_.push_back(caf::actor_cast<caf::actor>(a));
  for (const auto& s : node_.shards) caf::anon_send(s, bind_rule{{topic + "/#"}, a});
  run();
  return r;
}

std::vector<rules::client_event>& world::watch_group(const std::string& group) {
  events_.push_back(std::make_shared<std::vector<rules::client_event>>());
  const rules::status_actor a = system_.spawn(status, events_.back());
  helpers_.push_back(caf::actor_cast<caf::actor>(a));
  node_.status_rules.add(group, {}, a);
  return *events_.back();
}

std::shared_ptr<std::string> world::inject(std::vector<rules::inbound_message> messages) {
  auto answer = std::make_shared<std::string>("waiting");
  system_.spawn(ask, ingress_, answer, std::move(messages));
  run();
  return answer;
}

void world::publish_from_node(const std::string& topic, const std::string& payload) {
  publish_batch b;
  b.items.push_back({mqtt::message::make({.topic = topic, .payload = payload, .retain = true}),
                     core::incoming::no_slot,
                     {}});
  caf::anon_send(node_.shards[node_.shard_of(topic)], std::move(b));
  run();
}

uint64_t world::total(const metrics::relaxed_counter& (*of)(const metrics::counters&)) const {
  uint64_t n = 0;
  for (const auto& r : reactors_) n += of(r->count()).value();
  return n;
}

uint64_t world::dropped(metrics::drop_reason why) const {
  uint64_t n = 0;
  for (const auto& r : reactors_) n += r->count().dropped[why].value();
  return n;
}

std::string world::counters_text() const {
  using metrics::counters;
  std::ostringstream s;
  auto sum = [this](auto of) { return static_cast<int64_t>(total(of)); };
  s << "published " << sum([](const counters& c) -> auto& { return c.published; }) << " delivered "
    << sum([](const counters& c) -> auto& { return c.delivered; }) << " queued "
    << sum([](const counters& c) -> auto& { return c.queued; }) << " expired "
    << sum([](const counters& c) -> auto& { return c.expired; }) << " refused "
    << sum([](const counters& c) -> auto& { return c.refused; }) << " dropped";
  for (size_t i = 0; i < metrics::drop_reasons; ++i)
    s << " " << static_cast<int64_t>(dropped(static_cast<metrics::drop_reason>(i)));
  return s.str();
}

std::string world::check_identity() const {
  using metrics::counters;
  uint64_t right = total([](const counters& c) -> auto& { return c.delivered; }) +
                   total([](const counters& c) -> auto& { return c.queued; }) +
                   total([](const counters& c) -> auto& { return c.expired; }) +
                   total([](const counters& c) -> auto& { return c.refused; });
  for (size_t i = 0; i < metrics::drop_reasons; ++i)
    right += dropped(static_cast<metrics::drop_reason>(i));
  const uint64_t left = total([](const counters& c) -> auto& { return c.published; });
  return left == right ? "" : counters_text();
}

}  // namespace dunlin::sim
