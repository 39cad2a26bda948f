// Reads and writes encoded properties of a PUBLISH (MQTT 5.0 section 2.2.2.2), one after the other
// without the length in front, as in publish_properties::forwarded.
//
// Used by rules, sessions and tests.
//
//   std::string block;  append_user_property({"unit", "celsius"}, block);
//   publish_properties p = parse_forwarded(block);
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "broker/mqtt/packet.hpp"

namespace dunlin::mqtt {

// Both take a block that decode_publish has checked, also one that needs the filter. They stop at
// an undefined property.
publish_properties parse_forwarded(std::string_view forwarded);
void for_each_user_property(std::string_view forwarded,
                            const std::function<void(const user_property&)>& f);

// Size and copy of the properties of `p` that subscribers get. `out` must have room for them; the
// copy returns the end of what it wrote.
size_t forwarded_size(const publish_properties& p);
char* copy_forwarded(const publish_properties& p, char* out);
// Appends those of `block`, except for the user properties with this key.
void append_forwarded_without(std::string_view key, std::string_view block, std::string& out);

// As in control_characters.hpp.
std::optional<char32_t> find_control_property(std::string_view block);
std::string omit_control_properties(std::string_view block);

// The same for the subscription identifiers of `p`.
size_t subscription_identifiers_size(const publish_properties& p);
char* copy_subscription_identifiers(const publish_properties& p, char* out);
void for_each_subscription_identifier(std::string_view subscription_identifiers,
                                      const std::function<void(uint32_t)>& f);
void append_subscription_identifier(uint32_t id, std::string& out);

void append_payload_is_utf8(std::string& out);
void append_content_type(std::string_view value, std::string& out);
void append_response_topic(std::string_view value, std::string& out);
void append_correlation_data(std::string_view value, std::string& out);
void append_user_property(const user_property& p, std::string& out);

}  // namespace dunlin::mqtt
