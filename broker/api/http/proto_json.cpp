#include "broker/api/http/proto_json.hpp"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/wire_format_lite.h>

#include <algorithm>
#include <utility>

#include "base/json_limits.hpp"
#include "base/utf8.hpp"
#include "broker/api/http/json_errors.hpp"
#include "broker/config/value.hpp"

namespace dunlin::api {

namespace {

// "(messages[0].delay_ms)", as the parser names a field, is messages[0].delayMs in the request.
std::string field_name(std::string_view place) {
  std::string out;
  bool upper = false;
  for (const char c : place) {
    if (c == '_')
      upper = true;
    else if (c != '(' && c != ')')
      out += std::exchange(upper, false) && c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c;
  }
  return out;
}

// Puts what the parser says into words for people who do not know it.
std::string explain(std::string_view said, std::string_view text,
                    const google::protobuf::Message& type) {
  const auto before = [&](std::string_view end) { return said.substr(0, said.find(end)); };
  if (said.ends_with(": Cannot find field.")) {
    const auto place = before(": Cannot find field.");
    return "there is no field \"" + std::string(place.substr(place.rfind(' ') + 1)) + '"';
  }
  if (said.ends_with("Root element must be a message.")) return "the body is not a JSON object";
  if (said.find('\n') != said.npos)  // below the first line stands the place
    return "the body is not JSON: " + std::string(before("\n")) + place_of_syntax_error(text);
  auto name = field_name(before(": invalid value "));
  // For an object in place of a scalar, the parser names only the enclosing message.
  if (name.empty() || name.find(' ') != name.npos || said.find("Starting an object") != said.npos)
    name = field_of_wrong_type(text, type);
  if (name.empty()) return "a field has a value of the wrong type";
  return '"' + name + "\" has a value of the wrong type";
}

std::string print(const google::protobuf::Message& m, bool all_fields) {
  google::protobuf::util::JsonPrintOptions options;
  options.always_print_primitive_fields = all_fields;
  std::string out;
  if (!google::protobuf::util::MessageToJsonString(m, &out, options).ok()) return "{}";
  return out + '\n';
}

std::optional<std::string> parse(std::string_view text, google::protobuf::Message& into,
                                 bool ignore_unknown, const json_limits& limits) {
  constexpr std::string_view byte_order_mark = "\xEF\xBB\xBF";  // Windows writes it
  if (text.starts_with(byte_order_mark)) text.remove_prefix(byte_order_mark.size());
  if (text.empty()) return "the body is empty";
  if (const auto over = exceeded_json_limit(text, limits)) return "the body " + *over;
  google::protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = ignore_unknown;
  const auto status =
      google::protobuf::util::JsonStringToMessage({text.data(), text.size()}, &into, options);
  if (status.ok()) return {};
  return explain({status.message().data(), status.message().size()}, text, into);
}

// Takes one from `left` for each field. False: there are more, or the bytes are not a message.
bool count_fields(google::protobuf::io::CodedInputStream& in,
                  const google::protobuf::Descriptor& type, size_t& left) {
  using wire = google::protobuf::internal::WireFormatLite;
  while (const uint32_t tag = in.ReadTag()) {
    if (left-- == 0 || wire::GetTagWireType(tag) == wire::WIRETYPE_START_GROUP) return false;
    const auto* field = type.FindFieldByNumber(wire::GetTagFieldNumber(tag));
    if (!field || !field->message_type() ||
        wire::GetTagWireType(tag) != wire::WIRETYPE_LENGTH_DELIMITED) {
      if (!wire::SkipField(&in, tag)) return false;
      continue;
    }
    int size = 0;
    if (!in.ReadVarintSizeAsInt(&size)) return false;
    const auto [outer, depth_left] = in.IncrementRecursionDepthAndPushLimit(size);
    if (depth_left < 0 || !count_fields(in, *field->message_type(), left) ||
        !in.DecrementRecursionDepthAndPopLimit(outer))
      return false;
  }
  return true;
}

}  // namespace

std::string to_json(const google::protobuf::Message& m) { return print(m, true); }

std::string to_request_json(const google::protobuf::Message& m) { return print(m, false); }

std::optional<std::string> from_json(const std::string& text, google::protobuf::Message& into) {
  return parse(text, into, false, json_document_limits);
}

std::optional<std::string> from_answer(const std::string& text, google::protobuf::Message& into) {
  return parse(text, into, true, json_node_limits);
}

std::string with_numeric_expiry(const std::string& json) {
  // Each value of a Struct takes much more memory than its text.
  constexpr json_limits limits{.bytes_max = json_document_limits.bytes_max,
                               .values_max = json_token_limits.values_max};
  google::protobuf::Struct body;
  if (parse(json, body, false, limits)) return json;
  for (auto& [name, value] : *body.mutable_fields()) {
    if (name != "untilMs" && name != "until_ms") continue;
    const auto ms = configuration::parse_utc(value.string_value());
    if (!ms) continue;
    value.set_number_value(static_cast<double>(std::max<int64_t>(*ms, 1)));  // 0 means permanent
    return to_json(body);
  }
  return json;
}

bool from_binary(const std::string& bytes, google::protobuf::Message& into) {
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(bytes.data()),
                                            static_cast<int>(bytes.size()));
  size_t left = binary_fields_max;
  return count_fields(in, *into.GetDescriptor(), left) && into.ParseFromString(bytes);
}

std::string clean(std::string_view s) {
  std::string out;
  while (!s.empty()) {
    const size_t n = utf8_sequence(s);
    if (n == 0)
      out += "\xEF\xBF\xBD";
    else
      out += s.substr(0, n);
    s.remove_prefix(std::max<size_t>(n, 1));
  }
  return out;
}

}  // namespace dunlin::api
