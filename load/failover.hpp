// What the scenario `failover` records besides messages: outages, resumed sessions and wills.
//
// Each worker fills a failover_log. After the run, summarize() turns the logs into the figures of
// the report.
//   log.outages.push_back({lost_ns, connack_ns});  summarize({&log}).longest_outage_s
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

namespace dunlin::load {

// The payload of a will is a stamp (message.hpp) with one of these sequence numbers. Its
// `publisher` is the index of the client, and its `time_ns` the number of the CONNECT.
inline constexpr uint64_t will_of_returning = UINT64_MAX;
inline constexpr uint64_t will_of_abandoning = UINT64_MAX - 1;

struct connection_id {
  uint32_t client = 0;
  uint64_t number = 0;  // of the client's CONNECT, from 1
  auto operator<=>(const connection_id&) const = default;
};

struct outage {  // of one client
  uint64_t from_ns = 0, to_ns = 0;
};

struct failover_log {
  std::vector<outage> outages;  // those that a CONNACK ended
  uint64_t sessions_lost = 0;   // such CONNACKs without "session present"
  uint64_t not_resumed = 0;     // clients that were still reconnecting at the end
  std::set<connection_id> abandoned, open_at_end;
  std::map<connection_id, uint64_t> wills;  // how often each arrived
};

struct failover_figures {
  uint64_t resumed = 0, sessions_lost = 0, not_resumed = 0;
  double longest_outage_s = 0;  // from a first lost connection until all clients were back
  uint64_t abandoned = 0;
  uint64_t wills_missing = 0;       // of abandoned connections
  uint64_t wills_of_returned = 0;   // allowed: the broker noticed the loss first
  uint64_t wills_duplicated = 0;    // further copies of any will
  uint64_t wills_of_connected = 0;  // of connections that never ended
};

failover_figures summarize(const std::vector<const failover_log*>& logs);

}  // namespace dunlin::load
