#include "broker/session/connect/handshake.hpp"

#include <algorithm>
#include <atomic>

#include "base/crypto.hpp"
#include "base/log.hpp"
#include "base/wall_clock.hpp"
#include "broker/access/authenticate.hpp"
#include "broker/access/catalog/accounts.hpp"
#include "broker/access/catalog/certificates.hpp"
#include "broker/access/catalog/external_grants.hpp"
#include "broker/guard/failed_logins.hpp"
#include "broker/mqtt/decode.hpp"
#include "broker/mqtt/encode.hpp"
#include "broker/session/connect/client_role.hpp"
#include "broker/session/connect/login_check.hpp"
#include "broker/session/connect/partial_connect.hpp"
#include "broker/session/connect/refusal.hpp"
#include "broker/session/connect/rules.hpp"

namespace dunlin {
namespace {

using mqtt::reason;

class handshake final : public net::consumer {
 public:
  handshake(net::connection_ptr c, node_context& d, listener_ptr l)
      : conn_(std::move(c)), node_(d), listener_(std::move(l)) {
    due_ms_ = conn_->reactor().now_ms() + d.limits().connect_timeout_ms();
    wait();
    conn_->set_consumer(this);
    conn_->start_reading();
  }

  ~handshake() {
    if (check_) check_->owner = nullptr;
    if (exchange_) exchange_->owner = nullptr;
    node_.connects.end(client_id_, number_);
  }

  size_t consume(std::string_view bytes) override {
    const proto::Limits& limits = node_.limits();
    const auto result =
        mqtt::next_frame(bytes, std::min(limits.packet_bytes_max(), limits.connect_bytes_max()));
    const auto* more = std::get_if<mqtt::need_more>(&result);
    if (more) conn_->await_packet(more->size);
    if (exchange_) return consume_auth(result, bytes.size());
    if (more) {
      // The first byte tells whether it can become a CONNECT.
      if (static_cast<uint8_t>(bytes[0]) == partial_connect::first_byte) return 0;
      refuse(mqtt::version::v311, reason::malformed_packet, "the first packet is not CONNECT",
             false);
      return bytes.size();
    }
    if (const auto* m = std::get_if<mqtt::malformed>(&result)) {
      if (m->code == reason::packet_too_large &&
          static_cast<uint8_t>(bytes[0]) == partial_connect::first_byte)
        refuse_long(partial_connect(bytes));
      else
        refuse(mqtt::version::v311, m->code, m->why, false);
      return bytes.size();
    }
    const auto& f = *std::get_if<mqtt::frame>(&result);
    conn_->reactor().count().packets_received[f.type].add();
    if (f.type != mqtt::packet_type::connect) {  // [MQTT-3.1.0-1]
      refuse(mqtt::version::v311, reason::protocol_error, "the first packet is not CONNECT", false);
      return bytes.size();
    }
    const size_t used = f.size;
    node_.guard.kept.note_input(used);
    on_connect(f);
    return used;
  }
  void on_closed() override {
    if (check_) metrics::count_abandoned(stage_);
    delete this;
  }
  bool ends_while_paused() const override { return !late_; }
  void on_drained() override {}

 private:
  static constexpr uint64_t look_every_ms = 1000;        // whether the node shuts down
  static constexpr uint64_t older_input_wait_ms = 1000;  // see connect_order::has_older_input()

  // A client's CONNECT while AUTH packets go to and fro.
  struct exchange {
    std::atomic<handshake*> owner;  // null: the connection has ended
    std::shared_ptr<const access::user_table> users;
    std::string connect;                   // the packet's bytes
    std::string client_first;              // its authentication data
    std::optional<std::string> challenge;  // computed on another thread; none: refuse the client
    access::scram_exchange scram;
  };

  struct late_refusal {
    mqtt::version ver;
    reason code;
    std::string why;
  };

