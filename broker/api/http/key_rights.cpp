#include "broker/api/http/key_rights.hpp"

namespace dunlin::api {

bool may(role who, right needed) {
  switch (needed) {
    case right::none:
      return true;
    case right::read:
      return who != role::backend && who != role::grants;
    case right::track:
      return who != role::grants;
    case right::exchange:
      return who != role::viewer && who != role::grants;
    case right::operate:
      return who == role::operator_ || who == role::admin;
    case right::administer:
      return who == role::admin;
    case right::grant:
      return who == role::admin || who == role::grants;
  }
  return false;
}

std::vector<right> rights_of(role who) {
  if (who == role::grants) return {right::grant};
  std::vector<right> all;
  for (const right r :
       {right::read, right::track, right::exchange, right::operate, right::administer})
    if (may(who, r)) all.push_back(r);
  return all;
}

std::string to_string(right r) {
  constexpr const char* names[] = {"none",    "read",       "track", "exchange",
                                   "operate", "administer", "grant"};
  return names[static_cast<size_t>(r)];
}

std::string to_string(role r) {
  constexpr const char* names[] = {"viewer", "operator", "backend", "admin", "grants"};
  return names[static_cast<size_t>(r)];
}

}  // namespace dunlin::api
