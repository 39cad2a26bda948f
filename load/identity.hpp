// The client ID, credentials and topics of each device of a fleet, from patterns and a CSV file.
//
// Used by scenario_fleet.cpp.   expand("meters/%u/%04n", {7, "ann", "c"}) -> "meters/ann/0007"
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "load/options.hpp"
#include "load/tls_client.hpp"

namespace dunlin::load {

struct credentials {
  std::string user, password;                          // empty: none
  std::shared_ptr<const tls_certificate> certificate;  // null: that of the TLS context
  bool is_signed = false;  // `password` is the secret with which the client signs its ID
};

// Whether --instance has this user name sign its client ID.
bool signs_login(const options& o, std::string_view user);

struct device {
  std::string client_id, report_topic, command_topic;
  std::string will_topic;  // empty: no will
  credentials login;
};

struct placeholders {
  uint64_t number;
  std::string_view user, client_id;
};

inline bool is_pattern(std::string_view text) { return text.find('%') != std::string_view::npos; }

// Replaces %n, %01n to %09n, %u, %c and %%. Nothing if the pattern has any other %.
std::optional<std::string> expand(std::string_view pattern, const placeholders& with);

// This worker's devices. Those without a name get `prefix` and their number as their client ID.
// Returns what is wrong, which never quotes a password.
std::string make_devices(const options& o, const std::string& prefix, std::vector<device>& out);

}  // namespace dunlin::load
