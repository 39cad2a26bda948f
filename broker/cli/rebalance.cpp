#include "broker/cli/rebalance.hpp"

#include <chrono>
#include <iostream>
#include <thread>

#include "broker/cli/json_object.hpp"

namespace dunlin::commands {
namespace {

using namespace std::chrono_literals;

// Some clients come back to a full node, so one round is not enough.
constexpr int rounds_max = 10;
constexpr auto time_to_come_back = 5s;

// The clients that are connected, and the nodes that have none.
bool read_clients(const node_command& c, clients_of_nodes& all) {
  api::Cluster cluster;
  if (!understood(ask(c, "GET", "/api/v1/cluster"), cluster)) return false;
  all[cluster.self().name()] = {};
  for (const auto& n : cluster.others())
    if (n.standing() == "alive") all[n.name()] = {};
  api::Clients page;
  do {
    const auto reply =
        ask(c, "GET",
            "/api/v1/clients?connected=true&max=1000&from=" + api::percent_encode(page.next()));
    page.Clear();
    if (!understood(reply, page)) return false;
    for (const auto& client : page.clients())
      if (const auto at = all.find(client.node()); at != all.end())
        at->second.push_back(client.client_id());
  } while (!page.next().empty());
  return true;
}

void print_as_json(const clients_of_nodes& clients) {
  std::vector<json_object> nodes;
  for (const auto& [node, ids] : clients)
    nodes.emplace_back().text("name", node).count("clients", ids.size());
  std::cout << json_object().objects("nodes", nodes).line() << std::flush;
}

void print(const clients_of_nodes& clients) {
  const char* between = "";
  for (const auto& [node, ids] : clients) {
    std::cout << between << printable(node) << ": " << ids.size();
    between = ", ";
  }
  std::cout << std::endl;
}

}  // namespace

std::vector<std::string> surplus(const clients_of_nodes& clients) {
  size_t total = 0;
  for (const auto& [node, ids] : clients) total += ids.size();
  const size_t average = clients.empty() ? 0 : (total + clients.size() - 1) / clients.size();
  std::vector<std::string> out;
  for (const auto& [node, ids] : clients) {
    if (ids.size() <= average + average / 20) continue;
    const size_t too_many = ids.size() - average;
    for (size_t i = 0; i < too_many; ++i) out.push_back(ids[i * ids.size() / too_many]);
  }
  return out;
}

int rebalance(const node_command& c, uint32_t clients_per_s) {
  const auto time_for_each = std::chrono::nanoseconds(1s) / clients_per_s;
  for (int round = 0;; ++round) {
    clients_of_nodes clients;
    if (!read_clients(c, clients)) return failed;
    c.json ? print_as_json(clients) : print(clients);
    const auto moving = surplus(clients);
    if (moving.empty()) return ok;
    if (round == rounds_max) break;
    for (const std::string& id : moving) {
      const auto next = std::chrono::steady_clock::now() + time_for_each;
      const std::string path = "/api/v1/clients/" + api::percent_encode(id);
      const auto reply = ask(c, "DELETE", path + "?delayWill=true");
      if (!reply) return failed;
      if (reply->status != 200 && reply->status != 404) return refused(*reply);  // 404: it has gone
      std::this_thread::sleep_until(next);
    }
    std::this_thread::sleep_for(time_to_come_back);
  }
  std::cerr
      << "the clients reconnect to the same nodes. Hint: does the load balancer know all nodes?\n";
  return failed;
}

}  // namespace dunlin::commands
