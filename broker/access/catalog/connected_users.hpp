// The connections whose permissions depend on a user's items in the catalog, by user name, so that
// a change of one user reaches them without a search. Any thread.
//
//   const connected_user entry("ann", "phone");   // as long as the connection
//   for (const std::string& id : connected_user::clients_of("ann")) check(id);
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace dunlin::catalog {

class connected_user {
 public:
  connected_user(std::string_view user_name, std::string_view client_id);
  connected_user(const connected_user&) = delete;
  connected_user& operator=(const connected_user&) = delete;
  ~connected_user();

  static std::vector<std::string> clients_of(const std::string& user_name);

 private:
  std::multimap<std::string, std::string>::iterator at_;
};

}  // namespace dunlin::catalog
