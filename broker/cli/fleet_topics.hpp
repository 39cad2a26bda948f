// The topics of a command for a fleet, in which a level that is exactly %c stands for the ID of
// each client. Pure. Used by fleet_send.cpp.
//
//   request.set_topic("fleet/%c/ota");
//   request_for_client(request, "lamp-1").topic();  // "fleet/lamp-1/ota"
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/api.pb.h"

namespace dunlin::commands {

// Each function concerns both the topic and the response topic.
bool has_client_level(const api::CommandRequest& request);
// Whether a %c or %u is only a part of a level, where it is no placeholder.
bool has_partial_placeholder(const api::CommandRequest& request);
// Why the request cannot be sent to all these clients, with a hint.
std::optional<std::string> placeholder_error(const api::CommandRequest& request,
                                             const std::vector<std::string>& clients);
api::CommandRequest request_for_client(api::CommandRequest request, std::string_view client);

}  // namespace dunlin::commands
