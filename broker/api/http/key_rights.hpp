// What a route needs, and what the role of a key may do (docs/develop/http-api.md). Pure.
//
// The table of routes has a right for each route, the gate compares it with the caller's role.
//   may(role::backend, right::exchange)   // true
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace dunlin::api {

enum class right : uint8_t {
  none,        // everybody may use the route
  read,        // what the node knows
  track,       // the states of commands; a part of both `read` and `exchange`
  exchange,    // messages: publish, take them from a queue, ask who is connected
  operate,     // disconnect and ban clients, reload, drain
  administer,  // users, devices, keys, rules
  grant        // the grants of users; a part of `administer`
};

// Of a key. The values are those of proto::HttpKey::Role.
enum class role : uint8_t { viewer, operator_, backend, admin, grants };

bool may(role who, right needed);
std::vector<right> rights_of(role who);

std::string to_string(right r);
std::string to_string(role r);

}  // namespace dunlin::api
