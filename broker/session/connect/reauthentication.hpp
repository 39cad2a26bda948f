// A client that used an authentication method in CONNECT authenticates again on its connection
// (MQTT 5.0 section 4.12.1).
//
// A worker computes the challenge, because that takes a millisecond or more.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "broker/access/scram.hpp"
#include "broker/access/users.hpp"
#include "broker/mqtt/packet.hpp"

namespace dunlin {

class client;

class reauthentication {
 public:
  struct step {
    mqtt::reason code;
    std::string data = {};
    std::string_view fault = {};  // empty: the exchange goes on, or has succeeded
  };
  using users_ptr = std::shared_ptr<const access::user_table>;

  reauthentication(client& c, std::string user) : client_(c), user_(std::move(user)) {}
  ~reauthentication();

  // The client has sent an AUTH. client::answer_auth() gets what to answer, now or later. `users`
  // is null when the configuration has none any more.
  void next(const mqtt::auth& a, users_ptr users);

 private:
  // Shared with the worker that computes the challenge.
  struct exchange {
    reauthentication* owner;  // only on the reactor's thread; null: the connection has ended
    access::scram_exchange scram = {};
    std::string challenge = {};  // empty: the client's data is wrong
    bool computed = false;
  };

  step check(const mqtt::auth& a, const users_ptr& users) const;
  void begin(std::string data, users_ptr users);
  void end_begin();
  step finish(std::string_view data);

  client& client_;
  const std::string user_;
  std::shared_ptr<exchange> exchange_;  // from the client's first AUTH to its second
};

}  // namespace dunlin
