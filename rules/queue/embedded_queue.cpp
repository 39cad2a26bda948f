#include "rules/queue/embedded_queue.hpp"

#include <algorithm>
#include <atomic>
#include <list>
#include <map>
#include <utility>
#include <variant>
#include <vector>

#include "base/wall_clock.hpp"
#include "rules/queue/embedded_store.hpp"
#include "storage/group_commit.hpp"

namespace dunlin::rules {
namespace {

using clock = std::chrono::steady_clock;

constexpr std::chrono::seconds clean_up_interval{10};
constexpr std::chrono::milliseconds retry_interval{500};  // while the disk is faulty
constexpr std::chrono::milliseconds gauge_interval{100};
constexpr size_t name_bytes_max = 127;
constexpr size_t batch_messages_max = 1024;
constexpr size_t batch_bytes_max = 4 << 20;

struct send_op {
  std::string topic;
  std::vector<queue_message> batch;
  std::function<void(queue_result)> done;
  queue_result result;
};
struct receive_op {
  receive_request what;
  clock::time_point until;
  std::function<void(received)> done;
  uint64_t number;  // for cancel_op
};
struct cancel_op {
  uint64_t number;
};
struct ack_op {
  std::string topic, group;
  std::vector<queue_message> messages;
  std::function<void(queue_result)> done;
  queue_result result;
};
struct nack_op {
  std::string topic, group;
  queue_message message;
  std::chrono::milliseconds delay;
  std::function<void(queue_result)> done;
  bool counts = true;
};
struct describe_op {
  std::function<void(std::vector<topic_status>)> done;
};
struct peek_op {
  std::string topic;
  uint64_t offset;
  size_t max;
  std::function<void(absl::StatusOr<std::vector<queue_message>>)> done;
};
struct remove_group_op {
  std::string topic, group;
  std::function<void(bool)> done;
  bool found = false;
};
struct purge_op {
  std::string topic;
  bool remove = false;
  std::function<void(absl::StatusOr<uint64_t>)> done;
  std::optional<uint64_t> messages = {};
};
struct close_op {};
using op = std::variant<send_op, receive_op, cancel_op, ack_op, nack_op, describe_op, peek_op,
                        remove_group_op, purge_op, close_op>;

bool is_name(std::string_view text) {
  return !text.empty() && text.size() <= name_bytes_max &&
         std::ranges::all_of(text, [](unsigned char c) { return c > ' ' && c != '/' && c < 0x7F; });
}

queue_result bad_name(std::string_view name) {
  return {outcome::refused, 0,
          "\"" + std::string(name) +
              "\" is not a valid topic or group name: 1 to 127 visible ASCII characters, no slash"};
}
queue_result refused(std::vector<std::string> receipts) {
  auto text = std::to_string(receipts.size()) +
              " receipts are refused: they belong to another topic or group, or their messages "
              "have since been redelivered";
  return {outcome::refused, 0, std::move(text), std::move(receipts)};
}
queue_result closed() { return {outcome::retry, 0, "the queue is being closed"}; }

// What the queue's thread works on.
class worker {
 public:
  explicit worker(std::unique_ptr<embedded_store> store) : store_(std::move(store)) {}

  clock::time_point handle(std::vector<op>& ops) {
    bool sync = false;
    if (store_->faulty())
      store_->commit(true).IgnoreError();  // writes the changes that it has kept
    for (auto& o : ops) std::visit([&](auto& x) { sync |= change(x); }, o);
    clean_up();
    auto fault = store_->has_changes() ? store_->commit(sync) : absl::OkStatus();
    for (auto& o : ops) std::visit([&](auto& x) { answer(x, fault); }, o);
    serve();
    if (store_->has_changes() && !store_->faulty())
      store_->commit(false).IgnoreError();  // the store keeps the changes
    return std::min(update_gauges(), next_wake());
  }

 private:
  // First pass: changes the store. True when the change must be synced.
  bool change(send_op& s);
  bool change(receive_op&) { return false; }
  bool change(cancel_op&) { return false; }
  bool change(ack_op& a);
  bool change(nack_op&) { return false; }
  bool change(describe_op&) { return false; }
  bool change(peek_op&) { return false; }
  bool change(remove_group_op& r) { return r.found = store_->remove_group(r.topic, r.group); }
  bool change(purge_op& p) { return (p.messages = store_->purge(p.topic, p.remove)).has_value(); }
  bool change(close_op&) {
    closed_ = true;
    return false;
  }
  // Second pass, after the write: answers.
  void answer(send_op& s, const absl::Status& fault);
  void answer(receive_op& r, const absl::Status&);
  void answer(cancel_op& c, const absl::Status&);
  void answer(ack_op& a, const absl::Status& fault);
  void answer(nack_op& n, const absl::Status&);
  void answer(describe_op& d, const absl::Status&) { d.done(store_->describe(clock::now())); }
  void answer(peek_op& p, const absl::Status&) { p.done(store_->peek(p.topic, p.offset, p.max)); }
  void answer(remove_group_op& r, const absl::Status&) { r.done(r.found); }
  void answer(purge_op& p, const absl::Status& fault);
  void answer(close_op&, const absl::Status&) {}

