#include "broker/node/backends/connector_set.hpp"

#include <algorithm>
#include <fstream>
#include <sstream>
#include <utility>

#include "base/crypto.hpp"
#include "broker/config/connectors.hpp"
#include "broker/node/process/secret_files.hpp"
#include "rules/rocketmq/queue.hpp"

namespace dunlin {
namespace {

std::string connector_fingerprint(const proto::Connector& c) {
  std::string hashes = crypto::sha256(c.SerializeAsString());
  for (const secret_file& file : secret_files(c)) {
    std::ostringstream content;
    content << std::ifstream(file.path, std::ios::binary).rdbuf();
    hashes += crypto::sha256(content.str());
  }
  return hashes;
}

std::vector<proto::Connector> all_connectors(const proto::Config& c) {
  std::vector<proto::Connector> all(c.connectors().begin(), c.connectors().end());
  if (c.rocketmq().name_servers_size() > 0) *all.emplace_back().mutable_rocketmq() = c.rocketmq();
  return all;
}

}  // namespace

absl::Status connector_set::connect(const proto::Connector& c, connector& made) {
  if (c.has_rocketmq()) {
    auto settings = configuration::rocketmq_settings_of(c.rocketmq());
    if (!settings.ok()) return settings.status();
    made.renew = [s = *std::move(settings)](connector& to) {
      if (s.name_servers_size() > 0)
        to.remoting.emplace(s);
      else
        to.rocketmq = closed_aside(rules::make_rocketmq_queue(s));
    };
  } else if (c.has_kafka()) {
    auto settings = configuration::kafka_settings_of(c);
    if (!settings.ok()) return settings.status();
    made.renew = [s = *std::move(settings)](connector& to) { to.kafka.emplace(s); };
  } else if (c.has_mqtt()) {
    auto settings = configuration::bridge_settings_of(c);
    if (!settings.ok()) return settings.status();
    made.mqtt = std::move(*settings);
  } else {
    auto settings = configuration::webhook_settings_of(c);
    if (!settings.ok()) return settings.status();
    made.renew = [s = *std::move(settings)](connector& to) {
      to.webhook = closed_aside(std::make_shared<rules::webhook_endpoint>(s));
    };
  }
  if (made.renew) made.renew(made);
  return absl::OkStatus();
}

absl::StatusOr<connector_set> connector_set::changed_to(const proto::Config& wanted) const {
  connector_set next;
  for (const auto& c : all_connectors(wanted)) {
    connector& made = next.by_name_[c.name()];
    made.fingerprint = connector_fingerprint(c);
    const auto known = by_name_.find(c.name());
    if (known != by_name_.end() && known->second.fingerprint == made.fingerprint) {
      made = known->second;
    } else if (const auto s = connect(c, made); !s.ok()) {
      return absl::InvalidArgumentError((c.name().empty() ? "" : "connectors." + c.name() + '.') +
                                        (c.has_kafka()      ? "kafka."
                                         : c.has_mqtt()     ? "mqtt."
                                         : c.has_rocketmq() ? "rocketmq."
                                                            : "webhook.") +
                                        std::string(s.message()));
    }
  }
  return next;
}

bool connector_set::files_changed(const proto::Config& now) const {
  return std::ranges::any_of(all_connectors(now), [this](const proto::Connector& c) {
    const auto known = by_name_.find(c.name());
    return known != by_name_.end() && known->second.fingerprint != connector_fingerprint(c);
  });
}

std::shared_ptr<rules::message_queue> connector_set::make_queue(const connector& c,
                                                                const proto::Rule& r,
                                                                const host& h) {
  const bool inbound = r.type() == proto::Rule::INBOUND, events = r.type() == proto::Rule::STATUS;
  if (c.rocketmq) return c.rocketmq;
  if (c.kafka)
    return inbound ? c.kafka->receiver(r.queue(), r.group())
                   : c.kafka->sender(events, r.record_key());
  if (c.remoting)
    return inbound ? c.remoting->receiver(r.queue(), r.group(), h.node)
                   : c.remoting->sender(r.order() == proto::Rule::DEVICE);
  if (!c.mqtt) return rules::webhook_queue(c.webhook, r.id(), events);
  return inbound ? bridge::inbound(*c.mqtt, r, h.data_dir + "/bridges", h.is_owner)
                 : bridge::outbound(*c.mqtt, r, h.node);
}

std::shared_ptr<rules::message_queue> connector_set::queue_for(const proto::Rule& r,
                                                               const host& h) {
  const auto at = by_name_.find(r.connector());
  if (at == by_name_.end()) return nullptr;
  connector& c = at->second;
  proto::Rule keys = r;
  keys.clear_paused();
  keys.clear_messages_per_second_max();
  keys.clear_dead_letters_max();
  keys.clear_dead_letter_bytes_max();
  keys.clear_dead_letters_full();
  keys.clear_when_blocked();
  keys.clear_condition();
  rule_queue& known = c.queues[r.id()];
  if (std::string made_for = keys.SerializeAsString(); made_for != known.made_for)
    known = {std::move(made_for), make_queue(c, r, h)};
  return known.queue;
}

amqp::sources::queues_by_topic connector_set::amqp_receivers(const amqp::sources::rule_list& rules,
                                                             const host& h) {
  const auto at = by_name_.find("");
  if (at == by_name_.end()) return {};
  connector& c = at->second;
  auto before = std::exchange(c.amqp_receivers, {});
  for (const auto& r : rules) {
    if (!c.remoting || r.type() == proto::Rule::INBOUND) continue;
    auto& queue = before[r.queue()];
    if (!queue)
      queue = c.remoting->retrying_receiver(r.queue(), std::string(amqp::consumer_group), h.node);
    c.amqp_receivers[r.queue()] = queue;
  }
  return c.amqp_receivers;
}

void connector_set::release(
    const std::function<bool(const std::string&, const std::string&)>& is_unused) {
  for (auto& named : by_name_) {
    connector& c = named.second;
    const size_t released =
        std::erase_if(c.queues, [&](const auto& q) { return is_unused(named.first, q.first); });
    if (released > 0 && c.queues.empty() && c.renew) c.renew(c);
  }
}

void connector_set::close() {
  for (const auto& [name, c] : by_name_) {
    if (c.rocketmq) c.rocketmq->close();
    for (const auto& [rule, one] : c.queues)
      if (one.queue != c.rocketmq) one.queue->close();
    for (const auto& [topic, queue] : c.amqp_receivers) queue->close();
  }
}

}  // namespace dunlin
