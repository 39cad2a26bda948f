// Compares the matcher with a model that shares no code with it. The model works on the values from
// which the texts of pattern and payload are written, so it needs no parser.
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "rules/condition.hpp"
#include "tests/fakes/random.hpp"

namespace dunlin::rules {
namespace {

struct model_value {
  enum class kind { keyword, number, string, array, object };
  kind what = kind::keyword;
  std::string text = {};  // of a keyword or string
  int halves = 0;         // of a number
  std::vector<model_value> children = {};
  std::vector<std::string> keys = {};  // of an object's children

  bool is_scalar() const { return what != kind::array && what != kind::object; }
  bool equals(const model_value& o) const {
    return what == o.what && text == o.text && halves == o.halves;
  }
  const model_value* member(const std::string& key) const {
    const auto at = std::ranges::find(keys, key);
    return at == keys.end() ? nullptr : &children[static_cast<size_t>(at - keys.begin())];
  }
};
using kind = model_value::kind;
using predicate = std::function<bool(const model_value*)>;  // null: the field is missing

struct model_pattern {
  std::string text;
  predicate matches;
};

// Few keys and values, so that patterns and payloads often meet.
class generator {
 public:
  explicit generator(fakes::seeded_random& r) : random_(r) {}

  model_value object(int depth) {
    model_value o{kind::object};
    for (const std::string& key : keys_) {
      if (random_.one_in(4)) continue;
      o.keys.push_back(key);
      o.children.push_back(value(depth));
    }
    return o;
  }

  // One of the spellings of the value.
  std::string write(const model_value& v) {
    if (v.what == kind::keyword) return v.text;
    if (v.what == kind::string) return quote(v.text);
    if (v.what == kind::number) {
      if (v.halves % 2 == 0 && random_.one_in(2)) return std::to_string(v.halves / 2);
      return random_.one_in(2) ? std::to_string(v.halves / 2.0)
                               : std::to_string(v.halves * 5) + "e-1";
    }
    std::vector<std::string> parts;
    parts.reserve(v.children.size());
    for (size_t i = 0; i < v.children.size(); ++i)
      parts.push_back((v.keys.empty() ? "" : quote(v.keys[i]) + ':') + write(v.children[i]));
    return v.what == kind::array ? '[' + join(parts) + ']' : '{' + join(parts) + '}';
  }

  model_pattern pattern(int depth) {
    std::map<std::string, model_pattern> fields;
    for (size_t n = 1 + random_.below(2); n > 0; --n)
      fields[pick(keys_)] = depth > 0 && random_.one_in(4) ? pattern(depth - 1) : list();
    std::vector<std::string> parts;
    parts.reserve(fields.size());
    for (const auto& [key, field] : fields) parts.push_back(quote(key) + ": " + field.text);
    return {'{' + join(parts) + '}', [fields](const model_value* v) {
              return std::ranges::all_of(fields, [v](const auto& f) {
                return f.second.matches(v ? v->member(f.first) : nullptr);
              });
            }};
  }

 private:
  std::string pick(const std::vector<std::string>& from) {
    return from[random_.below(from.size())];
  }
  std::string join(const std::vector<std::string>& parts) {
    std::string all;
    for (const auto& part : parts) all += (all.empty() ? "" : pick({",", " ,\n"})) + part;
    return all;
  }
  std::string quote(const std::string& s) {
    std::string out = "\"";
    for (const char c : s) out += c == 'a' && random_.one_in(4) ? "\\u0061" : std::string(1, c);
    return out + '"';
  }

  model_value number() { return {kind::number, "", static_cast<int>(random_.below(7)) - 2}; }
  model_value scalar() {
    if (random_.one_in(5)) return {kind::keyword, pick({"null", "true", "false"})};
    return random_.one_in(2) ? number() : model_value{kind::string, pick(strings_)};
  }
  model_value value(int depth) {
    if (depth == 0 || random_.one_in(2)) return scalar();
    if (random_.one_in(2)) return object(depth - 1);
    model_value a{kind::array};
    for (size_t n = random_.below(4); n > 0; --n)
      a.children.push_back(random_.one_in(4) ? value(depth - 1) : scalar());
    return a;
  }

