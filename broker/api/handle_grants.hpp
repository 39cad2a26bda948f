// The routes of grants, and what keeps those of external users from nodes that would ignore them.
#pragma once

#include <memory>

#include "broker/api/handle_catalog.hpp"
#include "broker/api/node_features.hpp"

namespace dunlin::api {

// A node lists it only while access.external_grants is on.
inline constexpr node_feature external_grants_feature{
    "external_grants", "apply the grants and denials of external users",
    "set access.external_grants on the nodes that lack it", "lacks access.external_grants"};

void add_grants(router& r, const std::shared_ptr<const cluster_provider>& p, const catalog_ptr& c);

// Fills in member_facts::lacks_grants while the catalog has external grants. As watch_nodes().
void watch_external_grants(const std::shared_ptr<node_provider>& p, const catalog_ptr& c);

}  // namespace dunlin::api
