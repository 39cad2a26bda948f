#include "rules/remoting/routes.hpp"

#include <algorithm>
#include <map>

#include "base/stable_hash.hpp"
#include "rules/remoting/json.hpp"

namespace dunlin::rules::remoting {
namespace {

constexpr int32_t write_permission = 2, read_permission = 4;

uint64_t scramble(uint64_t x) {  // the finalizer of SplitMix64
  x = (x ^ (x >> 30)) * 0xBF58476D1CE4E5B9;
  x = (x ^ (x >> 27)) * 0x94D049BB133111EB;
  return x ^ (x >> 31);
}

}  // namespace

std::optional<topic_route> parse_route(std::string_view body) {
  const auto all = parse_json(body);
  if (!all) return std::nullopt;
  std::map<std::string, std::string> masters;
  for (const auto& broker : list_in(*all, "brokerDatas"))
    masters[text_in(broker, "brokerName")] = text_in(member_in(broker, "brokerAddrs"), "0");
  std::map<std::string, const boost::json::value*> queues;
  for (const auto& entry : list_in(*all, "queueDatas"))
    queues[text_in(entry, "brokerName")] = &entry;
  if (queues.size() > route_brokers_max) return std::nullopt;

  topic_route route;
  for (const auto& [name, entry] : queues) {
    if (masters[name].empty()) continue;
    const auto count = [entry = entry](std::string_view key, int32_t permission) {
      const bool open = (number_in(*entry, "perm").value_or(0) & permission) != 0;
      return open ? std::max(0, number_in(*entry, key).value_or(0)) : 0;
    };
    const int32_t reads = count("readQueueNums", read_permission);
    const int32_t writes = count("writeQueueNums", write_permission);
    if (std::max(reads, writes) > broker_queues_max) return std::nullopt;
    for (int32_t id = 0; id < writes; ++id)
      route.writable.push_back({route.brokers.size(), id, scramble(stable_hash(name) + id)});
    route.brokers.push_back({name, masters[name], reads});
  }
  return route;
}

size_t queue_of_key(const topic_route& route, std::string_view key) {
  const uint64_t hash = stable_hash(key);
  size_t best = 0;
  uint64_t highest = 0;
  for (size_t i = 0; i < route.writable.size(); ++i) {
    const uint64_t weight = scramble(hash ^ route.writable[i].hash);
    if (weight <= highest) continue;
    highest = weight;
    best = i;
  }
  return best;
}

std::string member_prefix(std::string_view topic) {
  return "dunlin-" + std::to_string(stable_hash(topic) >> 32) + '@';
}

std::optional<std::vector<std::string>> parse_members(std::string_view body,
                                                      std::string_view prefix) {
  const auto all = parse_json(body);
  if (!all) return std::nullopt;
  std::vector<std::string> members;
  for (const auto& entry : list_in(*all, "consumerIdList"))
    if (const auto* id = entry.if_string(); id && id->starts_with({prefix.data(), prefix.size()}))
      members.emplace_back(id->data(), id->size());
  std::ranges::sort(members);
  members.erase(std::unique(members.begin(), members.end()), members.end());
  return members;
}

bool reads_queue(const std::vector<std::string>& members, const std::string& self,
                 std::string_view broker, int32_t queue) {
  // Each broker begins with another member, in case there are more members than it has queues.
  return !members.empty() &&
         members[((stable_hash(broker) >> 32) + queue) % members.size()] == self;
}

}  // namespace dunlin::rules::remoting