  void serve();
  void clean_up();
  clock::time_point update_gauges();
  clock::time_point next_wake();

  std::unique_ptr<embedded_store> store_;
  std::list<receive_op> waiting_;
  // With their topics and groups.
  std::map<std::weak_ptr<backlog_gauge>, std::pair<std::string, std::string>, std::owner_less<>>
      gauges_;
  clock::time_point gauges_due_;
  clock::time_point cleaned_up_ = clock::now();
  bool closed_ = false;
};

bool worker::change(send_op& s) {
  if (closed_) {
    s.result = closed();
  } else if (!is_name(s.topic)) {
    s.result = bad_name(s.topic);
  } else if (store_->faulty()) {
    s.result = {outcome::retry, 0, "the queue's disk cannot be written"};
  } else if (auto full = store_->append(s.topic, s.batch, clock::now()); !full.ok()) {
    s.result = {outcome::retry, 0, std::string(full.message())};
  }
  s.batch.clear();
  return s.result.what == outcome::ok;
}

bool worker::change(ack_op& a) {
  if (store_->faulty()) {
    a.result = {outcome::retry, 0, "the queue's disk cannot be written"};
    // The rule may give up, and then they must come again.
    constexpr std::chrono::minutes again_after{1};
    for (const auto& m : a.messages)
      store_->nack(a.topic, a.group, m.receipt, clock::now() + again_after);
    return false;
  }
  std::vector<std::string> wrong;
  for (const auto& m : a.messages)
    if (!store_->ack(a.topic, a.group, m.receipt, clock::now())) wrong.push_back(m.receipt);
  if (!wrong.empty()) a.result = refused(std::move(wrong));
  return true;
}

void worker::answer(send_op& s, const absl::Status& fault) {
  if (s.result.what == outcome::ok && !fault.ok()) {
    s.result = {outcome::retry, 0, std::string(fault.message())};
  }
  s.done(std::move(s.result));
}

void worker::answer(receive_op& r, const absl::Status&) {
  if (!is_name(r.what.topic) || !is_name(r.what.group)) {
    r.done({bad_name(is_name(r.what.topic) ? r.what.group : r.what.topic), {}});
  } else {
    if (r.what.gauge) gauges_.try_emplace(r.what.gauge, r.what.topic, r.what.group);
    waiting_.push_back(std::move(r));
  }
}

void worker::answer(cancel_op& c, const absl::Status&) {
  const auto at = std::ranges::find(waiting_, c.number, &receive_op::number);
  if (at == waiting_.end()) return;
  at->done({});
  waiting_.erase(at);
}

void worker::answer(ack_op& a, const absl::Status& fault) {
  if (a.result.what != outcome::retry && !fault.ok()) {
    a.result = {outcome::retry, 0, std::string(fault.message())};
  }
  a.done(std::move(a.result));
}

void worker::answer(nack_op& n, const absl::Status&) {
  const bool done =
      store_->nack(n.topic, n.group, n.message.receipt, clock::now() + n.delay, n.counts);
  n.done(done ? queue_result{} : refused({n.message.receipt}));
}

void worker::answer(purge_op& p, const absl::Status& fault) {
  if (!p.messages) return p.done(absl::NotFoundError("there is no queue \"" + p.topic + '"'));
  p.done(fault.ok() ? absl::StatusOr<uint64_t>(*p.messages) : fault);
}

void worker::serve() {
  auto now = clock::now();
  for (auto at = waiting_.begin(); at != waiting_.end();) {
    auto found =
        closed_ || store_->faulty() ? std::vector<queue_message>{} : store_->take(at->what, now);
    if (found.empty() && !closed_ && now < at->until) {
      ++at;
      continue;
    }
    auto result = closed_ ? closed() : queue_result{};
    at->done({std::move(result), std::move(found)});
    at = waiting_.erase(at);
  }
}

void worker::clean_up() {
  if (store_->faulty() || clock::now() < cleaned_up_ + clean_up_interval) return;
  cleaned_up_ = clock::now();
  store_->clean_up(cleaned_up_);
}

// Returns when to call it again.
clock::time_point worker::update_gauges() {
  if (gauges_.empty()) return clock::time_point::max();
  const auto now = clock::now();
  if (now < gauges_due_) return gauges_due_;
  gauges_due_ = now + gauge_interval;
  std::erase_if(gauges_, [](const auto& one) { return one.first.expired(); });
  const int64_t now_ms = wall_clock_ms();
  for (const auto& [weak, of] : gauges_) {
    const auto gauge = weak.lock();
    if (!gauge) continue;
    gauge->lost_ms = store_->faulty() ? earlier_ms(gauge->lost_ms, now_ms) : 0;
    if (store_->faulty()) continue;
    const auto [messages, age_ms] = store_->backlog_of(of.first, of.second, now);
    gauge->messages = messages;
    gauge->oldest_ms = messages > 0 ? now_ms - age_ms : 0;
  }
  return clock::time_point::max();
}

clock::time_point worker::next_wake() {
  if (store_->faulty()) return clock::now() + retry_interval;
  auto wake = std::min(clock::now() + clean_up_interval, store_->sync_when_due());
  for (const auto& w : waiting_) {
    wake = std::min({wake, w.until, store_->next_visible(w.what.topic, w.what.group)});
  }
  return wake;
}

class queue_on_disk : public embedded_queue {
 public:
  queue_on_disk(std::unique_ptr<embedded_store> store, const proto::EmbeddedQueue& limits)
      : limits_{.messages_max = std::min<size_t>(batch_messages_max, limits.messages_max()),
                .bytes_max = std::min<size_t>(batch_bytes_max, limits.bytes_max()),
                .body_bytes_max = std::min<size_t>(batch_bytes_max, limits.bytes_max()),
                .mixed_properties = true,
                .empty_bodies = true},
        thread_("embedded-queue", [w = std::make_shared<worker>(std::move(store))](
                                      std::vector<op>& ops) { return w->handle(ops); }) {}
  ~queue_on_disk() override { thread_.push(close_op{}); }

