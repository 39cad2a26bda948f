#include "rules/queue/receipts.hpp"

#include <absl/strings/escaping.h>

#include <charconv>

#include "base/crypto.hpp"

namespace dunlin::rules {

namespace {

constexpr size_t signature_bytes = 8;

// Reads a number and the character after it.
template <class T>
bool read_number(std::string_view& text, T& number, char after) {
  const auto [end, fault] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (fault != std::errc{} || end == text.data() + text.size() || *end != after) return false;
  text.remove_prefix(static_cast<size_t>(end - text.data()) + 1);
  return true;
}

}  // namespace

// SEQUENCE-ATTEMPT-SIGNATURE
std::string receipts::write(std::string_view topic, std::string_view group, delivery_id d) const {
  std::string receipt = std::to_string(d.sequence) + '-' + std::to_string(d.attempt) + '-';
  std::string signed_text = receipt;
  signed_text.append(topic).append(1, '\0').append(group);
  const std::string signature = crypto::hmac_sha256(secret_, signed_text);
  return receipt + absl::BytesToHexString({signature.data(), signature_bytes});
}

std::optional<delivery_id> receipts::read(std::string_view topic, std::string_view group,
                                          std::string_view receipt) const {
  delivery_id d{};
  auto left = receipt;
  if (!read_number(left, d.sequence, '-') || !read_number(left, d.attempt, '-')) return {};
  if (write(topic, group, d) != receipt) return {};
  return d;
}

}  // namespace dunlin::rules
