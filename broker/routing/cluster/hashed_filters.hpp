// The wildcard filters of another node as hashes: about 14 bytes each, where the topic tree takes
// over 300. Pure.
//
// A filter's shape is its number of levels and the positions of its wildcards. Only one filter of a
// shape can match a topic, so a lookup builds that filter for each shape in use, and hashes it.
//
//   hashed_filters f;
//   f.add("dev/7/+/set", slot);
//   f.match("dev/7/lamp/set", slot);  // interest::all
#pragma once

#include <absl/container/btree_map.h>
#include <absl/container/btree_set.h>

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/routing/cluster/own_interests.hpp"

namespace dunlin {

class hashed_filters {
 public:
  static constexpr size_t shapes_max = 16, levels_max = 32;

  enum class outcome : uint8_t {
    added,
    known,
    // A member of a shared subscription, a wildcard in the first two levels, or one of the limits.
    needs_text
  };
  // `text` is as the node has announced it. `slot` is that of the first two levels.
  outcome add(std::string_view text, uint32_t slot);
  bool remove(std::string_view text, uint32_t slot);
  // The `interest` bits of all filters that match.
  uint32_t match(std::string_view topic, uint32_t slot) const;

  interests_digest digest(const proto::Interests::Slots& slots) const;
  void forget(const proto::Interests::Slots& slots);

 private:
  struct shape {
    uint32_t levels = 0;        // without a final #
    uint32_t single_level = 0;  // one bit for each +
    bool multi_level = false;
    bool outside_inboxes = false;
    bool operator==(const shape&) const = default;
  };
  using entry = std::array<uint16_t, 5>;  // the slot and a hash of 64 bits, without padding
  struct table {
    shape of;
    // A hash table takes up to three times as much just after it has grown.
    absl::btree_set<entry> entries = {};
  };

  static std::optional<shape> shape_of(std::string_view text);
  static entry entry_of(std::string_view text, uint32_t slot);
  bool build_candidate(const shape& s, std::string_view topic) const;

  std::vector<table> tables_;                            // none is empty
  absl::btree_map<uint32_t, interests_digest> digests_;  // by slot
  mutable std::string candidate_;                        // saves an allocation for each lookup
};

}  // namespace dunlin
