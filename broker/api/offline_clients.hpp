// The routes about clients with store.sessions: postgresql, where an offline session is on no node.
// Only for a provider that has `database`.
#pragma once

#include <optional>
#include <string>

#include "broker/api/provider.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

// A list has the clients of the nodes first, then the offline ones. Returns the place among those
// that `from` names, or none if it names no such place.
std::optional<std::string> offline_place(const std::string& from);

// Fills the rest of the page with offline sessions.
task<Clients> add_offline_clients(provider& p, operate::client_query what, std::string place,
                                  Clients page);

// Ends when the end of the session has committed.
task<> end_stored_session(provider& p, std::string client_id);

}  // namespace dunlin::api
