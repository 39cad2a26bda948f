#include "broker/api/document.hpp"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/struct.pb.h>

#include <map>
#include <utility>

#include "base/json_string.hpp"
#include "base/version.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/config/commented_schemas.hpp"
#include "proto/api.pb.h"
#include "proto/config.pb.h"

namespace dunlin::api {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;

class comments {
 public:
  // Adds the comment of the message or field to its schema.
  std::string describe(const Descriptor& m, std::string schema) const {
    return add(pool_.FindMessageTypeByName(m.full_name()), std::move(schema));
  }
  std::string describe(const FieldDescriptor& f, std::string schema) const {
    if (f.message_type() && !f.is_repeated()) return schema;  // nothing may stand beside $ref
    return add(pool_.FindFieldByName(f.full_name()), std::move(schema));
  }

 private:
  static std::string add(const auto* commented, std::string schema) {
    google::protobuf::SourceLocation at;
    if (!commented || !commented->GetSourceLocation(&at)) return schema;
    google::protobuf::Value text;
    text.set_string_value(at.leading_comments + at.trailing_comments);
    absl::RemoveExtraAsciiWhitespace(text.mutable_string_value());
    if (text.string_value().empty()) return schema;
    std::string json = to_json(text);
    json.pop_back();  // the end of the line
    return schema.insert(schema.size() - 1, R"(,"description":)" + json);
  }