  // A login that is checked on another thread. Without an owner the connection has ended.
  struct late_check {
    std::atomic<handshake*> owner;
    std::string connect;  // the packet's bytes
    catalog::login login;
    catalog::verdict verdict = {};
  };

  void wait() {
    auto& r = conn_->reactor();
    r.timers().set(timer_, std::min(due_ms_, r.now_ms() + look_every_ms));
  }
  void look_at_time() {
    if (accepted_) return send_to_registry();
    if (conn_->reactor().now_ms() < due_ms_ && !node_.draining) return wait();
    if (late_) return refuse(late_->ver, late_->code, late_->why, true);
    const net::connection_ptr c = conn_;
    // After a pause of the process, or when there is much to do, CONNECT may wait in the socket.
    c->read_waiting();
    if (!c->serves(this)) return;  // this handshake is over
    if (node_.draining) return close();
    c->reactor().count().connect_timeouts.add();
    log::info("connect_timeout", {{"address", c->peer()}});
    close();
  }
  void close() {
    conn_->close();
    delete this;
  }

  void on_connect(const mqtt::frame& f) {
    auto result = mqtt::decode_connect(f);
    if (const auto* m = std::get_if<mqtt::malformed>(&result)) {
      const auto v = mqtt::connect_version(f);
      // 3.x has an answer for these two, and closes without one for the rest [MQTT311-3.1.4-1].
      const bool answer = v == mqtt::version::v5 ||
                          m->code == reason::unsupported_protocol_version ||
                          m->code == reason::client_identifier_not_valid;
      return refuse(v, m->code, m->why, answer);
    }
    const auto& c = *std::get_if<mqtt::connect>(&result);
    changes_seen_ = node_.login_changes.count();
    client_id_ = c.client_id;
    user_name_ = c.user_name.value_or("");
    packet_bytes_max_ = c.props.maximum_packet_size.value_or(~0u);
    if (const auto fault = check(c); fault.code != reason::success)
      return refuse(c.ver, fault.code, fault.why, true);
    // A certificate that the listener takes the user name from has authenticated its client.
    std::string certified = c.props.authentication_method ? "" : conn_->tls().certificate_user();
    const std::string_view user = certified.empty() ? c.user_name.value_or("") : certified;
    if (const auto no = node_.guard.admit(listener_->guard, {c.client_id, user, conn_->peer()},
                                          conn_->reactor().now_ms()))
      return refuse(c.ver, no->code, no->why, true);
    certificate_ = conn_->tls().registered_certificate();
    if (certificate_)
      if (const char* why =
              catalog::certificates::of_this_node().refusal(*certificate_, wall_clock_ms()))
        return refuse(c.ver, reason::not_authorized, why, true);
    const settings& s = node_.in_force();
    users_ = s.users;
    if (s.is_name_of_external_user(certified))
      return refuse(c.ver, reason::not_authorized, certificate_has_external_name, true);
    if (!certified.empty()) {
      // The catalog may have a user of this name.
      if ((s.roles || certificate_) && catalog::has_sources()) return begin_check(c, f, certified);
      return accept(c, {certified, true, nullptr, {}, {}, false, {.by_certificate = true}});
    }
    const auto who =
        access::authenticate(c, {admits_without_login(s), s.users.get(), s.product.get(),
                                 static_cast<uint64_t>(wall_clock_ms()), catalog::has_sources()});
    if (who.code == reason::bad_user_name_or_password) {
      if (s.users && !access::parse_product_login(user_name_))
        cause_ =
            s.users->has(user_name_) ? access::cause_wrong_password : access::cause_unknown_user;
      return refuse_login(c.ver, who.code, who.why);
    }
    if (who.code != reason::success) return refuse(c.ver, who.code, who.why, true);
    if (who.exchange) return begin_exchange(c, f);
    if (who.late) return begin_check(c, f);
    accept(c, {std::string(who.user), who.is_checked, nullptr, who.role, who.with});
  }

