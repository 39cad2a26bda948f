#include "broker/api/http/json_errors.hpp"

#include <google/protobuf/util/json_util.h>
#include <jansson.h>

#include <cstdlib>
#include <memory>

namespace dunlin::api {
namespace {

struct json_releaser {
  void operator()(json_t* j) const { json_decref(j); }
};
using json_owner = std::unique_ptr<json_t, json_releaser>;

json_owner load_json(std::string_view text, json_error_t* error) {
  constexpr size_t flags = JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL;
  return json_owner(json_loadb(text.data(), text.size(), flags, error));
}

bool field_fits(const char* name, json_t* value, const google::protobuf::Message& type) {
  const json_owner alone(json_object());
  json_object_set(alone.get(), name, value);
  const std::unique_ptr<char, void (*)(void*)> text(json_dumps(alone.get(), 0), &std::free);
  const std::unique_ptr<google::protobuf::Message> trial(type.New());
  return !text || google::protobuf::util::JsonStringToMessage(text.get(), trial.get()).ok();
}

std::string find_wrong_field(json_t* object, const google::protobuf::Message& type) {
  constexpr size_t elements_searched_max = 1000;
  for (void* at = json_object_iter(object); at; at = json_object_iter_next(object, at)) {
    const char* name = json_object_iter_key(at);
    json_t* value = json_object_iter_value(at);
    const auto* field = type.GetDescriptor()->FindFieldByCamelcaseName(name);
    if (!field) field = type.GetDescriptor()->FindFieldByName(name);
    if (!field || field_fits(name, value, type)) continue;
    if (!field->message_type() || field->is_map()) return name;
    const auto& inner =
        *type.GetReflection()->GetMessageFactory()->GetPrototype(field->message_type());
    if (const auto below = find_wrong_field(value, inner); !below.empty())
      return std::string(name).append(".").append(below);
    for (size_t i = 0; i < json_array_size(value) && i < elements_searched_max; ++i)
      if (const auto below = find_wrong_field(json_array_get(value, i), inner); !below.empty())
        return std::string(name).append("[").append(std::to_string(i)).append("].").append(below);
    return name;
  }
  return {};
}

}  // namespace

std::string place_of_syntax_error(std::string_view text) {
  json_error_t error;
  if (load_json(text, &error)) return {};
  return " (line " + std::to_string(error.line) + ", column " + std::to_string(error.column) + ")";
}

std::string field_of_wrong_type(std::string_view text, const google::protobuf::Message& type) {
  return find_wrong_field(load_json(text, nullptr).get(), type);
}

}  // namespace dunlin::api
