// The console for browsers, at /console/ of the node's HTTP server (docs/operate/console.md).
//
// Used by serve.cpp. Other nodes ask for routes of the API only, so they have none of these.
//
//   add_console(routes, provider);
#pragma once

#include "broker/api/http/route_table.hpp"
#include "broker/api/provider.hpp"

namespace dunlin::api {

void add_console(router& r, provider& node);

}  // namespace dunlin::api
