// W3C trace context, and an exporter that posts spans to a collector as OTLP JSON. Best effort: no
// caller waits for the collector, and what cannot be sent is dropped and counted. Thread-safe.
//
//   if (const auto parent = sampled_context(traceparent); parent && spans.admits())
//     spans.add({.name = "deliver", .parent = *parent, .start_us = t});
#pragma once

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>

#include "broker/guard/token_bucket.hpp"
#include "net/http_client/client.hpp"

namespace dunlin::operate {

struct trace_context {
  std::string_view trace_id = {}, span_id = {};  // hexadecimal
  std::string_view state = {};
};
// Nothing if the text is not a valid traceparent, or lacks the sampled flag.
std::optional<trace_context> sampled_context(std::string_view traceparent);

// For IDs, not for secrets.
uint64_t random_id_bits();
std::string random_hex_digits(size_t count);

// It ends when it is added.
struct message_span {
  std::string_view name = {};
  trace_context parent = {};  // a root has no span_id
  std::string_view id = {};   // empty: a random one
  int64_t start_us = 0;
  std::string_view topic = {}, message_id = {}, client_id = {}, state = {}, reason = {};
  bool has_failed = false;
};

class span_exporter {
 public:
  struct options {
    std::string url = {};  // with the path
    std::vector<http_client::header> headers = {};
    http_client::options client = {};
    std::string service = {}, node = {};
  };
  explicit span_exporter(options o);
  ~span_exporter() { stop(); }
  void set_rate(uint32_t spans_per_s) { per_s_ = spans_per_s; }
  // Gives the pending spans one second.
  void stop();

  // Whether one more span is within the limits. Ask before building it.
  bool admits();
  void add(const message_span& s);
  uint64_t dropped() const { return dropped_; }

 private:
  void run();
  void post(std::unique_lock<std::mutex>& lock);
  void posted(const http_client::response& r, uint64_t spans);

  const options options_;
  guard::shared_bucket rate_;
  std::atomic<uint32_t> per_s_{1};
  std::atomic<uint64_t> dropped_{0};
  std::atomic<bool> is_full_{false};

  std::mutex mutex_;
  std::condition_variable wake_;
  std::string pending_;  // the elements of a JSON array
  uint64_t pending_spans_ = 0;
  bool is_posting_ = false, has_failed_ = false, stopping_ = false;
  http_client::client client_;  // its thread uses the members above
  std::thread thread_;
};

}  // namespace dunlin::operate
