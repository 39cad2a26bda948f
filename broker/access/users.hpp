// The users of the configuration (access.users) and how their passwords are checked.
//
// A reload builds a new table. An unknown name behaves like a wrong password: the same answers, a
// salt that stays the same, the same time. So clients cannot find out which names exist.
//
// To check a password against a SCRAM verifier or a hash takes a millisecond or more. The table
// remembers a keyed hash of a password that was right, so that only a client's first login takes
// that long.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "broker/access/scram.hpp"

namespace dunlin::access {

class user_table {
 public:
  // The secret is used to derive the salts, also those of unknown names.
  explicit user_table(std::string secret) : secret_(std::move(secret)) {}

  void add_password(std::string_view name, std::string_view password);
  void add_verifier(std::string_view name, scram_verifier v);
  void add_hash(std::string_view name, std::string hash);  // password_hash.hpp

  bool empty() const { return users_.empty(); }
  bool has(std::string_view name) const { return find(name) != nullptr; }

  // Changes with the user's password, hash or verifier. 0: there is no such user.
  uint64_t version_of(std::string_view name) const;

  enum class answer : uint8_t { right, wrong, unsure };
  // Answers at once; `unsure`: check_password() has to compute.
  answer compare(std::string_view name, std::string_view password) const;
  // May take long. Any thread.
  bool check_password(std::string_view name, std::string_view password) const;
  // Whether the password is the signature of the client ID with the user's real one
  // (product_keys.hpp). Answers at once.
  bool is_signature(std::string_view name, std::string_view client_id,
                    std::string_view password) const;
  // Takes a millisecond if some users have a password: it is made when it is needed, so that a node
  // with thousands of users starts at once.
  scram_verifier verifier(std::string_view name) const;

 private:
  // A password that is not known itself: one of the two.
  struct hidden {
    scram_verifier verifier;
    std::string hash;
    bool is(std::string_view password) const;
  };
  struct user {
    // Of the password with the secret; empty while the password is not known.
    mutable std::string digest;
    std::string password;
    size_t hidden = 0;  // its place in hidden_, if the password is not known
    uint64_t version = 0;

    bool has_password() const { return !password.empty(); }
  };
  void add(std::string_view name, hidden h);
  uint64_t version_from(std::string_view credential) const;
  const user* find(std::string_view name) const;
  std::string salt_of(std::string_view name) const;
  scram_verifier nobody(std::string_view name) const;

  std::string secret_;
  absl::flat_hash_map<std::string, user> users_;
  std::vector<hidden> hidden_;  // with any, every refusal takes the time to check one
  bool plain_ = false;  // some users have a password, so every verifier takes the time to make one
  mutable std::mutex mutex_;  // of the digests
};

}  // namespace dunlin::access
