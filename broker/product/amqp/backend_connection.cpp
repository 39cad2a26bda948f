#include "broker/product/amqp/backend_connection.hpp"

#include <algorithm>
#include <utility>

#include "base/log.hpp"
#include "base/stable_hash.hpp"
#include "base/wall_clock.hpp"
#include "broker/access/catalog/accounts.hpp"
#include "broker/guard/failed_logins.hpp"
#include "broker/operate/metrics/amqp_dead_letters.hpp"
#include "broker/product/amqp/messages.hpp"
#include "rules/mapping.hpp"
#include "runtime/spawn_function.hpp"

namespace dunlin::amqp {
namespace {

constexpr size_t unanswered_max = 1000;  // over: the client is read again later
constexpr uint64_t look_every_ms = 500;
constexpr std::chrono::seconds inject_timeout{30};

constexpr fault wrong_login{code::access_refused,
                            "the key is unknown or the signature is wrong (product.keys), or the "
                            "instance ID is not product.instance"};

std::string rule_for(const event::consume& c) {
  if (c.queue != status_queue)
    return "{id: " + c.queue + ", type: outbound, topic: " + c.queue + ", queue: " + c.queue + "}";
  if (c.group.empty()) return R"({id: status, type: status, clients: ["*"], queue: status})";
  return "{id: " + c.group + ", type: status, group: " + c.group + ", queue: " + c.group + "}";
}

}  // namespace

connection::connection(server& s, net::connection_ptr c, listener_ptr l)
    : server_(s),
      conn_(std::move(c)),
      listener_(std::move(l)),
      protocol_(s.node_.limits().packet_bytes_max()),
      heard_ms_(conn_->reactor().now_ms()) {}

void connection::begin() {
  auto& r = conn_->reactor();
  r.own(shared_from_this());
  server_.open_[r.index()].insert(this);
  due_ms_ = r.now_ms() + server_.node_.limits().connect_timeout_ms();
  r.timers().set(timer_, r.now_ms() + look_every_ms);
  conn_->set_consumer(this);
  conn_->start_reading();
}

size_t connection::consume(std::string_view bytes) {
  const auto self = shared_from_this();  // an event may end this connection
  heard_ms_ = conn_->reactor().now_ms();
  std::vector<any_event> events;
  const size_t used = protocol_.consume(bytes, conn_->out(), events);
  for (auto& e : events) {
    if (over_) break;
    std::visit([this](auto& x) { on(x); }, e);
  }
  if (!accepted_.empty()) accept(std::exchange(accepted_, {}));
  if (over_) return bytes.size();
  send_published();
  fetch();
  conn_->changed();
  return used;
}

// -- login --

void connection::on(event::log_in& l) {
  login_.sent = std::move(l);
  check_login();
}

void connection::check_login() {
  node_context& n = server_.node_;
  if (!login_.sent.custom) return on_checked(amqp::log_in(login_.sent, n.in_force()));
  if (std::exchange(login_.is_at_worker, true)) return;
  const auto who = std::make_shared<std::optional<backend>>();
  std::optional<net::work_pool::connect_job> of;
  if (!who_) of = {.has_left = [weak = weak_from_this()] { return weak.expired(); }};
  n.workers.run(
      conn_->reactor(),
      [who, sent = login_.sent, s = n.shared_settings(), weak = weak_from_this()] {
        if (weak.expired()) return;
        *who = amqp::log_in(sent, *s, catalog::sources_of_this_node().items);
      },
      [who, weak = weak_from_this()] {
        if (const auto self = weak.lock(); self && !self->over_) self->on_checked(std::move(*who));
      },
      std::move(of));
}

void connection::on_checked(std::optional<backend> who) {
  login_.is_at_worker = false;
  if (!std::exchange(who_, std::move(who))) return answer_login();
  if (who_ && !server_.node_.guard.banned({{}, who_->name, conn_->peer()}) &&
      std::ranges::all_of(login_.queues, [this](const auto& q) { return may_consume(q); }))
    return;
  constexpr fault lost{code::access_refused,
                       "the key or user was removed or banned, or has lost a permission"};
  log::warn("amqp_refused", {{"address", conn_->peer()}, {"why", lost.why}});
  end(lost);
}

bool connection::may_consume(const std::string& queue) const {
  if (!who_) return false;
  return queue == status_queue ? !who_->is_user || who_->may_read("#")
                               : who_->may_read(queue + "/#");
}

void connection::answer_login() {
  const node_context& n = server_.node_;
  auto& r = conn_->reactor();
  const std::string name = who_ ? who_->name : std::string();
  if (const auto no =
          server_.node_.guard.admit(listener_->guard, {{}, name, conn_->peer()}, r.now_ms())) {
    log::warn("amqp_refused", {{"user", name}, {"address", conn_->peer()}, {"why", no->why}});
    return end({code::access_refused, no->why});
  }
  if (!who_) {
    const auto delay_ms = guard::failed_logins::of_this_node().add(
        conn_->peer(), n.guard.policy_in_force().addresses.failures(), r.now_ms());
    log::warn("amqp_refused", {{"address", conn_->peer()}, {"why", wrong_login.why}});
    if (delay_ms == 0) return end(wrong_login);
    login_.is_refused = true;
    due_ms_ = r.now_ms() + delay_ms;
    return conn_->pause_reading();
  }
  log::info("amqp_login", {{"user", name}, {"address", conn_->peer()}});
  due_ms_ = r.now_ms() + uint64_t{500} * protocol::heartbeat_s;  // for the rest of the login
  beat_ms_ = r.now_ms();
  protocol_.logged_in(conn_->out());
  conn_->changed();
}

// -- messages to devices --

// The SDK shows no reason. The log limits lines that repeat.
static void tell_refusal(std::string_view topic, const char* why) {
  log::warn("amqp_message_refused", {{"topic", topic}, {"why", why}});
}

void connection::on(event::publish& p) {
  if (!who_->may_publish(p.topic)) {
    tell_refusal(p.topic, "it may not publish to this topic (product.topics, or the user's ACL)");
    return protocol_.confirm(conn_->out(), p, false);
  }
  published_.push_back({p.channel, p.number, p.topic, {}, {}, p.opening});
  to_devices_.messages.push_back(to_inbound(std::move(p)));
}

void connection::send_published() {
  if (published_.empty()) return;
  to_devices_.source = stable_hash(conn_->peer());
  unanswered_ += published_.size();
  if (unanswered_ > unanswered_max) conn_->pause_reading();
  auto answer = [self = shared_from_this(), &r = conn_->reactor(),
                 all = std::exchange(published_, {})](const rules::injected& i) {
    r.post([self, all, i] { self->on_injected(all, i); });
  };
  spawn_function(server_.system_, [to = server_.ingress_, what = std::exchange(to_devices_, {}),
                                   answer = std::move(answer)](function_actor* self) mutable {
    self->request(to, inject_timeout, std::move(what)).then(answer, [answer](const caf::error&) {
      answer({});
    });
  });
}

// A message that nobody subscribes to has been sent all the same.
void connection::on_injected(const std::vector<event::publish>& all,
                             const rules::injected& answer) {
  if (over_) return;
  for (size_t i = 0; i < all.size(); ++i) {
    const bool taken = i < answer.results.size() &&
                       answer.results[i] != rules::injection::refused &&
                       answer.results[i] != rules::injection::invalid;
    if (!taken)
      tell_refusal(all[i].topic,
                   "the topic is not valid, a limit is exceeded, a receiver is blocked, or the "
                   "disk is full");
    protocol_.confirm(conn_->out(), all[i], taken);
  }
  const bool paused = unanswered_ > unanswered_max;
  unanswered_ -= all.size();
  conn_->changed();
  if (paused && unanswered_ <= unanswered_max) conn_->start_reading();
}

// -- messages to the backend --

void connection::on(event::consume& c) {
  if (!protocol_.is_open(c.channel, c.opening)) return;  // closed later in the same read
  const auto refuse = [&](uint16_t code, const std::string& why) {
    log::warn("amqp_refused", {{"address", conn_->peer()}, {"why", why}});
    protocol_.close_channel(conn_->out(), c.channel, {code, why});
    channels_.erase(c.channel);
  };
  if (!may_consume(c.queue))
    return refuse(code::access_refused, "this key or user may not read " + c.queue);
  if (c.queue.find('/') != std::string::npos)
    return refuse(code::not_found, "subscribe to the parent topic, which has no slash");
  if (!server_.sources_.find(c.queue, c.group))
    return refuse(code::not_found,
                  "no rule has a dedicated queue for this subscription: add " + rule_for(c));
  login_.queues.insert(c.queue);
  protocol_.consuming(conn_->out(), c.channel, c.tag);
  channels_.try_emplace(c.channel, *this, c.channel).first->second.consume(c);
}

void connection::on(event::cancel& c) {
  if (const auto at = channels_.find(c.channel); at != channels_.end()) at->second.cancel(c.tag);
}

void connection::on(event::qos& q) {
  channels_.try_emplace(q.channel, *this, q.channel).first->second.set_prefetch(q);
}

void connection::on(event::settle& s) {
  if (const auto at = channels_.find(s.channel); at != channels_.end()) at->second.settle(s);
}

void connection::fetch() {
  for (auto& [number, c] : channels_) c.fetch();
}

connection::channel::~channel() {
  if (how_to_return() == give_back) count_returns();
  for (auto& [tag, c] : consumers_) c.reads->end();
  for (auto& [number, u] : unsettled_) u.held->end(how_to_return());
  for (unsent& m : unsent_) m.held->end(how_to_return());
}

// Messages behind the one that crashes a program return as often, so the log names the first.
void connection::channel::count_returns() const {
  const uint64_t now_ms = connection_.conn_->reactor().now_ms();
  bool is_logged = false;
  for (const auto& [number, u] : unsettled_) {
    const delivered& d = u.held->delivery();
    const uint32_t returns = connection_.server_.returns_.add(d.from->topic, d.message, now_ms);
    if (returns < return_counts::reported_from) continue;
    metrics::count_amqp_repeated_return();
    if (std::exchange(is_logged, true)) continue;
    log::warn("amqp_message_keeps_returning",
              {{"queue", d.from->topic},
               {"message_id", d.message.message_id},
               {"born_ms", d.message.born_ms},
               {"returns", returns},
               {"hint", "fix the program, or set product.amqp_count_disconnects: true"}});
  }
}

settler connection::channel::how_to_return() const {
  return connection_.server_.node_.in_force().counts_amqp_disconnects ? give_back_as_failed
                                                                      : give_back;
}

size_t connection::channel::room() const {
  const auto& limits = connection_.server_.node_.limits();
  if (connection_.conn_->unsent() > limits.output_high_bytes()) {
    connection_.conn_->notify_when_drained(limits.output_low_bytes());
    return 0;
  }
  return unsent_.empty() ? prefetch_count_ - std::min(prefetch_count_, unsettled_.size()) : 0;
}

void connection::channel::set_prefetch(const event::qos& q) {
  prefetch_count_ =
      q.prefetch_count == 0 ? unsettled_max : std::min<size_t>(q.prefetch_count, unsettled_max);
  prefetch_bytes_ = q.prefetch_bytes;
}

// A message that is larger than the limit is sent alone.
bool connection::channel::may_send(size_t bytes) const {
  return unsettled_.empty() ||
         (unsettled_.size() < prefetch_count_ &&
          (prefetch_bytes_ == 0 || unsettled_bytes_ + bytes <= prefetch_bytes_));
}

void connection::channel::send(unsent& m) {
  connection_.protocol_.deliver(connection_.conn_->out(), number_, m.tag, ++last_, m.props, m.body);
  connection_.conn_->changed();
  if (!m.held) return;
  unsettled_.emplace_hint(unsettled_.end(), last_, unsettled{std::move(m.held), m.body.size()});
  unsettled_bytes_ += m.body.size();
}

void connection::channel::renew_leases(uint64_t now_ms, const lease::poster& post) {
  for (auto& [number, u] : unsettled_) u.held->renew_if_due(now_ms, post);
  for (unsent& m : unsent_) m.held->renew_if_due(now_ms, post);
}

void connection::channel::consume(const event::consume& c) {
  auto reads = std::make_shared<amqp::consumer>(
      connection_.conn_->reactor(), connection_.server_.sources_, c.queue, c.group, *this);
  if (const auto former = consumers_.find(c.tag); former != consumers_.end())
    former->second.reads->end();
  consumers_[c.tag] = {std::move(reads), c.no_ack};
}

void connection::channel::cancel(const std::string& tag) {
  const auto at = consumers_.find(tag);
  if (at == consumers_.end()) return;
  at->second.reads->end();
  consumers_.erase(at);
  for (unsent& m : unsent_)
    if (m.tag == tag) m.held->end(how_to_return());
  std::erase_if(unsent_, [&](const unsent& m) { return m.tag == tag; });
}

void connection::channel::fetch() {
  for (; !unsent_.empty() && may_send(unsent_.front().body.size()); unsent_.pop_front())
    send(unsent_.front());
  for (auto& [tag, c] : consumers_) c.reads->fetch();
}

void connection::channel::deliver(amqp::consumer& c, const source_ptr& from,
                                  rules::queue_message m) {
  if (rules::expired(m, wall_clock_ms())) return accept({{from, std::move(m)}});
  const auto at =
      std::ranges::find_if(consumers_, [&](const auto& x) { return x.second.reads.get() == &c; });
  unsent out{at->first, to_properties(m), {}, nullptr};
  out.body.swap(m.body);
  m.properties = {};
  if (at->second.no_ack) {
    send(out);
    return accept({{from, std::move(m)}});
  }
  out.held =
      std::make_shared<lease>(delivered{from, std::move(m)}, connection_.conn_->reactor().now_ms());
  if (unsent_.empty() && may_send(out.body.size()))
    send(out);
  else
    unsent_.push_back(std::move(out));
}

void connection::channel::fail(amqp::consumer&, fault why) {
  connection_.protocol_.close_channel(connection_.conn_->out(), number_, why);
  connection_.conn_->changed();
  for (auto& [tag, c] : consumers_) c.reads->end();
  for (unsent& m : std::exchange(unsent_, {})) m.held->end(how_to_return());
}

void connection::channel::settle(const event::settle& s) {
  auto from = s.multiple ? unsettled_.begin() : unsettled_.find(s.number);
  const auto to = unsettled_.upper_bound(s.multiple && s.number == 0 ? last_ : s.number);
  while (from != unsettled_.end() && from != to) {
    lease& held = *from->second.held;
    if (!s.accepted)
      held.end(reject);
    else if (held.is_renewing())
      held.end([](delivered d) { accept({std::move(d)}); });
    else
      connection_.accepted_.push_back(held.take());
    unsettled_bytes_ -= from->second.bytes;
    from = unsettled_.erase(from);
  }
}

// -- the end --

void connection::look_at_time() {
  const auto self = shared_from_this();  // the check may end this connection
  if (who_) check_login();
  if (over_) return;
  auto& r = conn_->reactor();
  const uint64_t now_ms = r.now_ms();
  if (server_.node_.draining) return end(shutting_down);
  r.timers().set(timer_, now_ms + look_every_ms);
  if (protocol_.open()) {
    const lease::poster post = [&r](std::function<void()> f) { r.post(std::move(f)); };
    for (auto& [number, c] : channels_) c.renew_leases(now_ms, post);
    return exchange_heartbeats(now_ms);
  }
  if (now_ms < due_ms_) return;
  if (login_.is_refused) return end(wrong_login);
  r.count().connect_timeouts.add();
  close();
}

void connection::exchange_heartbeats(uint64_t now_ms) {
  const uint64_t interval_ms = uint64_t{1000} * protocol_.heartbeat();
  if (interval_ms == 0) return;
  if (unanswered_ > unanswered_max) heard_ms_ = now_ms;  // the node is not reading the client
  if (now_ms - heard_ms_ > 2 * interval_ms) {
    log::info("amqp_silent", {{"address", conn_->peer()}});
    return close();
  }
  if (now_ms - beat_ms_ < interval_ms / 2) return;
  beat_ms_ = now_ms;
  protocol::heartbeat(conn_->out());
  conn_->changed();
}

void connection::end(fault why) {
  protocol_.close(conn_->out(), why);
  close();
}

void connection::close() {
  if (over_) return;
  conn_->close(net::connection::ending::lingering);
  finish();
}

void connection::finish() {
  const auto self = shared_from_this();
  over_ = true;
  timer_.cancel();
  channels_.clear();
  auto& r = conn_->reactor();
  server_.open_[r.index()].erase(this);
  r.disown(self);
}

}  // namespace dunlin::amqp
