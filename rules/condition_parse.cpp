// Turns the text of a pattern into its fields, or into an error that names the place of the fault.
#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <boost/json/parser.hpp>
#include <cmath>
#include <set>
#include <utility>

#include "base/json_string.hpp"
#include "rules/condition.hpp"
#include "rules/pattern_field.hpp"

namespace dunlin::rules {
namespace {

constexpr const char* pattern_example = R"({"temp": [{"numeric": [">", 80]}]})";

// site.kind, or site."a.b" for an unusual key.
std::string place_of_key(const std::string& parent, std::string_view key) {
  const auto is_plain = [](char c) { return absl::ascii_isalnum(c) || c == '_' || c == '-'; };
  std::string place = parent.empty() ? "" : parent + '.';
  if (!key.empty() && std::ranges::all_of(key, is_plain))
    place += key;
  else
    append_json_string(place, key);
  return place;
}

std::string place_of_index(const std::string& list, size_t index) {
  return absl::StrCat(list, "[", index, "]");
}

// The offset of a key that its object has already, in valid JSON. The parser would keep only the
// last one, and so drop a part of the pattern.
std::optional<size_t> find_repeated_key(std::string_view json) {
  std::vector<std::set<std::string_view>> objects;
  size_t begin = 0, end = 0;  // of the last string
  for (size_t at = 0; at < json.size(); ++at) {
    if (json[at] == '{') objects.emplace_back();
    if (json[at] == '}') objects.pop_back();
    if (json[at] == ':' && !objects.back().insert(json.substr(begin, end - begin)).second)
      return begin;
    if (json[at] != '"') continue;
    for (begin = at++; json[at] != '"'; ++at)
      if (json[at] == '\\') ++at;
    end = at;
  }
  return std::nullopt;
}

std::optional<pattern_entry::comparison> comparison_named(const boost::json::value& v) {
  const std::string_view sign = if_json_string(v).value_or("");
  if (sign != "<" && sign != "<=" && sign != "=" && sign != ">=" && sign != ">")
    return std::nullopt;
  return pattern_entry::comparison{0, sign.front() == '<', sign.back() == '=', sign.front() == '>'};
}

// {"temp": {"numeric": [">", 80]}} would be a valid pattern for the field temp.numeric.
bool is_operator_without_list(std::string_view key, const boost::json::value& v) {
  const auto* list = v.if_array();
  if (key == "numeric") return list && list->size() >= 2 && comparison_named(list->front());
  if (key == "anything-but") return true;
  return v.is_primitive() && (key == "prefix" || key == "suffix" || key == "contains" ||
                              key == "cidr" || key == "exists");
}

// Its functions return false after the first fault.
class pattern_reader {
 public:
  [[gnu::cold]] bool object(const boost::json::object& o, const pattern_field& parent) {
    if (o.empty())
      return fail(parent.place, "is an empty object",
                  absl::StrCat("name a field: ", pattern_example));
    for (const auto& member : o) {
      const std::string_view key(member.key().data(), member.key().size());
      const boost::json::value& v = member.value();
      if (!parent.path.empty() && is_operator_without_list(key, v))
        return fail(parent.place, "has an operator outside a list",
                    "write [{\"" + std::string(key) + "\": ...}]");
      pattern_field f{parent.path, place_of_key(parent.place, key)};
      f.path.emplace_back(key);
      if (v.is_primitive())
        return fail(f.place, "must be a list or an object", "put the value in brackets: [...]");
      if (!(v.is_object() ? object(v.get_object(), f) : list(v.get_array(), std::move(f))))
        return false;
    }
    return true;
  }

  std::vector<pattern_field> fields;
  std::string error;

 private:
  using kind = pattern_entry::kind;

  [[gnu::cold]] bool list(const boost::json::array& entries, pattern_field f) {
    if (entries.empty()) return fail(f.place, "is an empty list", "list the values that match");
    for (size_t i = 0; i < entries.size(); ++i) {
      const std::string place = place_of_index(f.place, i);
      const auto* o = entries[i].if_object();
      if (!count_entry(place)) return false;
      if (o && o->size() != 1)
        return fail(place, "must have exactly one operator", "list alternatives one by one");
      if (!(o ? operation(*o->begin(), place, f)
              : scalar(entries[i], place, f.entries.emplace_back())))
        return false;
    }
    fields.push_back(std::move(f));
    return true;
  }

  [[gnu::cold]] bool operation(const boost::json::key_value_pair& member, const std::string& entry,
                               pattern_field& f) {
    const std::string_view key(member.key().data(), member.key().size());
    const boost::json::value& v = member.value();
    const std::string place = place_of_key(entry, key);
    if (key == "exists") {
      if (!v.is_bool()) return fail(place, "must be true or false");
      (v.get_bool() ? f.if_present : f.if_missing) = true;
      return true;
    }
    pattern_entry& e = f.entries.emplace_back();
    if (key == "prefix") return text(v, place, kind::prefix, e);
    if (key == "suffix") return text(v, place, kind::suffix, e);
    if (key == "contains") return text(v, place, kind::contains, e);
    if (key == "numeric") return numeric(v, place, e);
    if (key == "anything-but") return anything_but(v, place, e);
    if (key == "cidr") return cidr(v, place, e);
    return fail(place, "is not an operator",
                "use prefix, suffix, contains, numeric, anything-but, cidr or exists");
  }

