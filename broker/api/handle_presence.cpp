// Which clients of some users are connected, for a backend that sends push notifications.
#include <algorithm>

#include "broker/api/gather.hpp"
#include "broker/api/routes.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

constexpr int presence_users_max = 1000;
constexpr size_t presence_clients_max = 100;  // for each user

// Returns what is wrong with the request, or nothing.
std::optional<std::string> read_presence_query(const request& r, PresenceQuery& out) {
  if (auto wrong = from_json(r.body, out)) return wrong;
  if (out.user_names().empty() || out.user_names_size() > presence_users_max)
    return "userNames must have 1 to 1000 names";
  if (std::ranges::count(out.user_names(), "") > 0) return "a name in userNames is empty";
  return {};
}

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

void show_presence(const std::shared_ptr<const client_provider>& p, const request& r,
                   const respond& done) {
  PresenceQuery in;
  if (const auto wrong = read_presence_query(r, in))
    return done(error_response(400, *wrong, R"(send {"userNames": ["ann", "bob"]})"));
  const std::vector<std::string> users(in.user_names().begin(), in.user_names().end());
  const auto ask_others = [p, r, users, done](std::optional<client_provider::ids_by_user> own) {
    if (!own) return done(try_again("the node did not respond in time"));
    gather<Presence>(p, r, done, [users, own = *std::move(own), done](const auto& others) {
      done(json_response(join_presence(users, own, others)));
    });
  };
  p->connected_clients(users, presence_clients_max, ask_others);
}

}  // namespace

void add_presence(router& r, const std::shared_ptr<const client_provider>& p) {
  r.add("POST", "/api/v1/presence", right::exchange, with(p, show_presence))
      .describe<Presence>("The connected clients of up to 1,000 users.")
      .body<PresenceQuery>("userNames");
}

}  // namespace dunlin::api
