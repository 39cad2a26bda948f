// Every route of the node's HTTP API. docs/develop/http-api.md shows each with an example, and a
// test runs those. proto/api.proto describes the fields of requests and answers.
#pragma once

#include <memory>

#include "broker/api/handle_catalog.hpp"
#include "broker/api/http/route_table.hpp"
#include "broker/api/provider.hpp"

namespace dunlin::api {

// Used by serve.cpp:  http_server::start(config.http(), make_routes(provider, calls));
router make_routes(const std::shared_ptr<const provider>& p,
                   const catalog_ptr& calls = std::make_shared<catalog_calls>());

// The parts of make_routes(), each in its handle_*.cpp.
// Also for http.health_address.
void add_health(router& r, const std::shared_ptr<const node_provider>& p);
void add_node(router& r, const std::shared_ptr<const node_provider>& p);
void add_cluster(router& r, const std::shared_ptr<const node_provider>& p);
void add_rules(router& r, const std::shared_ptr<const rule_provider>& p);
void add_queues(router& r, const std::shared_ptr<const queue_provider>& p);
void add_bans(router& r, const std::shared_ptr<const ban_provider>& p);
void add_traces(router& r, const std::shared_ptr<const trace_provider>& p);
void add_clients(router& r, const std::shared_ptr<const client_provider>& p);
void add_client_list(router& r, const std::shared_ptr<const client_provider>& p);
void add_client_events(router& r, const std::shared_ptr<const client_provider>& p);
void add_retained(router& r, const std::shared_ptr<const retained_provider>& p);
void add_shares(router& r, const std::shared_ptr<const node_provider>& p);
void add_backlogs(router& r, const std::shared_ptr<const node_provider>& p);
void add_messages(router& r, const std::shared_ptr<const client_provider>& p);
void add_presence(router& r, const std::shared_ptr<const client_provider>& p);
void add_user_purge(router& r, const std::shared_ptr<const provider>& p, const catalog_ptr& c);
void add_commands(router& r, const std::shared_ptr<const command_provider>& p);
void add_audit(router& r, const std::shared_ptr<const node_provider>& p);
void add_manage(router& r, const std::shared_ptr<const node_provider>& p);

// Adds a sample to p->last_hour now and then, as long as the node runs.
void keep_history(const std::shared_ptr<const node_provider>& p);
// Likewise measures its message rates every second.
void keep_rates(const std::shared_ptr<const node_provider>& p);
// Measures the backlogs for as long as the server runs.
void watch_backlogs(const std::shared_ptr<const node_provider>& p);

}  // namespace dunlin::api
