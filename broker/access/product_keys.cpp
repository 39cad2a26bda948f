#include "broker/access/product_keys.hpp"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <utility>

#include "base/crypto.hpp"
#include "base/stable_hash.hpp"

namespace dunlin::access {

std::string sign(std::string_view secret, std::string_view text) {
  unsigned char mac[EVP_MAX_MD_SIZE];
  unsigned size = 0;
  HMAC(EVP_sha1(), secret.data(), static_cast<int>(secret.size()),
       reinterpret_cast<const unsigned char*>(text.data()), text.size(), mac, &size);
  return crypto::to_base64({reinterpret_cast<const char*>(mac), size});
}

std::optional<product_login> parse_product_login(std::string_view user_name) {
  const size_t first = user_name.find('|');
  const size_t second = user_name.find('|', first + 1);
  if (first == std::string_view::npos || second == std::string_view::npos ||
      user_name.find('|', second + 1) != std::string_view::npos)
    return {};
  const auto mode = user_name.substr(0, first);
  if (mode != "Signature" && mode != "Token" && mode != "DeviceCredential") return {};
  return product_login{mode, user_name.substr(first + 1, second - first - 1),
                       user_name.substr(second + 1)};
}

product_keys::product_keys(const std::vector<std::string>& topics, std::string instance)
    : instance_(std::move(instance)) {
  role_lines lines{.name = "product", .any_client_id = true, .ends_connection = true};
  for (const auto& topic : topics) lines.rights.push_back({scope_.emplace_back(topic + "/#")});
  role_ = confine(access::role(lines));
  lines.name = "custom identity";
  lines.ends_connection = false;
  identity_role_ = confine(access::role(std::move(lines)));
}

role_ptr product_keys::confine(const access::role& r) const {
  return std::make_shared<const access::role>(r.confined_to(scope_));
}

void product_keys::add_device_role(const access::role& r) {
  device_roles_[r.name()] = std::make_shared<const access::role>(r.for_devices(scope_));
}

role_ptr product_keys::device_role(const std::string& name) const {
  if (name.empty() && default_device_role_.empty()) return role_;
  const auto it = device_roles_.find(name.empty() ? default_device_role_ : name);
  return it == device_roles_.end() ? nullptr : it->second;
}

uint64_t product_keys::fingerprint_of(std::string_view id) const {
  if (!has(id)) return 0;
  return stable_hash(crypto::hmac_sha256(secret_of(id), "fingerprint")) | 1;
}

std::string_view product_keys::secret_of(std::string_view id) const {
  const auto it = secrets_.find(absl::string_view(id.data(), id.size()));
  return it == secrets_.end() ? std::string_view() : it->second;
}

bool product_keys::is_signature(std::string_view id, std::string_view client_id,
                                std::string_view password) const {
  const std::string_view secret = secret_of(id);
  return crypto::equal(sign(secret, client_id), password) && !secret.empty();
}

}  // namespace dunlin::access
