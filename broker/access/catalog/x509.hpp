// Certificates as items of the catalog, and the proof of possession of a CA. Pure.
#pragma once

#include <absl/status/statusor.h>

#include <optional>
#include <string>

#include "net/client_authorities.hpp"
#include "proto/catalog.pb.h"

namespace dunlin::catalog {

inline constexpr std::string_view authority_kind = "ca/", certificate_kind = "certificate/",
                                  lockout_kind = "lockout/";
inline constexpr size_t serial_bytes_max = 23;  // RFC 5280 allows 20

// "lockout/CA-ID/SERIAL"
std::string key_of_certificate(std::string_view kind, std::string_view ca_id,
                               std::string_view serial);

// The form of net::serial_of(), from hexadecimal in either case, with or without colons and leading
// zeros. Nothing: it is not a serial number.
std::optional<std::string> normalize_serial(std::string_view text);

// Null unless the text has exactly one certificate.
net::x509_ptr parse_pem(const std::string& text);

// Completes a request to register a CA, or says what is wrong with it.
absl::StatusOr<Authority> verify_authority(const Authority& asked, const std::string& code,
                                           int64_t now_ms);

Item to_item(const Authority& a);
Item to_item(const net::peer_certificate& c, int64_t now_ms);
// Fills in what the item of a device certificate says.
void describe(const Item& item, Certificate& to);

}  // namespace dunlin::catalog
