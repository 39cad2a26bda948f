#include "broker/access/catalog/connected_users.hpp"

#include <mutex>

namespace dunlin::catalog {
namespace {

struct user_index {
  std::mutex mutex;
  std::multimap<std::string, std::string> clients;
};

user_index& index_of_users() {
  static auto* const all = new user_index;  // connections may outlive static objects
  return *all;
}

}  // namespace

connected_user::connected_user(std::string_view user_name, std::string_view client_id) {
  user_index& all = index_of_users();
  const std::lock_guard lock(all.mutex);
  at_ = all.clients.emplace(user_name, client_id);
}

connected_user::~connected_user() {
  user_index& all = index_of_users();
  const std::lock_guard lock(all.mutex);
  all.clients.erase(at_);
}

std::vector<std::string> connected_user::clients_of(const std::string& user_name) {
  user_index& all = index_of_users();
  std::vector<std::string> ids;
  const std::lock_guard lock(all.mutex);
  for (auto [at, end] = all.clients.equal_range(user_name); at != end; ++at)
    ids.push_back(at->second);
  return ids;
}

}  // namespace dunlin::catalog
