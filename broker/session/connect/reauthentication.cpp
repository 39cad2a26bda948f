#include "broker/session/connect/reauthentication.hpp"

#include <utility>

#include "base/crypto.hpp"
#include "broker/session/client.hpp"

namespace dunlin {

using mqtt::reason;

namespace {

// The reason does not tell what was wrong [MQTT-4.12.1-2].
constexpr std::string_view failed = "authentication failed";

}  // namespace

reauthentication::~reauthentication() {
  if (exchange_) exchange_->owner = nullptr;
}

void reauthentication::next(const mqtt::auth& a, users_ptr users) {
  const std::string_view data = a.props.authentication_data.value_or("");
  if (const step s = check(a, users); !s.fault.empty()) return client_.answer_auth(s);
  if (a.code == reason::reauthenticate) return begin(std::string(data), std::move(users));
  client_.answer_auth(finish(data));
}

reauthentication::step reauthentication::check(const mqtt::auth& a, const users_ptr& users) const {
  if (a.props.authentication_method.value_or("") != access::scram_method)  // [MQTT-4.12.0-5]
    return {reason::protocol_error, {}, "AUTH with another authentication method than CONNECT"};
  if (a.code == reason::reauthenticate) {
    if (exchange_)
      return {reason::protocol_error, {}, "AUTH while a re-authentication is in progress"};
    if (!users) return {reason::not_authorized, {}, failed};
    return {reason::success};
  }
  if (a.code != reason::continue_authentication)
    return {reason::protocol_error, {}, "an AUTH that only a server sends"};
  if (!exchange_ || !exchange_->computed)
    return {reason::protocol_error, {}, "AUTH continues an authentication that was not started"};
  return {reason::success};
}

void reauthentication::begin(std::string data, users_ptr users) {
  exchange_ = std::make_shared<exchange>(exchange{this});
  client_.owner().node().workers.run(
      client_.owner().home(),
      [x = exchange_, data = std::move(data), users = std::move(users)] {
        x->challenge =
            x->scram
                .begin(data, crypto::to_base64(crypto::random_bytes(access::nonce_bytes)),
                       [&](std::string_view name) { return users->verifier(name); })
                .value_or("");
      },
      [x = exchange_] {
        if (x->owner) x->owner->end_begin();
      });
}

void reauthentication::end_begin() {
  exchange_->computed = true;
  if (exchange_->challenge.empty() || exchange_->scram.user() != user_)
    return client_.answer_auth({reason::not_authorized, {}, failed});
  client_.answer_auth({reason::continue_authentication, exchange_->challenge});
}

reauthentication::step reauthentication::finish(std::string_view data) {
  const auto x = std::exchange(exchange_, nullptr);
  const auto answer = x->scram.finish(data);
  if (!answer) return {reason::not_authorized, {}, failed};
  return {reason::success, *answer};
}

}  // namespace dunlin
