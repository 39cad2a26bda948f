#include "broker/config/fill.hpp"

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <limits>

#include "base/utf8.hpp"
#include "broker/config/secret_reference.hpp"
#include "proto/config.pb.h"

namespace dunlin::configuration {

namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;

bool printable(std::string_view s) {
  const auto control = [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7F; };
  return utf8_valid(s) && std::none_of(s.begin(), s.end(), control);
}

std::string in_quotes(std::string_view text) { return '"' + std::string(text) + '"'; }

// Keys of these names hold paths of files, wherever they stand.
bool is_path(const FieldDescriptor& f) {
  constexpr std::string_view names[] = {
      "certificate", "key",           "ca",           "crl",      "secret_file",
      "keys_file",   "password_file", "headers_file", "url_file", "secret_key_file"};
  return std::find(std::begin(names), std::end(names), f.name()) != std::end(names);
}

// Its text is JSON, which may span lines, and which YAML reads as a section unless it is quoted.
bool holds_json(const FieldDescriptor& f) { return f.full_name() == "dunlin.proto.Rule.condition"; }

// Faults go to the log, so they do not repeat a text that stands in the place of such a section.
bool has_secret(const Descriptor& d) {
  for (int i = 0; i < d.field_count(); ++i)
    if (d.field(i)->options().GetExtension(proto::secret)) return true;
  return false;
}

// A relative path counts from the folder of the configuration file that it stands in. One from
// --set or the environment counts from the working directory.
std::string path_from(const place& where, const std::string& given) {
  if (given.empty() || where.line == 0) return given;
  return std::filesystem::path(where.source).parent_path() / given;
}

class filler {
 public:
  explicit filler(findings f) : from_(f.from), wrong_(f.wrong) {}

  void section(const node& n, Message& into, const std::string& path) {
    if (n.what == node::kind::null) return;  // "http:" with every key commented out
    if (n.what != node::kind::map) {
      wrong_.add(n.where, path,
                 "must be a section of keys, not " + kind_of(n, into.GetDescriptor()),
                 "write " + example(*into.GetDescriptor()));
      return;
    }
    for (const auto& [key, value] : n.members) {
      const auto* field = into.GetDescriptor()->FindFieldByName(key);
      const std::string below = path.empty() ? key : path + '.' + key;
      if (const size_t colon = key.find(':'); colon != key.npos)  // the value may be secret
        wrong_.add(value.key_where, below.substr(0, below.size() - key.size() + colon),
                   "has no space after its colon", "write KEY: VALUE");
      else if (!field && value.what == node::kind::null && has_secret(*into.GetDescriptor()))
        wrong_.add(value.key_where, path, "contains a word that is not a key",
                   "if it is a part of a secret, put the secret in quotes");
      else if (field == nullptr)
        unknown(value, key, below, *into.GetDescriptor());
      else if (field->is_repeated())
        list(value, into, *field, below);
      else if (field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE)
        section(value, *into.GetReflection()->MutableMessage(&into, field), below);
      else
        single(value, into, *field, below);
    }
  }

 private:
  // `wanted`: the section that should stand there, if any.
  static std::string kind_of(const node& n, const Descriptor* wanted = nullptr) {
    switch (n.what) {
      case node::kind::list:
        return "a list";
      case node::kind::map:
        return "a section of keys";
      case node::kind::scalar:
        if (wanted && has_secret(*wanted)) return "a single value";
        return "the single value " + in_quotes(n.text.substr(0, 80));
      case node::kind::null:
        break;
    }
    return "nothing";
  }
  static std::string example(const Descriptor& d) {
    return "{" + d.field(0)->name() + ": ...}, with keys of: " + join(keys_of(d), ", ");
  }

  void unknown(const node& value, const std::string& key, const std::string& path,
               const Descriptor& d) {
    const std::string meant = nearest(key, keys_of(d));
    wrong_.add(value.key_where, path, "there is no such key",
               meant.empty() ? "the keys here are: " + join(keys_of(d), ", ")
                             : "did you mean " + in_quotes(meant) + "?");
  }

  void list(const node& n, Message& into, const FieldDescriptor& f, const std::string& path) {
    if (n.what == node::kind::null) return;
    if (n.what != node::kind::list) {
      wrong_.add(n.where, path, "must be a list, not " + kind_of(n, f.message_type()),
                 f.message_type()
                     ? "write each entry as - {" + f.message_type()->field(0)->name() + ": ...}"
                     : "write [a, b]");
      return;
    }
    if (n.members.empty()) from_[path] = n.where;
    size_t i = 0;
    for (const auto& [unused, given] : n.members) {
      // "- - {name: ...}": one dash is the user's, the other that of `dunlin scram-user`.
      const bool twice = given.what == node::kind::list && given.members.size() == 1;
      const node& entry = twice ? given.members[0].second : given;
      const std::string below = path + '.' + std::to_string(i++);
      if (f.message_type() != nullptr) {
        if (entry.what == node::kind::null)
          wrong_.add(n.where, below, "this entry is empty", "remove it");
        section(entry, *into.GetReflection()->AddMessage(&into, &f), below);
      } else if (scalar(entry, below) && !refuse_reference(entry, f, below, wrong_)) {
        into.GetReflection()->AddString(&into, &f, entry.text);
        from_[below] = entry.where;
      }
    }
  }

  bool scalar(const node& n, const std::string& path) {
    if (n.what == node::kind::null) {
      wrong_.add(n.key_where, path, "has no value",
                 "give it one, or remove the key to have its default");
      return false;
    }
    if (n.what != node::kind::scalar) {
      wrong_.add(n.where, path, "must be a single value, not " + kind_of(n));
      return false;
    }
    return true;
  }

