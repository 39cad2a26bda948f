#include "broker/config/render.hpp"

#include <absl/strings/str_cat.h>

#include "base/json_string.hpp"
#include "broker/config/fill.hpp"
#include "proto/config.pb.h"

namespace dunlin::configuration {

using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

namespace {

constexpr const char* hidden = "\"(hidden)\"";

std::string render_entry(const Message& m, const FieldDescriptor& f, int i) {
  const auto& r = *m.GetReflection();
  if (f.options().GetExtension(proto::secret)) return hidden;
  switch (f.cpp_type()) {
    case FieldDescriptor::CPPTYPE_MESSAGE:
      return render_message(r.GetRepeatedMessage(m, &f, i));
    case FieldDescriptor::CPPTYPE_BOOL:
      return r.GetRepeatedBool(m, &f, i) ? "true" : "false";
    case FieldDescriptor::CPPTYPE_UINT32:
      return std::to_string(r.GetRepeatedUInt32(m, &f, i));
    case FieldDescriptor::CPPTYPE_UINT64:
      return std::to_string(r.GetRepeatedUInt64(m, &f, i));
    case FieldDescriptor::CPPTYPE_ENUM:
      return configuration::quoted(lower(r.GetRepeatedEnum(m, &f, i)->name()));
    default:
      return configuration::quoted(r.GetRepeatedString(m, &f, i));
  }
}

}  // namespace

std::string quoted(const std::string& s) {
  std::string out;
  append_json_string(out, s);
  return out;
}

std::string render(const Message& m, const FieldDescriptor& f) {
  const auto& r = *m.GetReflection();
  if (f.options().GetExtension(proto::secret) && !r.GetString(m, &f).empty()) return hidden;
  if (f.name() == "url" || f.name() == "keys_url") {  // services take their keys in the query
    const std::string url = r.GetString(m, &f);
    if (const size_t query = url.find('?'); query != url.npos)
      return configuration::quoted(url.substr(0, query) + "?(hidden)");
  }
  switch (f.cpp_type()) {
    case FieldDescriptor::CPPTYPE_BOOL:
      if (!f.has_default_value() && !r.HasField(m, &f)) return "null";
      return r.GetBool(m, &f) ? "true" : "false";
    case FieldDescriptor::CPPTYPE_UINT32:
      return std::to_string(r.GetUInt32(m, &f));
    case FieldDescriptor::CPPTYPE_UINT64:
      return std::to_string(r.GetUInt64(m, &f));
    case FieldDescriptor::CPPTYPE_DOUBLE:
      return absl::StrCat(r.GetDouble(m, &f));
    case FieldDescriptor::CPPTYPE_ENUM:
      return configuration::quoted(lower(r.GetEnum(m, &f)->name()));
    default:
      if (f.name() == "acl_claim" && !r.HasField(m, &f)) return "null";  // "" ignores the claim
      return configuration::quoted(r.GetString(m, &f));
  }
}

std::string render_list(const Message& m, const FieldDescriptor& f) {
  std::string out;
  for (int i = 0; i < m.GetReflection()->FieldSize(m, &f); ++i)
    out += (out.empty() ? "" : ", ") + render_entry(m, f, i);
  return '[' + out + ']';
}

std::string render_message(const Message& m) {
  std::string out;
  for (int i = 0; i < m.GetDescriptor()->field_count(); ++i) {
    const auto& f = *m.GetDescriptor()->field(i);
    const auto& r = *m.GetReflection();
    if (f.is_repeated() ? r.FieldSize(m, &f) == 0 : !r.HasField(m, &f)) continue;
    out += (out.empty() ? "" : ", ") + f.name() + ": ";
    if (f.is_repeated())
      out += render_list(m, f);
    else if (f.message_type() != nullptr)
      out += render_message(r.GetMessage(m, &f));
    else
      out += render(m, f);
  }
  return '{' + out + '}';
}

}  // namespace dunlin::configuration
