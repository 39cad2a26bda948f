#include "rules/remoting/retries.hpp"

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <atomic>
#include <utility>

namespace dunlin::rules::remoting {
namespace {

constexpr int send_back_code = 36;
constexpr const char *back_off_level = "0", *shortest_delay_level = "1";
// A message that the broker does not take back is redelivered from memory after at most this time.
constexpr std::chrono::milliseconds local_retry_delay_max{10'000};

// The receipt is all that a caller keeps of a message, so it also says where the message is stored.
struct return_receipt {
  static constexpr char separator = '\n';

  explicit return_receipt(const std::string& text) {
    std::vector<std::string> parts = absl::StrSplit(text, separator);
    parts.resize(5);
    in_window = std::move(parts[0]);
    log_offset = std::move(parts[1]);
    address = std::move(parts[2]);
    broker = std::move(parts[3]);
    if (!absl::SimpleAtoi(parts[4], &redeliveries)) redeliveries = 0;
  }
  // What follows the window's own receipt.
  static std::string suffix(const pulled_message& p, const std::string& address,
                            const std::string& broker) {
    return absl::StrCat("\n", p.log_offset, "\n", address, "\n", broker, "\n", p.redeliveries);
  }

  std::string in_window, log_offset, address, broker;
  uint32_t redeliveries = 0;
};

class retrying final : public message_queue {
 public:
  using on_result = std::function<void(queue_result)>;

  retrying(std::shared_ptr<windowed_source> source, client& calls)
      : thread_(*source), calls_(calls), window_(source_queue(std::move(source))) {}

  send_limits limits() const override { return {}; }
  void send(const std::string&, std::vector<queue_message>, on_result done) override {
    done({outcome::misconfigured, 0, "this queue only receives"});
  }
  void receive(const receive_request& what, std::function<void(received)> done) override {
    poll(what, std::move(done));
  }
  std::function<void()> poll(const receive_request& what,
                             std::function<void(received)> done) override {
    attempts_max_ = what.attempts_max;
    return window_->poll(what, [done = std::move(done)](received r) {
      for (queue_message& m : r.messages) {
        m.receipt += m.properties.back().second;  // from prepare_for_retries()
        m.properties.pop_back();
      }
      done(std::move(r));
    });
  }
  void ack(const std::string& topic, const std::string& group, std::vector<queue_message> messages,
           on_result done) override {
    for (queue_message& m : messages)
      m.receipt = m.receipt.substr(0, m.receipt.find(return_receipt::separator));
    window_->ack(topic, group, std::move(messages), std::move(done));
  }
  void nack(const std::string& topic, const std::string& group, queue_message message,
            std::chrono::milliseconds delay, on_result done) override;
  // The broker counts each message that is sent back, so this one stays here, and holds its offset.
  void requeue(const std::string& topic, const std::string& group, queue_message message,
               on_result done) override {
    message.receipt = return_receipt(message.receipt).in_window;
    window_->requeue(topic, group, std::move(message), std::move(done));
  }
  void release() override { window_->release(); }
  void close() override { window_->close(); }

 private:
  io_thread& thread_;
  client& calls_;
  const std::shared_ptr<message_queue> window_;  // keeps the two above alive
  std::atomic<uint32_t> attempts_max_{0};
};

// The message holds its offset until the broker has stored the copy.
void retrying::nack(const std::string& topic, const std::string& group, queue_message message,
                    std::chrono::milliseconds delay, on_result done) {
  const return_receipt receipt(message.receipt);
  message.receipt = receipt.in_window;
  const call_subject about{receipt.address, calls_.wire_name(topic), calls_.wire_name(group)};
  frame request{send_back_code,
                {{"group", about.group},
                 {"originTopic", about.topic},
                 {"originMsgId", message.message_id},
                 {"offset", receipt.log_offset},
                 {"delayLevel", delay.count() > 0 ? back_off_level : shortest_delay_level},
                 {"unitMode", "false"},
                 {"bname", receipt.broker}}};
  const uint32_t most = attempts_max_;
  if (most > 0) request.fields["maxReconsumeTimes"] = std::to_string(most - 1);
  const queue_result sent_back{.error = {},
                               .was_last_attempt = most > 0 && receipt.redeliveries >= most - 1};

  auto settle = [window = window_, message = std::move(message), delay, sent_back,
                 done = std::move(done)](const queue_result& r, const frame&) {
    if (r.what == outcome::ok)
      return window->ack({}, {}, {message},
                         [done, sent_back](const queue_result&) { done(sent_back); });
    window->nack({}, {}, message, std::min(delay, local_retry_delay_max),
                 [done, r](const queue_result&) { done(r); });
  };
  thread_.post([&calls = calls_, about, request = std::move(request),
                settle = std::move(settle)](bool open) {
    open ? calls.call(about, request, settle) : settle(connector_closed(), {});
  });
}

}  // namespace

void retry_queues::refresh(client& c, const std::string& group) {
  c.route(retry_topic_of(group), [this](const queue_result& r, const topic_route& route) {
    if (r.what != outcome::ok) return;
    counts_.clear();
    for (const broker_route& b : route.brokers) counts_[b.name] = b.read_queues;
  });
}

void retry_queues::list(const std::string& broker, std::vector<int32_t>& out) const {
  const auto known = counts_.find(broker);
  const int32_t count = known == counts_.end() ? 1 : known->second;
  for (int32_t q = 0; q < count; ++q) out.push_back(first_retry_queue + q);
}

void prepare_for_retries(std::vector<pulled_message>& pulled, const std::string& address,
                         const group_requests& ask, int32_t queue) {
  if (queue >= first_retry_queue)
    std::erase_if(pulled, [&](const pulled_message& p) { return p.original_topic != ask.topic; });
  for (pulled_message& p : pulled)
    p.message.properties.emplace_back("", return_receipt::suffix(p, address, ask.broker));
}

std::shared_ptr<message_queue> retrying_queue(std::shared_ptr<windowed_source> source,
                                              client& calls) {
  return std::make_shared<retrying>(std::move(source), calls);
}

}  // namespace dunlin::rules::remoting
