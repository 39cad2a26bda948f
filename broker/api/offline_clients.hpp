// The routes about clients with store.sessions: postgresql, where an offline session is on no node.
// Only for a provider that has `database`.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "broker/api/provider.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {

// A list has the clients of the nodes first, then the offline ones. Returns the place among those
// that `from` names, or none if it names no such place.
std::optional<std::string> offline_place(const std::string& from);

// Fills the rest of the page with offline sessions, and responds.
void add_offline_clients(const client_provider& p, operate::client_query what,
                         const std::string& place, Clients page, const respond& done);

// For a client that no node is known to have: calls `found` if it is offline, else responds.
void with_offline_client(const std::shared_ptr<const client_provider>& p, const request& r,
                         const respond& done,
                         std::function<void(const operate::client_facts&)> found);

// Responds when the end of the session has committed.
void end_stored_session(const std::shared_ptr<const client_provider>& p,
                        const std::string& client_id, const respond& done);

response database_error(const absl::Status& s);  // 503

}  // namespace dunlin::api
