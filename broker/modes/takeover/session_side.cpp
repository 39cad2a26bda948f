#include "broker/modes/takeover/session_side.hpp"

#include <utility>

namespace dunlin::moving {

using proto::Transfer;

namespace {

constexpr size_t page_bytes = 64 << 10;
// A long queue must not hold up the other clients of the two nodes.
constexpr size_t bytes_at_once = 1 << 20;
constexpr size_t merged_bytes_max = 64 << 20;  // of topic filters, which leave in one frame

uint32_t to_bits(const mqtt::subscription_options& o) {
  return o.qos | uint32_t{o.no_local} << 2 | uint32_t{o.retain_as_published} << 3 |
         uint32_t{o.retain_handling} << 4;
}
mqtt::subscription_options from_bits(uint32_t b) {
  return {.qos = static_cast<uint8_t>(b & 3),
          .no_local = (b & 4) != 0,
          .retain_as_published = (b & 8) != 0,
          .retain_handling = static_cast<uint8_t>(b >> 4 & 3)};
}

Transfer with_subscriptions(core::session_reader& from, size_t bytes_max) {
  Transfer t;
  for (const auto& [filter, subscription] : from.subscriptions(bytes_max)) {
    auto& s = *t.add_subscription();
    s.set_filter(std::string(filter.view()));
    s.set_options(to_bits(subscription.options));
    s.set_id(subscription.id);
  }
  return t;
}

}  // namespace

core::copied_subscriptions subscriptions_of(const Transfer& t) {
  core::copied_subscriptions all;
  for (const auto& i : t.subscription())
    all.push_back({core::filter_ptr(i.filter()), {from_bits(i.options()), i.id()}});
  return all;
}

step subscriptions_for_later_session(std::string_view client_id, core::session_reader s) {
  Transfer t = with_subscriptions(s, merged_bytes_max);
  t.set_merge(true);
  t.set_more(true);
  t.set_epoch(s.epoch());
  t.set_user_name(std::string(s.user_name()));
  return make_step(client_id, Transfer::STATE, std::move(t));
}

void session_side::send(Transfer::Step s, Transfer t, std::string bytes, uint64_t n) {
  if (s == Transfer::STATE) t.set_user_name(std::string(out_->user_name()));
  if (gives_way_) {
    t.set_merge(true);
    t.set_epoch(out_->epoch());
  }
  effects_.send(make_step(client_id_, s, std::move(t), std::move(bytes)), n);
}

void session_side::ask_other() {
  answers_due_ = 1;
  effects_.ask_other();
}

uint32_t session_side::awaited() const {
  if (at_ == state::leaving) return left_shards;
  return at_ == state::joining ? joined_shards : taken;
}

void session_side::answered(uint32_t q) {
  if (q != awaited() || answers_due_ == 0 || --answers_due_ > 0) return;
  if (at_ == state::offering) return send_subscriptions();
  if (at_ != state::joining) return;
  at_ = state::receiving;
  send(Transfer::RELEASE, {});
}

// -- the session goes ---------------------------------------------------------

void session_side::offer(core::session_reader s) {
  at_ = state::offering;
  gives_way_ = late_ = false;
  answers_due_ = 0;
  out_.emplace(std::move(s));
  send_subscriptions();
}

void session_side::send_subscriptions() {
  for (size_t bytes = 0; bytes < bytes_at_once; bytes += page_bytes) {
    Transfer t = with_subscriptions(*out_, page_bytes);
    t.set_expiry_s(out_->expiry_s());
    t.set_epoch(out_->epoch());
    t.set_user_name(std::string(out_->user_name()));
    const bool more = out_->has_subscriptions();
    if (more) t.set_more(true);
    send(Transfer::OFFER, std::move(t));
    if (!more) return;
  }
  ask_other();
}

bool session_side::join_later_session(core::session_reader s) {
  gives_way_ = true;
  late_ = false;
  out_.emplace(std::move(s));
  send(Transfer::STATE, with_subscriptions(*out_, merged_bytes_max));
  leave();
  return !out_->has_subscriptions();
}

void session_side::leave() {
  at_ = state::leaving;
  answers_due_ = effects_.leave_shards();
}

void session_side::end() {
  at_ = state::ending;
  gives_way_ = late_ = false;
  answers_due_ = 0;
}

void session_side::go_on(uint32_t unanswered, uint64_t now_ms) {
  if (answers_due_ > 0) return;
  if (at_ == state::ending && (late_ || unanswered == 0)) {
    at_ = state::gone;
    Transfer t;
    t.set_clean_start(true);
    return send(Transfer::GONE, std::move(t));
  }
  if (at_ == state::leaving && (late_ || unanswered == 0)) {
    at_ = state::sending;
    if (gives_way_) effects_.return_shared();  // the later session may have no such subscription
  }
  if (at_ == state::sending) send_messages(now_ms);
}

void session_side::send_messages(uint64_t now_ms) {
  for (size_t bytes = 0; out_->has_messages();) {
    if (bytes >= bytes_at_once) return ask_other();
    uint64_t n = 0;
    std::string page = out_->messages(page_bytes, now_ms, n);
    bytes += page.size();
    send(Transfer::STATE, {}, std::move(page), n);
  }
  const core::session_copy head = out_->head(now_ms);
  Transfer end;
  end.set_offline_s(static_cast<uint32_t>(head.offline_ms / 1000));
  end.set_first_sequence(head.first_sequence);
  if (head.out_of_step) end.set_out_of_step(true);
  for (uint16_t id : head.qos2) end.add_qos2(id);
  send(Transfer::END, std::move(end));
  at_ = state::gone;
}

// -- the session comes --------------------------------------------------------

bool session_side::on(const step& s, uint64_t now_ms) {
  const Transfer& t = *s.what;
  if (t.step() == Transfer::RELEASE && at_ == state::offering) leave();
  if (t.step() == Transfer::GONE && leaves()) at_ = state::here;
  if (t.step() == Transfer::OFFER) {
    if (!comes()) in_ = {};
    at_ = state::joining;
    auto more = subscriptions_of(t);
    in_.subscriptions.insert(in_.subscriptions.end(), more.begin(), more.end());
    in_.expiry_s = t.expiry_s();
    in_.epoch = t.epoch();
    in_.user_name = t.user_name();
    // One more answer comes from the registry, when every node knows where the client is.
    if (!t.more()) answers_due_ = 1 + effects_.begin_with(in_);
  }
  if (!comes()) return true;
  if (t.step() == Transfer::STATE) return take_messages(s.messages, now_ms);
  if (t.step() == Transfer::GONE) {  // if the other node still has messages, it sends them later
    in_.out_of_step = true;
    go_on_alone();
  }
  if (t.step() == Transfer::END) {
    in_.offline_ms = t.offline_s() * 1000ull;
    in_.first_sequence = t.first_sequence();
    in_.qos2.assign(t.qos2().begin(), t.qos2().end());
    in_.out_of_step = t.out_of_step();
    go_on_alone();
  }
  return true;
}

bool session_side::take_messages(std::string_view bytes, uint64_t now_ms) {
  for (core::copied c; !bytes.empty(); in_.messages.push_back(std::move(c))) {
    if (!core::take_copied(bytes, now_ms, c)) return false;
    if (c.d.msg) known_.add(*c.d.msg);
  }
  return true;
}

void session_side::go_on_alone() {
  at_ = state::here;
  effects_.begin_with(in_);
}

uint32_t session_side::drop_known(std::vector<core::delivery>& all) {
  // A message of a shared subscription takes one way only. If it comes again, it was given back.
  const auto twice = std::erase_if(all, [this](const core::delivery& d) {
    return !d.share && !d.exempt && known_.contains(*d.msg);
  });
  if (remembers_)
    for (const core::delivery& d : all) known_.add(*d.msg);
  return static_cast<uint32_t>(twice);
}

}  // namespace dunlin::moving
