// Every route of the node's HTTP API. docs/develop/http-api.md shows each with an example, and a
// test runs those. proto/api.proto describes the fields of requests and answers.
// Used by serve.cpp:  http_server::start(config.http(), make_routes(provider));
#pragma once

#include "broker/api/http/route_table.hpp"
#include "broker/api/provider.hpp"

namespace dunlin::api {

// The provider must outlive the router.
router make_routes(provider& p);

// The parts of make_routes(), each in its handle_*.cpp.
void add_health(router& r, provider& p);  // also for http.health_address
void add_node(router& r, provider& p);
void add_cluster(router& r, provider& p);
void add_rules(router& r, provider& p);
void add_queues(router& r, provider& p);
void add_bans(router& r, provider& p);
void add_traces(router& r, provider& p);
void add_clients(router& r, provider& p);
void add_client_list(router& r, provider& p);
void add_client_events(router& r, provider& p);
void add_retained(router& r, provider& p);
void add_shares(router& r, provider& p);
void add_backlogs(router& r, provider& p);
void add_messages(router& r, provider& p);
void add_presence(router& r, provider& p);
void add_commands(router& r, provider& p);
void add_audit(router& r, provider& p);
void add_manage(router& r, provider& p);
void add_catalog(router& r, provider& p);
void add_grants(router& r, provider& p);
void add_certificates(router& r, provider& p);
void add_user_batches(router& r, provider& p);
void add_user_purge(router& r, provider& p);
void add_access(router& r, provider& p);
void add_tokens(router& r, provider& p);
void add_rule_changes(router& r, provider& p);
void add_rule_trial(router& r, provider& p);

// These run as long as the node does.
task<> keep_history(provider& p);  // adds a sample to p.last_hour now and then
task<> keep_rates(provider& p);    // measures its message rates every second
task<> watch_backlogs(provider& p);

}  // namespace dunlin::api