  send_limits limits() const override { return limits_; }
  void send(const std::string& topic, std::vector<queue_message> batch,
            std::function<void(queue_result)> done) override {
    thread_.push(send_op{topic, std::move(batch), std::move(done), {}});
  }
  void receive(const receive_request& what, std::function<void(received)> done) override {
    thread_.push(receive_op{what, clock::now() + what.wait, std::move(done), 0});
  }
  std::function<void()> poll(const receive_request& what,
                             std::function<void(received)> done) override {
    const auto number = ++polls_;
    thread_.push(receive_op{what, clock::now() + what.wait, std::move(done), number});
    return [this, number] { thread_.push(cancel_op{number}); };
  }
  void ack(const std::string& topic, const std::string& group, std::vector<queue_message> messages,
           std::function<void(queue_result)> done) override {
    thread_.push(ack_op{topic, group, std::move(messages), std::move(done), {}});
  }
  void nack(const std::string& topic, const std::string& group, queue_message message,
            std::chrono::milliseconds delay, std::function<void(queue_result)> done) override {
    thread_.push(nack_op{topic, group, std::move(message), delay, std::move(done)});
  }
  void requeue(const std::string& topic, const std::string& group, queue_message message,
               std::function<void(queue_result)> done) override {
    thread_.push(nack_op{topic, group, std::move(message), {}, std::move(done), false});
  }
  void describe(std::function<void(std::vector<topic_status>)> done) override {
    thread_.push(describe_op{std::move(done)});
  }
  void peek(const std::string& topic, uint64_t offset, size_t max,
            std::function<void(absl::StatusOr<std::vector<queue_message>>)> done) override {
    thread_.push(peek_op{topic, offset, max, std::move(done)});
  }
  void remove_group(const std::string& topic, const std::string& group,
                    std::function<void(bool)> done) override {
    thread_.push(remove_group_op{topic, group, std::move(done)});
  }
  void purge(const std::string& topic, bool remove,
             std::function<void(absl::StatusOr<uint64_t>)> done) override {
    thread_.push(purge_op{topic, remove, std::move(done)});
  }
  void close() override { thread_.push(close_op{}); }

 private:
  const send_limits limits_;  // a batch fits into an empty topic
  std::atomic<uint64_t> polls_{0};
  storage::group_commit<op> thread_;
};

}  // namespace

absl::StatusOr<std::shared_ptr<embedded_queue>> open_embedded_queue(
    const embedded_queue_options& options) {
  auto store =
      std::make_unique<embedded_store>(options.path, options.limits, options.sync, clock::now());
  if (auto s = store->open(); !s.ok()) return s;
  return std::make_shared<queue_on_disk>(std::move(store), options.limits);
}

}  // namespace dunlin::rules
