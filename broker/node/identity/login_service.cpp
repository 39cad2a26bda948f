#include "broker/node/identity/login_service.hpp"

#include <google/protobuf/struct.pb.h>

#include <chrono>
#include <iterator>
#include <optional>
#include <utility>

#include "base/crypto.hpp"
#include "base/log.hpp"
#include "base/stable_hash.hpp"
#include "base/wall_clock.hpp"
#include "broker/access/catalog/emqx_acl.hpp"
#include "broker/access/catalog/emqx_reply.hpp"
#include "broker/access/catalog/simple_login_answer.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/node/identity/login_request.hpp"

namespace dunlin {

using catalog::service_reply;
using mqtt::reason;

namespace {

uint64_t now_ms() {
  using namespace std::chrono;
  return static_cast<uint64_t>(
      duration_cast<milliseconds>(steady_clock::now().time_since_epoch()).count());
}

catalog::User to_user(const catalog::LoginAnswer& a, const std::string& name) {
  catalog::User u;
  u.set_name(name);
  u.set_role(a.role());
  *u.mutable_topics() = a.topics();
  return u;
}

catalog::verdict to_verdict(const catalog::login_decision& d, const catalog::login& l) {
  if (!d.answer.allow())
    return {reason::bad_user_name_or_password,
            "the authentication service (access.http) denied the login"};
  const catalog::User u = to_user(d.answer, l.external_prefix + l.user_name);
  catalog::verdict v = d.has_acl ? let_in_with_acl(u, l) : let_external_user_in(u, l);
  v.disconnect_ms = d.expires_ms;
  return v;
}

service_reply read_admission(google::protobuf::Struct given) {
  // Unknown fields are ignored, except inside `topics`: a rule whose misspelled "deny" were
  // skipped would allow what it was meant to forbid.
  const auto& type = *catalog::LoginAnswer::descriptor();
  auto& fields = *given.mutable_fields();
  for (auto it = fields.begin(); it != fields.end();) {
    const bool known = type.FindFieldByName(it->first) || type.FindFieldByCamelcaseName(it->first);
    const bool is_null = it->second.has_null_value();  // means absent
    it = known && !is_null ? std::next(it) : fields.erase(it);
  }
  service_reply r;
  catalog::LoginAnswer& answer = r.decision.answer;
  if (api::from_json(api::to_json(given), answer))
    return {service_reply::invalid, {}, "role, topics or cacheS in the response is not valid"};
  if (fields.contains("topics") && answer.topics().empty() && answer.role().empty()) {
    *answer.add_topics() = catalog::rule_without_effect();
  }
  r.error = fault_of_rights(to_user(answer, {}));
  if (!r.error.empty()) r.kind = service_reply::invalid;
  return r;
}

// Status 401 or 403 refuses the client whatever the body is, and so does "allow": false whatever
// the status is. Only a response that says nothing about the client is an outage.
service_reply read_reply(int status, const std::string& body) {
  if (status == 200)
    if (auto simple = catalog::read_simple_login_answer(body))
      return {.decision = {std::move(*simple)}};
  google::protobuf::Struct given;
  std::optional<bool> allow;
  if (!api::from_json(body, given) && given.fields().contains("allow")) {
    const auto& value = given.fields().at("allow");
    if (value.has_bool_value()) allow = value.bool_value();
    if (value.string_value() == "true" || value.string_value() == "false")
      allow = value.string_value() == "true";
  }
  if (status == 401 || status == 403 || allow == false) return {};
  if (status != 200) return {service_reply::outage, {}, "status " + std::to_string(status)};
  if (!allow) return {service_reply::outage, {}, "the response is not a JSON object with allow"};
  return read_admission(std::move(given));
}

// EMQX also reads a form.
std::string json_of_response(const http_client::response& r) {
  if (!r.header_value("content-type").starts_with(form_type)) return r.body;
  return to_json_object(api::parse_form(r.body).value_or(api::form_fields()));
}

service_reply read_service_response(const proto::LoginService& options, const catalog::login& l,
                                    const http_client::response& r) {
  using http_client::failure;
  const bool is_complete = r.failed == failure::none;
  if (options.format() == proto::LoginService::DUNLIN) {
    if (is_complete || r.status == 401 || r.status == 403) return read_reply(r.status, r.body);
  } else if (is_complete || catalog::is_emqx_refusal(r.status)) {
    const std::string user = l.external_prefix + l.user_name;
    return catalog::read_emqx_reply(r.status, json_of_response(r),
                                    {{l.client_id, user}, options.superuser_role()},
                                    static_cast<uint64_t>(wall_clock_ms()));
  } else if (r.failed == failure::too_large && r.status == 200) {  // it may have a long acl
    return {service_reply::invalid, {}, r.error};
  }
  return {service_reply::outage, {}, r.error};
}

// Everything that the service is asked about, except the port, and the prefix, which an acl may
// contain. Only the password can contain NUL.
std::string cache_key(const catalog::login& l) {
  const std::string host(host_of_client(l.address));
  return l.listener + '\0' + host + '\0' + l.client_id + '\0' + l.external_prefix + '\0' +
         l.user_name + '\0' + l.password;
}

}  // namespace

login_service::login_service(proto::LoginService options, std::vector<http_client::header> headers)
    : options_(std::move(options)),
      secret_(crypto::random_bytes(32)),
      headers_(std::move(headers)),
      limit_({.least = 4,
              .most = options_.connections_max(),
              .added_ms = options_.timeout_ms() / 2.0}),
      client_({.ca_file = options_.ca(),
               .certificate_file = options_.certificate(),
               .key_file = options_.key(),
               .connections_max = options_.connections_max(),
               .waiting_max = waiting_max}) {}

login_service::~login_service() {
  {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
  }
  start_waiting();
}

void login_service::ask(const catalog::login& l, std::function<void(catalog::verdict)> done) {
  question q{crypto::hmac_sha256(secret_, cache_key(l)), l, std::move(done)};
  std::unique_lock lock(mutex_);
  const auto* known = remembered_.fresh(q.key, now_ms());
  if (known || waiting_.size() >= waiting_max || remembered_.is_paused(now_ms())) {
    catalog::verdict v = known ? to_verdict(*known, l) : without_service(q);
    lock.unlock();
    return q.done(std::move(v));
  }
  waiting_.push(std::move(q), now_ms(), l.client_id.empty() ? 0 : stable_hash(l.client_id));
  lock.unlock();
  start_waiting();
}

// Also responds to the logins that can wait no longer.
void login_service::start_waiting() {
  const auto has_left = [](const question& q) { return q.who.has_left && q.who.has_left(); };
  while (true) {
    std::unique_lock lock(mutex_);
    const uint64_t now = now_ms();
    gauge_.set(waiting_.size(), waiting_.stands(now), now);
    auto q = waiting_.pop_before(is_closed_ || remembered_.is_paused(now)
                                     ? now + 1
                                     : now - std::min<uint64_t>(now, options_.timeout_ms()));
    const bool is_late = q.has_value();
    if (!q && running_ < limit_.value()) q = waiting_.pop(now, has_left);
    if (!q) return;
    if (is_late || has_left(*q) || !remembered_.may_ask(now)) {
      catalog::verdict v = without_service(*q);
      lock.unlock();
      q->done(std::move(v));
      continue;
    }
    const size_t concurrency = ++running_;
    lock.unlock();
    send(std::move(*q), concurrency);
  }
}

void login_service::send(question q, size_t concurrency) {
  http_client::request r = login_request(options_, q.who);
  r.headers.insert(r.headers.end(), headers_.begin(), headers_.end());
  client_.send(std::move(r), [this, q = std::move(q), concurrency,
                              sent_ms = now_ms()](const http_client::response& reply) {
    q.done(answer(q, reply));
    note_response(concurrency, sent_ms, reply.failed);
    start_waiting();
  });
}

// Single requests vary too much, so the limit follows averages.
void login_service::note_response(size_t concurrency, uint64_t sent_ms,
                                  http_client::failure failed) {
  const std::lock_guard lock(mutex_);
  --running_;
  window& w = window_;
  if (sent_ms < w.began_ms) return;
  ++w.requests;
  w.concurrency += static_cast<double>(concurrency);
  w.delay_ms += static_cast<double>(now_ms() - sent_ms);
  if (failed == http_client::failure::timeout) ++w.timeouts;
  const size_t before = limit_.value();
  if (w.requests < static_cast<double>(before)) return;
  if (w.timeouts > w.requests / 2)
    limit_.record_timeouts();
  else
    limit_.record(w.concurrency / w.requests, w.delay_ms / w.requests);
  w = {.began_ms = limit_.value() == before ? w.began_ms : now_ms()};
}

bool login_service::fails() {
  const std::lock_guard lock(mutex_);
  return remembered_.fails();
}

// With the lock.
catalog::verdict login_service::without_service(const question& q) {
  const auto* known = remembered_.known(q.key, now_ms());
  if (known && (known->expires_ms == 0 || std::cmp_less(wall_clock_ms(), known->expires_ms)))
    return to_verdict(*known, q.who);
  return {reason::server_unavailable, "the authentication service (access.http) does not respond"};
}

catalog::verdict login_service::answer(const question& q, const http_client::response& reply) {
  using http_client::failure;
  if (reply.failed == failure::busy ||
      reply.failed == failure::closed) {  // not the service's fault
    const std::lock_guard lock(mutex_);
    return without_service(q);
  }
  const service_reply r = read_service_response(options_, q.who, reply);
  if (r.kind != service_reply::decided) {
    const std::string scheme = options_.url().substr(0, options_.url().find(':'));
    log::warn("login_service_failed",
              {{"url", scheme + "://" + http_client::host_of(options_.url()).value_or("")},
               {"why", r.error}});
  }
  const std::lock_guard lock(mutex_);
  if (r.kind == service_reply::decided) {
    remembered_.answered(q.key, r.decision, now_ms());
    return to_verdict(r.decision, q.who);
  }
  if (r.kind == service_reply::invalid) {
    remembered_.forget(q.key);  // the cached permissions are no longer what the service grants
    return {reason::server_unavailable,
            "the authentication service (access.http) returned invalid permissions"};
  }
  remembered_.failed(now_ms());
  return without_service(q);
}

}  // namespace dunlin
