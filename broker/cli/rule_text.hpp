// The two ends of a rule as commands print them, for proto::Rule and api::Rule alike. Pure.
//
//   rule_selection(r, false) + " to " + rule_backend(r)  // "topics +/alarm to connector alerts"
#pragma once

#include <string>

#include "broker/cli/text.hpp"

namespace dunlin::commands {

template <class Rule>
std::string rule_selection(const Rule& r, bool is_status) {
  const auto& list = is_status ? r.clients() : r.topics();
  if (list.empty()) return is_status ? "group " + r.group() : "topic " + r.topic();
  std::string text = is_status ? "clients" : "topics";
  for (const auto& entry : list) text += ' ' + printable(r.local_prefix() + entry);
  return text;
}

template <class Rule>
std::string rule_backend(const Rule& r) {
  if (r.connector().empty()) return "queue " + r.queue();
  return (r.queue().empty() ? "" : "queue " + r.queue() + " of ") + "connector " + r.connector() +
         (r.remote_prefix().empty() ? "" : " below " + printable(r.remote_prefix()));
}

}  // namespace dunlin::commands
