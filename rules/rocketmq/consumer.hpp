// Receives the messages of one consumer group from one proxy: keeps the Telemetry stream and the
// heartbeats that the server expects, and runs the long polls.
//
// Used by rocketmq_queue, on the event loop's thread only.
//
//   rocketmq_consumer consumer(client, client.home(), "backend", "host@1@2");
//   consumer.receive({.topic = "reports", .group = "backend"}, done);
//
// The server forgets a consumer without a stream or heartbeats, and every consumer when it
// restarts. The next receive() then opens the stream again.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "rules/queue/message_queue.hpp"
#include "rules/rocketmq/calls.hpp"

namespace dunlin::rules {

class rocketmq_consumer {
 public:
  rocketmq_consumer(rocketmq_client& client, rocketmq_server& server, std::string group,
                    std::string client_id);
  ~rocketmq_consumer();
  rocketmq_consumer(const rocketmq_consumer&) = delete;
  rocketmq_consumer& operator=(const rocketmq_consumer&) = delete;

  // Asks the one of `brokers` that has the fewest polls; if there are none, the proxy chooses.
  void receive(receive_request what, const std::vector<std::string>& brokers,
               std::function<void(received)> done);
  // The next receive() of the topic belongs to the consumer with the least: a proxy that does not
  // answer counts as busy with one more.
  std::pair<size_t, size_t> load(const std::string& topic) const;
  // Since when the polls at one of `brokers` have failed; 0: they work.
  int64_t failing_since_ms(const std::string& topic, const std::vector<std::string>& brokers) const;
  void tick();   // about once a second
  void close();  // ends the waiting receives and signs off at the server
  const std::string& client_id() const { return client_id_; }
  // By the group's retry policy, which the server has sent with its settings.
  bool is_last_attempt(uint32_t attempt) const {
    return attempts_max_ > 0 && std::cmp_greater_equal(attempt, attempts_max_);
  }

 private:
  class telemetry;
  class poll;
  using clock = std::chrono::steady_clock;

  struct waiting {
    receive_request what;
    std::function<void(received)> done;
    std::string broker = {};
    bool again = false;  // the second try, after the server had lost the settings
  };

  struct poll_load {
    size_t running = 0;
    int64_t failing_since_ms = 0;
    std::pair<size_t, size_t> rank() const { return {running + (failing_since_ms > 0), running}; }
  };
  struct topic_load : poll_load {
    std::map<std::string, poll_load> by_broker;
    // Of the last caller, if that is a rule. It expires when the rule is removed.
    std::optional<std::weak_ptr<const void>> rule;
  };

  void start(waiting w);
  wire::TelemetryCommand settings() const;
  void forget_removed_rules();
  void drop_stream();
  void on_settings(telemetry* from, const wire::TelemetryCommand& command);
  void on_stream_end(telemetry* from, const grpc::Status& status);
  void on_heartbeat(const grpc::Status& status, const wire::HeartbeatResponse& response);
  void fail_waiting(const queue_result& why);

  rocketmq_client& client_;
  rocketmq_server& server_;
  const std::string group_, client_id_;
  std::map<std::string, topic_load> topics_;
  telemetry* stream_ = nullptr;  // owns itself until its end
  bool ready_ = false;           // the server has taken the settings
  int32_t attempts_max_ = 0;
  clock::time_point open_until_, heartbeat_at_;
  std::vector<waiting> waiting_;  // for the stream
};

}  // namespace dunlin::rules
