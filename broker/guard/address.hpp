// The IP addresses and networks of clients. Pure; used by ban_list.hpp.
//
//   parse_network("10.0.0.0/8")->holds(*address_of_peer("10.1.2.3:55"));  // true
#pragma once

#include <optional>
#include <string_view>

#include "base/ip_network.hpp"

namespace dunlin::guard {

using inet::ip;
using inet::masked;
using inet::network;
using inet::parse_ip;
using inet::parse_network;
using inet::to_string;

// The address in "10.1.2.3:55" or "[::1]:55"; empty for a peer without one (a Unix socket).
std::optional<ip> address_of_peer(std::string_view peer);

}  // namespace dunlin::guard
