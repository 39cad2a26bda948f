// Which clients of some users are connected, for a backend that sends push notifications.
#include <algorithm>

#include "broker/api/gather.hpp"
#include "broker/api/routes.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

constexpr int presence_users_max = 1000;
constexpr size_t presence_clients_max = 100;  // for each user

constexpr const char* presence_form = R"(send {"userNames": ["ann", "bob"]})";

// Every node responds with the same users in the same order.
Presence join_presence(const std::vector<std::string>& users, client_provider::ids_by_user ids,
                       const gathered<Presence>& others) {
  Presence out;
  for (size_t i = 0; i < users.size(); ++i) {
    std::vector<std::string>& all = ids[i];
    for (std::string& id : all) id = clean(id);
    for (const auto& [node, there] : others.responses)
      if (const auto at = static_cast<int>(i); at < there.users_size())
        for (const std::string& id : there.users(at).client_ids()) all.push_back(id);
    std::ranges::sort(all);
    all.erase(std::unique(all.begin(), all.end()), all.end());  // a client may be moving
    all.resize(std::min(all.size(), presence_clients_max));
    UserPresence& user = *out.add_users();
    user.set_user_name(users[i]);
    for (std::string& id : all) user.add_client_ids(std::move(id));
  }
  for (const std::string& node : others.not_heard) out.add_not_heard(node);
  return out;
}

task<Presence> show_presence(provider& p, request r, PresenceQuery in) {
  if (in.user_names().empty() || in.user_names_size() > presence_users_max)
    co_return error_response(400, "userNames must have 1 to 1000 names", presence_form);
  if (std::ranges::count(in.user_names(), "") > 0)
    co_return error_response(400, "a name in userNames is empty", presence_form);
  const std::vector<std::string> users(in.user_names().begin(), in.user_names().end());
  if (p.cluster && !r.from_node) r.body = to_request_json(in);
  in = PresenceQuery();
  auto own = co_await p.clients->connected(users, presence_clients_max);
  const auto others = co_await gather<Presence>(p, std::move(r));
  co_return join_presence(users, std::move(own), others);
}

}  // namespace

void add_presence(router& r, provider& p) {
  r.add("POST", "/api/v1/presence", right::exchange, with(p, show_presence))
      .describe("The connected clients of up to 1,000 users.")
      .body("userNames", presence_form);
}

}  // namespace dunlin::api
