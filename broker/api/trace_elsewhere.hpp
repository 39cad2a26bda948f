// Brings to a trace here what the same client does at the other nodes of the cluster: it may be
// connected to any of them, and may move.
//
// Used by handle_traces.cpp:  trace_elsewhere(provider, body_of_the_request, trace);
// Each other node starts a trace of its own, whose events are fetched over its API until this one
// is over. A node that does not answer, or traces the client already, is asked again every second.
#pragma once

#include <memory>
#include <string>

#include "broker/api/provider.hpp"

namespace dunlin::api {

void trace_elsewhere(const std::shared_ptr<const cluster_provider>& p, const std::string& body,
                     const operate::trace_ptr& t);

}  // namespace dunlin::api
