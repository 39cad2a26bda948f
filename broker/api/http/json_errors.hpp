// Finds the place of an error in a JSON text, which the parser of protobuf often does not name.
// For texts that this parser has already refused, and that are within the limits of size and depth.
#pragma once

#include <google/protobuf/message.h>

#include <string>
#include <string_view>

namespace dunlin::api {

// " (line 2, column 7)"; empty if the syntax is valid.
std::string place_of_syntax_error(std::string_view text);
// "messages[1].body": the first field whose value does not fit `type`; empty if none is found.
std::string field_of_wrong_type(std::string_view text, const google::protobuf::Message& type);

}  // namespace dunlin::api