  model_pattern list() {
    std::vector<std::string> parts;
    std::vector<predicate> entries;
    for (size_t n = 1 + random_.below(3); n > 0; --n) {
      const model_pattern e = entry();
      parts.push_back(e.text);
      entries.push_back(e.matches);
    }
    return {'[' + join(parts) + ']', [entries](const model_value* v) {
              return std::ranges::any_of(entries, [v](const predicate& p) { return p(v); });
            }};
  }
  model_pattern entry() {
    if (random_.one_in(8)) {
      const bool exists = random_.one_in(2);
      return {exists ? R"({"exists": true})" : R"({"exists": false})",
              [exists](const model_value* v) { return (v != nullptr) == exists; }};
    }
    const model_pattern e = scalar_entry();
    return {e.text, [test = e.matches](const model_value* v) {
              if (!v || v->what == kind::object) return false;
              if (v->is_scalar()) return test(v);
              return std::ranges::all_of(v->children, &model_value::is_scalar) &&
                     std::ranges::any_of(v->children, [&](const auto& c) { return test(&c); });
            }};
  }
  model_pattern scalar_entry() {
    switch (random_.below(6)) {
      case 0:
        return equality();
      case 1:
        return substring(pick({"prefix", "suffix", "contains"}));
      case 2:
        return numeric();
      case 3:
        return {R"({"cidr": "10.0.0.0/30"})",
                [](const model_value* v) { return v->text == "10.0.0.3"; }};
      case 4:
        return anything_but(random_.one_in(2) ? equality() : substring("prefix"));
      default: {
        const model_pattern a = equality(), b = equality();
        return anything_but({'[' + a.text + ',' + b.text + ']', [a, b](const model_value* v) {
                               return a.matches(v) || b.matches(v);
                             }});
      }
    }
  }
  model_pattern equality() {
    const model_value wanted = scalar();
    return {write(wanted), [wanted](const model_value* v) { return v->equals(wanted); }};
  }
  model_pattern substring(const std::string& how) {
    const std::string part = pick(strings_);
    return {"{\"" + how + "\": " + quote(part) + '}', [how, part](const model_value* v) {
              if (v->what != kind::string) return false;
              for (size_t at = 0; at + part.size() <= v->text.size(); ++at)
                if (v->text.substr(at, part.size()) == part && (how != "prefix" || at == 0) &&
                    (how != "suffix" || at + part.size() == v->text.size()))
                  return true;
              return false;
            }};
  }
  model_pattern numeric() {
    static const std::map<std::string, std::function<bool(int, int)>> signs{
        {"<", std::less()},
        {"<=", std::less_equal()},
        {"=", std::equal_to()},
        {">=", std::greater_equal()},
        {">", std::greater()}};
    std::vector<std::string> parts;
    std::vector<std::pair<std::string, int>> bounds;
    for (size_t n = 1 + random_.below(2); n > 0; --n) {
      const model_value bound = number();
      bounds.emplace_back(pick({"<", "<=", "=", ">=", ">"}), bound.halves);
      parts.push_back(quote(bounds.back().first) + ',' + write(bound));
    }
    return {R"({"numeric": [)" + join(parts) + "]}", [bounds](const model_value* v) {
              return v->what == kind::number && std::ranges::all_of(bounds, [v](const auto& b) {
                       return signs.at(b.first)(v->halves, b.second);
                     });
            }};
  }
  static model_pattern anything_but(const model_pattern& e) {
    return {R"({"anything-but": )" + e.text + '}',
            [e](const model_value* v) { return !e.matches(v); }};
  }

  fakes::seeded_random& random_;
  const std::vector<std::string> keys_{"a", "b", "a.b"};
  const std::vector<std::string> strings_{"",  "a",    "ab",       "bab",     "A",
                                          "1", "null", "10.0.0.3", "10.0.0.4"};
};

TEST(ConditionProperty, AgreesWithTheModel) {
  constexpr int patterns = 1000, payloads = 20;
  fakes::seeded_random random;
  SCOPED_TRACE(random.name());
  generator make(random);
  json_payload payload;
  int matched = 0;
  for (int i = 0; i < patterns; ++i) {
    const model_pattern pattern = make.pattern(2);
    const auto parsed = condition::parse(pattern.text);
    ASSERT_TRUE(parsed.ok()) << pattern.text << ": " << parsed.status();
    for (int n = 0; n < payloads; ++n) {
      const model_value document = make.object(2);
      const std::string text = make.write(document);
      payload.read(text);
      ASSERT_FALSE(payload.fault()) << text;
      const bool expected = pattern.matches(&document);
      ASSERT_EQ(!(*parsed)->test(payload), expected) << pattern.text << " on " << text;
      ASSERT_EQ((*parsed)->explain(payload).empty(), expected) << pattern.text << " on " << text;
      matched += expected ? 1 : 0;
    }
  }
  EXPECT_GT(matched, patterns * payloads / 10);
  EXPECT_LT(matched, patterns * payloads * 9 / 10);
}

}  // namespace
}  // namespace dunlin::rules
