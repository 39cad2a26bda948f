// Where the queues of a topic are, which of them takes a device's messages, and which node reads
// it. Pure.
//
//   topic_route route = *parse_route(response.body);
//   const write_queue& to = route.writable[queue_of_key(route, "device-7")];
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace dunlin::rules::remoting {

inline constexpr int32_t broker_queues_max = 1024;  // of one topic; further ones are an error
inline constexpr size_t route_brokers_max = 1024;

struct broker_route {
  std::string name, address;  // of the master
  int32_t read_queues = 0;    // 0 if the topic is closed for reading
};

struct write_queue {
  size_t broker = 0;  // in topic_route::brokers
  int32_t id = 0;
  uint64_t hash = 0;
};

struct topic_route {
  std::vector<broker_route> brokers;  // by name; only those that have a master
  std::vector<write_queue> writable;
};

// Nothing if the body is malformed or exceeds the limits above.
std::optional<topic_route> parse_route(std::string_view body);

// An index into route.writable, which must not be empty. It is the same on every node. When queues
// come or go, only their keys move (rendezvous hashing).
size_t queue_of_key(const topic_route& route, std::string_view key);

// A consumer's client ID begins with this. A broker lists the members of a group whatever they
// read, so the prefix tells which of them share a topic.
std::string member_prefix(std::string_view topic);
// The sorted client IDs that have the prefix.
std::optional<std::vector<std::string>> parse_members(std::string_view body,
                                                      std::string_view prefix);
// Whether `self` reads this queue. Each broker's queues are divided among the members that it
// lists, so a node that cannot reach a broker gets none of them.
bool reads_queue(const std::vector<std::string>& members, const std::string& self,
                 std::string_view broker, int32_t queue);

}  // namespace dunlin::rules::remoting
