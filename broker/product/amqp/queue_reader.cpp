#include "broker/product/amqp/queue_reader.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <map>
#include <utility>

#include "base/log.hpp"
#include "broker/operate/metrics/amqp_dead_letters.hpp"

namespace dunlin::amqp {
namespace {

using namespace std::chrono_literals;
using rules::outcome;
using rules::queue_result;

constexpr size_t batch_max = 500;     // messages of one receive()
constexpr uint64_t retry_ms = 2'000;  // while the queue fails
// The waits of RocketMQ, 4.8 hours in all.
constexpr std::chrono::seconds waits[] = {10s,  30s,  60s,  120s, 180s,  240s,  300s, 360s,
                                          420s, 480s, 540s, 600s, 20min, 30min, 1h,   2h};
constexpr uint32_t attempts_max = std::size(waits);

std::atomic<size_t> unsettled_calls{0}, receive_calls{0};

void settled(const char* what, const queue_result& r) {
  --unsettled_calls;
  if (r.what != outcome::ok) log::warn("amqp_not_settled", {{"what", what}, {"why", r.error}});
}

void note_dead_letter(const std::string& topic, const rules::queue_message& m) {
  metrics::count_amqp_dead_letter();
  log::warn("amqp_dead_letter",
            {{"queue", topic}, {"message_id", m.message_id}, {"born_ms", m.born_ms}});
}

std::function<void(queue_result)> await_return(const delivered& d) {
  ++unsettled_calls;
  return [d](const queue_result& r) {
    if (r.was_last_attempt) note_dead_letter(d.from->topic, d.message);
    settled("nack", r);
  };
}

void nack(delivered d, std::chrono::milliseconds wait) {
  auto done = await_return(d);
  d.from->queue->nack(d.from->topic, std::string(consumer_group), std::move(d.message), wait,
                      std::move(done));
}

}  // namespace

void begin_settling() { ++unsettled_calls; }
void end_settling(const char* what, const queue_result& r) { settled(what, r); }
size_t unsettled() { return unsettled_calls; }
size_t receiving() { return receive_calls; }

void accept(std::vector<delivered> all) {
  std::map<source_ptr, std::vector<rules::queue_message>> by_source;
  for (auto& d : all) by_source[d.from].push_back(std::move(d.message));
  for (auto& [from, messages] : by_source) {
    ++unsettled_calls;
    from->queue->ack(from->topic, std::string(consumer_group), std::move(messages),
                     [from = from](const queue_result& r) { settled("ack", r); });
  }
}

void reject(delivered d) {
  const uint32_t attempt = std::clamp(d.message.attempt, 1u, attempts_max);
  nack(std::move(d), waits[attempt - 1]);
}

void give_back(delivered d) {
  auto done = await_return(d);
  d.from->queue->requeue(d.from->topic, std::string(consumer_group), std::move(d.message),
                         std::move(done));
}

void give_back_as_failed(delivered d) { nack(std::move(d), 0ms); }

void consumer::fetch() {
  while (owner_ && running_ < calls_) {
    const size_t room = owner_->room();
    if (room == 0) return;
    const auto from = sources_.find(name_, group_);
    if (!from) return owner_->fail(*this, {code::not_found, "the rule for this queue was removed"});
    receive(from, std::clamp<size_t>(room / calls_, 1, batch_max));
  }
}

void consumer::receive(const source_ptr& from, size_t most) {
  ++running_;
  ++receive_calls;
  const rules::receive_request what{.topic = from->topic,
                                    .group = std::string(consumer_group),
                                    .messages_max = most,
                                    .wait = poll_time,
                                    .invisible = invisible_time,
                                    .calls = calls_,
                                    .attempts_max = attempts_max,
                                    .on_dead_letter = note_dead_letter};
  auto done = [self = shared_from_this(), from](rules::received r) {
    auto& to = self->reactor_;
    to.post([self, from, r = std::make_shared<rules::received>(std::move(r))] {
      self->on_received(from, std::move(*r));
      --receive_calls;
    });
  };
  end_wait_ = [from, cancel = from->queue->poll(what, std::move(done))] { cancel(); };
}

void consumer::end() {
  if (owner_) return_late_ = owner_->how_to_return();
  owner_ = nullptr;
  retry_.cancel();  // the queue's thread may destroy this object
  if (end_wait_) std::exchange(end_wait_, nullptr)();
}

void consumer::on_received(const source_ptr& from, rules::received r) {
  --running_;
  calls_ = std::max(calls_, r.calls);
  const bool failed = r.result.what != outcome::ok;
  if (failed && owner_ && !std::exchange(told_, true))
    log::warn("amqp_queue_fails", {{"queue", from->topic}, {"why", r.result.error}});
  if (!failed) told_ = false;
  if (!r.result.warning.empty())
    log::warn("amqp_queue_fails", {{"queue", from->topic}, {"why", r.result.warning}});
  for (auto& m : r.messages) {
    if (owner_)
      owner_->deliver(*this, from, std::move(m));
    else
      return_late_({from, std::move(m)});
  }
  if (!owner_) return;
  if (failed)
    reactor_.timers().set(retry_, reactor_.now_ms() + retry_ms);
  else
    fetch();
}

}  // namespace dunlin::amqp
