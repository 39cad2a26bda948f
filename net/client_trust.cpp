#include "net/client_trust.hpp"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <utility>

namespace dunlin::net {

client_trust::client_trust(const std::string& ca_file, const std::string& crl_file) {
  read(ca_file, true);
  if (!crl_file.empty()) read(crl_file, false);
}

void client_trust::read(const std::string& file, bool has_authorities) {
  BIO* const in = BIO_new_file(file.c_str(), "r");
  STACK_OF(X509_INFO)* const all =
      in ? PEM_X509_INFO_read_bio(in, nullptr, nullptr, const_cast<char*>("")) : nullptr;
  for (int i = 0; i < sk_X509_INFO_num(all); ++i) {
    X509_INFO* const one = sk_X509_INFO_value(all, i);
    if (has_authorities && one->x509)
      authorities_.push_back(own_x509(std::exchange(one->x509, nullptr)));
    if (!has_authorities && one->crl)
      revocation_lists_.emplace_back(std::exchange(one->crl, nullptr), X509_CRL_free);
  }
  sk_X509_INFO_pop_free(all, X509_INFO_free);
  BIO_free(in);
  ERR_clear_error();
}

bool client_trust::has_issuer_of(X509* certificate) const {
  return std::ranges::any_of(authorities_, [certificate](const x509_ptr& ca) {
    return X509_check_issued(ca.get(), certificate) == X509_V_OK;
  });
}

const char* client_trust::withdrawal(const SSL* ssl, const client_trust& before) const {
  X509* const own = SSL_get0_peer_certificate(ssl);
  if (!own || authorities_.empty() || this == &before) return nullptr;
  for (const auto& list : revocation_lists_)
    if (X509_REVOKED* entry = nullptr; X509_CRL_get0_by_cert(list.get(), &entry, own) == 1)
      return "its certificate is in tls.crl";

  // A session that was resumed with a ticket lacks the intermediates, and then nothing is known.
  std::vector<X509*> chain{own};
  STACK_OF(X509)* const sent = SSL_get_peer_cert_chain(ssl);
  for (int i = 0; i < sk_X509_num(sent); ++i) chain.push_back(sk_X509_value(sent, i));
  const auto is_trusted_by = [&chain](const client_trust& t) {
    return std::ranges::any_of(chain, [&t](X509* x) { return t.has_issuer_of(x); });
  };
  return !is_trusted_by(*this) && is_trusted_by(before)
             ? "the CA of its certificate was removed from tls.ca"
             : nullptr;
}

}  // namespace dunlin::net
