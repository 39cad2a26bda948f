#include "net/http_client/client.hpp"

#include <pthread.h>

#include <algorithm>
#include <csignal>
#include <deque>
#include <future>
#include <mutex>
#include <thread>
#include <unordered_map>

#include "net/http_client/transfer.hpp"

namespace dunlin::http_client {

class client::loop {
 public:
  explicit loop(options settings) : options_(std::move(settings)) {
    static std::once_flag initialized;
    std::call_once(initialized, [] { curl_global_init(CURL_GLOBAL_DEFAULT); });
    multi_ = curl_multi_init();
    curl_multi_setopt(multi_, CURLMOPT_MAXCONNECTS, static_cast<long>(options_.connections_max));
    thread_ = std::thread([this] { run(); });
  }

  ~loop() { curl_multi_cleanup(multi_); }

  void stop() {
    {
      const std::lock_guard lock(mutex_);
      closed_ = true;
    }
    curl_multi_wakeup(multi_);
    thread_.join();
  }

  void add(std::unique_ptr<transfer> t) {
    std::unique_lock lock(mutex_);
    const bool closed = closed_;
    if (!closed && waiting_.size() < options_.waiting_max) {
      first_deadline_ = std::min(first_deadline_, t->deadline());
      waiting_.push_back(std::move(t));
      lock.unlock();
      curl_multi_wakeup(multi_);
      return;
    }
    lock.unlock();
    if (closed)
      t->fail(failure::closed, closed_text);
    else
      t->fail(failure::busy, "too many requests are waiting for a connection");
  }

 private:
  using transfers = std::deque<std::unique_ptr<transfer>>;
  static constexpr const char* closed_text = "the HTTP client was closed";

  void run() {
    pthread_setname_np(pthread_self(), "http-client");
    sigset_t all;
    sigfillset(&all);
    for (const int fault : {SIGSEGV, SIGBUS, SIGILL, SIGFPE}) sigdelset(&all, fault);  // are logged
    pthread_sigmask(SIG_BLOCK, &all, nullptr);  // SIGPIPE above all
    while (const auto wait = admit()) {
      int unused = 0;
      curl_multi_perform(multi_, &unused);
      if (!collect() || !has_waiting())
        curl_multi_poll(multi_, nullptr, 0, static_cast<int>(wait->count()), nullptr);
    }
    for (auto& [easy, t] : running_) {
      curl_multi_remove_handle(multi_, easy);
      t->fail(failure::closed, closed_text);
    }
    running_.clear();
    for (auto& t : waiting_) t->fail(failure::closed, closed_text);  // add() no longer touches it
  }

  bool has_waiting() {
    const std::lock_guard lock(mutex_);
    return !waiting_.empty();
  }

  // Starts or times out waiting requests. Returns the time until the next of them is due, or
  // nothing when the client is closed.
  std::optional<std::chrono::milliseconds> admit() {
    const auto now = transfer::clock::now();
    auto next = now + std::chrono::minutes(1);
    transfers starting, late;
    {
      const std::lock_guard lock(mutex_);
      if (closed_) return std::nullopt;
      if (first_deadline_ <= now) late = take_late(now);
      while (!waiting_.empty() && running_.size() + starting.size() < options_.connections_max) {
        starting.push_back(std::move(waiting_.front()));
        waiting_.pop_front();
      }
      next = std::min(next, first_deadline_);
    }
    for (auto& t : late) t->time_out();
    for (auto& t : starting)
      if (!start(std::move(t))) next = now;  // its place is free for a waiting request
    return std::chrono::ceil<std::chrono::milliseconds>(next - now);
  }

  // With the lock.
  transfers take_late(transfer::clock::time_point now) {
    transfers late;
    first_deadline_ = transfer::clock::time_point::max();
    for (auto& t : waiting_) {
      if (t->deadline() <= now)
        late.push_back(std::move(t));
      else
        first_deadline_ = std::min(first_deadline_, t->deadline());
    }
    std::erase(waiting_, nullptr);
    return late;
  }

  bool start(std::unique_ptr<transfer> t) {
    CURL* easy = t->prepare(options_);
    if (easy == nullptr) return false;
    if (const CURLMcode code = curl_multi_add_handle(multi_, easy); code != CURLM_OK) {
      t->fail(failure::connection, curl_multi_strerror(code));
      return false;
    }
    running_.emplace(easy, std::move(t));
    return true;
  }

  // Answers the requests that have ended. False if there were none.
  bool collect() {
    bool any = false;
    int unused = 0;
    while (const CURLMsg* ended = curl_multi_info_read(multi_, &unused)) {
      const CURLcode code = ended->data.result;
      const auto entry = running_.extract(ended->easy_handle);
      curl_multi_remove_handle(multi_, entry.key());
      entry.mapped()->finish(code);
      any = true;
    }
    return any;
  }

  const options options_;
  CURLM* multi_ = nullptr;
  std::unordered_map<CURL*, std::unique_ptr<transfer>> running_;
  std::mutex mutex_;  // for the next three
  transfers waiting_;
  // No waiting request times out before this.
  transfer::clock::time_point first_deadline_ = transfer::clock::time_point::max();
  bool closed_ = false;
  std::thread thread_;
};

client::client(options settings) : loop_(std::make_unique<loop>(std::move(settings))) {}

client::~client() { loop_->stop(); }

void client::send(request what, std::function<void(response)> done) {
  loop_->add(std::make_unique<transfer>(std::move(what), std::move(done)));
}

response client::call(request what) {
  const auto promise = std::make_shared<std::promise<response>>();
  auto answer = promise->get_future();
  send(std::move(what), [promise](response r) { promise->set_value(std::move(r)); });
  return answer.get();
}

}  // namespace dunlin::http_client
