#include "broker/node/connector_set.hpp"

#include <algorithm>
#include <fstream>
#include <sstream>

#include "base/crypto.hpp"
#include "broker/config/connectors.hpp"
#include "rules/rocketmq/queue.hpp"

namespace dunlin {
namespace {

std::string connector_fingerprint(const proto::Connector& c) {
  std::string hashes = crypto::sha256(c.SerializeAsString());
  const auto& w = c.webhook();
  const auto& tls = c.rocketmq().tls();
  for (const std::string& file :
       {w.url_file(), w.secret_file(), w.headers_file(), w.tls().ca(), w.tls().certificate(),
        w.tls().key(), tls.ca(), tls.certificate(), tls.key()}) {
    if (file.empty()) continue;
    std::ostringstream content;
    content << std::ifstream(file, std::ios::binary).rdbuf();
    hashes += crypto::sha256(content.str());
  }
  return hashes;
}

}  // namespace

absl::StatusOr<connector_set> connector_set::changed_to(const proto::Config& wanted) const {
  connector_set next;
  for (const auto& c : wanted.connectors()) {
    connector& made = next.by_name_[c.name()];
    made.fingerprint = connector_fingerprint(c);
    const auto known = by_name_.find(c.name());
    if (known != by_name_.end() && known->second.fingerprint == made.fingerprint) {
      made = known->second;
    } else if (c.has_rocketmq()) {
      made.rocketmq = closed_aside(rules::make_rocketmq_queue(c.rocketmq()));
    } else {
      auto settings = configuration::webhook_settings_of(c);
      if (!settings.ok())
        return absl::InvalidArgumentError("connectors." + c.name() + ".webhook." +
                                          std::string(settings.status().message()));
      made.webhook = closed_aside(std::make_shared<rules::webhook_endpoint>(std::move(*settings)));
    }
  }
  return next;
}

bool connector_set::files_changed(const proto::Config& now) const {
  return std::ranges::any_of(now.connectors(), [this](const proto::Connector& c) {
    const auto known = by_name_.find(c.name());
    return known != by_name_.end() && known->second.fingerprint != connector_fingerprint(c);
  });
}

std::shared_ptr<rules::message_queue> connector_set::queue_for(const proto::Rule& r) {
  const auto at = by_name_.find(r.connector());
  if (at == by_name_.end()) return nullptr;
  connector& c = at->second;
  if (c.rocketmq) return c.rocketmq;
  auto& queue = c.webhook_queues[r.id()];
  if (!queue) queue = rules::webhook_queue(c.webhook, r.id(), r.type() == proto::Rule::STATUS);
  return queue;
}

void connector_set::close() {
  for (const auto& [name, c] : by_name_)
    if (c.rocketmq) c.rocketmq->close();
}

}  // namespace dunlin
