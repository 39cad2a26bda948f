// The certificate registry and the keys of access.jwt as Prometheus text.
#pragma once

#include <string>

namespace dunlin {

std::string render_identities();

}  // namespace dunlin
