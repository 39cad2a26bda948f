// The node's history and its export of spans, as the configuration turns them on.
#pragma once

#include <absl/status/status.h>

#include <optional>
#include <string>

#include "broker/operate/history/observer.hpp"

namespace dunlin {

class database_port;
class node;

class observation {
 public:
  // Before the node has sessions. `database` is null unless store.sessions is postgresql.
  absl::Status start(node& n, const proto::Config& c, database_port* database);
  void configure(const proto::Config& c);
  void stop();

  operate::history_recorder* history() { return history_ ? &*history_ : nullptr; }
  std::string metrics() const;  // Prometheus text

 private:
  std::optional<operate::history_recorder> history_;
  std::optional<operate::span_exporter> spans_;
  std::optional<operate::observer> observer_;
};

}  // namespace dunlin
