// Says whether a client would be allowed an operation, without a client. The node answers
// GET /api/v1/access with it, and `dunlin access test` uses it where there is no node.
//
//   const api::AccessDecision d = decide_access(question, *settings, catalog);
#pragma once

#include "broker/access/catalog/catalog.hpp"
#include "broker/config/settings/settings.hpp"
#include "proto/api.pb.h"

namespace dunlin {

// `items`: the catalog, or null. Reads the disk.
absl::StatusOr<api::AccessDecision> decide_access(const api::AccessQuestion& q, const settings& s,
                                                  const catalog::store* items);

}  // namespace dunlin
