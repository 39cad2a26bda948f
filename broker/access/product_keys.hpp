// Clients that were written for Alibaba Cloud's "Message Queue for MQTT": the user name says how the
// node checks them.
//
//   Signature|KEY|INSTANCE   the password is the signature of the client ID with the key's secret
//   Token|KEY|INSTANCE       the password has tokens (tokens.hpp)
//
//   product_keys k({"home"});  k.add("LTAI5t", "secret");
//   auto l = parse_product_login("Signature|LTAI5t|mqtt-cn-1");
//   k.is_signature(l->key, client_id, password);  // then it has k.role(): home and all below
#pragma once

#include <absl/container/flat_hash_map.h>

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/rights.hpp"

namespace dunlin::access {

// HMAC-SHA1 in base64, as the product's clients sign.
std::string sign(std::string_view secret, std::string_view text);

struct product_login {
  std::string_view mode, key, instance;
};
// Empty: the user name has another form.
std::optional<product_login> parse_product_login(std::string_view user_name);

class product_keys {
 public:
  // Clients may use these topics and all below them.
  explicit product_keys(const std::vector<std::string>& topics, std::string instance = {});
  void add(std::string id, std::string secret) { secrets_[std::move(id)] = std::move(secret); }
  // Makes a role of access.roles available to device credentials.
  void add_device_role(const access::role& r);
  void set_default_device_role(std::string name) { default_device_role_ = std::move(name); }

  bool has(std::string_view id) const { return !secret_of(id).empty(); }
  std::string_view secret_of(std::string_view id) const;  // empty: there is no such key
  bool is_signature(std::string_view id, std::string_view client_id,
                    std::string_view password) const;
  bool has_secrets_of(const product_keys& o) const { return secrets_ == o.secrets_; }
  // Changes with the secret of the key. 0: there is no such key.
  uint64_t fingerprint_of(std::string_view id) const;
  bool is_instance(std::string_view id) const { return instance_.empty() || id == instance_; }
  const role_ptr& role() const { return role_; }
  // The role without whatever lies outside the topics. Whoever has a key can sign tokens and make
  // custom identities, so their own permissions are not trusted.
  role_ptr confine(const access::role& r) const;
  // The role of a custom identity where roles are not enforced: all the topics, and nothing else.
  const role_ptr& role_of_unchecked_identity() const { return identity_role_; }
  // The role of a device credential that names this one, or none. Null: there is no such role.
  role_ptr device_role(const std::string& name) const;

 private:
  absl::flat_hash_map<std::string, std::string> secrets_;  // by the key's ID
  std::vector<std::string> scope_;
  std::string instance_;  // empty: any
  role_ptr role_, identity_role_;
  absl::flat_hash_map<std::string, role_ptr> device_roles_;  // by name
  std::string default_device_role_;                          // empty: role_
};

}  // namespace dunlin::access
