// Brings to a trace here what the same client does at the other nodes of the cluster: it may be
// connected to any of them, and may move.
//
// Used by handle_traces.cpp:  trace_elsewhere(provider, body_of_the_request, trace, started);
// Each other node starts a trace of its own, whose events are fetched over its API until this one
// is over. A node that does not answer, or traces the client already, is asked again every second.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "broker/api/provider.hpp"

namespace dunlin::api {

// Calls `started` once: when each living node has responded, or after two seconds.
void trace_elsewhere(const std::shared_ptr<const cluster_provider>& p, const std::string& body,
                     const operate::trace_ptr& t, std::function<void()> started);

}  // namespace dunlin::api