  const google::protobuf::DescriptorPool& pool_ = configuration::commented_schemas();
};

// The API has a message Rule, too, and generated clients have a type Configuration of their own.
std::string name_of(const Descriptor& m) {
  if (&m == Configuration::descriptor()) return "ActiveConfiguration";
  return &m == proto::Rule::descriptor() ? "RuleDefinition" : m.name();
}

// Only the configuration has enums. It writes them in lower case.
std::string words_of(const google::protobuf::EnumDescriptor& e) {
  std::string out;
  for (int i = 0; i < e.value_count(); ++i)
    out += (i > 0 ? ",\"" : "\"") + absl::AsciiStrToLower(e.value(i)->name()) + '"';
  return out;
}

std::string reference(const Descriptor& m) {
  return R"({"$ref":"#/components/schemas/)" + name_of(m) + "\"}";
}

bool rejects_zero(const FieldDescriptor& f) {
  return f.containing_type() == CommandRequest::descriptor() &&
         (f.number() == CommandRequest::kAttemptsMaxFieldNumber ||
          f.number() == CommandRequest::kExpirySFieldNumber);
}

std::string schema(const FieldDescriptor& f) {
  switch (f.cpp_type()) {
    case FieldDescriptor::CPPTYPE_MESSAGE:
      return reference(*f.message_type());
    case FieldDescriptor::CPPTYPE_ENUM:
      return R"({"type":"string","enum":[)" + words_of(*f.enum_type()) + "]}";
    case FieldDescriptor::CPPTYPE_BOOL:
      return R"({"type":"boolean"})";
    case FieldDescriptor::CPPTYPE_STRING:
      return f.type() == FieldDescriptor::TYPE_BYTES ? R"({"type":"string","format":"byte"})"
                                                     : R"({"type":"string"})";
    case FieldDescriptor::CPPTYPE_DOUBLE:
      if (rejects_zero(f))
        return R"({"type":"number","format":"double","minimum":0,"exclusiveMinimum":true})";
      return R"({"type":"number","format":"double"})";  // generators default to 32 bits
    case FieldDescriptor::CPPTYPE_INT32:
      return R"({"type":"integer","format":"int32"})";
    case FieldDescriptor::CPPTYPE_UINT32:
      return std::string(R"({"type":"integer","format":"int64","minimum":)") +
             (rejects_zero(f) ? '1' : '0') + R"(,"maximum":4294967295})";
    default:  // protobuf writes the 64 bits of a sum as text
      return f.type() == FieldDescriptor::TYPE_FIXED64 ? R"({"type":"string"})"
                                                       : R"({"type":"integer","format":"int64"})";
  }
}

// The fields that every response has, also from the last release (see proto/api.proto).
std::string required_of(const Descriptor& m) {
  std::string out;
  for (int i = 0; i < m.field_count(); ++i)
    if (const auto& f = *m.field(i); !f.has_presence() && f.number() < 100)
      out += (out.empty() ? "\"" : ",\"") + f.json_name() + '"';
  // Generated Go code that checks required fields would otherwise reject those of a newer node.
  return out.empty() ? out : R"(,"additionalProperties":true,"required":[)" + out + ']';
}

// Adds the message, and those that its fields have. A request may omit any field.
void describe(const Descriptor& m, bool in_requests, const comments& said,
              std::map<std::string, std::string>& schemas) {
  if (!schemas.emplace(name_of(m), "").second) return;
  if (&m == google::protobuf::Struct::descriptor()) {  // any object
    schemas[m.name()] = R"({"type":"object"})";
    return;
  }
  std::string fields;
  for (int i = 0; i < m.field_count(); ++i) {
    const auto& f = *m.field(i);
    std::string one;
    if (f.is_map())
      one =
          R"({"type":"object","additionalProperties":)" + schema(*f.message_type()->field(1)) + '}';
    else if (f.is_repeated())
      one = R"({"type":"array","items":)" + schema(f) + '}';
    else
      one = schema(f);
    if (f.message_type() != nullptr && !f.is_map())
      describe(*f.message_type(), in_requests, said, schemas);
    fields += (i > 0 ? "," : "") + ('"' + f.json_name()) + "\":" + said.describe(f, one);
  }
  const std::string required = in_requests ? "" : required_of(m);
  schemas[name_of(m)] =
      said.describe(m, R"({"type":"object","properties":{)" + fields + '}' + required + '}');
}

std::string parameter(const std::string& name, const char* in, bool required,
                      const std::string& type, std::string_view description) {
  std::string text;
  append_json_string(text, description);
  return R"({"name":")" + name + R"(","in":")" + in + R"(","required":)" +
         (required ? "true" : "false") + R"(,"schema":)" + type + R"(,"description":)" + text + '}';
}

// By the level of the path before the parameter.
std::string_view path_parameter_meaning(std::string_view before) {
  static constexpr std::pair<std::string_view, std::string_view> meanings[] = {
      {"/authorities/", "The ID or serial number of the CA."},
      {"/bans/", "One of clientId, userName, address."},
      {"/{kind}/", "The banned client ID, user name, address or network."},
      {"/certificates/", "The ID or serial number of the issuing CA."},
      {"/{ca}/", "The serial number of the certificate, in hexadecimal."},
      {"/clients/", "The client ID."},
      {"/commands/", "The command ID, which the sender chooses: 1 to 320 bytes."},
      {"/connectors/", "The name of the connector."},
      {"/devices/", "The client ID."},
      {"/groups/", "The name of the consumer group."},
      {"/identities/", "The client ID."},
      {"/messages/", "The ID of the message or command."},
      {"/nodes/", "The name of the node."},
      {"/queues/", "The name of the queue."},
      {"/resources/", "The ID of the group."},
      {"/rules/", "The ID of the rule."},
      {"/shares/", "The name of the group, which follows $share/."},
      {"/traces/", "The ID of the trace."},
      {"/users/", "The user name."}};
  for (const auto& [level, meaning] : meanings)
    if (before.ends_with(level)) return meaning;
  return "";
}

std::string parameters_of(const route& r) {
  std::string out;
  const auto add = [&out](const std::string& one) { out += (out.empty() ? "" : ",") + one; };
  for (size_t at = r.pattern.find('{'); at != std::string::npos; at = r.pattern.find('{', at + 1))
    add(parameter(r.pattern.substr(at + 1, r.pattern.find('}', at) - at - 1), "path", true,
                  R"({"type":"string","minLength":1})",
                  path_parameter_meaning(r.pattern.substr(0, at))));
  for (const query_parameter& p : r.parameters)
    add(parameter(p.name, "query", p.required, p.schema, p.description));
  return out;
}

// "get_clients_id_events": code generators name their functions by it.
std::string id_of(const route& r) {
  std::string id = absl::StrReplaceAll(
      r.method + r.pattern,
      {{"/api/v1", ""}, {"/", "_"}, {"-", "_"}, {".", "_"}, {"{", ""}, {"}", ""}});
  return absl::AsciiStrToLower(id);
}

// The first level below /api/v1. Code generators make one class for each tag.
std::string tag_of(const route& r) {
  constexpr std::string_view prefix = "/api/v1/";
  if (!r.pattern.starts_with(prefix) || r.pattern.ends_with(".json")) return "node";
  return r.pattern.substr(prefix.size(), r.pattern.find('/', prefix.size()) - prefix.size());
}

std::string operation(const route& r) {
  const auto content = [](const Descriptor* m) {
    return m == nullptr ? std::string(R"({"text/plain":{"schema":{"type":"string"}}})")
                        : R"({"application/json":{"schema":)" + reference(*m) + "}}";
  };
  std::string out = R"({"operationId":")" + id_of(r) + R"(","summary":")" + r.summary +
                    R"(","description":"Permission: )" + to_string(r.needs) + R"(","tags":[")" +
                    tag_of(r) + R"("],"parameters":[)" + parameters_of(r) + ']';
  if (r.request_type != nullptr)
    out +=
        R"(,"requestBody":{"required":true,"content":)" + content(r.request_type) +
        (r.required_fields.empty() ? "}"
                                   : R"(,"description":"Requires )" + r.required_fields + ".\"}");
  out += R"(,"responses":{)";
  for (const int status : r.statuses)
    out += '"' + std::to_string(status) + R"(":{"description":"done","content":)" +
           content(r.response_type) + "},";
  for (const route::typed_failure& f : r.failures)
    out += '"' + std::to_string(f.status) + R"(":{"description":")" + f.meaning +
           R"(","content":)" + content(f.type) + "},";
  out += R"("default":{"description":"an error","content":)" + content(Error::descriptor()) + "}}";
  return out + (r.needs == right::none ? R"(,"security":[]})" : "}");
}

}  // namespace

