// The named connectors of a node. A reload replaces only those whose keys or files have changed.
//
// Used by backend, on the main thread.
//
//   auto next = connectors.changed_to(config);  // an error changes nothing
//   if (next.ok()) connectors = std::move(*next);
//   std::shared_ptr<rules::message_queue> queue = connectors.queue_for(rule);
#pragma once

#include <absl/status/statusor.h>

#include <map>
#include <memory>
#include <string>
#include <thread>

#include "proto/config.pb.h"
#include "rules/queue/message_queue.hpp"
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
  absl::StatusOr<connector_set> changed_to(const proto::Config& wanted) const;
  // Whether a file that a connector names has other content than when it connected.
  bool files_changed(const proto::Config& now) const;
  // The same queue for a rule as long as its connector is unchanged. Null: no such connector.
  std::shared_ptr<rules::message_queue> queue_for(const proto::Rule& r);
  void close();

 private:
  struct connector {
    std::string fingerprint;  // a hash of its keys and files
    std::shared_ptr<rules::message_queue> rocketmq;
    std::shared_ptr<rules::webhook_endpoint> webhook;
    std::map<std::string, std::shared_ptr<rules::message_queue>> webhook_queues;  // by rule ID
  };
  std::map<std::string, connector> by_name_;
};

}  // namespace dunlin
