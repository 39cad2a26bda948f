// Who waits in this process, and for what: for the metrics, `dunlin status` and the log.
//
//   wait_gauge g(wait_cause::subscriber, "backend");  g.set(waiting, waiting > 0, now_ms);
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace dunlin::metrics {

// Publishers wait for a subscriber. CONNECTs wait in the other stages.
enum class wait_cause : uint8_t { subscriber, tls, password, login_service, session };
inline constexpr std::array<std::string_view, 5> wait_cause_names = {
    "subscriber", "tls", "password", "login_service", "session"};

struct lasting_wait {
  wait_cause cause = wait_cause::subscriber;
  std::string subscriber = {};
  uint64_t waiting = 0, seconds = 0;
};
struct wait_totals {
  std::array<uint64_t, wait_cause_names.size()> waiting{}, abandoned{};
  std::vector<lasting_wait> lasting = {};  // the longest few
};

// One thread at a time may write it. A short queue falls below its mark again and again, so a gauge
// continues the wait of the subscriber's previous gauge, if that ended within the last second.
class wait_gauge {
 public:
  explicit wait_gauge(wait_cause cause, std::string subscriber = {});
  ~wait_gauge();
  wait_gauge(const wait_gauge&) = delete;
  wait_gauge& operator=(const wait_gauge&) = delete;

  // While `is_delayed`, it has to be called about once a second. A lasting wait is logged.
  void set(size_t waiting, bool is_delayed, uint64_t now_ms);

  static wait_totals totals();

 private:
  const wait_cause cause_;
  const std::string subscriber_;
  std::atomic<uint64_t> waiting_{0}, lasted_ms_{0};
  uint64_t since_ms_ = 0, next_log_ms_ = 0;

  void begin(uint64_t now_ms);
};

// A client has closed its connection while it waited in this stage.
void count_abandoned(wait_cause stage);

}  // namespace dunlin::metrics
