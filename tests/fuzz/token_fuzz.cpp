// Any text as the password of a client with tokens, and as the damage to a good token. Nobody may
// get other rights than a token was made with.
//   bazel build --config=fuzz //tests/fuzz:token_fuzz
#include <cstdint>
#include <string>
#include <string_view>

#include "broker/access/tokens.hpp"
#include "tests/fuzz/require.hpp"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace dunlin::access;
  using dunlin::fuzz::require;
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  require(tokens().log_in(text, "secret", 0) != tokens::fine, "in without a token");

  const token made{.subscribe = true, .end_s = 100, .filters = {"home/a"}};
  std::string damaged = make_token(made, "secret");
  const auto good = read_token(damaged, "secret");
  require(good.has_value(), "a token is not read");
  if (size >= 2) damaged.replace(data[0] % (damaged.size() + 1), data[1] % 4, text.substr(2));
  if (const auto t = read_token(damaged, "secret"); t && good)
    require(
        t->id == good->id && t->filters == made.filters && t->end_s == made.end_s && !t->publish,
        "a changed token has other rights, or escapes its revocation");
  return 0;
}
