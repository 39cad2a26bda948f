#include "broker/operate/history/spans.hpp"

#include <pthread.h>

#include <algorithm>
#include <random>
#include <utility>

#include "base/json_string.hpp"
#include "base/log.hpp"
#include "base/version.hpp"
#include "broker/operate/history/clocks.hpp"

namespace dunlin::operate {
namespace {

constexpr size_t span_request_bytes_max = 2 << 20, span_text_bytes_max = 1024,
                 tracestate_bytes_max = 512;
constexpr std::string_view trace_digits = "0123456789abcdef";

// Leaves out empty values.
void append_attributes(std::initializer_list<std::pair<std::string_view, std::string_view>> all,
                       std::string& out) {
  out += R"("attributes":[)";
  for (const auto& [key, value] : all) {
    if (value.empty()) continue;
    if (out.back() != '[') out += ',';
    out.append(R"({"key":")").append(key).append(R"(","value":{"stringValue":)");
    append_json_string(out, value.substr(0, span_text_bytes_max));
    out += "}}";
  }
  out += ']';
}

std::string otlp_json_of(const message_span& s) {
  const int64_t end_us = wall_clock_us();
  std::string out = R"({"kind":4,)";  // producer
  const auto add = [&out](std::string_view key, std::string_view value) {
    if (value.empty()) return;
    out.append("\"").append(key).append("\":");
    append_json_string(out, value);
    out += ',';
  };
  add("name", s.name);
  add("traceId", s.parent.trace_id);
  add("spanId", s.id.empty() ? random_hex_digits(16) : std::string(s.id));
  add("parentSpanId", s.parent.span_id);
  if (s.parent.state.size() <= tracestate_bytes_max) add("traceState", s.parent.state);
  add("startTimeUnixNano", std::to_string(std::clamp<int64_t>(s.start_us, 0, end_us) * 1000));
  add("endTimeUnixNano", std::to_string(end_us * 1000));
  if (s.has_failed) {
    out += R"("status":{)";
    add("message", s.reason.empty() ? s.state : s.reason);
    out += R"("code":2},)";
  }
  append_attributes({{"messaging.system", "mqtt"},
                     {"messaging.destination.name", s.topic},
                     {"messaging.message.id", s.message_id},
                     {"messaging.client.id", s.client_id},
                     {"dunlin.state", s.state},
                     {"dunlin.reason", s.reason}},
                    out);
  return out + '}';
}

}  // namespace

// "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01". Later versions may add fields.
std::optional<trace_context> sampled_context(std::string_view traceparent) {
  constexpr size_t size = 55, none = std::string_view::npos;
  const std::string_view t = traceparent;
  if (t.size() < size || t.starts_with("ff")) return {};
  if (t.size() > size && (t.starts_with("00") || t[size] != '-')) return {};
  if (trace_digits.find(t[size - 1]) % 2 == 0) return {};
  for (size_t i = 0; i < size; ++i)
    if (i == 2 || i == 35 || i == 52 ? t[i] != '-' : trace_digits.find(t[i]) == none) return {};
  const trace_context c{t.substr(3, 32), t.substr(36, 16)};
  if (c.trace_id.find_first_not_of('0') == none || c.span_id.find_first_not_of('0') == none)
    return {};
  return c;
}

uint64_t random_id_bits() {
  static thread_local std::mt19937_64 bits = [] {
    std::random_device device;
    std::seed_seq seed{device(), device(), device(), device()};
    return std::mt19937_64(seed);
  }();
  return bits();
}

std::string random_hex_digits(size_t count) {
  std::string out(count, '0');
  uint64_t bits = 0;
  for (size_t i = 0; i < count; ++i, bits >>= 4) {
    if (i % 16 == 0) bits = random_id_bits();
    out[i] = trace_digits[bits % 16];
  }
  return out;
}

span_exporter::span_exporter(options o)
    : options_(std::move(o)), client_(options_.client), thread_([this] { run(); }) {}

void span_exporter::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_one();
  if (thread_.joinable()) thread_.join();
}

bool span_exporter::admits() {
  if (!is_full_ && rate_.try_take(1, {.per_s = per_s_}, steady_clock_ms())) return true;
  ++dropped_;
  return false;
}

void span_exporter::add(const message_span& s) {
  const std::string json = otlp_json_of(s);
  const std::lock_guard lock(mutex_);
  if (pending_spans_++ > 0) pending_ += ',';
  pending_ += json;
  is_full_ = pending_.size() >= span_request_bytes_max;
  if (pending_.size() >= span_request_bytes_max / 2 && !is_posting_) wake_.notify_one();
}

void span_exporter::run() {
  ::pthread_setname_np(::pthread_self(), "spans");
  std::unique_lock lock(mutex_);
  while (!stopping_) {
    wake_.wait_for(lock, std::chrono::milliseconds(500), [this] {
      return stopping_ || (!is_posting_ && pending_.size() >= span_request_bytes_max / 2);
    });
    post(lock);
  }
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds(1);
  while (wake_.wait_until(lock, until, [this] { return !is_posting_; }) && pending_spans_ > 0)
    post(lock);
}

void span_exporter::post(std::unique_lock<std::mutex>& lock) {
  if (is_posting_ || pending_spans_ == 0) return;
  is_posting_ = true;
  is_full_ = false;
  const std::string spans = std::exchange(pending_, {});
  const uint64_t count = std::exchange(pending_spans_, 0);
  lock.unlock();
  http_client::request r{.method = "POST", .url = options_.url, .headers = options_.headers};
  r.headers.emplace_back("Content-Type", "application/json");
  r.body = R"({"resourceSpans":[{"resource":{)";
  append_attributes({{"service.name", options_.service},
                     {"service.instance.id", options_.node},
                     {"service.version", version}},
                    r.body);
  r.body.append(R"(},"scopeSpans":[{"scope":{"name":"dunlin"},"spans":[)")
      .append(spans)
      .append("]}]}]}");
  client_.send(std::move(r), [this, count](const http_client::response& a) { posted(a, count); });
  lock.lock();
}

void span_exporter::posted(const http_client::response& r, uint64_t spans) {
  const bool failed = r.status < 200 || r.status >= 300;
  if (failed) dropped_ += spans;
  const std::lock_guard lock(mutex_);
  if (!std::exchange(has_failed_, failed) && failed)
    log::warn("spans_not_exported",
              {{"error", r.status == 0 ? r.error : "HTTP " + std::to_string(r.status)},
               {"hint", "check opentelemetry.endpoint: it is the collector's OTLP/HTTP port"}});
  is_posting_ = false;
  wake_.notify_one();
}

}  // namespace dunlin::operate
