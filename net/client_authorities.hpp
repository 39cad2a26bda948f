// The CAs of the certificate registry, as TLS handshakes need them. They change at run time without
// a new TLS context. A client's certificate must be issued directly by one of them.
//
//   client_authorities::of_this_node().set({ca1, ca2});            // any thread
//   SSL_CTX_set_cert_verify_callback(context, client_authorities::verify, nullptr);
//   const auto who = registered_peer(ssl);                         // also in a resumed session
#pragma once

#include <openssl/types.h>

#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace dunlin::net {

using x509_ptr = std::shared_ptr<X509>;
x509_ptr own_x509(X509* x);

// Derived from the public key, so a renewed CA certificate keeps it. 32 hexadecimal digits.
std::string authority_id(const X509* ca);
// Lower-case hexadecimal, with a leading 00 where the first bit is set, as DER encodes it.
std::string serial_of(const X509* x);
int64_t not_after_ms(const X509* x);
int64_t not_before_ms(const X509* x);

struct peer_certificate {
  std::string ca_id, serial;
  x509_ptr certificate;
};
// Nothing: the client has shown no certificate, or the registry has not verified it.
std::optional<peer_certificate> registered_peer(const SSL* ssl);

class client_authorities {
 public:
  static client_authorities& of_this_node();
  void set(const std::vector<x509_ptr>& all);
  static int verify(X509_STORE_CTX* asked, void* unused);

 private:
  std::mutex mutex_;
  std::shared_ptr<X509_STORE> store_;
  std::shared_ptr<const std::vector<x509_ptr>> all_;  // the same CAs
};

}  // namespace dunlin::net
