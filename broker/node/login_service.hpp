// Asks the operator's own HTTP service about users that the node does not know (access.http).
//
// Each question has a connection of its own and a thread that waits for the answer. A service that
// is away, slow or answers nonsense is no wrong password: clients that came in within the last hour
// come in by what it answered then, and others hear that the server is not available.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

#include "broker/catalog/accounts.hpp"
#include "broker/catalog/remembered.hpp"
#include "proto/config.pb.h"

namespace dunlin {

class login_service final : public catalog::service {
 public:
  static constexpr size_t connections_max = 32;
  static constexpr size_t waiting_max = 10'000;  // over: as if the service were away

  explicit login_service(proto::LoginService options);
  ~login_service() override;
  void ask(const catalog::login& l, std::function<void(catalog::verdict)> done) override;
  bool fails() override;

 private:
  struct question {
    std::string key;  // what `remembered_` knows it by
    catalog::login who;
    std::function<void(catalog::verdict)> done;
    uint64_t asked_ms = 0;
  };
  void work(std::stop_token stopping);
  catalog::verdict answer(const question& q);
  catalog::verdict without_service(const question& q);

  const proto::LoginService options_;
  const std::string secret_;  // hides passwords in the keys of what is remembered
  std::mutex mutex_;          // of what follows
  std::condition_variable_any wake_;
  std::deque<question> waiting_;
  size_t idle_ = 0;  // threads
  catalog::remembered remembered_;
  std::vector<std::jthread> threads_;  // end first
};

}  // namespace dunlin
