// What follows from a rule's configuration alone. Pure.
//
// Used by the rules, the node, the configuration check and the API.
//
//   filters_of(rule)  // {"sensors/#"} for `topic: sensors`
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/config.pb.h"
#include "rules/state.hpp"

namespace dunlin::rules {

class condition;

// The topic filters of the rule: `topic`/#, or `topics` below `local_prefix`.
std::vector<std::string> filters_of(const proto::Rule& r);
// The same on the remote broker of a bridge.
std::vector<std::string> remote_filters_of(const proto::Rule& r);

// Of a rule that has passed the configuration check. Null: it has none.
std::shared_ptr<const condition> condition_of(const proto::Rule& r);

// A remote filter without "$share/GROUP/": what the topics of its messages match.
std::string_view without_share(std::string_view filter);

// The topic on the other side of the rule's bridge. Nothing if it is not below the prefix, or if
// the result would be empty, too long or a topic of this broker itself ($...).
std::optional<std::string> bridged_topic(const proto::Rule& r, std::string_view topic);

// Whether one of filters_of() selects the receipts of commands, and no published messages.
inline bool is_receipt_filter(std::string_view filter) {
  return filter.starts_with("$SYS/receipts/");
}

// The consumer group of an inbound rule.
inline std::string group_of(const proto::Rule& r) {
  return r.group().empty() ? "DUNLIN_" + r.id() : r.group();
}

// Whether a client ID matches an entry of a status rule's `clients`, where * matches any text.
bool matches_client(std::string_view pattern, std::string_view client_id);

// Fills the fields of the status that repeat the configuration.
void show_definition(const proto::Rule& r, rule_status& to);

}  // namespace dunlin::rules
