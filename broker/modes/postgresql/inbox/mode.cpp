#include "broker/modes/postgresql/inbox/mode.hpp"

#include <utility>

#include "broker/modes/postgresql/inbox/claims/claims.hpp"
#include "broker/modes/postgresql/inbox/kept_messages.hpp"
#include "broker/modes/postgresql/inbox/reader.hpp"
#include "broker/modes/postgresql/inbox/session/session_link.hpp"
#include "broker/modes/postgresql/inbox/store/pack.hpp"
#include "broker/modes/postgresql/inbox/subscriptions.hpp"
#include "broker/modes/postgresql/inbox/writer/writer.hpp"
#include "broker/session/observe/presence.hpp"
#include "broker/session/ownership/registry.hpp"

namespace dunlin::inbox {
namespace {

class leased_registry final : public registry_ownership {
 public:
  leased_registry(registry& r, const service& shared) : registry_ownership(r), shared_(shared) {}

  void acquire(open_session& o) override {
    const std::string& client_id = o.request->client_id;
    std::string packed;
    if (has_status_rule(registry_.node(), client_id)) {
      const auto e = presence_event(rules::client_event_kind::tcpclean, client_id, *o.connection);
      packed = pack_presence({e.channel_id, e.client_ip});
    }
    claim({std::move(o), std::move(packed)});
  }

  // As a clean start without a client, so it works wherever the session is.
  void evict(const std::string& client_id, const std::function<void()>& ended) override {
    if (const registry_entry* e = registry_.find(client_id))
      registry_.send(e->who, disconnect_client{client_id, mqtt::reason::administrative_action,
                                               "an operator has ended its session"});
    shared_.post([id = postgresql::key_of(client_id)](coordinator& co) {
      co.writer().drops().expect_deletion(id);
    });
    auto request = std::make_shared<connect_request>();
    request->client_id = client_id;
    claim({.what = {nullptr, std::move(request)}, .ends_session = true, .when_ended = {ended}});
  }

 private:
  void claim(pending_connect c) {
    shared_.post([c = std::make_shared<pending_connect>(std::move(c))](coordinator& co) {
      co.claims().connect(c);
    });
  }

  const service& shared_;
};

class leased_ownership final : public session_ownership {
 public:
  explicit leased_ownership(const service& shared) : shared_(shared) {}

  std::unique_ptr<registry_ownership> for_registry(registry& r) override {
    return std::make_unique<leased_registry>(r, shared_);
  }
  void connecting(session& s, const attach_connection& a) override {
    session_link::of(s)->connecting(a);
  }
  void disconnected(session& s, bool) override { session_link::of(s)->disconnected(); }
  void will_is_due(session_base& s, will_cause) override { session_link::of(s)->will_is_due(); }
  // The row still has it.
  void delay_will(session_base& s) override { s.state().forget_will(); }
  void will_changed(session_base& s) override { session_link::of(s)->will_changed(); }

 private:
  const service& shared_;
};

class inbox_storage final : public session_storage {
 public:
  explicit inbox_storage(const service& shared) : shared_(shared) {}

  bool is_durable() const override { return true; }
  bool has_group_queues() const override { return true; }
  void head_changed(session_base& s) override { session_link::of(s)->connected(); }

  bool admits(session_base& s, std::string_view filter, const core::subscription& wanted) override {
    return session_link::of(s)->admits(filter, wanted);
  }
  bool subscription_changed(session_base& s, std::string_view filter,
                            const core::subscription* wanted, bool with_retained) override {
    return session_link::of(s)->subscription_changed(filter, wanted, with_retained);
  }
  bool stores_subscriptions(session_base& s) override {
    return session_link::of(s)->stores_subscriptions();
  }
  using session_storage::when_stored;
  void when_stored(session_base& s, subscribed response) override {
    session_link::of(s)->when_subscribed(response);
  }

