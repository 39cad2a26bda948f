#include "broker/node/identity/token_keys.hpp"

#include <pthread.h>

#include <fstream>
#include <iterator>
#include <utility>

#include "base/log.hpp"
#include "broker/guard/ban_writer.hpp"
#include "broker/node/process/file_watch.hpp"

namespace dunlin {

token_keys::token_keys(proto::Jwt options, std::string cache_file)
    : options_(std::move(options)),
      cache_file_(std::move(cache_file)),
      asked_at_(clock::now() - std::chrono::seconds(options_.keys_retry_s())) {}

absl::StatusOr<std::shared_ptr<token_keys>> token_keys::start(const proto::Jwt& options,
                                                              std::string cache_file,
                                                              std::function<void()> file_changed) {
  const auto k = std::make_shared<token_keys>(options, std::move(cache_file));
  std::optional<file_watch> file;
  if (options.has_keys_url()) {
    std::ifstream in(k->cache_file_);
    k->cached_.assign(std::istreambuf_iterator<char>(in), {});
    if (const std::string head = options.keys_url() + '\n'; k->cached_.starts_with(head))
      k->keys_ = access::web_tokens::make(k->cached_.substr(head.size()), k->token_options())
                     .value_or(nullptr);
    k->client_.emplace(http_client::options{.ca_file = options.ca()});
    k->is_fetching_ = true;
    k->fetch();
  } else {
    file.emplace(options.keys_file());  // before reading, so that no change is missed
    auto keys = access::load_web_tokens(options.keys_file(), k->token_options());
    if (!keys.ok()) return keys.status();
    k->keys_ = std::move(*keys);
  }
  k->thread_ = std::jthread(
      [self = k.get(), file, changed = std::move(file_changed)](std::stop_token stopping) mutable {
        ::pthread_setname_np(::pthread_self(), "jwt-keys");
        std::mutex idle;
        std::unique_lock lock(idle);
        std::condition_variable_any wake;
        const auto stopped = [&] { return stopping.stop_requested(); };
        while (!wake.wait_for(lock, stopping, std::chrono::milliseconds(500), stopped)) {
          if (!file) self->fetch_if_due();
          if (!file || !file->changed()) continue;
          self->use(access::load_web_tokens(self->options_.keys_file(), self->token_options()));
          changed();
        }
      });
  return k;
}

access::web_tokens::options token_keys::token_options() const {
  return {
      .issuer = options_.issuer(),
      .audience = options_.audience(),
      .role_claim = options_.role_claim(),
      .user_claim = options_.user_claim(),
      .audience_claim = options_.audience_claim(),
      .ends_connection = options_.disconnect_on_expiry(),
      .public_keys_only = options_.has_keys_url(),
      .may_be_empty = true,
      .configured_role_order = options_.role_order() == proto::Jwt::CONFIGURATION,
      .acl_claim = options_.has_acl_claim() ? std::optional(options_.acl_claim()) : std::nullopt};
}

// A provider rotates its keys as a matter of routine, and an empty set may be a mistake. Neither
// may disconnect a fleet.
const char* token_keys::withdrawal(std::string_view issuer, uint64_t key_fingerprint) {
  if (!options_.issuer().empty() && issuer != options_.issuer())
    return "its token is not from access.jwt.issuer";
  const auto keys = options_.has_keys_url() ? nullptr : current();
  return keys && !keys->empty() && !keys->has_key(key_fingerprint)
             ? "the key of its token was removed from access.jwt.keys_file"
             : nullptr;
}

std::shared_ptr<const access::web_tokens> token_keys::current() {
  const std::lock_guard lock(mutex_);
  return keys_;
}

bool token_keys::fails() {
  const std::lock_guard lock(mutex_);
  return fails_;
}

void token_keys::fetch_if_due() {
  {
    const std::lock_guard lock(mutex_);
    const std::chrono::seconds pause(fails_ ? options_.keys_retry_s() : options_.keys_refresh_s());
    if (is_fetching_ || clock::now() < fetched_at_ + pause) return;
    is_fetching_ = true;
  }
  fetch();
}

void token_keys::ask(const catalog::login& l, std::function<void(catalog::verdict)> done) {
  std::unique_lock lock(mutex_);
  const bool begins = client_ && !is_fetching_ &&
                      clock::now() >= asked_at_ + std::chrono::seconds(options_.keys_retry_s());
  if (!begins && (!is_fetching_ || waiting_.size() >= waiting_max)) {
    lock.unlock();
    return answer({l, std::move(done)});
  }
  waiting_.push_back({l, std::move(done)});
  if (!begins) return;
  is_fetching_ = true;
  asked_at_ = clock::now();
  lock.unlock();
  fetch();
}

void token_keys::fetch() {
  client_->send({.url = options_.keys_url(),
                 .headers = {{"Accept", "application/json"}},
                 .timeout = fetch_timeout},
                [this](const http_client::response& r) { fetched(r); });
}

void token_keys::fetched(const http_client::response& r) {
  if (r.failed != http_client::failure::none) {
    if (r.failed != http_client::failure::closed) use(absl::UnavailableError(r.error));
  } else if (r.status != 200) {
    use(absl::UnavailableError("status " + std::to_string(r.status)));
  } else {
    auto keys = access::web_tokens::make(r.body, token_options());
    if (std::string text = options_.keys_url() + '\n' + r.body;
        keys.ok() && text != cached_ && guard::replace_file(cache_file_, text).ok())
      cached_ = std::move(text);
    use(std::move(keys));
  }
  std::vector<waiter> waiting;
  {
    const std::lock_guard lock(mutex_);
    is_fetching_ = false;
    fetched_at_ = clock::now();
    waiting.swap(waiting_);
  }
  for (const waiter& w : waiting) answer(w);
}

void token_keys::use(absl::StatusOr<std::shared_ptr<const access::web_tokens>> keys) {
  if (!keys.ok())
    log::warn("jwt_keys_not_refreshed",
              {{"from", http_client::host_of(options_.keys_url()).value_or(options_.keys_file())},
               {"why", std::string(keys.status().message())}});
  const std::lock_guard lock(mutex_);
  fails_ = !keys.ok();
  if (keys.ok()) keys_ = std::move(*keys);
}

// While the provider is unreachable, an unknown key may be a new one: that is no wrong password.
void token_keys::answer(const waiter& w) {
  const auto keys = current();
  catalog::verdict v = catalog::check_token(w.who, keys.get());
  if (std::exchange(v.ask_keys, false) && options_.has_keys_url() && (!keys || fails()))
    v = {mqtt::reason::server_unavailable, "the node cannot fetch access.jwt.keys_url"};
  w.done(std::move(v));
}

}  // namespace dunlin
