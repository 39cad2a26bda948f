// Brings to a trace here what the same client does at the other nodes of the cluster: it may be
// connected to any of them, and may move.
//
// Used by handle_traces.cpp:  co_await trace_elsewhere(provider, body_of_the_request, trace);
// Each other node starts a trace of its own, whose events are fetched over its API until this one
// is over. A node that does not answer, or traces the client already, is asked again every second.
#pragma once

#include <string>

#include "broker/api/provider.hpp"

namespace dunlin::api {

// Ends when each live node has responded, or after two seconds. It never fails.
task<> trace_elsewhere(provider& p, std::string body, operate::trace_ptr t);

}  // namespace dunlin::api