  // Messages in flight stay in the inbox, and count again at the node that resends them, or when
  // the database ends the session.
  void unload(client_host& s, core::tally&) override {
    if (!s.status().is_stored()) return;
    core::tally in_flight;
    s.state().to_client.clear(in_flight);
    s.home().count().published.sub(in_flight.session_ended);
    s.home().count().queued.sub(in_flight.session_ended);
  }

  bool has_own_sweep() const override { return true; }
  bool has_back_pressure() const override { return true; }
  amount backlog(session_base& s) override {
    return {.messages = session_link::of(s)->inbox_cursor().unsent_messages()};
  }
  // The database decides what a queue takes, so only a cap matters here.
  core::store_space space(session_base& s) const override {
    return s.node().in_force().has_queue_cap() ? core::store_space{}
                                               : core::store_space{.limit = core::unlimited};
  }
  void refill(client_host& s) override { session_link::of(s)->refill(); }
  void keep_only(client_host& s, message_filter f) override {
    session_link::of(s)->keep_only(std::move(f));
  }
  bool set_aside(client_host& s, const core::delivery& d) override {
    session_link::of(s)->set_aside(d);
    return true;
  }
  void return_set_aside(client_host& s) override {
    // Otherwise the release does it, which does not know how far the retransmissions have come.
    if (s.connection() || has_retransmissions(s)) session_link::of(s)->return_aside();
  }
  bool takes_long_queue(session_base& s, const amount& length) const override {
    const core::store_space space{
        .used = {0, shared_.store->queued_bytes()},
        .limit = {core::unlimited.messages, shared_.limits(s.node().in_force()).space_max}};
    return space.takes(length);
  }
  bool has_retransmissions(session_base& s) const override {
    return session_link::of(s)->inbox_cursor().has_retransmissions();
  }
  bool purge(client_host&, const message_filter&) override { return true; }  // the release does it
  void progress(session_base& s, core::tally&) override { session_link::of(s)->report(); }
  void dropped(session_base& s, std::string_view reason, uint64_t count) override {
    const owner_drops d{postgresql::key_of(s.client_id()), static_cast<int64_t>(s.status().queue),
                        count, reason};
    shared_.post([d](coordinator& co) { co.writer().drops().add(d); });
  }

 private:
  const service& shared_;
};

}  // namespace

std::unique_ptr<service> start(caf::actor_system& system, node_context& n,
                               std::unique_ptr<shared_store> store, poke_function poke) {
  auto made = std::make_unique<service>(service{std::move(store), std::move(poke)});
  service& shared = *made;
  n.inboxes = std::make_shared<inbox_gate>();
  shared.actor = spawn_pinned<coordinator>(system, *n.reactors[0], n, shared);
  inbox_gate& gate = *n.inboxes;
  gate.writer = caf::actor_cast<inbox_writer_actor>(shared.actor);
  gate.has_lease = [&shared, &gate] { return gate.has_routes && shared.store->has_lease(); };
  gate.on_poke = [&shared] { shared.post([](coordinator& co) { co.reader().poll_soon(); }); };
  gate.on_append = [&shared](std::string appended) {
    shared.positions->note(appended);
    shared.post([appended = std::move(appended)](coordinator& co) { co.reader().take(appended); });
  };
  gate.keep = [&shared](std::vector<kept_message> all, std::function<void(bool)> done) {
    shared.post([all = std::move(all), done = std::move(done)](coordinator& co) {
      co.kept().keep(all, done);
    });
  };
  n.ownership = std::make_shared<leased_ownership>(shared);
  n.storage = std::make_shared<inbox_storage>(shared);
  shared.store->observe([&shared](cluster_view v) {
    shared.post([v = std::move(v)](coordinator& co) { co.on_beat(v); });
  });
  return made;
}

void declare_groups(const service& shared, std::function<void()> done) {
  shared.post([done = std::move(done)](coordinator& co) {
    co.subscriptions().declare_groups();
    co.subscriptions().when_effective(done);
  });
}

}  // namespace dunlin::inbox