  bool admits_without_login(const settings& s) const {
    return s.lets_anonymous_in(listener_->name, conn_->tls().has_verified_certificate());
  }

  // What the node cannot take, whoever the client is.
  mqtt::malformed check(const mqtt::connect& c) const {
    if (node_.draining.load())
      return {node_.in_force().leave_code(reason::server_unavailable),
              "the server is shutting down"};
    if (connections() > node_.limits().connections_max())
      return {reason::quota_exceeded, "connections_max is reached"};
    return check_connect(c, node_.in_force(), node_.guard.kept.is_short());
  }

  static std::string_view bytes_of(const mqtt::frame& f) {
    return {f.body.data() + f.body.size() - f.size, f.size};
  }
  // The CONNECT whose sender has proved who it is by other means than the packet alone.
  void accept_kept(std::string_view connect, const identity& who) {
    const auto whole = mqtt::next_frame(connect, ~0u);
    const auto decoded = mqtt::decode_connect(*std::get_if<mqtt::frame>(&whole));
    accept(*std::get_if<mqtt::connect>(&decoded), who);
  }
  void refuse_long(const partial_connect& c) {
    client_id_ = c.client_id;
    refuse(c.ver, reason::packet_too_large, "CONNECT is longer than limits.connect_bytes_max",
           c.ver == mqtt::version::v5);
  }
  void refuse_login(mqtt::version v, reason code, std::string_view why) {
    const uint64_t now_ms = conn_->reactor().now_ms();
    const uint64_t delay_ms = guard::failed_logins::of_this_node().add(
        conn_->peer(), node_.guard.policy_in_force().addresses.failures(), now_ms);
    if (delay_ms == 0) return refuse(v, code, why, true);
    late_ = {v, code, std::string(why)};
    conn_->pause_reading();
    due_ms_ = now_ms + delay_ms;
    wait();
  }

  // -- a login that takes long to check --

  // Pauses the connection for a job of the pool, which keeps `owner` alive.
  net::work_pool::connect_job await_pool(const std::atomic<handshake*>& owner) {
    const bool has_number = number_ != connect_order::unchecked;
    if (!has_number) number_ = node_.connects.begin(client_id_, *conn_);
    conn_->pause_reading();
    return {.has_begun = has_number || !conn_->tls().tls_version().empty(),
            .has_left = [&owner] { return owner == nullptr; },
            .client = client_id_.empty() ? 0 : stable_hash(client_id_)};
  }

  void begin_check(const mqtt::connect& c, const mqtt::frame& f,
                   const std::string& certified = {}) {
    const settings_ptr s = node_.shared_settings();
    check_ = std::make_shared<late_check>();
    check_->owner = this;
    check_->connect = bytes_of(f);
    check_->login = {std::string(c.client_id),
                     certified.empty() ? user_name_ : certified,
                     std::string(c.password.value_or("")),
                     conn_->peer(),
                     listener_->name,
                     admits_without_login(*s),
                     s->users,
                     s->roles,
                     s->product,
                     !certified.empty()};
    check_->login.external_prefix = s->external_prefix;
    check_on_worker(
        [](late_check& x) { return catalog::check(x.login, catalog::sources_of_this_node()); });
  }
  void check_on_worker(const std::function<catalog::verdict(late_check&)>& decide) {
    stage_ = metrics::wait_cause::password;
    node_.workers.run(
        conn_->reactor(),
        [x = check_, decide] {
          if (x->owner != nullptr) x->verdict = decide(*x);
        },
        [x = check_] {
          if (handshake* h = x->owner) h->end_check();
        },
        await_pool(check_->owner));
  }
  void end_check() {
    if (check_->verdict.ask_service || check_->verdict.ask_keys) return ask_service();
    if (check_->verdict.ends_previous_secret) return end_previous_secret();
    // Every external login passes here, also with fetched keys or a cached response of the service.
    const bool has_grants = node_.in_force().external_grants;
    if (has_grants && catalog::lacks_external_grants(check_->verdict) &&
        catalog::sources_of_this_node().items)
      return check_on_worker([&n = node_](late_check& x) {
        return catalog::admit_external_user(x.verdict, *catalog::sources_of_this_node().items,
                                            n.purge_former_user);
      });
    const auto x = std::exchange(check_, nullptr);
    const catalog::verdict& v = x->verdict;
    cause_ = has_grants ? catalog::cause_with_external_grants(x->login, v) : v.cause;
    disconnect_ms_ = v.disconnect_ms;
    const auto whole = mqtt::next_frame(x->connect, ~0u);
    const auto version = mqtt::connect_version(*std::get_if<mqtt::frame>(&whole));
    if (v.code == reason::bad_user_name_or_password) return refuse_login(version, v.code, v.why);
    if (v.code != reason::success) return refuse(version, v.code, v.why, true);
    static const auto no_tokens = std::make_shared<const access::tokens>();
    accept_kept(x->connect, {v.user, v.is_checked, nullptr, v.role,
                             v.is_elsewhere ? no_tokens : nullptr, v.in_catalog, v.found});
  }

