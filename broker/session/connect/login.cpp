#include "broker/session/connect/login.hpp"

#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>

#include <algorithm>
#include <string>
#include <utility>

#include "base/json_limits.hpp"
#include "base/log.hpp"
#include "base/wall_clock.hpp"
#include "broker/access/catalog/revocations.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/session/client.hpp"
#include "broker/session/connect/login_check.hpp"

namespace dunlin {

namespace {

constexpr uint64_t notice_ms = 300'000;  // before a token ends, its client hears of it

// Whether the login has no item in the catalog, but one that is added later would apply to it.
bool awaits_catalog_item(const settings& s, const core::shared_text& text) {
  catalog::LoginRecord r;
  return !text.empty() && parse_record(text, r) &&
         (r.by_certificate() || (s.external_grants && r.login() == catalog::LoginRecord::EXTERNAL));
}

}  // namespace

login::login(session_base& s, client& c)
    : session_(s), client_(c), wall_ahead_ms_(wall_clock_ms() - s.home().now_ms()) {}

uint64_t login::wall_now_ms() const { return session_.home().now_ms() + wall_ahead_ms_; }

std::unique_ptr<login> login::of(session_base& s, client& c, const connect_request& r) {
  if (!r.role && !r.enhanced && r.record.empty() && r.disconnect_ms == 0 && r.password_version == 0)
    return nullptr;
  auto l = std::make_unique<login>(s, c);
  l->certificate_ = r.certificate;
  l->disconnect_ms_ = r.disconnect_ms;
  l->password_version_ = r.password_version;
  l->set_role(r.role);
  l->record_ = r.record;
  l->entry_ = r.entry;
  if (r.entry || awaits_catalog_item(s.node().in_force(), r.record))
    l->in_index_.emplace(r.user_name, r.client_id);
  if (r.with) l->tokens_ = std::make_unique<access::tokens>(*r.with);
  if (r.enhanced) l->authentication_.emplace(c, r.user_name);
  return l;
}

void login::follow_user() {
  if (!in_index_) in_index_.emplace(session_.user().user_name, session_.client_id());
}

bool login::has_former_password() const {
  const auto& users = session_.node().in_force().users;
  return password_version_ != 0 && users &&
         users->version_of(session_.user().user_name) != password_version_;
}

void login::set_role(access::role_ptr r) {
  rights_.reset();
  if (r) rights_.emplace(std::move(r), client_.checked_user());
}

bool login::may_subscribe(std::string_view filter) {
  if (!rights_) return true;
  const auto& roles = session_.node().in_force().roles;
  const bool is_closed = roles && roles->keeps_out(rights_->role(), filter);
  const auto answer = is_closed ? access::decision() : rights_->may_subscribe(filter);
  return answer.is_permitted() || passes(access::act::subscribe, filter, answer);
}

void login::check_deliveries() {
  if (rights_ && rights_->role().enforced()) session_.state().to_client.set_gate(this);
}

bool login::may_receive(const core::delivery& d) const {
  if (withheld_ && withheld_->holds(d)) return false;
  const mqtt::message& m = *d.msg;
  return m.is_relabeled() || may_receive(m.topic(), !node_context::p2p_target(m.topic()).empty());
}

bool login::may_receive(std::string_view topic, bool is_p2p) const {
  if (!rights_ || !rights_->role().enforced() || rights_->may_receive(topic, is_p2p)) return true;
  // The operator has made these subscriptions, so they need no permission.
  return std::ranges::any_of(session_.node().in_force().topics.auto_subscribe,
                             [&](const auto_subscription& a) {
                               std::string filter;
                               if (!a.filter.expand(session_.user(), {}, filter)) return false;
                               const auto shared = mqtt::parse_shared(filter);
                               return mqtt::matches(shared ? shared->filter : filter, topic);
                             });
}

bool login::binds_client_id() const {
  const bool allows_any_id = !rights_ || rights_->role().may_use_id({});
  if (!allows_any_id || (entry_ && !entry_->client_id().empty())) return true;
  catalog::LoginRecord record;
  return !record_.empty() && parse_record(record_, record) &&
         record.login() == catalog::LoginRecord::DEVICE_CREDENTIAL;
}

// Beyond the limits, the acknowledgement has the general reason string of its code.
void login::name_topic_of(const mqtt::publish& p) {
  constexpr size_t waiting_max = 64, topic_bytes_max = 1024;
  if (!refusals_) refusals_ = std::make_unique<core::refusal_texts>();
  if (refusals_->size() < waiting_max && p.topic.size() <= topic_bytes_max)
    (*refusals_)[p.packet_id] = "the client may not publish to " + std::string(p.topic);
}

// A few a minute, so that one client cannot displace the events of the others.
void login::note_denied(std::string_view what, std::string_view topic, const std::string& why) {
  constexpr uint32_t events_max = 5;
  constexpr uint64_t period_ms = 60'000;
  if (const uint64_t now = session_.home().now_ms();
      denials_ == 0 || now >= denials_since_ms_ + period_ms) {
    denials_since_ms_ = now;
    denials_ = 0;
  }
  if (denials_ == events_max) return;
  ++denials_;
  session_.node().events.add(session_.client_id(),
                             {wall_clock_ms(), operate::client_event::kind::denied, what,
                              core::shared_text(std::string(topic) + ": " + why)});
}

// The log has one line a minute for each client. An MQTT 3 client learns nothing of a refused
// message, so this line is what its owner has to go by.
bool login::passes(access::act what, std::string_view topic, const access::decision& answer) {
  const bool enforced = rights_->role().enforced() && !answer.is_tolerated;
  const char* event = enforced ? "forbidden" : "would_be_forbidden";
  const std::string why = explain(answer);
  note_p2p_denial(rights_->role(), answer);
  session_.home().count().forbidden[what].add();
  if (session_.trace())
    session_.trace()->note(event, to_string(what), std::string(topic) + ": " + why);
  if (enforced) note_denied(to_string(what), topic, why);
  constexpr uint64_t quiet_ms = 60'000;
  const uint64_t now = session_.home().now_ms();
  if (told_ms_ != 0 && now < told_ms_ + quiet_ms) {
    ++untold_;
    return !enforced;
  }
  told_ms_ = now;
  log::warn(event, {{"client_id", session_.client_id()},
                    {"user", session_.user().user_name},
                    {"role", rights_->role().name()},
                    {"act", to_string(what)},
                    {"topic", topic},
                    {"why", why},
                    {"more_before", std::exchange(untold_, 0)}});
  return !enforced;
}

// -- tokens ---------------------------------------------------------------------

bool login::take(const mqtt::publish& p) {
  if (!ends_connection()) return false;
  if (p.topic == "$SYS/enableOrderMsg") {  // the rule decides about the order
    if (p.payload.find("false") == std::string_view::npos &&
        session_.node().warns_of_order_request.exchange(false))
      log::warn("order_request_ignored",
                {{"client_id", session_.client_id()},
                 {"hint",
                  "$SYS/enableOrderMsg has no effect; set `order: device` on the outbound rule"}});
    return true;
  }
  if (!has_product_tokens() || p.topic != "$SYS/uploadToken") return false;
  google::protobuf::Struct json;
  if (exceeded_json_limit(p.payload, json_token_limits) ||
      !google::protobuf::util::JsonStringToMessage(std::string(p.payload), &json).ok())
    json.Clear();  // then the token is wrong
  auto& fields = *json.mutable_fields();
  const std::string type = fields["type"].string_value();
  const auto& product = session_.node().in_force().product;
  const auto secret = product ? product->secret_of(session_.user().user_name) : std::string_view();
  const auto fault = tokens_->add(type, fields["token"].string_value(), secret, wall_now_ms());
  wrong_token_ = fault != access::tokens::fine;
  if (wrong_token_)
    client_.tell("$SYS/tokenInvalidNotice", "{\"code\":" + std::to_string(fault) + "}");
  else
    set_role(product->confine(*tokens_->role()));
  return true;
}

bool login::tokens_hold() {
  if (!tokens_) return true;
  if (wrong_token_) return false;
  const uint64_t now = wall_now_ms();
  for (auto& t : tokens_->all()) {
    const std::string type = ",\"type\":\"" + t.type + "\"}";
    const bool has_ended = now >= t.end_ms();
    if (has_ended || catalog::revocations::of_this_node().has(t.what)) {
      const auto code = has_ended ? access::tokens::expired : access::tokens::revoked;
      client_.tell("$SYS/tokenInvalidNotice", "{\"code\":" + std::to_string(code) + type);
      return false;
    }
    if (!t.told && now + notice_ms >= t.end_ms()) {
      client_.tell("$SYS/tokenExpireNotice",
                   "{\"expireTime\":" + std::to_string(t.end_ms()) + type);
      t.told = true;
    }
  }
  return true;
}

uint64_t login::due_ms() const {
  uint64_t due = disconnect_ms_ == 0 ? never : disconnect_ms_;
  if (withheld_ && withheld_->until_ms() != INT64_MAX)
    due = std::min(due, static_cast<uint64_t>(withheld_->until_ms()));
  if (tokens_)
    for (const auto& t : tokens_->all())
      due = std::min(due, t.told ? t.end_ms() : t.end_ms() - notice_ms);
  return due == never ? never : due - wall_ahead_ms_;
}

}  // namespace dunlin
