#include "broker/config/generated_key.hpp"

#include <absl/strings/escaping.h>

#include <algorithm>

#include "base/crypto.hpp"
#include "broker/config/http_keys.hpp"
#include "broker/config/last_run.hpp"
#include "broker/config/openness.hpp"
#include "broker/guard/ban_writer.hpp"

namespace dunlin::configuration {

std::string generated_key_file(const config& c) { return c.node().data_dir() + "/admin.key"; }

std::string find_generated_key_file(const config& c, const std::string& file) {
  return data_dir_of_last_run(c, file) + "/admin.key";
}

void add_generated_key(loaded_config& c) {
  const auto& keys = c.values.http().keys();
  const bool wants_no_keys = keys.empty() && c.origins.contains("http.keys");
  if (wants_no_keys || !c.values.http().enabled() || is_open(c.values)) return;
  // A configured key that has taken over the generated secret must keep its own role.
  const auto generated = read_secret(generated_key_file(c.values));
  const auto replaces_it = [&generated](const proto::HttpKey& k) {
    return k.role() == proto::HttpKey::ADMIN || (generated.ok() && secret_of(k) == generated);
  };
  if (std::ranges::any_of(keys, replaces_it)) return;
  proto::HttpKey& key = *c.values.mutable_http()->add_keys();
  key.set_name("generated");
  key.set_role(proto::HttpKey::ADMIN);
  key.set_secret_file(generated_key_file(c.values));
}

// It is the last key. A configured key has a name, and so an origin.
const proto::HttpKey* generated_key(const loaded_config& c) {
  const int last = c.values.http().keys_size() - 1;
  if (last < 0 || c.origins.contains("http.keys." + std::to_string(last) + ".name")) return nullptr;
  return &c.values.http().keys(last);
}

absl::Status store_generated_key(const loaded_config& c, const std::string& secret) {
  return guard::replace_file(generated_key(c)->secret_file(), secret + '\n');
}

absl::Status write_generated_key(const loaded_config& c) {
  constexpr size_t random_bytes = 32;
  const proto::HttpKey* key = generated_key(c);
  if (!key || secret_of(*key).value_or("").size() == 2 * random_bytes) return absl::OkStatus();
  const absl::Status s =
      store_generated_key(c, absl::BytesToHexString(crypto::random_bytes(random_bytes)));
  // With other keys the API is usable, and its server logs that this one is not.
  if (s.ok() || c.values.http().keys_size() > 1) return absl::OkStatus();
  return absl::Status(s.code(),
                      "node.data_dir: the API key cannot be stored: " + std::string(s.message()));
}

}  // namespace dunlin::configuration
