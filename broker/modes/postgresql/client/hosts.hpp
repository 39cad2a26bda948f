// Splits a connection string into libpq's settings for each of its hosts. libpq's own list of
// hosts ends at the first one that refuses the login, which may be a busy standby.
#pragma once

#include <map>
#include <string>
#include <vector>

namespace dunlin::postgresql {

using host_settings = std::map<std::string, std::string>;

// At least one element. A string that cannot be split is passed on as `dbname`.
std::vector<host_settings> settings_by_host(const std::string& url);

}  // namespace dunlin::postgresql
