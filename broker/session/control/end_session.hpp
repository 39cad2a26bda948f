// Ends a session on this node for an operator, with its connection. The node publishes its will.
#pragma once

#include <string>

#include "broker/api/http/task.hpp"
#include "broker/routing/node_context.hpp"

namespace dunlin {

// Ends once the session has, or at once if there is none.
api::task<> end_client_session(node_context& n, std::string client_id);
// The same if the session belongs to the user. Gives whether it did.
api::task<bool> end_session_of_user(node_context& n, std::string client_id, std::string user);

}  // namespace dunlin
