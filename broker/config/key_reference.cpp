#include "broker/config/key_reference.hpp"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>

#include <cstdint>
#include <span>
#include <utility>

#include "broker/config/commented_schemas.hpp"
#include "proto/config.pb.h"

namespace dunlin::configuration {
namespace {

class schema_comments {
 public:
  std::string of(const google::protobuf::Descriptor& d) const {
    return text(pool_.FindMessageTypeByName(d.full_name()));
  }
  std::string of(const google::protobuf::FieldDescriptor& d) const {
    return text(pool_.FindFieldByName(d.full_name()));
  }
  std::string of(const google::protobuf::EnumValueDescriptor& d) const {
    return text(pool_.FindEnumValueByName(d.full_name()));
  }

 private:
  static std::string text(const auto* descriptor) {
    google::protobuf::SourceLocation at;
    if (descriptor == nullptr || !descriptor->GetSourceLocation(&at)) return {};
    std::string all = at.leading_comments + at.trailing_comments;
    for (char& c : all) c = c == '\n' ? ' ' : c;
    absl::RemoveExtraAsciiWhitespace(&all);
    return all;
  }

  const google::protobuf::DescriptorPool& pool_ = commented_schemas();
};

// Uses the largest suffix that divides the number: 1048576 bytes are "1MiB".
std::string with_largest_suffix(uint64_t number, proto::Unit unit) {
  using suffix = std::pair<uint64_t, const char*>;
  static constexpr suffix sizes[] = {{1U << 30, "GiB"}, {1U << 20, "MiB"}, {1U << 10, "KiB"}};
  static constexpr suffix seconds[] = {{86400, "d"}, {3600, "h"}, {60, "m"}, {1, "s"}};
  static constexpr suffix milliseconds[] = {
      {86400000, "d"}, {3600000, "h"}, {60000, "m"}, {1000, "s"}, {1, "ms"}};
  std::span<const suffix> suffixes;
  if (unit == proto::BYTES) suffixes = sizes;
  if (unit == proto::SECONDS) suffixes = seconds;
  if (unit == proto::MILLISECONDS) suffixes = milliseconds;
  for (const auto& [factor, name] : suffixes)
    if (number != 0 && number % factor == 0) return std::to_string(number / factor) + name;
  return std::to_string(number);
}

std::string scalar_type_name(const google::protobuf::FieldDescriptor& field) {
  using google::protobuf::FieldDescriptor;
  const proto::Unit unit = field.options().GetExtension(proto::unit);
  switch (field.cpp_type()) {
    case FieldDescriptor::CPPTYPE_MESSAGE:
      return "section";
    case FieldDescriptor::CPPTYPE_ENUM:
      return "enum";
    case FieldDescriptor::CPPTYPE_BOOL:
      return "boolean";
    case FieldDescriptor::CPPTYPE_STRING:
      return "string";
    case FieldDescriptor::CPPTYPE_DOUBLE:
      return "ratio";
    default:
      return unit == proto::PLAIN ? "integer" : unit == proto::BYTES ? "size" : "duration";
  }
}

std::string default_in_yaml(const google::protobuf::FieldDescriptor& field) {
  using google::protobuf::FieldDescriptor;
  if (!field.has_default_value()) return {};
  const proto::Unit unit = field.options().GetExtension(proto::unit);
  switch (field.cpp_type()) {
    case FieldDescriptor::CPPTYPE_ENUM:
      return absl::AsciiStrToLower(field.default_value_enum()->name());
    case FieldDescriptor::CPPTYPE_BOOL:
      return field.default_value_bool() ? "true" : "false";
    case FieldDescriptor::CPPTYPE_STRING:
      return '"' + field.default_value_string() + '"';
    case FieldDescriptor::CPPTYPE_UINT32:
      return with_largest_suffix(field.default_value_uint32(), unit);
    case FieldDescriptor::CPPTYPE_UINT64:
      return with_largest_suffix(field.default_value_uint64(), unit);
    case FieldDescriptor::CPPTYPE_DOUBLE:
      return absl::StrCat(field.default_value_double());
    default:  // the loader accepts no other type
      return {};
  }
}

key_reference reference_of(const google::protobuf::FieldDescriptor& field, proto::Reload reload,
                           const schema_comments& comments) {
  key_reference key;
  key.section = field.message_type() != nullptr && !field.is_map();
  key.type = scalar_type_name(field);
  if (field.is_repeated()) key.type = field.is_map() ? "map" : "list of " + key.type + "s";
  key.default_value = default_in_yaml(field);
  const auto& options = field.options();
  const proto::Unit unit = options.GetExtension(proto::unit);
  if (options.HasExtension(proto::min))
    key.minimum = with_largest_suffix(options.GetExtension(proto::min), unit);
  if (options.HasExtension(proto::max))
    key.maximum = with_largest_suffix(options.GetExtension(proto::max), unit);
  key.secret = options.GetExtension(proto::secret);
  key.reload = reload == proto::LIVE              ? "live"
               : reload == proto::NEW_CONNECTIONS ? "new connections"
                                                  : "restart";
  key.description = comments.of(field);
  if (key.section && !comments.of(*field.message_type()).empty())
    key.description += (key.description.empty() ? "" : " ") + comments.of(*field.message_type());
  if (const auto* values = field.enum_type())
    for (int i = 0; i < values->value_count(); ++i)
      key.choices.push_back(
          {absl::AsciiStrToLower(values->value(i)->name()), comments.of(*values->value(i))});
  return key;
}

// All TLS sections share one schema, but these keys are errors or ignored outside listeners.
bool is_inapplicable(const std::string& section, const std::string& key) {
  const bool is_https = section == "http.tls." || section == "product.tls.";
  if (!is_https && section != "cluster.tls.") return false;
  return key == "client_certificate" || key == "user_name_from" || key == "registry" ||
         (is_https ? key == "ca" || key == "crl" : key == "sni");
}

void collect_keys(const google::protobuf::Descriptor& section, const std::string& prefix,
                  proto::Reload inherited, const schema_comments& comments,
                  std::vector<key_reference>& keys) {
  for (int i = 0; i < section.field_count(); ++i) {
    const auto& field = *section.field(i);
    if (is_inapplicable(prefix, field.name())) continue;
    const proto::Reload own = field.options().GetExtension(proto::reload);
    const proto::Reload reload = own == proto::AS_SECTION ? inherited : own;
    key_reference key = reference_of(field, reload, comments);
    key.path = prefix + field.name() + (key.section && field.is_repeated() ? "[]" : "");
    keys.push_back(key);
    if (key.section) collect_keys(*field.message_type(), key.path + '.', reload, comments, keys);
  }
}

}  // namespace

std::vector<key_reference> all_keys() {
  std::vector<key_reference> keys;
  collect_keys(*proto::Config::descriptor(), "", proto::RESTART, schema_comments(), keys);
  return keys;
}

}  // namespace dunlin::configuration
