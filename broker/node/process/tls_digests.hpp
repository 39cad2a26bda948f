// Tells whether the content of TLS files has changed, so that a reload reports only real changes.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "proto/config.pb.h"

namespace dunlin {

// A hash of the files of each TLS section, by its key: "cluster.tls", "listeners.NAME.tls".
std::map<std::string, uint64_t> tls_digests(const proto::Config& c);
// Those of `keys` whose files differ from `known`, which it updates.
std::vector<std::string> changed_tls(const std::vector<std::string>& keys, const proto::Config& c,
                                     std::map<std::string, uint64_t>& known);

}  // namespace dunlin
