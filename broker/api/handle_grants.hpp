// What keeps the grants of external users from nodes that would ignore them.
#pragma once

#include "broker/api/node_features.hpp"

namespace dunlin::api {

// A node lists it only while access.external_grants is on.
inline constexpr node_feature external_grants_feature{
    "external_grants", "apply the grants and denials of external users",
    "set access.external_grants on the nodes that lack it", "lacks access.external_grants"};

// Fills in member_facts::lacks_grants while the catalog has external grants. As watch_nodes().
void watch_external_grants(provider& p);

}  // namespace dunlin::api
