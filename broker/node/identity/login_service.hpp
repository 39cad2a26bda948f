// Authenticates users that the node does not know with the operator's HTTP service (access.http).
//
// Requests share kept-alive connections, and one timeout covers all of a request. An outage, a
// timeout or an invalid response is not a wrong password: clients that logged in within the last
// hour get the cached result, and the others get "server unavailable".
#pragma once

#include <functional>
#include <mutex>
#include <vector>

#include "broker/access/catalog/accounts.hpp"
#include "broker/access/catalog/remembered.hpp"
#include "net/http_client/client.hpp"
#include "proto/config.pb.h"

namespace dunlin {

class login_service final : public catalog::service {
 public:
  static constexpr size_t waiting_max = 10'000;  // over: as if the service were down

  login_service(proto::LoginService options, std::vector<http_client::header> headers);
  void ask(const catalog::login& l, std::function<void(catalog::verdict)> done) override;
  bool fails() override;

 private:
  struct question {
    std::string key;  // what `remembered_` knows it by
    catalog::login who;
    std::function<void(catalog::verdict)> done;
  };
  catalog::verdict answer(const question& q, const http_client::response& reply);
  catalog::verdict without_service(const question& q);

  const proto::LoginService options_;
  const std::string secret_;  // hides passwords in the keys of what is remembered
  std::vector<http_client::header> headers_;
  std::mutex mutex_;  // of remembered_
  catalog::remembered remembered_;
  http_client::client client_;  // ends first, and answers the open requests
};

}  // namespace dunlin
