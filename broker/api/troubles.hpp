// What is wrong with a node now, in words. Pure.
//
// GET /api/v1/troubles answers it, and `dunlin status` prints it.
//   const Troubles t = find_troubles(node, rules, nullptr);
//   t.troubles(0).what();   // "rule report is retrying: connection refused"
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "proto/api.pb.h"
#include "runtime/waits.hpp"

namespace dunlin::api {

// `cluster`: null when the node is alone.
Troubles find_troubles(const Node& node, const Rules& rules, const Cluster* cluster);

// Whether the last heartbeat is too old for a database that responds. The lease lasts longer.
bool is_heartbeat_overdue(const Database& d);

// Warns before the offline sessions reach limits.offline_sessions_max.
void add_session_troubles(uint64_t offline, uint64_t offline_max, Troubles& to);

// Warns before the stored commands reach commands.bytes_max.
void add_command_troubles(int64_t bytes, uint64_t bytes_max, Troubles& to);

// Names the subscribers and stages that have kept clients waiting for some seconds.
void add_wait_troubles(const std::vector<metrics::lasting_wait>& all, Troubles& to);

// `waited`: for the oldest write that the disk has not finished.
void add_disk_troubles(std::chrono::nanoseconds waited, Troubles& to);

// `cause`: as in runtime/rule_refusals.hpp.
void add_refusal_troubles(const std::string& rule, const std::string& cause, Troubles& to);

// The texts have no figures, so that the nodes of a cluster report the same problem.
void add_backlog_troubles(const Backlogs& all, Troubles& to);

void add_recent_troubles(Troubles& to);
void add_amqp_dead_letters(Troubles& to);
void add_amqp_repeated_returns(Troubles& to);

// Adds what another node has found. A problem that several nodes report is listed once.
void add_troubles_of(const std::string& node, const Troubles& found, Troubles& to);
// A node that did not respond is a problem too, so that an empty list means a healthy cluster.
void add_silent_node(const std::string& node, Troubles& to);

}  // namespace dunlin::api
