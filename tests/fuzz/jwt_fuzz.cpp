// Any bytes as a JSON Web Token, as its three parts before they are encoded, and as a key set.
// Nobody may get in without the key.
//   bazel build --config=fuzz //tests/fuzz:jwt_fuzz
#include <absl/strings/escaping.h>
#include <absl/strings/str_split.h>

#include <cstdint>
#include <string>

#include "broker/access/web_tokens.hpp"
#include "tests/fuzz/require.hpp"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using dunlin::access::web_tokens;
  using dunlin::fuzz::require;
  static const auto keys =
      *web_tokens::make(R"({"keys":[{"kty":"oct","k":")" + std::string(88, 'Q') + R"("}]})", {});
  const std::string text(reinterpret_cast<const char*>(data), size);
  std::string encoded;
  for (const auto part : absl::StrSplit(text, absl::MaxSplits('\n', 2)))
    encoded += absl::WebSafeBase64Escape(part) + '.';
  encoded.pop_back();
  for (const std::string& token : {text, encoded}) {
    web_tokens::is_one(token);
    require(!keys->read(token, 0).fault.empty(), "in without the key");
  }
  web_tokens::make(text, {}).IgnoreError();
  return 0;
}
