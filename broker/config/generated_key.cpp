#include "broker/config/generated_key.hpp"

#include <absl/strings/escaping.h>

#include "base/crypto.hpp"
#include "broker/config/http_keys.hpp"
#include "broker/config/openness.hpp"
#include "broker/guard/ban_writer.hpp"

namespace dunlin::configuration {

std::string generated_key_file(const config& c) { return c.node().data_dir() + "/admin.key"; }

void add_generated_key(loaded_config& c) {
  const bool is_stated = c.values.http().keys_size() > 0 || c.origins.contains("http.keys");
  if (is_stated || !c.values.http().enabled() || is_open(c.values)) return;
  proto::HttpKey& key = *c.values.mutable_http()->add_keys();
  key.set_name("generated");
  key.set_role(proto::HttpKey::ADMIN);
  key.set_secret_file(generated_key_file(c.values));
}

// A configured key has a name, and so an origin.
bool has_generated_key(const loaded_config& c) {
  return c.values.http().keys_size() > 0 && !c.origins.contains("http.keys.0.name");
}

absl::Status write_generated_key(const loaded_config& c) {
  if (!has_generated_key(c)) return absl::OkStatus();
  constexpr size_t random_bytes = 32;
  const std::string& file = c.values.http().keys(0).secret_file();
  if (const auto secret = read_secret(file); secret.ok() && secret->size() == 2 * random_bytes)
    return absl::OkStatus();
  const std::string secret = absl::BytesToHexString(crypto::random_bytes(random_bytes));
  absl::Status s = guard::replace_file(file, secret + '\n');
  if (s.ok()) return s;
  return absl::Status(s.code(),
                      "node.data_dir: the API key cannot be stored: " + std::string(s.message()));
}

}  // namespace dunlin::configuration
