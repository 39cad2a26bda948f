#include "broker/node/database_port.hpp"

#include "broker/inbox/mode.hpp"
#include "broker/inbox/postgresql_store.hpp"

namespace dunlin {

database_port::database_port(node& n, const proto::Config& c)
    : node_(n),
      database_({.to = {c.store().postgresql().url(), c.store().postgresql().password_file()},
                 .node_name = c.node().name(),
                 .bytes_max = c.store().postgresql().bytes_max()}) {
  sessions_ = inbox::start(n.system(), n.context(), inbox::make_postgresql_store(database_),
                           [&n](const std::string& name) {
                             if (other_nodes* others = n.others()) others->poke(name);
                           });
  database_.start();
}

database_port::~database_port() = default;

bool database_port::has_joined() const { return node_.context().inboxes->has_routes; }

std::vector<std::string> database_port::not_ready() const {
  if (has_joined()) return {};
  const std::string error = database_.health().error;
  return {error.empty() ? "connecting to the database" : "the database is unavailable: " + error};
}

}  // namespace dunlin
