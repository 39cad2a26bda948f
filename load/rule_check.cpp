#include "load/rule_check.hpp"

#include <algorithm>
#include <sstream>
#include <thread>

#include "load/clock.hpp"

namespace dunlin::load {
namespace {

// The broker accepted the messages [from, to) of a publisher of the rule_log.
struct accepted_range {
  uint64_t publisher = 0, from = 0, to = 0;
};

std::string write_accepted(const options& o, const engine& e) {
  std::ostringstream out;
  for (const auto& w : e.workers()) {
    for (const auto& c : w->clients()) {
      if (!c->pub || c->is == role::backend) continue;
      const uint64_t id = uint64_t(o.worker) * o.publishers + c->pub->id;
      uint64_t from = 0;
      const auto accepted_below = [&](uint64_t to) {
        if (from < to) out << id << ' ' << from << ' ' << to << '\n';
        from = to + 1;
      };
      for (const uint64_t refused : c->pub->refused) accepted_below(refused);
      accepted_below(o.qos == 0 ? c->pub->sent : c->pub->acknowledged);
    }
  }
  return out.str();
}

std::vector<accepted_range> read_accepted(const std::vector<std::string>& texts) {
  std::vector<accepted_range> all;
  for (const std::string& text : texts) {
    std::istringstream in(text);
    for (accepted_range a; in >> a.publisher >> a.from >> a.to;) all.push_back(a);
  }
  return all;
}

}  // namespace

std::string rule_check::start() {
  if (!verifies_rule(options_) || options_.worker != 0) return {};
  log_ = std::make_unique<rule_log>(options_, engine_.state());
  if (options_.verify_webhook.empty()) {
    reader_ = std::make_unique<queue_reader>(options_, *log_);
    const std::string wrong = reader_->start();
    return wrong.empty() ? wrong : "--verify-embedded: " + wrong;
  }
  const std::string wrong =
      webhook_.start(options_.verify_webhook, "POST", "/reports", [this](const std::string& body) {
        return log_->note_batch(body) ? std::optional<std::string>("") : std::nullopt;
      });
  return wrong.empty() ? wrong : "--verify-webhook " + wrong;
}

drain_end rule_check::await(uint64_t messages) const {
  // A rule may wait to fill a batch, or to retry.
  const uint64_t silence = to_ns(std::max(5.0, options_.drain_max / 2));
  const uint64_t end = now_ns() + to_ns(options_.drain_max);
  const bool stopped_before = stop_requested();
  const auto& received = engine_.state().from_rule;
  for (uint64_t last = received, changed = now_ns(); received < messages;) {
    const uint64_t now = now_ns();
    if (const uint64_t n = received; n != last) {
      last = n;
      changed = now;
    }
    if (now - changed > silence) return drain_end::silent;
    if (now > end || (stop_requested() && !stopped_before)) return drain_end::cut_off;
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  return drain_end::complete;
}

void rule_check::complete(outcome& r) {
  if (!verifies_rule(options_) || !r.error.empty()) return;
  const auto texts = engine_.peers().meet(write_accepted(options_, engine_));
  r.error = engine_.peers().error();
  if (!texts || !log_) return;
  const std::vector<accepted_range> accepted = read_accepted(*texts);
  uint64_t expected = 0;
  for (const accepted_range& a : accepted) expected += a.to - a.from;
  queue_check q;
  q.cut_off = await(expected) == drain_end::cut_off;
  webhook_.stop();
  if (reader_) {
    reader_->stop();
    q.error = reader_->error();
    q.cut_off |= !q.error.empty();
  }
  const std::vector<stream_check>& streams = log_->publishers();
  for (const accepted_range& a : accepted) {
    const stream_check& s = streams.at(a.publisher);
    q.missing += s.missing_below(a.to) - s.missing_below(a.from);
  }
  for (const stream_check& s : streams) q.duplicates += s.duplicates();
  q.received = expected - q.missing;
  q.foreign = log_->foreign();
  r.queue = std::move(q);
  r.checked.wrong_size += log_->wrong_size();
  if (options_.what == scenario::fleet) r.latency.delivery.merge(log_->latency());
}

}  // namespace dunlin::load
