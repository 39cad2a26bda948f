#include "broker/node/drain.hpp"

#include <algorithm>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "base/log.hpp"
#include "broker/modes/disk/session/orderly_stop.hpp"
#include "broker/routing/inbox_gate.hpp"
#include "broker/session/ownership/registry.hpp"

namespace dunlin {
namespace {

using clock = std::chrono::steady_clock;
using std::chrono::milliseconds;

constexpr milliseconds closing_max{5000};  // for connections whose clients have been told
constexpr milliseconds answer_max{1000};   // of the other nodes
constexpr milliseconds report_every{2000};
constexpr milliseconds hand_over_every{200};

class drainage {
 public:
  drainage(node& n, milliseconds at_most, std::function<bool()> interrupted = {})
      : node_(n), at_most_(at_most), interrupted_(std::move(interrupted)) {}

  void run() {
    node_context& context = node_.context();
    other_nodes* others = node_.others();
    if (others && !others->has_company() && !is_patient()) others = nullptr;
    if (others) announce_leaving(*others);
    context.draining = true;
    context.drain_began_ms = monotonic_ms();
    node_.listeners().stop();
    for (const auto& r : context.registries) caf::anon_send(r, shut_down{});
    wait(others ? std::min(at_most_, milliseconds(context.drain_spread_ms) + closing_max)
                : closing_max,
         [this] { return clients() == 0; });
    if (context.disk) await_publishes(others ? answer_max : closing_max);
    if (context.disk && !context.clustered) await_status_events();
    if (context.inboxes)
      wait(at_most_, [&] { return context.inboxes->unfinished == 0; });
    else if (others)
      hand_over_rest(*others);
    else
      tell_losses();
  }

 private:
  bool is_patient() const { return interrupted_ != nullptr; }
  template <metrics::relaxed_counter metrics::counters::*which>
  uint64_t total() const {
    return node_.total([](net::reactor& r) { return (r.count().*which).value(); });
  }
  uint64_t clients() const { return total<&metrics::counters::connections>(); }
  uint64_t sessions() const { return total<&metrics::counters::sessions>(); }
  // Delayed messages, and wills of clients whose node has died.
  uint64_t kept_messages() const {
    return total<&metrics::counters::delayed>() + total<&metrics::counters::orphaned_wills>();
  }

  // What `ask` calls back with, on another thread; none: it takes too long.
  template <class T, class F>
  static std::optional<T> answer_to(F ask) {
    const auto given = std::make_shared<std::promise<T>>();
    ask([given](T answer) { given->set_value(std::move(answer)); });
    auto answer = given->get_future();
    if (answer.wait_for(answer_max) != std::future_status::ready) return std::nullopt;
    return answer.get();
  }

  // Until all others have taken what was sent to them.
  static void flush(other_nodes& others) {
    answer_to<bool>([&](auto done) { others.flush([done = std::move(done)] { done(true); }); });
  }

  // MQTT 5 clients learn where to go on, unless the configuration has told them.
  void announce_leaving(other_nodes& others) {
    const auto next_server =
        answer_to<std::string>([&](auto done) { others.announce_leaving(std::move(done)); });
    flush(others);  // two nodes that stop together give each other nothing any more
    settings s = *node_.shared_settings();
    if (!next_server || !s.mqtt.server_reference().empty()) return;
    s.mqtt.set_server_reference(*next_server);
    node_.put(std::move(s));
  }

  // So that the checkpoint knows which QoS 2 messages the node has accepted.
  void await_publishes(milliseconds longest) {
    pending_publishers pending(node_.context());
    const auto passed = std::chrono::duration_cast<milliseconds>(clock::now() - begin_);
    wait(std::min(at_most_, passed + longest), [&] { return pending.none(); });
  }

  // They pass the store on their way to the rules, which stop next.
  void await_status_events() {
    if (node_.context().status_rules.empty()) return;
    const auto passed = std::make_shared<std::atomic<bool>>(false);
    node_.context().disk->write({}, [passed](bool) { *passed = true; });
    const auto waited = std::chrono::duration_cast<milliseconds>(clock::now() - begin_);
    wait(waited + closing_max, [&] { return passed->load(); });
  }

  // Without other nodes, what is in memory alone ends with the process.
  void tell_losses() const {
    if (node_.context().disk) return;
    const uint64_t lost = sessions();
    const uint64_t queued = total<&metrics::counters::queued>();
    const uint64_t retained = total<&metrics::counters::retained_messages>();
    if (lost + queued + retained > 0)
      log::warn("memory_lost", {{"sessions", lost},
                                {"queued_messages", queued},
                                {"retained_messages", retained},
                                {"why", "there is no other node that could take them over"}});
  }

  void hand_over_rest(other_nodes& others) {
    node_context& context = node_.context();
    for (const auto& r : context.registries) caf::anon_send(r, hand_over_sessions{is_patient()});
    // More than once, because other nodes may have given something to this one before they heard
    // that it shuts down, or may shut down as well meanwhile.
    bool has_heir = true;
    clock::time_point next;
    wait(at_most_, [&] {
      if (clock::now() >= next) {
        next = clock::now() + hand_over_every;
        has_heir = answer_to<bool>([&](auto done) {
                     others.hand_over_messages(std::move(done));
                   }).value_or(false);
      }
      return sessions() + (has_heir || is_patient() ? kept_messages() : 0) == 0;
    });
    flush(others);  // until this node has sent everything
    flush(others);  // until the others have it
    if (is_patient()) return;
    // What is on the disk is back when this node starts again.
    const bool stored = context.disk != nullptr;
    if (const uint64_t lost = (stored ? 0 : sessions()) + context.sessions_lost)
      log::warn("sessions_lost",
                {{"sessions", lost}, {"why", "no other node has taken them over"}});
    if (const uint64_t lost =
            stored ? total<&metrics::counters::orphaned_wills>() : kept_messages())
      log::warn("messages_lost", {{"delayed_messages_and_wills", lost},
                                  {"why", "no other node has taken them over"}});
  }

  template <class Holds>
  void wait(milliseconds since_begin, Holds holds) {
    const auto until = begin_ + since_begin;
    for (auto now = clock::now(); now < until && !holds(); now = clock::now()) {
      if (is_patient() && interrupted_()) return;
      if (now >= next_report_) {
        next_report_ = now + report_every;
        log::info("draining", {{"clients", clients()}, {"sessions", sessions()}});
      }
      std::this_thread::sleep_for(milliseconds(10));
    }
  }

  node& node_;
  const milliseconds at_most_;
  const std::function<bool()> interrupted_;
  const clock::time_point begin_ = clock::now();
  clock::time_point next_report_ = begin_;
};

}  // namespace

void drain(node& n, milliseconds at_most) { drainage(n, at_most).run(); }

void empty_node(node& n, std::function<bool()> interrupted) {
  drainage(n, std::chrono::years(1), std::move(interrupted)).run();
}

}  // namespace dunlin
