// Hello.cluster: the cluster's name, followed by its database if it has one. Nodes with different
// labels refuse each other.
#pragma once

#include <string>
#include <string_view>

namespace dunlin::cluster {

inline std::string label_with_database(const std::string& name, const std::string& database_id) {
  return name + " (postgresql " + database_id.substr(0, 12) + ')';
}

// Whether the label is that of a cluster with this name and any database.
inline bool has_name_and_database(std::string_view label, const std::string& name) {
  return label.starts_with(name + " (postgresql ");
}

}  // namespace dunlin::cluster
