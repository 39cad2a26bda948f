#include "broker/node/manage.hpp"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <caf/all.hpp>
#include "broker/node/backends/connector_probe.hpp"

#include "base/crypto.hpp"
#include "base/stable_hash.hpp"
#include "broker/node/control.hpp"
#include "broker/operate/metrics/metrics.hpp"
#include "runtime/spawn_function.hpp"

namespace dunlin {
namespace {

// Below the 10 s after which many HTTP clients and the product's SDKs give up.
constexpr std::chrono::seconds publish_timeout{8};

std::string random_id() {
  return absl::AsciiStrToUpper(absl::BytesToHexString(crypto::random_bytes(16)));
}

template <size_t N>
uint64_t sum(const metrics::counters_by<N>& of, size_t from = 0) {
  uint64_t all = 0;
  for (size_t i = from; i < N; ++i) all += of[i].value();
  return all;
}

api::node_totals totals(const std::vector<const metrics::counters*>& reactors) {
  api::node_totals t;
  t.connections = metrics::total(reactors, &metrics::counters::connections);
  t.sessions = metrics::total(reactors, &metrics::counters::sessions);
  t.queued = metrics::total(reactors, &metrics::counters::queued);
  for (const auto* c : reactors) {
    t.received += sum(c->received);
    t.sent += sum(c->sent);
    // A message that nobody wants is no loss: no_subscriber is the first reason.
    t.dropped += sum(c->dropped, 1);
  }
  const metrics::process_usage process = metrics::read_stat();
  t.memory_bytes = static_cast<uint64_t>(process.resident_bytes);
  t.cpu_s = process.cpu_s;
  return t;
}

rules::inbound_message to_message(operate::publication m) {
  rules::inbound_message out;
  out.topic = std::move(m.topic);
  out.payload = std::move(m.payload);
  out.qos = m.qos;
  out.expiry_s = m.expiry_s;
  out.content_type = std::move(m.content_type);
  out.user_properties = std::move(m.user_properties);
  out.retain = m.retain;
  out.id = std::move(m.id);
  out.response_topic = std::move(m.response_topic);
  out.correlation_data = std::move(m.correlation_data);
  return out;
}

operate::published to_result(const rules::injected& i) {
  using operate::published;
  if (i.results.size() != 1) return published::refused;
  switch (i.results[0]) {
    case rules::injection::met:
    case rules::injection::partial:
      return published::received;
    case rules::injection::no_receiver:
      return published::no_receiver;
    case rules::injection::rejected:
      return published::dropped;
    default:
      return published::refused;
  }
}

}  // namespace

void provide_rules(api::provider& p, backend& b) {
  p.rule_statuses = [&b](auto done) { b.describe_rules(std::move(done)); };
  p.dead_letters = [&b](const std::string& rule, const auto& query, auto done) {
    b.list_dead_letters(rule, query, std::move(done));
  };
  p.retry_dead_letters = [&b](const std::string& rule, size_t max, auto done) {
    b.retry_dead_letters(rule, max, std::move(done));
  };
  p.test_connector = [&p, &b](const std::string& name, auto done) {
    test_connector(p.configuration()->values, b.rules(), name, std::move(done));
  };
  p.skip_message = [&b](const std::string& rule, const auto& done) { b.skip_message(rule, done); };
  p.delete_dead_letters = [&b](const std::string& rule, const auto& done) {
    b.delete_dead_letters(rule, done);
  };
}

void provide_facts(api::provider& p, node& n) {
  static_assert(static_cast<int>(metrics::drop_reason::no_subscriber) == 0);
  std::vector<const metrics::counters*> counters{&n.database_counts()};
  for (auto* r : n.reactors()) counters.push_back(&r->count());
  p.new_message_id = random_id;
  p.totals = [counters = std::move(counters)] { return totals(counters); };
  p.listeners = [&n] { return n.listeners().numbers(); };
  p.topics = [&n] {
    std::vector<api::topic_facts> all;
    if (const auto meters = n.shared_settings()->topics.meters)
      for (const auto& m : meters->read())
        all.push_back({std::string(m.filter), m.in, m.in_bytes, m.out, m.out_bytes, m.dropped});
    return all;
  };
  p.publish = [&system = n.system(), ingress = n.ingress()](
                  operate::publication m, std::function<void(operate::published)> done) {
    spawn_function(system, [ingress, done = std::move(done),
                            m = to_message(std::move(m))](function_actor* self) mutable {
      rules::inject one;
      one.source = stable_hash(m.topic);
      one.reports_drops = true;
      one.messages.push_back(std::move(m));
      self->request(ingress, publish_timeout, std::move(one))
          .then([done](const rules::injected& i) { done(to_result(i)); },
                [done](const caf::error&) { done(operate::published::no_answer); });
    });
  };
}

}  // namespace dunlin
