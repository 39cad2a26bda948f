#include "broker/commands/service.hpp"

#include <pthread.h>

#include <algorithm>

#include "base/log.hpp"

namespace dunlin::command {
namespace {

constexpr size_t batch_operations_max = 1024, batch_bytes_max = 8 << 20;
// Beyond these, backends get `unknown`. A connection has only a few operations under way.
constexpr size_t queued_operations_max = 100'000, queued_bytes_max = 64 << 20, lists_max = 1024;
constexpr std::chrono::milliseconds sweep_interval{500}, poll_interval{20}, reread_interval{200},
    short_delay{10}, failure_pause{250}, failure_log_interval{10'000};

size_t bytes_of(const operation& o) {
  if (const auto* r = std::get_if<take_reply>(&o.what)) return r->reply.payload().size();
  const auto* s = std::get_if<submission>(&o.what);
  return o.client_id.size() + (s ? s->content.size() : 0);
}

}  // namespace

service::~service() {
  {
    const std::lock_guard lock(mutex_);
    phase_ = phase::stopped;
  }
  has_work_.notify_one();
  if (thread_.joinable()) thread_.join();
}

void service::start() {
  phase_ = phase::running;
  thread_ = std::thread([this] { work(); });
}

void service::drain(std::chrono::milliseconds at_most) {
  std::unique_lock lock(mutex_);
  if (phase_.exchange(phase::draining) == phase::starting) return;
  is_idle_.wait_for(lock, at_most, [this] { return idle_ && queue_.empty() && delayed_.empty(); });
}

const char* service::why_rejected() const {
  if (phase_ == phase::starting) return "the node is starting";
  if (phase_ != phase::running) return "the node is shutting down";
  if (queue_.size() >= queued_operations_max || queued_bytes_ >= queued_bytes_max ||
      lists_.size() >= lists_max)
    return "too many requests are waiting for the command store";
  return nullptr;
}

void service::run(operation o) {
  o.needs_confirmed_load = o.is<query>() && o.wait_until <= clock::now();
  std::unique_lock lock(mutex_);
  if (const char* why = o.is_from_backend() ? why_rejected() : nullptr) {
    lock.unlock();
    return o.done({.error = why});
  }
  queued_bytes_ += bytes_of(o);
  queue_.push_back(std::move(o));
  lock.unlock();
  has_work_.notify_one();
}

void service::run_first(std::vector<operation> all) {
  const std::lock_guard lock(mutex_);
  for (; !all.empty(); all.pop_back()) {
    queued_bytes_ += bytes_of(all.back());
    queue_.push_front(std::move(all.back()));
  }
}

void service::submit(request r, abandon_flag abandoned, std::function<void(const result&)> done) {
  operation o{.client_id = r.client_id,
              .id = r.id,
              .done = std::move(done),
              .abandoned = std::move(abandoned)};
  auto s = prepare(std::move(r), *host_.settings(), *host_.limits());
  if (!s.ok())
    return o.done({.what = outcome::invalid, .error = std::string(s.status().message())});
  o.what = *std::move(s);
  run(std::move(o));
}

void service::run_soon(operation o) {
  const std::lock_guard lock(mutex_);
  delayed_.push_back(std::move(o));
  if (delayed_.size() > 1) return;
  delayed_due_ = clock::now() + short_delay;
  has_work_.notify_one();
}

void service::finished_elsewhere(const std::string& client_id) {
  const std::lock_guard lock(mutex_);
  if (idle_ || finished_elsewhere_.size() >= queued_operations_max) return;
  finished_elsewhere_.insert(client_id);
  has_work_.notify_one();
}

template <class Read, class Done>
void service::queue_list(Read read, Done done) {
  std::unique_lock lock(mutex_);
  if (const char* why = why_rejected()) {
    lock.unlock();
    return done(absl::UnavailableError(why));
  }
  lists_.emplace_back([read = std::move(read), done = std::move(done)] { done(read()); });
  has_work_.notify_one();
}

void service::list(page_query q, page_callback done) {
  queue_list([this, q = std::move(q)] { return store_->list(q); }, std::move(done));
}

void service::read_slice(slice_query q, std::function<void(absl::StatusOr<slice>)> done) {
  queue_list([this, q = std::move(q)] { return store_->read_slice(q); }, std::move(done));
}

totals service::last_totals() const {
  const std::lock_guard lock(mutex_);
  return totals_;
}

// -- the thread ---------------------------------------------------------------

// False: the service has stopped.
bool service::await_work(std::unique_lock<std::mutex>& lock) {
  while (phase_ != phase::stopped) {
    clock::time_point next = std::min(sweep_at_, delayed_due_);
    if (!waiting_.empty()) next = std::min(next, poll_at_);
    if (!queue_.empty() || !lists_.empty() || !finished_elsewhere_.empty() || next < resume_at_)
      next = resume_at_;
    if (next <= clock::now()) {
      idle_ = false;
      return true;
    }
    idle_ = waiting_.empty();
    is_idle_.notify_all();
    has_work_.wait_until(lock, next);
  }
  return false;
}

void service::work() {
  ::pthread_setname_np(::pthread_self(), "commands");
  for (std::unique_lock lock(mutex_); await_work(lock); lock.lock()) {
    std::vector<operation> delayed = std::exchange(delayed_, {});
    delayed_due_ = clock::time_point::max();
    std::function<void()> read_page;
    if (!lists_.empty()) {
      read_page = std::move(lists_.front());
      lists_.pop_front();
    }
    repeat_waiting(std::exchange(finished_elsewhere_, {}));
    lock.unlock();
    for (operation& o : delayed) run(std::move(o));
    if (read_page) read_page();
    sweep_if_due();
    poll_if_due();
    if (auto batch = take_batch(); !batch.empty()) execute(std::move(batch));
  }
}

void service::sweep_if_due() {
  if (clock::now() < sweep_at_) return;
  std::unique_lock lock(mutex_);
  if (std::ranges::any_of(queue_, [](const operation& o) { return o.is<sweep>(); })) return;
  lock.unlock();
  sweep_at_ = clock::now() + sweep_interval;
  if (phase_ != phase::running) return;
  const auto due = store_->due(batch_operations_max);
  if (!due.ok()) return report(due.status());
  if (due->records.size() == batch_operations_max) sweep_at_ = {};
  for (const Record& r : due->records) run({r.client_id(), r.id(), sweep{}});
  lock.lock();
  totals_ = due->total;
}

// With the lock.
void service::repeat_waiting(const std::set<std::string>& client_ids) {
  for (const std::string& client_id : client_ids)
    for (auto at = waiting_.lower_bound({client_id, ""});
         at != waiting_.end() && at->first.first == client_id; at = waiting_.erase(at)) {
      at->second.needs_confirmed_load = true;  // as the response will
      queued_bytes_ += bytes_of(at->second);
      queue_.push_back(std::move(at->second));
    }
}

// Ends the waits that are over. The others read their record now and then, because the report of
// another node can be lost.
void service::poll_if_due() {
  const clock::time_point now = clock::now();
  if (now < poll_at_) return;
  // A poll takes at most a part of the thread's time, however many queries wait.
  poll_at_ = now + poll_interval * static_cast<int64_t>(1 + waiting_.size() / 128);
  const bool rereads = store_->is_shared() && now >= reread_at_;
  if (rereads) reread_at_ = now + reread_interval;
  const std::lock_guard lock(mutex_);
  for (auto at = waiting_.begin(); at != waiting_.end();) {
    operation& o = at->second;
    if (phase_ != phase::running || (o.abandoned && *o.abandoned)) o.wait_until = now;
    if (now < o.wait_until && !rereads) {
      ++at;
      continue;
    }
    queued_bytes_ += bytes_of(o);
    queue_.push_back(std::move(o));
    at = waiting_.erase(at);
  }
}

std::vector<service::client_work> service::take_batch() {
  std::vector<operation> taken;
  {
    const std::lock_guard lock(mutex_);
    size_t bytes = 0;
    for (; !queue_.empty() && taken.size() < batch_operations_max && bytes < batch_bytes_max;
         queue_.pop_front()) {
      bytes += bytes_of(queue_.front());
      taken.push_back(std::move(queue_.front()));
    }
    queued_bytes_ -= bytes;
  }
  std::vector<client_work> batch;
  std::map<std::string, size_t> places;
  for (operation& o : taken) {
    if (o.abandoned && *o.abandoned) {
      if (o.done) o.done({});
      continue;
    }
    const auto [place, is_new] = places.try_emplace(o.client_id, batch.size());
    if (is_new) batch.push_back({.wanted = {.client_id = o.client_id}});
    add_to_batch(std::move(o), batch[place->second]);
  }
  return batch;
}

void service::report(const absl::Status& failure) {
  const clock::time_point now = clock::now();
  sweep_at_ = now + sweep_interval;
  if (!absl::IsInternal(failure)) resume_at_ = now + failure_pause;
  if (now < log_at_ || absl::IsCancelled(failure)) return;
  log_at_ = now + failure_log_interval;
  log::error("command_store_failed", {{"error", std::string(failure.message())}});
}

}  // namespace dunlin::command
