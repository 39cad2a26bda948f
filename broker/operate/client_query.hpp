// Which clients an operator wants to see: `dunlin clients list`, `dunlin subscribers`. Pure.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/stable_hash.hpp"
#include "broker/guard/address.hpp"
#include "broker/mqtt/packet.hpp"
#include "broker/operate/page.hpp"
#include "broker/operate/session_facts.hpp"
#include "broker/operate/text_search.hpp"

namespace dunlin::operate {

// Clients are listed by the slot of their ID, and by ID within a slot. That order is the same on
// every node, and a registry can go on at a slot without a look at the sessions before it.
struct client_place {
  uint32_t slot = 0;
  std::string client_id = {};

  static client_place of(const std::string& client_id) {
    return {slot_of(stable_hash(client_id)), client_id};
  }
  // "17/lamp"
  std::string to_text() const { return std::to_string(slot) + '/' + client_id; }
  static std::optional<client_place> parse(const std::string& text);

  auto operator<=>(const client_place&) const = default;
};

struct client_query {
  client_place from = {};
  size_t most = 100;
  // Empty: any.
  std::string prefix = {};    // of the client ID
  std::string contains = {};  // a part of the client ID
  std::string user = {};
  std::string listener = {};
  std::optional<guard::network> address = {};
  std::optional<bool> connected = {};
  std::string topic = {};     // only clients that get what is published there, with those filters
  bool ignores_case = false;  // of `contains`

  bool has_part_in(std::string_view id) const { return has_part(id, contains, ignores_case); }
  // Does not look at the topic.
  bool matches(const session_facts& f) const;
};

struct subscription_facts {
  std::string filter;  // as the client wrote it
  mqtt::subscription_options options = {};
  uint32_t id = 0;  // subscription identifier; 0: none
};
struct client_facts : session_facts {
  std::vector<subscription_facts> filters = {};  // those that were asked for
};

using client_page = page<client_facts, client_place>;

}  // namespace dunlin::operate