  void ask_service() {
    const catalog::sources all = catalog::sources_of_this_node();
    const auto service = check_->verdict.ask_keys ? all.tokens : all.service;
    if (!service) return close();  // a reload has removed it
    stage_ = metrics::wait_cause::login_service;
    check_->login.has_left = [x = check_.get()] { return x->owner == nullptr; };
    service->ask(check_->login, [x = check_, home = &conn_->reactor()](catalog::verdict v) {
      home->post([x, v = std::move(v)]() mutable {
        x->verdict = std::move(v);
        if (handshake* h = x->owner) h->end_check();
      });
    });
  }

  void end_previous_secret() {
    check_->verdict.ends_previous_secret = false;
    node_.end_previous_secret(client_id_, check_->login.password,
                              [x = check_, home = &conn_->reactor()] {
                                home->post([x] {
                                  if (handshake* h = x->owner) h->end_check();
                                });
                              });
  }

  // -- AUTH (MQTT 5.0 section 4.12) --

  void begin_exchange(const mqtt::connect& c, const mqtt::frame& f) {
    exchange_ = std::make_shared<exchange>();
    exchange_->owner = this;
    exchange_->users = node_.in_force().users;
    exchange_->connect = bytes_of(f);
    exchange_->client_first = c.props.authentication_data.value_or("");
    node_.workers.run(
        conn_->reactor(),
        [x = exchange_] {
          if (x->owner == nullptr) return;
          x->challenge = x->scram.begin(
              x->client_first, crypto::to_base64(crypto::random_bytes(access::nonce_bytes)),
              [&](std::string_view name) { return x->users->verifier(name); });
        },
        [x = exchange_] {
          if (handshake* h = x->owner) h->send_challenge();
        },
        await_pool(exchange_->owner));
  }

  void send_challenge() {
    if (!exchange_->challenge)
      return refuse(mqtt::version::v5, reason::not_authorized, "authentication failed", true);
    mqtt::auth a;
    a.code = reason::continue_authentication;  // [MQTT-4.12.0-2]
    a.props.authentication_method = access::scram_method;
    a.props.authentication_data = *exchange_->challenge;
    mqtt::encode(a, mqtt::version::v5, conn_->out());
    conn_->reactor().count().packets_sent[mqtt::packet_type::auth].add();
    conn_->changed();
    conn_->start_reading();
  }

  size_t consume_auth(const mqtt::frame_result& result, size_t size) {
    if (std::get_if<mqtt::need_more>(&result)) return 0;
    if (const auto* m = std::get_if<mqtt::malformed>(&result)) {
      refuse(mqtt::version::v5, m->code, m->why, true);
      return size;
    }
    const auto& f = *std::get_if<mqtt::frame>(&result);
    conn_->reactor().count().packets_received[f.type].add();
    const size_t used = f.size;
    if (f.type == mqtt::packet_type::auth)
      on_auth(f);
    else  // [MQTT-3.1.2-30]; a DISCONNECT is not answered
      refuse(mqtt::version::v5, reason::protocol_error, "authentication expects AUTH",
             f.type != mqtt::packet_type::disconnect);
    return used;
  }

