// Hashed passwords: those of a Mosquitto password file ($7$, $6$), and bcrypt ($2b$) and yescrypt
// ($y$) as crypt(3) makes them.
//
// Pure, but for the time that it takes on purpose: bcrypt and yescrypt cost tens of milliseconds.
#pragma once

#include <string>
#include <string_view>

namespace dunlin::access {

bool is_password_hash(std::string_view text);
// One that takes long, which is for people and not for thousands of devices.
bool is_slow_hash(std::string_view hash);
// What the catalog takes: no hash whose check could occupy a worker for seconds.
bool is_catalog_hash(std::string_view text);
// With a random salt, in Mosquitto's form $7$.
std::string hash_password(std::string_view password);
// A hash that no password matches, for users who log in by certificate.
const std::string& hash_of_no_password();
// The hashes of EMQX's built-in database. `scheme` is DIGEST-prefix or DIGEST-suffix, by the
// position of the salt, or DIGEST-pbkdf2-ITERATIONS. DIGEST is md5, sha1, sha256 or sha512.
std::string salted_hash(std::string_view scheme, std::string_view salt, std::string_view hex);
// `hash` must be one. Any thread.
bool verify_hash(const std::string& hash, std::string_view password);

}  // namespace dunlin::access
