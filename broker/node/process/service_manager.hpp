// Reports the node's state to systemd, for units with Type=notify. Without systemd it does nothing.
//
// Used by serve.cpp.   tell_service_manager("READY=1");
#pragma once

#include <string_view>

namespace dunlin {

// Sends the state to the socket that the environment names as NOTIFY_SOCKET (sd_notify(3)).
void tell_service_manager(std::string_view state);

}  // namespace dunlin
