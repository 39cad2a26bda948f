// Keeps the keys of access.jwt current: follows keys_file, or fetches keys_url periodically and
// when a token names an unknown key. The last good keys stay in use while that fails; those of a
// URL are also kept in a file, for a restart during the provider's outage.
//
//   auto keys = token_keys::start(config.access().jwt(), data_dir + "/jwt_keys", recheck);
//   (*keys)->current()->read(token, now_s);
#pragma once

#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "broker/access/catalog/accounts.hpp"
#include "net/http_client/client.hpp"
#include "proto/config.pb.h"

namespace dunlin {

class token_keys final : public catalog::key_source {
 public:
  static constexpr size_t waiting_max = 10'000;  // logins; over: judged by the present keys
  static constexpr std::chrono::seconds fetch_timeout{5};

  // Fails if keys_file is not usable. Does not wait for keys_url. `file_changed` runs on another
  // thread when keys_file has been read again.
  static absl::StatusOr<std::shared_ptr<token_keys>> start(const proto::Jwt& options,
                                                           std::string cache_file,
                                                           std::function<void()> file_changed);
  token_keys(proto::Jwt options, std::string cache_file);

  std::shared_ptr<const access::web_tokens> current() override;
  const char* withdrawal(std::string_view issuer, uint64_t key_fingerprint) override;
  void ask(const catalog::login& l, std::function<void(catalog::verdict)> done) override;
  bool fails() override;

 private:
  using clock = std::chrono::steady_clock;
  struct waiter {
    catalog::login who;
    std::function<void(catalog::verdict)> done;
  };
  access::web_tokens::options token_options() const;
  void fetch_if_due();
  void fetch();
  void fetched(const http_client::response& r);
  void use(absl::StatusOr<std::shared_ptr<const access::web_tokens>> keys);
  void answer(const waiter& w);

  const proto::Jwt options_;
  const std::string cache_file_;
  std::string cached_;  // the content of cache_file_; of the HTTP client's thread
  std::mutex mutex_;    // of the next five
  std::shared_ptr<const access::web_tokens> keys_;
  bool fails_ = false, is_fetching_ = false;
  clock::time_point fetched_at_, asked_at_;  // the last fetch; the last one that a login caused
  std::vector<waiter> waiting_;
  std::optional<http_client::client> client_;
  std::jthread thread_;  // ends first
};

}  // namespace dunlin
