// Any bytes as a file of users: CSV, JSON Lines or a Mosquitto password file. What an export writes
// must be imported as the same user.
//   bazel build --config=fuzz //tests/fuzz:user_file_fuzz
#include <cstdint>
#include <sstream>
#include <string>

#include "broker/cli/csv.hpp"
#include "broker/cli/password_file.hpp"
#include "broker/cli/user_file.hpp"
#include "tests/fuzz/require.hpp"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace dunlin::commands;
  using dunlin::fuzz::require;
  const std::string text(reinterpret_cast<const char*>(data), size);
  require(unescape_formulas(escape_formulas(text)) == text, "escaping changes a text");
  const std::string line = csv_quoted(text) + ",end";
  const auto record = csv_reader(line, ',').next();
  require(
      record && record->error.empty() && record->cells.size() == 2 && record->cells[0].text == text,
      "quoting changes a cell");

  const user_file_options options{.roles = {"default"}, .hash_scheme = "sha256-suffix"};
  const user_file file = read_user_file(text, options);
  require(file.errors.size() <= user_file::errors_max, "too many errors are kept");
  for (const std::string& packed : file.users) {
    dunlin::catalog::Users one;
    require(one.ParseFromString(packed) && one.users_size() == 1, "a user cannot be parsed");
    dunlin::catalog::User& user = *one.mutable_users(0);
    const user_file again = read_user_file(to_json_line(user), options);
    if (user.role().empty() && user.topics().empty()) user.set_role("default");
    require(again.users.size() == 1 && again.users[0] == one.SerializeAsString(),
            "an exported user is imported as another");
  }

  std::istringstream in(text);
  for (const auto& entry : read_password_file(in).entries)
    require(entry.name.find_first_of(":\n") == std::string::npos, "a name spans fields");
  return 0;
}
