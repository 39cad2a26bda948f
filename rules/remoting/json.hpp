// Reads the JSON that RocketMQ sends. Pure. A member that is missing or of another type reads as
// empty.
//
//   for (const auto& broker : list_in(*parse_json(body), "brokerDatas")) ...
#pragma once

#include <boost/json/value.hpp>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace dunlin::rules::remoting {

// Also accepts numbers as keys, which RocketMQ before 4.9.4 writes without quotes.
std::optional<boost::json::value> parse_json(std::string_view text);

const boost::json::value& member_in(const boost::json::value& object, std::string_view name);
const boost::json::array& list_in(const boost::json::value& object, std::string_view name);
std::string text_in(const boost::json::value& object, std::string_view name);
std::optional<int32_t> number_in(const boost::json::value& object, std::string_view name);

}  // namespace dunlin::rules::remoting
