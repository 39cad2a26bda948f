// Ends the previous secret of each device that has logged in with its new one
// (broker/access/catalog/device_secrets.hpp). The logins of a fleet share commits.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "broker/api/provider.hpp"
#include "broker/node/identity/catalog_writer.hpp"

namespace dunlin {

class previous_secrets {
 public:
  // After this the login goes on, and the secret ends as soon as the catalog can be written.
  static constexpr std::chrono::milliseconds wait_max{2'000};

  previous_secrets(catalog_writer& writer, const std::optional<catalog_database>& database)
      : writer_(writer), database_(database) {}

  void start(api::provider& p);
  // Any thread. Ends when all nodes refuse the previous secret, or after wait_max.
  api::task<> end(std::string client_id, std::string signature);

 private:
  struct use {
    std::string signature;
    std::function<void()> done;
  };
  using uses = std::map<std::string, use>;  // by client ID, so at most one for each credential

  api::task<> write_waiting();
  uses take_batch();
  api::result<api::catalog_change> edit(const uses& batch, const catalog::store& items) const;

  catalog_writer& writer_;
  const std::optional<catalog_database>& database_;
  std::mutex mutex_;               // of the rest
  api::provider* node_ = nullptr;  // null: the node is starting
  uses waiting_;
  bool is_busy_ = true;  // until start(), and while a batch is written or waits for its retry
};

}  // namespace dunlin
