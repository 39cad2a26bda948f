// Recognizes a value that stands for a secret and is none: a variable, a template, a YAML tag, or a
// placeholder of the manual. The node expands nothing, so that public text would become the secret.
//
// Used by fill.cpp for every text:  if (!refuse_reference(n, field, path, wrong)) ...
#pragma once

#include <google/protobuf/descriptor.h>

#include <string>

#include "broker/config/tree.hpp"

namespace dunlin::configuration {

// True: `f` is a secret key and `n` is such a value, so a fault was added. It does not quote `n`.
bool refuse_reference(const node& n, const google::protobuf::FieldDescriptor& f,
                      const std::string& path, faults& wrong);

}  // namespace dunlin::configuration
