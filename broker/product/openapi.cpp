#include "broker/product/openapi.hpp"

#include <algorithm>
#include <deque>
#include <mutex>

#include "base/log.hpp"
#include "broker/api/catalog_provider.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/config/tree.hpp"
#include "broker/product/nonces.hpp"
#include "proto/api.pb.h"

namespace dunlin::product {
namespace {

constexpr const char* known_version = "2020-04-20";

// A parameter that is almost one that may be left out: the call would do something else than meant.
// Others that the node does not know may be those of a newer SDK.
std::optional<fault> find_misspelt(const action& a, const parameters& given) {
  for (const auto& [name, value] : given) {
    const std::string stem = name.substr(0, name.find('.'));
    if (std::ranges::any_of(a.needs, [&](const char* needed) { return name == needed; })) continue;
    const auto meant = configuration::nearest(stem, a.may_have);
    if (!meant.empty() && meant != stem)
      return fault{400, "ParameterCheckFailed",
                   std::string(a.name)
                       .append(" has no parameter ")
                       .append(stem)
                       .append(". Hint: did you mean ")
                       .append(meant)
                       .append("?")};
  }
  return {};
}

bool is_send_message(const api::request& r) {
  const auto c = read_call(r);
  return c && c->action == "SendMessage";
}

// Runs calls one after the other. Each has its connection, so http.connections_max limits them.
class turns {
 public:
  struct pass_on {
    void operator()(turns* all) const { all->end(); }
  };
  using turn = std::unique_ptr<turns, pass_on>;  // the next call begins when it is destroyed

  task<turn> wait() {
    co_await api::callback<>([this](auto& done) { begin(done); });
    co_return turn(this);
  }

 private:
  void begin(std::function<void()> call) {
    std::unique_lock lock(mutex_);
    waiting_.push_back(std::move(call));
    run_next(lock);
  }
  void end() {
    std::unique_lock lock(mutex_);
    is_taken_ = false;
    run_next(lock);
  }
  // A loop, since many calls that answer at once would else fill the stack.
  void run_next(std::unique_lock<std::mutex>& lock) {
    if (std::exchange(is_in_loop_, true)) return;
    while (!is_taken_ && !waiting_.empty()) {
      const auto call = std::move(waiting_.front());
      waiting_.pop_front();
      is_taken_ = true;
      lock.unlock();
      call();
      lock.lock();
    }
    is_in_loop_ = false;
  }

  std::mutex mutex_;
  std::deque<std::function<void()>> waiting_;
  bool is_taken_ = false, is_in_loop_ = false;
};

class front {
 public:
  front(api::provider& p, const api::router& routes) : node_(p), routes_(routes) {}

  // Not a coroutine, so that the request is freed before the action waits.
  task<api::response> answer(const api::request& r) {
    const std::string id = node_.new_message_id();
    auto c = read_call(r);
    if (!c)
      return api::respond_with(
          to_response({400, "ParameterCheckFailed",
                       "a % is not followed by two hex digits, or there are more than " +
                           std::to_string(api::form_fields_max) + " parameters"},
                      id));
    const auto keys = node_.catalog->product();
    if (const auto wrong = find_fault(*c, r, keys.get())) {
      log::warn("openapi_refused", {{"address", r.by.address},
                                    {"key", c->key},
                                    {"action", c->action},
                                    {"code", wrong->code}});
      auto refused = to_response(*wrong, id);
      if (wrong->code == throttling) {
        const std::lock_guard lock(mutex_);
        refused.headers.emplace_back("x-acs-retry-after",
                                     std::to_string(seen_.wait_ms(node_.now_ms())));
      }
      return api::respond_with(std::move(refused));
    }
    return run({*std::move(c), node_, routes_, keys, id, r.by.address, r.early_response});
  }

 private:
  static constexpr const char* throttling = "Throttling";

  task<api::response> run(exchange x) {
    const action& a = *find_action(x.given.action);
    turns::turn turn;
    if (a.takes_turns) turn = co_await turns_.wait();
    co_return co_await run_action(a, x);
  }

