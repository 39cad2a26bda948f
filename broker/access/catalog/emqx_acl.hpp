// Translates an `acl` of EMQX 5 into the `topics` of a login. Pure.
//
// In EMQX the first matching rule decides. Here a denial always wins, and what no rule allows is
// denied. The result never allows what EMQX would deny, so a rule with no equivalent is an error.
//
//   read_emqx_acl(R"({"pub": ["up/${clientid}"]})", who);  // {filter: "up/%c", allow: publish}
#pragma once

#include <absl/status/statusor.h>

#include <string_view>

#include "broker/core/topic_pattern.hpp"
#include "proto/catalog.pb.h"

namespace dunlin::catalog {

// `who` is what CONNECT says. The result is never empty. An error quotes the rule.
absl::StatusOr<google::protobuf::RepeatedPtrField<Right>> read_emqx_acl(
    std::string_view json, const core::topic_user& who);

// Whether the JSON is meant as such an acl, even if read_emqx_acl() cannot translate it.
bool is_emqx_acl(std::string_view json);

// For an ACL that allows nothing: an empty one would mean the role "default".
Right rule_without_effect();

}  // namespace dunlin::catalog
