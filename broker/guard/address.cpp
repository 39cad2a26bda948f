#include "broker/guard/address.hpp"

#include "base/host_port.hpp"

namespace dunlin::guard {

std::optional<ip> address_of_peer(std::string_view peer) {
  const auto parts = split_host_port(peer);
  if (!parts) return {};
  return parse_ip(parts->host.substr(0, parts->host.find('%')));  // without the zone of IPv6
}

}  // namespace dunlin::guard