  void single(const node& n, Message& into, const FieldDescriptor& f, const std::string& path) {
    if (holds_json(f) && n.what == node::kind::map)
      return wrong_.add(n.where, path, "must be a string that contains JSON",
                        "put the pattern in quotes; in YAML: '{\"state\": [\"alarm\"]}'");
    if (!scalar(n, path)) return;
    const auto& r = *into.GetReflection();
    bool good = false;
    switch (f.cpp_type()) {
      case FieldDescriptor::CPPTYPE_BOOL:
        good = truth(n, into, f, path);
        break;
      case FieldDescriptor::CPPTYPE_ENUM:
        good = word(n, into, f, path);
        break;
      case FieldDescriptor::CPPTYPE_STRING:
        good = text(n, f, path) && !refuse_reference(n, f, path, wrong_);
        if (good) r.SetString(&into, &f, is_path(f) ? path_from(n.where, n.text) : n.text);
        break;
      case FieldDescriptor::CPPTYPE_DOUBLE:
        good = ratio(n, into, f, path);
        break;
      default:
        good = number(n, into, f, path);
        break;
    }
    if (good) from_[path] = n.where;
  }

  bool text(const node& n, const FieldDescriptor& f, const std::string& path) {
    if (holds_json(f) ? utf8_valid(n.text) : printable(n.text)) return true;
    wrong_.add(n.where, path, "has control characters or bytes that are not UTF-8");
    return false;
  }

  bool truth(const node& n, Message& into, const FieldDescriptor& f, const std::string& path) {
    const std::string text = lower(n.text);
    if (text != "true" && text != "false") {
      wrong_.add(n.where, path, "must be true or false, not " + in_quotes(n.text));
      return false;
    }
    into.GetReflection()->SetBool(&into, &f, text == "true");
    return true;
  }

  bool word(const node& n, Message& into, const FieldDescriptor& f, const std::string& path) {
    const auto words = words_of(*f.enum_type());
    std::string text = lower(n.text);
    // Tools that use YAML 1.1, such as Helm, rewrite on and off as true and false.
    if (text == "true" && f.enum_type()->FindValueByName("ON")) text = "on";
    if (text == "false" && f.enum_type()->FindValueByName("OFF")) text = "off";
    for (size_t i = 0; i < words.size(); ++i) {
      if (words[i] != text) continue;
      into.GetReflection()->SetEnum(&into, &f, f.enum_type()->value(static_cast<int>(i)));
      return true;
    }
    wrong_.add(n.where, path, in_quotes(n.text) + " is not one of its values",
               "it is one of: " + join(words, ", "));
    return false;
  }

  bool ratio(const node& n, Message& into, const FieldDescriptor& f, const std::string& path) {
    double value = -1;
    const char* end = n.text.data() + n.text.size();
    if (std::from_chars(n.text.data(), end, value).ptr != end || !(value >= 0 && value <= 1)) {
      wrong_.add(n.where, path, in_quotes(n.text) + " is not a number from 0 to 1",
                 "write one such as 0.01");
      return false;
    }
    into.GetReflection()->SetDouble(&into, &f, value);
    return true;
  }

  bool number(const node& n, Message& into, const FieldDescriptor& f, const std::string& path) {
    const auto value = parse_number(n.text, unit_of(f));
    if (!value) {
      wrong_.add(n.where, path, in_quotes(n.text) + " is not a number that fits here",
                 "write " + std::string(form_of(unit_of(f))));
      return false;
    }
    const bool narrow = f.cpp_type() == FieldDescriptor::CPPTYPE_UINT32;
    const uint64_t least = f.options().GetExtension(proto::min);
    uint64_t most =
        narrow ? std::numeric_limits<uint32_t>::max() : std::numeric_limits<uint64_t>::max();
    if (f.options().HasExtension(proto::max)) most = f.options().GetExtension(proto::max);
    if (*value < least || *value > most) {
      wrong_.add(
          n.where, path, in_quotes(n.text) + " is out of range",
          "it must be from " + std::to_string(least) + " to " + std::to_string(most) + measure(f));
      return false;
    }
    if (narrow)
      into.GetReflection()->SetUInt32(&into, &f, static_cast<uint32_t>(*value));
    else
      into.GetReflection()->SetUInt64(&into, &f, *value);
    return true;
  }

  static std::string measure(const FieldDescriptor& f) {
    switch (unit_of(f)) {
      case unit::bytes:
        return " bytes";
      case unit::milliseconds:
        return " ms";
      case unit::seconds:
        return " s";
      case unit::plain:
        break;
    }
    return "";
  }

  origins& from_;
  faults& wrong_;
};

}  // namespace

void fill(const node& tree, Message& into, findings found) {
  filler(found).section(tree, into, "");
}

unit unit_of(const FieldDescriptor& f) {
  switch (f.options().GetExtension(proto::unit)) {
    case proto::BYTES:
      return unit::bytes;
    case proto::MILLISECONDS:
      return unit::milliseconds;
    case proto::SECONDS:
      return unit::seconds;
    default:
      return unit::plain;
  }
}

std::string lower(std::string_view s) {
  std::string out(s);
  std::transform(out.begin(), out.end(), out.begin(),
                 [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; });
  return out;
}

std::vector<std::string> words_of(const google::protobuf::EnumDescriptor& e) {
  std::vector<std::string> out;
  for (int i = 0; i < e.value_count(); ++i) out.push_back(lower(e.value(i)->name()));
  return out;
}

std::vector<std::string> keys_of(const Descriptor& d) {
  std::vector<std::string> out;
  for (int i = 0; i < d.field_count(); ++i) out.push_back(d.field(i)->name());
  return out;
}

}  // namespace dunlin::configuration