  static const action* find_action(const std::string& name) {
    const auto it =
        std::ranges::find_if(actions(), [&](const action& a) { return name == a.name; });
    return it == actions().end() ? nullptr : &*it;
  }

  // The signature comes first: a stranger learns nothing else.
  std::optional<fault> find_fault(const call& c, const api::request& r,
                                  const access::product_keys* keys) {
    const int64_t now_ms = node_.now_ms();
    const std::string secret(keys ? keys->secret_of(c.key) : std::string_view());
    if (auto wrong = check(c, r, secret, now_ms)) return wrong;
    if (auto wrong = take_nonce(c, now_ms)) return wrong;
    if (c.version != known_version)
      return fault{400, "InvalidVersion",
                   "the version is \"" + c.version + "\", and this is " + known_version};
    const action* a = find_action(c.action);
    if (a == nullptr)
      return fault{404, "InvalidAction.NotFound", "there is no action \"" + c.action + '"'};
    for (const char* name : a->needs)
      if (!c.has(name))
        return fault{400, "ParameterCheckFailed",
                     "the parameter " + std::string(name) + " is missing or empty"};
    for (const parameters* given : {&c.query, &c.form})
      if (auto wrong = find_misspelt(*a, *given)) return wrong;
    const std::string instance(c.has("InstanceId") ? c["InstanceId"] : c["MqttInstanceId"]);
    const std::string own = node_.configuration()->values.product().instance();
    if (!instance.empty() && !own.empty() && instance != own)
      return fault{400, "InstancePermissionCheckFailed",
                   "this is the instance \"" + own + "\" (product.instance)"};
    return {};
  }

  std::optional<fault> take_nonce(const call& c, int64_t now_ms) {
    const std::lock_guard lock(mutex_);
    switch (seen_.take(c.key, c.nonce, now_ms)) {
      case nonces::used:
        return fault{400, "SignatureNonceUsed", "the nonce has already been used"};
      case nonces::full:
        return fault{429, throttling, "too many requests in the last 30 minutes"};
      case nonces::fresh:
        break;
    }
    return {};
  }

  api::provider& node_;
  const api::router& routes_;
  std::mutex mutex_;
  nonces seen_;
  turns turns_;
};

}  // namespace

api::router make_openapi(api::provider& p, const api::router& routes) {
  const auto f = std::make_shared<front>(p, routes);
  const auto answer = [f](const api::request& q) { return f->answer(q); };
  api::router r;
  for (const char* method : {"GET", "POST"})
    r.add(method, "/", api::right::none, answer).publishes(is_send_message);
  return r;
}

proto::Http to_http(const proto::Config& c) {
  // The SDKs put a message of up to 64 KiB into the query, with three characters for a byte.
  constexpr uint32_t header_bytes_min = 256 << 10;
  proto::Http options = c.http();
  options.set_address(c.product().address());
  options.set_header_bytes_max(std::max(options.header_bytes_max(), header_bytes_min));
  options.clear_tls();
  if (c.product().has_tls()) *options.mutable_tls() = c.product().tls();
  return options;
}

api::response in_form_of_the_product(api::response r) {
  api::Error e;
  if (r.status < 400 || r.body.find("\"RequestId\"") != std::string::npos ||
      api::from_answer(r.body, e))
    return r;
  if (r.status == 431) {  // the parameters are in the query
    r.status = 413;
    e.set_hint("the Payload of a message is limited to 64 KiB");
  }
  const char* code = r.status == 413   ? "RequestEntityTooLarge"
                     : r.status == 404 ? "InvalidAction.NotFound"
                     : r.status == 503 ? "ServiceUnavailable"
                     : r.status >= 500 ? "InternalError"
                                       : "InvalidRequest";
  auto out = to_response(
      {r.status, code, e.error() + (e.hint().empty() ? "" : ". Hint: " + e.hint())}, "");
  out.headers = std::move(r.headers);
  return out;
}

}  // namespace dunlin::product
