#include "broker/node/login_service.hpp"

#include <google/protobuf/struct.pb.h>

#include <chrono>
#include <iterator>
#include <optional>
#include <utility>

#include "base/crypto.hpp"
#include "base/log.hpp"
#include "broker/api/http_client.hpp"
#include "broker/api/proto_json.hpp"

namespace dunlin {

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

catalog::verdict to_verdict(const catalog::LoginAnswer& a, const catalog::login& l) {
  if (a.allow()) return let_in(to_user(a, l.user_name), l);
  return {reason::bad_user_name_or_password, "the login service (access.http) refuses it"};
}

struct service_reply {
  enum kind_t : uint8_t {
    decision,  // `answer` admits or refuses the client
    invalid,   // admits the client, but with permissions that the node cannot apply
    outage,    // says nothing about the client
  };
  kind_t kind = decision;
  catalog::LoginAnswer answer = {};
  std::string error = {};  // never quotes the body, which may contain secrets
};

service_reply read_admission(google::protobuf::Struct given) {
  // Unknown fields are ignored, except inside `topics`: a rule whose misspelled "deny" were
  // skipped would allow what it was meant to forbid.
  const auto& type = *catalog::LoginAnswer::descriptor();
  auto& fields = *given.mutable_fields();
  for (auto it = fields.begin(); it != fields.end();) {
    const bool known = type.FindFieldByName(it->first) || type.FindFieldByCamelcaseName(it->first);
    it = known ? std::next(it) : fields.erase(it);
  }
  service_reply r;
  if (api::from_json(api::to_json(given), r.answer))
    return {service_reply::invalid, {}, "role, topics or cacheS in the response is not valid"};
  if (fields.contains("topics") && r.answer.topics().empty() && r.answer.role().empty()) {
    catalog::Right& nothing = *r.answer.add_topics();  // an empty list is not the role "default"
    nothing.set_filter("#");
    nothing.set_deny("all");
  }
  r.error = fault_of_rights(to_user(r.answer, {}));
  if (!r.error.empty()) r.kind = service_reply::invalid;
  return r;
}

// Status 401 or 403 refuses the client whatever the body is, and so does "allow": false whatever
// the status is. Only a response that says nothing about the client is an outage.
service_reply read_reply(int status, const std::string& body) {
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

std::string to_json(const catalog::login& l) {
  catalog::LoginQuestion q;
  q.set_client_id(l.client_id);
  q.set_user_name(l.user_name);
  q.set_password(api::clean(l.password));
  q.set_address(l.address);
  q.set_listener(l.listener);
  return api::to_json(q);
}

// "https://host:8443/login" is the place of the service, and a path there.
std::pair<std::string, std::string> split(const std::string& url) {
  const size_t begin = url.find("://");
  const size_t path = url.find('/', begin == std::string::npos ? 0 : begin + 3);
  return {url.substr(0, path), path == std::string::npos ? "/" : url.substr(path)};
}

}  // namespace

login_service::login_service(proto::LoginService options)
    : options_(std::move(options)), secret_(crypto::random_bytes(32)) {}

login_service::~login_service() {
  for (auto& t : threads_) t.request_stop();
  threads_.clear();
  for (const question& q : waiting_) q.done(without_service(q));
}

void login_service::ask(const catalog::login& l, std::function<void(catalog::verdict)> done) {
  const std::string who = l.client_id + '\0' + l.user_name + '\0' + l.password;
  question q{crypto::hmac_sha256(secret_, who), l, std::move(done), now_ms()};
  std::unique_lock lock(mutex_);
  std::optional<catalog::verdict> now;
  if (const auto* known = remembered_.fresh(q.key, now_ms()))
    now = to_verdict(*known, l);
  else if (waiting_.size() >= waiting_max || !remembered_.may_ask(now_ms()))
    now = without_service(q);
  if (now) {
    lock.unlock();
    return q.done(std::move(*now));
  }
  waiting_.push_back(std::move(q));
  if (idle_ < waiting_.size() && threads_.size() < connections_max)
    threads_.emplace_back([this](std::stop_token s) { work(std::move(s)); });
  lock.unlock();
  wake_.notify_one();
}

bool login_service::fails() {
  const std::lock_guard lock(mutex_);
  return remembered_.fails();
}

// With the lock.
catalog::verdict login_service::without_service(const question& q) {
  if (const auto* known = remembered_.known(q.key, now_ms())) return to_verdict(*known, q.who);
  return {reason::server_unavailable, "the login service (access.http) does not answer"};
}

void login_service::work(std::stop_token stopping) {
  std::unique_lock lock(mutex_);
  for (;;) {
    ++idle_;
    const bool any = wake_.wait(lock, stopping, [this] { return !waiting_.empty(); });
    --idle_;
    if (!any || stopping.stop_requested()) return;
    const question q = std::move(waiting_.front());
    waiting_.pop_front();
    // Its client may have given up, and a service that hangs would get all that have waited.
    std::optional<catalog::verdict> late;
    if (now_ms() - q.asked_ms >= options_.timeout_ms()) late = without_service(q);
    lock.unlock();
    q.done(late ? std::move(*late) : answer(q));
    lock.lock();
  }
}

catalog::verdict login_service::answer(const question& q) {
  const auto [place, path] = split(options_.url());
  const auto reply =
      api::call(place, "POST", path, to_json(q.who),
                std::chrono::milliseconds(options_.timeout_ms()), {}, {.ca = options_.ca()});
  const service_reply r =
      reply.ok() ? read_reply(reply->status, reply->body)
                 : service_reply{service_reply::outage, {}, std::string(reply.status().message())};
  if (r.kind != service_reply::decision)  // the hint is for commands
    log::warn("login_service_failed",
              {{"url", place}, {"why", r.error.substr(0, r.error.find(". Hint:"))}});
  const std::lock_guard lock(mutex_);
  if (r.kind == service_reply::decision) {
    remembered_.answered(q.key, r.answer, now_ms());
    return to_verdict(r.answer, q.who);
  }
  if (r.kind == service_reply::invalid) {
    remembered_.forget(q.key);  // the cached permissions are no longer what the service grants
    return {reason::server_unavailable,
            "the login service (access.http) returned invalid permissions"};
  }
  remembered_.failed(now_ms());
  return without_service(q);
}

}  // namespace dunlin