  [[gnu::cold]] bool scalar(const boost::json::value& v, const std::string& place,
                            pattern_entry& e) {
    if (v.is_structured()) return fail(place, "must be a string, a number, true, false or null");
    pattern_entry::scalar& to = e.values.emplace_back();
    if (v.is_number()) return number(v, place, to.emplace<json_number>());
    if (v.is_bool()) to.emplace<bool>(v.get_bool());
    if (const auto s = if_json_string(v)) to.emplace<std::string>(*s);
    return true;
  }

  [[gnu::cold]] bool number(const boost::json::value& v, const std::string& place,
                            json_number& to) {
    const auto n = if_json_number(v);
    if (!n) return fail(place, "must be a number");
    to = *n;
    return std::isfinite(to) || fail(place, "is out of range");
  }

  [[gnu::cold]] bool text(const boost::json::value& v, const std::string& place, kind what,
                          pattern_entry& e) {
    e.what = what;
    e.text = if_json_string(v).value_or("");
    return v.is_string() || fail(place, "must be a string");
  }

  [[gnu::cold]] bool numeric(const boost::json::value& v, const std::string& place,
                             pattern_entry& e) {
    e.what = kind::numeric;
    const auto* parts = v.if_array();
    if (!parts || (parts->size() != 2 && parts->size() != 4))
      return fail(place, "must be a list of one or two comparisons", R"(write [">", 0, "<=", 5])");
    for (size_t i = 0; i < parts->size(); i += 2) {
      auto c = comparison_named((*parts)[i]);
      if (!c) return fail(place_of_index(place, i), R"(must be "<", "<=", "=", ">=" or ">")");
      if (!number((*parts)[i + 1], place_of_index(place, i + 1), c->with)) return false;
      e.comparisons.push_back(*c);
    }
    return true;
  }

  [[gnu::cold]] bool anything_but(const boost::json::value& v, const std::string& place,
                                  pattern_entry& e) {
    e.is_negated = true;
    if (const auto* o = v.if_object()) {
      const auto* prefix = o->size() == 1 ? o->if_contains("prefix") : nullptr;
      if (!prefix) return fail(place, R"(must be a value, a list of values or {"prefix": ...})");
      return text(*prefix, place + ".prefix", kind::prefix, e);
    }
    const auto* values = v.if_array();
    if (!values) return scalar(v, place, e);
    if (values->empty()) return fail(place, "is an empty list", "list the values to exclude");
    for (size_t i = 0; i < values->size(); ++i) {
      const std::string element = place_of_index(place, i);
      if ((i > 0 && !count_entry(element)) || !scalar((*values)[i], element, e)) return false;
    }
    return true;
  }

  [[gnu::cold]] bool cidr(const boost::json::value& v, const std::string& place, pattern_entry& e) {
    const auto network = inet::parse_network(if_json_string(v).value_or(""));
    if (!network) return fail(place, "is not an IP network", R"(write "10.0.0.0/24")");
    e.what = kind::cidr;
    e.network = *network;
    return true;
  }

  bool count_entry(const std::string& place) {
    return ++entries_ <= condition::entries_max ||
           fail(place, absl::StrCat("exceeds the limit of ", condition::entries_max, " entries"),
                "use a prefix or a range, or several rules");
  }

  [[gnu::cold]] bool fail(const std::string& place, const std::string& what,
                          const std::string& hint = {}) {
    error =
        absl::StrCat(place, place.empty() ? "" : " ", what, hint.empty() ? "" : ". Hint: ", hint);
    return false;
  }

  size_t entries_ = 0;
};

}  // namespace

[[gnu::cold]] absl::StatusOr<std::shared_ptr<const condition>> condition::parse(
    std::string_view pattern) {
  const auto wrong = [](const auto&... parts) {
    return absl::InvalidArgumentError(absl::StrCat(parts...));
  };
  if (pattern.size() > bytes_max)
    return wrong("is larger than ", bytes_max, " bytes. Hint: use several rules");
  boost::json::parser parser;
  boost::system::error_code fault;
  const size_t consumed = parser.write(pattern.data(), pattern.size(), fault);
  if (fault)
    return wrong("is not valid JSON at byte ", consumed + 1, ": ", fault.message(),
                 ". Hint: write ", pattern_example);
  const boost::json::value root = parser.release();
  if (!root.is_object()) return wrong("must be a JSON object. Hint: write ", pattern_example);
  if (const auto at = find_repeated_key(pattern))
    return wrong("repeats a key at byte ", *at + 1, ". Hint: list alternatives under one key");

  pattern_reader reader;
  if (!reader.object(root.get_object(), {})) return wrong(reader.error);
  return std::make_shared<const condition>(std::move(reader.fields));
}

}  // namespace dunlin::rules
