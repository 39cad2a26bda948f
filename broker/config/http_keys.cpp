#include "broker/config/http_keys.hpp"

#include <cerrno>
#include <cstring>
#include <fstream>

namespace dunlin::configuration {

absl::StatusOr<std::string> read_secret(const std::string& path) {
  constexpr std::streamsize bytes_max = 4096;
  std::string text(bytes_max, '\0');
  std::ifstream in(path, std::ios::binary);
  if (in) in.read(text.data(), bytes_max);
  // The error omits the path: it may be the secret itself, written there by mistake.
  if (!in.is_open() || in.bad())
    return absl::InvalidArgumentError(std::string("the file with the secret cannot be read: ") +
                                      std::strerror(errno));
  text.resize(static_cast<size_t>(in.gcount()));
  while (!text.empty() && (text.back() == '\n' || text.back() == '\r')) text.pop_back();
  return text;
}

absl::StatusOr<std::string> secret_of(const proto::HttpKey& key) {
  if (key.secret_file().empty()) return key.secret();
  return read_secret(key.secret_file());
}

absl::StatusOr<std::string> secret_of(const proto::ProductKey& key) {
  if (key.secret_file().empty()) return key.secret();
  return read_secret(key.secret_file());
}

absl::StatusOr<std::string> secret_for_commands(const proto::Http& http) {
  for (const auto role : {proto::HttpKey::ADMIN, proto::HttpKey::OPERATOR, proto::HttpKey::VIEWER})
    for (const auto& key : http.keys())
      if (key.role() == role) return secret_of(key);
  if (http.keys_size() > 0) return secret_of(http.keys(0));
  return std::string();
}

std::vector<std::string> readable_secrets(const proto::Http& http) {
  std::vector<std::string> out;
  for (const auto role : {proto::HttpKey::ADMIN, proto::HttpKey::OPERATOR, proto::HttpKey::VIEWER,
                          proto::HttpKey::BACKEND})
    for (const auto& key : http.keys())
      if (const auto secret = secret_of(key); key.role() == role && secret.ok())
        out.push_back(*secret);
  return out;
}

}  // namespace dunlin::configuration
