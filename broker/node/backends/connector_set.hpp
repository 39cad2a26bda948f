// The named connectors of a node. A reload replaces only those whose keys or files have changed.
// A section `rocketmq` with name servers is the connector without a name.
//
// Used by backend, on the main thread.
//
//   auto next = connectors.changed_to(config);  // an error changes nothing
//   if (next.ok()) connectors = std::move(*next);
//   std::shared_ptr<rules::message_queue> queue = connectors.queue_for(rule, host);
#pragma once

#include <absl/status/statusor.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include "broker/bridge/bridge.hpp"
#include "broker/product/amqp/sources.hpp"
#include "proto/config.pb.h"
#include "rules/kafka/connector.hpp"
#include "rules/queue/message_queue.hpp"
#include "rules/remoting/connector.hpp"
#include "rules/webhook/endpoint.hpp"

namespace dunlin {

// The last user of a former connection may be a rule's actor, which must not wait for its end.
template <class T>
std::shared_ptr<T> closed_aside(std::shared_ptr<T> connection) {
  T* raw = connection.get();
  return {raw, [connection = std::move(connection)](T*) mutable {
            std::thread([last = std::move(connection)]() mutable { last.reset(); }).detach();
          }};
}

class connector_set {
 public:
  // What the rules of a bridge need of their node.
  struct host {
    std::string node = {}, data_dir = {};
    bridge::ask_owner is_owner = {};
  };

  absl::StatusOr<connector_set> changed_to(const proto::Config& wanted) const;
  // Whether a file that a connector names has other content than when it connected.
  bool files_changed(const proto::Config& now) const;
  // The same queue for a rule as long as the rule and its connector are unchanged. Null: no such
  // connector.
  std::shared_ptr<rules::message_queue> queue_for(const proto::Rule& r, const host& h);
  // With rocketmq.name_servers, a receiver for each topic that these rules fill. It is idle until
  // it is used, and stays the same as long as the connector does.
  amqp::sources::queues_by_topic amqp_receivers(const amqp::sources::rule_list& rules,
                                                const host& h);
  // Forgets the queues for which `is_unused(connector, rule ID)` is true. Each closes with its last
  // reference, and so do the shared connections of a connector that has lost its last rule.
  void release(const std::function<bool(const std::string&, const std::string&)>& is_unused);
  void close();

 private:
  struct rule_queue {
    std::string made_for;  // the keys of the rule that the queue depends on
    std::shared_ptr<rules::message_queue> queue;
  };
  struct connector {
    std::string fingerprint;  // a hash of its keys and files
    // Replaces what its rules share by a client that is not connected yet. Null for a bridge.
    std::function<void(connector&)> renew;
    std::shared_ptr<rules::message_queue> rocketmq;
    std::shared_ptr<rules::webhook_endpoint> webhook;
    std::optional<rules::kafka_connector> kafka;
    std::optional<rules::remoting::connector> remoting;
    std::optional<bridge::settings> mqtt;
    std::map<std::string, rule_queue> queues;  // by rule ID
    amqp::sources::queues_by_topic amqp_receivers;
  };
  static absl::Status connect(const proto::Connector& c, connector& made);
  static std::shared_ptr<rules::message_queue> make_queue(const connector& c, const proto::Rule& r,
                                                          const host& h);

  std::map<std::string, connector> by_name_;
};

}  // namespace dunlin
