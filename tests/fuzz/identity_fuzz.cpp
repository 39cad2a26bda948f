// Any text as a password hash, a certificate's serial number, an Alibaba Cloud compatible user name
// and a banned address. A normal form must be stable, or a lock-out or a ban could miss its target.
//   bazel build --config=fuzz //tests/fuzz:identity_fuzz
#include <cstdint>
#include <string>

#include "broker/access/catalog/x509.hpp"
#include "broker/access/password_hash.hpp"
#include "broker/access/product_keys.hpp"
#include "broker/guard/ban_list.hpp"
#include "tests/fuzz/require.hpp"

namespace dunlin::fuzz {
namespace {

void read_identity(const std::string& text) {
  const bool is_hash = access::is_password_hash(text);
  require(is_hash || !access::is_catalog_hash(text), "the catalog accepts an invalid hash");
  const bool iterates = access::is_slow_hash(text) || text.starts_with("$7$") ||
                        text.find("pbkdf2") != std::string::npos;
  if (is_hash && !iterates) require(!access::verify_hash(text, text), "a hash is its own password");
  access::parse_product_login(text);
  if (const auto serial = catalog::normalize_serial(text))
    require(catalog::normalize_serial(*serial) == serial, "a serial number changes");
  constexpr auto address = guard::ban_kind::address;
  if (const auto network = guard::ban_list::normal_value(address, text))
    require(guard::ban_list::normal_value(address, *network) == network, "a network changes");
}

}  // namespace
}  // namespace dunlin::fuzz

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  dunlin::fuzz::read_identity({reinterpret_cast<const char*>(data), size});
  return 0;
}