  void on_auth(const mqtt::frame& f) {
    auto result = mqtt::decode_auth(f, mqtt::version::v5);
    if (const auto* m = std::get_if<mqtt::malformed>(&result))
      return refuse(mqtt::version::v5, m->code, m->why, true);
    const mqtt::auth& a = *std::get_if<mqtt::auth>(&result);
    if (a.code != reason::continue_authentication ||  // [MQTT-4.12.0-3]
        a.props.authentication_method.value_or("") != access::scram_method)
      return refuse(mqtt::version::v5, reason::protocol_error,
                    "AUTH that does not continue the method of CONNECT", true);
    const auto answer = exchange_->scram.finish(a.props.authentication_data.value_or(""));
    if (!answer)  // [MQTT-4.12.0-4]
      return refuse_login(mqtt::version::v5, reason::not_authorized, "authentication failed");
    accept_kept(exchange_->connect, {exchange_->scram.user(), true, &*answer});
  }

  uint64_t connections() const {
    uint64_t n = 0;
    for (auto* r : node_.reactors) n += r->count().connections.value();
    return n;
  }

  void accept(const mqtt::connect& c, identity who) {
    if (who.is_checked && node_.held_users.has(who.user_name) && users_ &&
        users_->has(who.user_name))
      return refuse(c.ver, reason::server_unavailable, catalog::former_user_is_being_purged, true);
    who.needs_certificate = !who.is_checked && conn_->tls().has_verified_certificate();
    auto r = to_request(c, node_.in_force(), conn_->reactor().now_ms());
    r->listener = listener_;
    r->changes_seen = changes_seen_;
    if (users_ && who.is_checked && !who.role && !who.found.by_certificate)
      r->password_version = users_->version_of(who.user_name);
    if (who.proof) {
      r->enhanced = true;
      r->authentication_data = *who.proof;
    }
    const std::string why =
        admit(node_, std::move(who), certificate_, *r, conn_->reactor().count());
    if (!why.empty()) return refuse(c.ver, reason::not_authorized, why, true);
    if (r->role && r->role->is_confined())
      if (const catalog::store* items = catalog::sources_of_this_node().items)
        return check_client_id(r, *items);
    hand_over(std::move(r));
  }

  // A client of the product must not take the ID, and so the session, of a user in the catalog.
  void check_client_id(const std::shared_ptr<connect_request>& r, const catalog::store& items) {
    const bool has_tokens = r->with && !r->with->all().empty();
    const bool checks_credential = has_tokens && node_.in_force().reserves_credential_ids;
    check_ = std::make_shared<late_check>();
    check_->owner = this;
    node_.workers.run(
        conn_->reactor(),
        [x = check_, r, &items, checks_credential] {
          x->verdict = catalog::check_id_is_free(access::owner_of(r->client_id), items);
          if (checks_credential && x->verdict.code == reason::success)
            x->verdict = catalog::check_id_has_no_credential(r->client_id, items);
        },
        [x = check_, r] {
          handshake* h = x->owner;
          if (!h) return;
          if (x->verdict.code == reason::success) return h->hand_over(r);
          h->conn_->reactor().count().forbidden[access::act::connect].add();
          h->refuse(r->ver, x->verdict.code, x->verdict.why, true);
        },
        await_pool(check_->owner));
  }

