#include "broker/config/secret_reference.hpp"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>
#include <re2/re2.h>

#include "proto/config.pb.h"

namespace dunlin::configuration {
namespace {

using google::protobuf::FieldDescriptor;

// Real secrets and hashes also contain $, { and %. So most forms count only as the whole secret,
// which in a URL, a header or a property is one of its parts.
class secret_forms {
 public:
  secret_forms(const std::string& whole, const std::string& anywhere)
      : alone_("^(?:" + whole + ")$|" + anywhere),
        in_parts_("(?:^|[ :=/'])(?:" + whole + ")(?:$|[ @&/'])|" + anywhere) {}

  bool match(const std::string& text, const FieldDescriptor& f) const {
    return re2::RE2::PartialMatch(text, f.is_repeated() || f.name() == "url" ? in_parts_ : alone_);
  }

 private:
  re2::RE2 alone_, in_parts_;
};

bool has_reference(const std::string& text, const FieldDescriptor& f) {
  static const secret_forms references(
      R"([$#%]\{.*\}|\$\(.*\)|\$__\w+\{.*\})"                    // ${a}, $(a), $__env{a}
      R"(|\$(?:env:\w+|[A-Z_][A-Z0-9_]*)|%[A-Z_][A-Z0-9_]*%)"    // $KEY, %KEY%
      R"(|\$[a-z_]*(?:_[a-z]|password|secret|token)[a-z0-9_]*)"  // $db_key, but not $uperman
      R"(|<[A-Za-z][\w :/#.-]*>)",                               // <your key>
      R"(\$\{(?:[A-Z]{2}|[A-Za-z_][\w.-]{2,})(?::[^}]*)?\}|\$\([A-Za-z_]\w{2,}(?: .*)?\))"
      R"(|\{\{.*\}\}|\{%.*%\}|<%.*%>)"
      R"(|^(?:env:[A-Z_]|file:/|vault:\w+/|ENC\[|!(?i:env|secret|vault|file|include) ))");
  // check_logins() knows which of these the node fills in.
  if (f.containing_type() == proto::LoginField::descriptor() && text.contains("${")) return false;
  return references.match(text, f);
}

bool has_placeholder_of_manual(const std::string& text, const FieldDescriptor& f) {
  static const secret_forms placeholders(R"((?:3f9c)?\.\.\.|SECRET|PASSWORD)",
                                         "^REPLACE-|Bearer KEY$");
  return placeholders.match(text, f);
}

std::string ways_to_give_secret(const FieldDescriptor& f, const std::string& path) {
  std::string ways =
      "write the secret itself, or pass this key's value in the environment variable DUNLIN_" +
      absl::AsciiStrToUpper(absl::StrReplaceAll(path, {{".", "_"}}));
  const auto& section = *f.containing_type();
  const auto* file = section.FindFieldByName(f.name() + "_file");
  if (!file) file = section.FindFieldByName("password_file");
  if (file) return ways + ". Or use " + file->name() + ", whose file may contain any secret";
  if (f.name() == "password")
    return ways + ". If this is the real password, use the line from: dunlin scram-user NAME";
  return ways;
}

}  // namespace

bool refuse_reference(const node& n, const FieldDescriptor& f, const std::string& path,
                      faults& wrong) {
  if (!f.options().GetExtension(proto::secret)) return false;
  if (n.has_tag)
    wrong.add(n.where, path, "has a YAML tag (!name), which the node does not resolve",
              "put a secret that begins with ! in quotes; " + ways_to_give_secret(f, path));
  else if (has_reference(n.text, f))
    wrong.add(n.where, path, "has a variable or a template, which the node does not expand",
              ways_to_give_secret(f, path));
  else if (has_placeholder_of_manual(n.text, f))
    wrong.add(n.where, path, "has the placeholder of an example, which is public",
              "replace it with a secret of your own, for example from: openssl rand -hex 24");
  else
    return false;
  return true;
}

}  // namespace dunlin::configuration
