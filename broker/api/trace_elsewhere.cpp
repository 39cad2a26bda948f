#include "broker/api/trace_elsewhere.hpp"

#include <atomic>
#include <utility>

#include "broker/api/http/proto_json.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

constexpr std::chrono::milliseconds retry_every{1000};
constexpr std::chrono::milliseconds start_wait_max{2000};
// The other node waits so long for events. It also notices so late that this trace has ended.
constexpr const char* wait = "2s";

operate::trace_event read(const TraceEvent& e, const std::string& node) {
  operate::trace_event out;
  out.at_ms = static_cast<int64_t>(e.at_ms());
  out.what = e.what();
  out.packet = e.packet();
  out.topic = e.topic();
  if (e.has_qos()) out.qos = static_cast<int>(e.qos());
  out.retain = e.retain();
  out.dup = e.dup();
  out.packet_id = e.packet_id();
  out.bytes = static_cast<uint64_t>(e.bytes());
  out.reason = e.reason();
  out.detail = e.detail();
  if (e.packet().empty()) out.detail += (out.detail.empty() ? "at " : ", at ") + node;
  out.payload = e.has_payload() ? e.payload() : e.payload_base64();
  return out;
}

// The trace at one other node. The functions that wait for an answer keep it alive.
class distant_trace : public std::enable_shared_from_this<distant_trace> {
 public:
  distant_trace(std::shared_ptr<const cluster_provider> p, std::string node, std::string body,
                operate::trace_ptr to)
      : provider_(std::move(p)),
        node_(std::move(node)),
        body_(std::move(body)),
        to_(std::move(to)) {}

  void start(const std::function<void()>& responded = [] {}) {
    if (over()) return responded();
    const request post{.method = "POST", .path = "/api/v1/traces", .body = body_};
    ask(post, [this, responded](const response& r) {
      responded();
      Trace started;
      if (r.status != 201 || from_answer(r.body, started)) return start_later();
      path_ = "/api/v1/traces/" + std::to_string(started.id());
      fetch(0);
    });
  }

 private:
  bool over() const { return to_->over(provider_->monotonic_ms()); }

  void start_later() {
    provider_->after(retry_every, [me = shared_from_this()] { me->start(); });
  }

  void fetch(uint64_t after) {
    request r{.method = "GET", .path = path_ + "/events"};
    r.query = {{"after", std::to_string(after)}, {"max", "500"}, {"wait", wait}};
    ask(std::move(r), [this](const response& answer) {
      TraceEvents page;
      if (answer.status != 200 || from_answer(answer.body, page)) return start_later();
      for (const auto& e : page.events()) to_->record(read(e, node_), provider_->monotonic_ms());
      if (over()) return ask({.method = "DELETE", .path = path_}, [](const response&) {});
      if (!page.over()) return fetch(static_cast<uint64_t>(page.next()));
      start_later();
    });
  }

  void ask(request r, std::function<void(const response&)> then) {
    provider_->ask_node(node_, std::move(r),
                        [me = shared_from_this(), then](const response& a) { then(a); });
  }

  const std::shared_ptr<const cluster_provider> provider_;
  const std::string node_, body_;
  const operate::trace_ptr to_;
  std::string path_;
};

}  // namespace

void trace_elsewhere(const std::shared_ptr<const cluster_provider>& p, const std::string& body,
                     const operate::trace_ptr& t, std::function<void()> started) {
  if (!p->cluster) return started();
  const auto end_wait = [is_over = std::make_shared<std::atomic<bool>>(), f = std::move(started)] {
    if (!is_over->exchange(true)) f();
  };
  p->after(start_wait_max, end_wait);
  p->cluster([p, body, t, end_wait](const std::optional<operate::cluster_facts>& c) {
    if (!c) return end_wait();
    const auto due = std::make_shared<std::atomic<size_t>>(1);
    const std::function<void()> responded = [due, end_wait] {
      if (--*due == 0) end_wait();
    };
    for (const auto& m : c->others) {
      if (m.standing == "left") continue;
      const auto distant = std::make_shared<distant_trace>(p, m.name, body, t);
      if (m.standing == "alive") ++*due;
      m.standing == "alive" ? distant->start(responded) : distant->start();
    }
    responded();
  });
}

}  // namespace dunlin::api
