#include "broker/access/users.hpp"

#include "base/crypto.hpp"
#include "base/stable_hash.hpp"
#include "broker/access/password_hash.hpp"
#include "broker/access/product_keys.hpp"

namespace dunlin::access {

void user_table::add_password(std::string_view name, std::string_view password) {
  users_[std::string(name)] = {crypto::hmac_sha256(secret_, password), std::string(password), 0,
                               version_from(password)};
  plain_ = true;
}

void user_table::add_verifier(std::string_view name, scram_verifier v) {
  add(name, {std::move(v), {}});
}

void user_table::add_hash(std::string_view name, std::string hash) {
  add(name, {{}, std::move(hash)});
}

void user_table::add(std::string_view name, hidden h) {
  users_[std::string(name)] = {
      {}, {}, hidden_.size(), version_from(h.hash + h.verifier.stored_key)};
  hidden_.push_back(std::move(h));
}

uint64_t user_table::version_from(std::string_view credential) const {
  return stable_hash(crypto::hmac_sha256(secret_, credential)) | 1;
}

uint64_t user_table::version_of(std::string_view name) const {
  const user* u = find(name);
  return u ? u->version : 0;
}

bool user_table::hidden::is(std::string_view password) const {
  return hash.empty() ? verify_password(verifier, password) : verify_hash(hash, password);
}

const user_table::user* user_table::find(std::string_view name) const {
  const auto it = users_.find(absl::string_view(name.data(), name.size()));
  return it == users_.end() ? nullptr : &it->second;
}

std::string user_table::salt_of(std::string_view name) const {
  constexpr size_t salt_bytes = 16;
  return crypto::hmac_sha256(secret_, "salt " + std::string(name)).substr(0, salt_bytes);
}

// A verifier for an unknown name: no password has these keys.
scram_verifier user_table::nobody(std::string_view name) const {
  const std::string who(name);
  return {scram_iterations_min, salt_of(name), crypto::hmac_sha256(secret_, "stored " + who),
          crypto::hmac_sha256(secret_, "server " + who)};
}

scram_verifier user_table::verifier(std::string_view name) const {
  const user* u = find(name);
  const bool plain = u && u->has_password();
  if (plain_) {  // made for every name, so that the time does not tell which names exist
    auto made = make_verifier(plain ? u->password : secret_, salt_of(name), scram_iterations_min);
    if (plain) return made;
  }
  const bool has_one = u && !plain && hidden_[u->hidden].hash.empty();
  return has_one ? hidden_[u->hidden].verifier : nobody(name);
}

user_table::answer user_table::compare(std::string_view name, std::string_view password) const {
  const user* u = find(name);
  const std::string digest = crypto::hmac_sha256(secret_, password);
  bool same;
  {
    const std::lock_guard lock(mutex_);
    same = crypto::equal(digest, u ? u->digest : secret_);
  }
  if (u && same) return answer::right;
  return hidden_.empty() ? answer::wrong : answer::unsure;
}

bool user_table::is_signature(std::string_view name, std::string_view client_id,
                              std::string_view password) const {
  const user* u = find(name);
  const bool known = u && u->has_password();
  return crypto::equal(sign(known ? u->password : secret_, client_id), password) && known;
}

bool user_table::check_password(std::string_view name, std::string_view password) const {
  const answer known = compare(name, password);
  if (known != answer::unsure) return known == answer::right;
  const user* u = find(name);
  const bool has_one = u && !u->has_password();
  // Who has none, or does not exist, is compared with that of another user: some take longer.
  const auto other = static_cast<uint8_t>(salt_of(name)[0]) % hidden_.size();
  if (!hidden_[has_one ? u->hidden : other].is(password) || !has_one) return false;
  std::string digest = crypto::hmac_sha256(secret_, password);
  const std::lock_guard lock(mutex_);
  u->digest = std::move(digest);
  return true;
}

}  // namespace dunlin::access
