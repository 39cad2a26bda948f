#include "broker/node/shared_api_key.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/log.hpp"
#include "broker/config/generated_key.hpp"
#include "broker/config/http_keys.hpp"

namespace dunlin {
namespace {

// All have the same stamp, so the last write wins.
shared_items::item to_key_item(const std::string& secret) {
  return {.name = "generated", .value = secret};
}

}  // namespace

shared_api_key::shared_api_key(postgresql::database& db, std::function<void()> changed)
    : changed_(std::move(changed)),
      items_(db, shared_items::family::api_key,
             [this](std::vector<std::string> secrets, const std::function<void(bool)>& done) {
               {
                 const std::lock_guard lock(mutex_);
                 of_cluster_ = std::move(secrets.back());
               }
               changed_();
               done(true);
             }) {}

void shared_api_key::note_file(const loaded_config& c, bool replaces) {
  const proto::HttpKey* key = configuration::generated_key(c);
  const std::string before =
      std::exchange(own_, key ? configuration::secret_of(*key).value_or("") : "");
  if (own_.empty() || own_ == before) return;
  if (replaces) return replace(own_);
  ++offers_;
  items_.put_if_unchanged({to_key_item(own_)}, 0, [this](const absl::Status&) {
    items_.catch_up([this](int64_t) { --offers_; });
  });
}

bool shared_api_key::adopt(const loaded_config& c) {
  std::unique_lock lock(mutex_);
  std::string secret = of_cluster_;
  lock.unlock();
  if (own_.empty() || secret.empty() || secret == own_) return false;
  // A configured key that has taken over the secret must keep its own role.
  const auto has_it = [&](const proto::HttpKey& k) {
    return &k != configuration::generated_key(c) &&
           configuration::secret_of(k).value_or("") == secret;
  };
  if (std::ranges::any_of(c.values.http().keys(), has_it)) {
    replace(own_);
    return false;
  }
  if (const auto s = configuration::store_generated_key(c, secret); !s.ok()) {
    log::warn("api_key_not_shared", {{"error", std::string(s.message())}});
    return false;
  }
  own_ = std::move(secret);
  return true;
}

void shared_api_key::replace(std::string secret) {
  items_.put({to_key_item(secret)}, [] {});
  const std::lock_guard lock(mutex_);
  of_cluster_ = std::move(secret);
}

}  // namespace dunlin
