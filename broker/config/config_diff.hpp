// Compares two configurations and says when each difference comes into force. The option `reload`
// of a key, or of the section around it, decides that (proto/config.proto). Pure.
//
//   for (const change& c : compare(old, wanted))
//     std::cout << c.key << ": " << c.from << " -> " << c.to;   // limits.receive_max: 65535 -> 10
#pragma once

#include "broker/config/change.hpp"
#include "proto/config.pb.h"

namespace dunlin::operate {

// Matches the entries of a list by their name or id, or by their position when they have neither.
changes compare(const proto::Config& from, const proto::Config& to);

// The keys for which neither the key nor a section around it has the option `reload`. A test
// requires that there are none.
std::vector<std::string> unclassified_keys();

}  // namespace dunlin::operate
