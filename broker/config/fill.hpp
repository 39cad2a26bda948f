// Fills proto::Config from the tree, by reflection, and finds every fault of a single key: an
// unknown name, a wrong type, a number out of range.
//
// Used by config.cpp:  fill(tree, values, {origins, wrong, warnings});
//                      // wrong.empty(): all keys are good
#pragma once

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <map>
#include <string>
#include <vector>

#include "broker/config/tree.hpp"
#include "broker/config/value.hpp"

namespace dunlin::configuration {

using origins = std::map<std::string, place>;  // "listeners.0.address" -> where it was set

struct findings {
  origins& from;  // gets the place of each key that is in the tree, and of each list written as []
  faults& wrong;
};
// Keys that are not in the tree keep their defaults.
void fill(const node& tree, google::protobuf::Message& into, findings found);

unit unit_of(const google::protobuf::FieldDescriptor& f);
// The enum's values as the file writes them, in order.
std::vector<std::string> words_of(const google::protobuf::EnumDescriptor& e);
std::vector<std::string> keys_of(const google::protobuf::Descriptor& d);
std::string lower(std::string_view s);

}  // namespace dunlin::configuration
