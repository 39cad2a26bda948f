// The CAs and CRLs of a listener, for connections whose handshake is over. It verifies no signature
// and no date, so it is cheap enough for all connections, and an expired CRL disconnects nobody.
//
//   const client_trust now(ca_file, crl_file);
//   if (const char* why = now.withdrawal(ssl, trust_at_handshake)) ...
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "net/client_authorities.hpp"

namespace dunlin::net {

class client_trust {
 public:
  client_trust() = default;
  client_trust(const std::string& ca_file, const std::string& crl_file);

  // Why the peer's certificate, which `before` has accepted, is no longer valid. Null: it is.
  const char* withdrawal(const SSL* ssl, const client_trust& before) const;

 private:
  void read(const std::string& file, bool has_authorities);
  bool has_issuer_of(X509* certificate) const;

  std::vector<x509_ptr> authorities_;
  std::vector<std::shared_ptr<X509_CRL>> revocation_lists_;
};

}  // namespace dunlin::net
