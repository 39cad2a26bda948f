// Finds bans by client ID, user name or address. Pure; bans.hpp has one and locks it.
//
// A search costs one hash look-up for the client ID, one for the user name, and one for each prefix
// length in use.
//
//   list.add({.kind = ban_kind::address, .value = "10.0.0.0/8"});
//   if (const ban* b = list.find({.client_id = "c1", .address = a}, now_ms)) refuse(*b);
#pragma once

#include <absl/container/flat_hash_map.h>

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "broker/guard/address.hpp"
#include "broker/guard/ban.hpp"

namespace dunlin::guard {

struct who {
  std::string_view client_id = {};
  std::string_view user_name = {};  // empty: none
  std::optional<ip> address = {};
};

class ban_list {
 public:
  // The form in which a value is stored ("10.1.2.3/8" becomes "10.0.0.0/8"). Empty when the value
  // is empty or not an address.
  static std::optional<std::string> normal_value(ban_kind k, std::string_view value);

  // Replaces a ban with the same kind and value. The value must come from normal_value().
  void add(ban b);
  bool remove(ban_kind k, std::string_view value);
  const ban* get(ban_kind k, std::string_view value) const;
  // The ban that applies to this client now; bans of addresses come first.
  const ban* find(const who& w, int64_t now_ms) const;
  const ban* find_address(const ip& a, int64_t now_ms) const;

  size_t remove_expired(int64_t now_ms);
  size_t remove_if(const std::function<bool(const ban&)>& which);
  size_t size() const { return places_.size(); }

  // Bans are ordered by this text: the number of the kind, a slash, and the value.
  static std::string place_of(const ban& b);
  // From this place on, until `visit` returns false.
  void visit_from(const std::string& place, const std::function<bool(const ban&)>& visit) const;
  std::vector<ban> all() const;

 private:
  using by_text = absl::flat_hash_map<std::string, ban>;
  using by_base = absl::flat_hash_map<ip, ban>;

  by_text& texts(ban_kind k) { return k == ban_kind::client_id ? clients_ : users_; }
  const by_text& texts(ban_kind k) const { return k == ban_kind::client_id ? clients_ : users_; }

  by_text clients_, users_;
  std::map<uint8_t, by_base, std::greater<>> networks_;  // by prefix length, the longest first
  std::set<std::string> places_;
};

}  // namespace dunlin::guard
