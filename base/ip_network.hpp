// IP addresses and networks. An IPv4 address is kept as the IPv6 address ::ffff:a.b.c.d, so that it
// is the same on IPv4 and IPv6 sockets. Pure.
//
//   parse_network("10.0.0.0/8")->holds(*parse_ip("10.1.2.3"));  // true
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace dunlin::inet {

using ip = std::array<uint8_t, 16>;

struct network {
  ip base{};
  uint8_t bits = 128;  // prefix length in the IPv6 form

  bool holds(const ip& a) const;
};

std::optional<ip> parse_ip(std::string_view s);
// "10.1.2.3", "10.0.0.0/8", "::1" or "2001:db8::/32"; clears the host bits.
std::optional<network> parse_network(std::string_view s);
ip masked(const ip& a, uint8_t bits);
std::string to_string(const network& n);

}  // namespace dunlin::inet