std::string openapi_document(const std::vector<route>& routes) {
  std::map<std::string, std::string> schemas, paths;
  const comments said;
  for (const auto& r : routes)  // first, because some messages are also responses
    if (r.request_type != nullptr) describe(*r.request_type, /*in_requests=*/true, said, schemas);
  describe(*Error::descriptor(), /*in_requests=*/false, said, schemas);
  for (const auto& r : routes) {
    if (r.response_type != nullptr)
      describe(*r.response_type, /*in_requests=*/false, said, schemas);
    for (const route::typed_failure& f : r.failures)
      describe(*f.type, /*in_requests=*/false, said, schemas);
    const std::string method = absl::AsciiStrToLower(r.method);
    auto& path = paths[r.pattern];
    path += (path.empty() ? "\"" : ",\"") + method + "\":" + operation(r);
  }
  std::string out = R"({"openapi":"3.0.3","info":{"title":"Dunlin","version":")" +
                    std::string(version) +
                    R"("},"servers":[{"url":"/"}],"security":[{"key":[]}],"paths":{)";
  for (bool first = true; const auto& [path, operations] : paths)
    out += (std::exchange(first, false) ? "\"" : ",\"") + path + "\":{" + operations + '}';
  out +=
      R"(},"components":{"securitySchemes":{"key":{"type":"http","scheme":"bearer"}},"schemas":{)";
  for (bool first = true; const auto& [name, schema] : schemas)
    out += (std::exchange(first, false) ? "\"" : ",\"") + name + "\":" + schema;
  return out + "}}}\n";
}

}  // namespace dunlin::api