  void hand_over(std::shared_ptr<connect_request> r) {
    if (const auto no = node_.guard.connected({r->client_id, r->user_name, conn_->peer()},
                                              conn_->reactor().now_ms()))
      return refuse(r->ver, no->code, no->why, true);
    r->disconnect_ms = disconnect_ms_;
    if (const auto end_ms = static_cast<uint64_t>(conn_->tls().certificate_end_ms());
        end_ms != 0 && (disconnect_ms_ == 0 || end_ms < disconnect_ms_))
      r->disconnect_ms = end_ms;
    if (certificate_) {
      r->certificate =
          catalog::certificates::of_this_node().admit(*certificate_, r->client_id, wall_clock_ms());
      if (const char* why = r->certificate->revoked)
        return refuse(r->ver, reason::not_authorized, why, true);
    }
    accepted_ = std::move(r);
    due_ms_ = conn_->reactor().now_ms() + older_input_wait_ms;
    send_to_registry();
  }
  void send_to_registry() {
    net::reactor& home = conn_->reactor();
    if (home.now_ms() < due_ms_ && node_.connects.has_older_input(client_id_, number_)) {
      if (number_ == connect_order::unchecked) number_ = node_.connects.begin(client_id_, *conn_);
      conn_->pause_reading();
      return home.timers().set(timer_, home.now_ms() + 1);
    }
    // What the client sent behind its CONNECT waits in the connection until the session begins.
    conn_->detach();
    const auto send = [this] {
      const auto& to = node_.registry_for(accepted_->client_id);
      caf::anon_send(to, open_session{std::move(conn_), std::move(accepted_)});
    };
    if (!node_.connects.accept(client_id_, number_, send)) return close();
    delete this;
  }

  void refuse(mqtt::version v, reason code, std::string_view why, bool answer) {
    if (node_.traces.any()) trace_refusal(*conn_, node_, client_id_, code, why);
    tell_refusal(*conn_, node_,
                 {v, client_id_, user_name_, listener_->name, packet_bytes_max_, cause_}, code, why,
                 answer);
    conn_->close(net::connection::ending::lingering);
    delete this;
  }

  net::connection_ptr conn_;
  node_context& node_;
  listener_ptr listener_;
  std::string client_id_, user_name_;  // of the CONNECT, for the log
  std::string_view cause_;             // as in catalog::verdict
  uint64_t disconnect_ms_ = 0;         // the same
  std::optional<net::peer_certificate> certificate_;
  std::shared_ptr<const access::user_table> users_;  // that the login is checked with
  uint64_t due_ms_ = 0;
  uint64_t changes_seen_ = 0;  // as in connect_request
  net::member_timer<&handshake::look_at_time> timer_{*this};
  std::shared_ptr<exchange> exchange_;
  std::shared_ptr<late_check> check_;
  metrics::wait_cause stage_ = metrics::wait_cause::password;  // of check_
  uint64_t number_ = connect_order::unchecked;
  std::shared_ptr<connect_request> accepted_;
  std::optional<late_refusal> late_;  // of a login that has failed
  uint32_t packet_bytes_max_ = ~0u;   // the client's
};

}  // namespace

void begin_handshake(net::connection_ptr c, node_context& d, listener_ptr l) {
  if (l->guard) c->count_in(l->guard->open());
  if (d.guard.peer_banned(c->peer())) {
    c->reactor().count().banned_peers.add();
    log::info("connection_banned", {{"address", c->peer()}});
    return c->close();
  }
  new handshake(std::move(c), d, std::move(l));
}

void drop_connect(net::connection_ptr c) {
  if (!c) return;
  net::reactor& home = c->reactor();
  home.post([c = std::move(c)] { c->close(); });
}

void refuse_connect(net::connection_ptr c, node_context& d, std::shared_ptr<connect_request> r,
                    guard::refusal no) {
  net::reactor& home = c->reactor();
  home.post([c = std::move(c), &d, r = std::move(r), no = std::move(no)] {
    tell_refusal(*c, d,
                 {r->ver, r->client_id, r->user_name, r->listener->name, r->packet_bytes_max},
                 no.code, no.why, true);
    c->close(net::connection::ending::lingering);
  });
}

}  // namespace dunlin
