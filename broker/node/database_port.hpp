// A node's connection to the database of store.sessions: postgresql, and what is built on it.
//
//   database_port db(node, config);  // before node.start_core()
//   while (!db.has_joined()) ...;  ...  db.stop();
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "broker/node/node.hpp"
#include "broker/postgresql/database.hpp"

namespace dunlin {

namespace inbox {
struct service;
}

class database_port {
 public:
  // Connects in the background, also while PostgreSQL is down.
  database_port(node& n, const proto::Config& c);
  ~database_port();

  postgresql::database& database() { return database_; }
  // The node has had a lease, and knows which messages have stored subscribers.
  bool has_joined() const;
  // For /readyz; empty: ready.
  std::vector<std::string> not_ready() const;
  // Expels this node, so that the others take over at once.
  void stop() { database_.stop(); }

 private:
  node& node_;
  postgresql::database database_;
  std::unique_ptr<inbox::service> sessions_;
};

}  // namespace dunlin
