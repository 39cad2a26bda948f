// show-config: every key with its value and origin.
#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <algorithm>

#include "broker/config/render.hpp"
#include "broker/config/show.hpp"

namespace dunlin {

namespace conf = configuration;

namespace {

using google::protobuf::Message;

// Calls f(path, value) for every key of the schema, set or not. Skips the fields that cannot have
// a key with this prefix.
template <class F>
void walk(const Message& m, const std::string& path, const std::string& prefix, const F& f) {
  const auto& r = *m.GetReflection();
  for (int i = 0; i < m.GetDescriptor()->field_count(); ++i) {
    const auto& field = *m.GetDescriptor()->field(i);
    const std::string key = path.empty() ? field.name() : path + '.' + field.name();
    if (!key.starts_with(prefix) && !prefix.starts_with(key)) continue;
    if (!field.is_repeated() && field.message_type() != nullptr)
      walk(r.GetMessage(m, &field), key, prefix, f);
    else if (!field.is_repeated())
      f(key, conf::render(m, field));
    else
      for (int e = 0; e < r.FieldSize(m, &field); ++e) {
        const std::string entry = key + '.' + std::to_string(e);
        if (field.message_type() != nullptr)
          walk(r.GetRepeatedMessage(m, &field, e), entry, prefix, f);
        else if (field.options().GetExtension(proto::secret))
          f(entry, conf::quoted("(hidden)"));
        else
          f(entry, conf::quoted(r.GetRepeatedString(m, &field, e)));
      }
  }
}

std::string origin_of(const loaded_config& c, const std::string& key) {
  const auto it = c.origins.find(key);
  return it == c.origins.end() ? "default" : it->second;
}

}  // namespace

std::vector<shown_setting> list_settings(const loaded_config& c, const std::string& prefix) {
  std::vector<shown_setting> out;
  walk(c.values, "", prefix, [&](const std::string& key, const std::string& value) {
    if (key.starts_with(prefix)) out.push_back({key, value, origin_of(c, key)});
  });
  return out;
}

std::string show_config(const loaded_config& c) {
  std::string out;
  for (const auto& s : list_settings(c)) {
    std::string line = s.key + ": " + s.value;
    line.resize(std::max<size_t>(line.size() + 2, 52), ' ');
    out += line + "# " + s.origin + '\n';
  }
  return out;
}

std::string show_config_json(const loaded_config& c) {
  std::string out;
  for (const auto& s : list_settings(c))
    out += (out.empty() ? "  " : ",\n  ") + conf::quoted(s.key) + ": {\"value\": " + s.value +
           ", \"origin\": " + conf::quoted(s.origin) + '}';
  return "{\n" + out + "\n}\n";
}

}  // namespace dunlin
