#include "broker/operate/metrics/amqp_dead_letters.hpp"

#include <atomic>
#include <chrono>
#include <cstdint>

#include "broker/operate/metrics/prometheus_text.hpp"

namespace dunlin::metrics {
namespace {

std::atomic<int64_t> amqp_dead_letters{0};
std::atomic<std::chrono::steady_clock::time_point> amqp_dead_letters_recent_until;

}  // namespace

void count_amqp_dead_letter() {
  amqp_dead_letters_recent_until = std::chrono::steady_clock::now() + std::chrono::minutes(10);
  ++amqp_dead_letters;
}

bool has_recent_amqp_dead_letters() {
  return std::chrono::steady_clock::now() < amqp_dead_letters_recent_until.load();
}

std::string render_amqp_dead_letters() {
  text_writer w;
  w.family("dunlin_amqp_dead_letters_total", metric_type::counter,
           "Messages for AMQP backends that failed their last delivery on this node.");
  w.sample({}, amqp_dead_letters.load());
  return w.take();
}

}  // namespace dunlin::metrics
