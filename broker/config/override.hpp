// Changes the configuration's tree as the environment and --set ask, in this order.
//
//   --set listeners.0.address=127.0.0.1:1884
//   DUNLIN_LISTENERS_0_ADDRESS=127.0.0.1:1884
// --set names a key by its path. Entries of a list are numbered from 0; the number after the last
// one adds an entry. A variable has the same path in upper case with "_" for ".", and the schema
// tells which "_" belongs to a name. The value of a single key is taken as it is. A whole section
// or list is given as YAML: --set "rules=[]".
#pragma once

#include <google/protobuf/descriptor.h>

#include <string>
#include <utility>
#include <vector>

#include "broker/config/tree.hpp"

namespace dunlin::configuration {

using setting = std::pair<std::string, std::string>;  // name, value

// `settings`: "K=V" each.
void apply_settings(const std::vector<std::string>& settings,
                    const google::protobuf::Descriptor& schema, node& tree, faults& wrong);
// Ignores variables that do not begin with DUNLIN_. One that does and names no key causes a
// warning, not a fault, and not even that when it looks like those that Kubernetes sets for a
// service called dunlin (DUNLIN_PORT, DUNLIN_SERVICE_HOST).
void apply_environment(const std::vector<setting>& environment,
                       const google::protobuf::Descriptor& schema, node& tree, faults& wrong,
                       std::vector<std::string>& warnings);

// If an override has replaced the whole section `access`: puts back the protections of the file's
// section that it does not name, and warns.
void keep_access_protections(const node& of_file, node& tree, std::vector<std::string>& warnings);

// Every path that an environment name (without DUNLIN_) can mean; more than one is a fault of the
// schema.
std::vector<std::vector<std::string>> paths_of(std::string_view name,
                                               const google::protobuf::Descriptor& schema);

}  // namespace dunlin::configuration
