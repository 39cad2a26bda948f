// Authenticates users that the node does not know with the operator's HTTP service (access.http).
//
// Requests share kept-alive connections. A login waits for one at most as long as the timeout, and
// its request then gets the whole timeout, so that the wait is not blamed on the service.
//
// An outage, a timeout or an invalid response is not a wrong password: clients that logged in
// within the last hour get the cached result, and the others get "server unavailable".
#pragma once

#include <functional>
#include <mutex>
#include <vector>

#include "broker/access/catalog/accounts.hpp"
#include "broker/access/catalog/remembered.hpp"
#include "net/http_client/client.hpp"
#include "proto/config.pb.h"
#include "runtime/concurrency_limit.hpp"
#include "runtime/connect_queue.hpp"
#include "runtime/waits.hpp"

namespace dunlin {

class login_service final : public catalog::service {
 public:
  static constexpr size_t waiting_max = 10'000;  // over: as if the service were down

  login_service(proto::LoginService options, std::vector<http_client::header> headers);
  ~login_service() override;
  void ask(const catalog::login& l, std::function<void(catalog::verdict)> done) override;
  bool fails() override;

 private:
  struct question {
    std::string key;  // what `remembered_` knows it by
    catalog::login who;
    std::function<void(catalog::verdict)> done;
  };
  // The requests that have ended since the limit was last adjusted.
  struct window {
    uint64_t began_ms = 0;
    double requests = 0, concurrency = 0, delay_ms = 0, timeouts = 0;  // sums
  };
  void start_waiting();
  void send(question q, size_t concurrency);
  void note_response(size_t concurrency, uint64_t sent_ms, http_client::failure failed);
  catalog::verdict answer(const question& q, const http_client::response& reply);
  catalog::verdict without_service(const question& q);

  const proto::LoginService options_;
  const std::string secret_;  // hides passwords in the keys of what is remembered
  std::vector<http_client::header> headers_;
  std::mutex mutex_;  // of all but client_
  catalog::remembered remembered_;
  net::connect_queue<question> waiting_;
  net::concurrency_limit limit_;
  size_t running_ = 0;
  window window_;
  bool is_closed_ = false;
  metrics::wait_gauge gauge_{metrics::wait_cause::login_service};
  http_client::client client_;  // ends first, and answers the open requests
};

}  // namespace dunlin
