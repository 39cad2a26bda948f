// Deletes a user together with its sessions and open commands.
#pragma once

#include <string>

#include "broker/api/provider.hpp"

namespace dunlin::api {

// Ends the sessions of a former user (broker/access/catalog/former_users.hpp) on all nodes, cancels
// its open commands, and forgets it. Whenever the catalog has no former user of the name, what is
// left may be that of a present one: the purge then stops, and gives false.
task<bool> purge_former_user(provider& p, std::string name);

}  // namespace dunlin::api
