// The payload of a message as a JSON object, parsed once for the conditions of all rules. Pure.
//
//   json_payload payload;
//   payload.read(R"({"temp": 85})");
//   if (!payload.fault()) use(payload.object());
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace boost::json {
class object;
}

namespace dunlin::rules {

// Why a condition keeps a message out of its rule.
enum class filter_reason : uint8_t { no_match, not_json, too_large };
const char* name(filter_reason r);

class json_payload {
 public:
  json_payload();
  ~json_payload();

  // Replaces the previous payload, and keeps no reference to the text. A leading byte order mark
  // and trailing NULs are ignored. The limits are json_token_limits.
  void read(std::string_view text);
  // Frees the memory of a large payload.
  void clear();

  // not_json or too_large. Nothing: object() is valid until the next read().
  std::optional<filter_reason> fault() const { return fault_; }
  // The fault for people. It does not quote the payload.
  std::string fault_text() const;
  const boost::json::object& object() const;

 private:
  struct parsed;

  std::unique_ptr<parsed> parsed_;
  std::optional<filter_reason> fault_ = filter_reason::not_json;
};

}  // namespace dunlin::rules
