#include "net/client_authorities.hpp"

#include <absl/strings/escaping.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <ctime>

namespace dunlin::net {
namespace {

std::string hex_of(const unsigned char* bytes, size_t size) {
  return absl::BytesToHexString({reinterpret_cast<const char*>(bytes), size});
}

int64_t epoch_ms_of(const ASN1_TIME* time) {
  std::tm t{};
  return ASN1_TIME_to_tm(time, &t) == 1 ? int64_t{::timegm(&t)} * 1000 : 0;
}

using x509_store_ptr = std::shared_ptr<X509_STORE>;

x509_store_ptr store_of(const std::vector<x509_ptr>& all) {
  x509_store_ptr store(X509_STORE_new(), X509_STORE_free);
  for (const x509_ptr& ca : all) X509_STORE_add_cert(store.get(), ca.get());
  return store;
}

// The ID of the CA in `store` that has issued the certificate. Empty: none has, and `asked` has the
// error.
std::string verified_issuer(X509_STORE* store, X509_STORE_CTX* asked) {
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> c(X509_STORE_CTX_new(),
                                                                          X509_STORE_CTX_free);
  if (!c || !X509_STORE_CTX_init(c.get(), store, X509_STORE_CTX_get0_cert(asked), nullptr))
    return {};
  X509_VERIFY_PARAM_set1(X509_STORE_CTX_get0_param(c.get()), X509_STORE_CTX_get0_param(asked));
  X509_STORE_CTX_set_flags(c.get(), X509_V_FLAG_PARTIAL_CHAIN);  // a CA may be an intermediate
  if (X509_verify_cert(c.get()) != 1) {
    X509_STORE_CTX_set_error(asked, X509_STORE_CTX_get_error(c.get()));
    return {};
  }
  const X509* issuer = sk_X509_value(X509_STORE_CTX_get0_chain(c.get()), 1);
  return issuer ? authority_id(issuer) : "";  // none: the client has shown a CA's own certificate
}

}  // namespace

x509_ptr own_x509(X509* x) { return x ? x509_ptr(x, X509_free) : nullptr; }

std::string authority_id(const X509* ca) {
  constexpr size_t id_bytes = 16;
  unsigned char digest[EVP_MAX_MD_SIZE] = {};
  X509_pubkey_digest(ca, EVP_sha256(), digest, nullptr);
  return hex_of(digest, id_bytes);
}

std::string serial_of(const X509* x) {
  const ASN1_INTEGER* n = X509_get0_serialNumber(x);
  const std::string hex =
      hex_of(ASN1_STRING_get0_data(n), static_cast<size_t>(ASN1_STRING_length(n)));
  return hex.empty() || hex[0] >= '8' ? "00" + hex : hex;
}

int64_t not_after_ms(const X509* x) { return epoch_ms_of(X509_get0_notAfter(x)); }
int64_t not_before_ms(const X509* x) { return epoch_ms_of(X509_get0_notBefore(x)); }

std::optional<peer_certificate> registered_peer(const SSL* ssl) {
  x509_ptr x = own_x509(SSL_get1_peer_certificate(ssl));
  if (!x) return {};
  void* id = nullptr;
  size_t size = 0;
  SSL_SESSION_get0_ticket_appdata(SSL_get_session(ssl), &id, &size);
  std::string serial = serial_of(x.get());
  // Without an ID no CA matches, so the client is refused.
  return peer_certificate{id ? std::string(static_cast<char*>(id), size) : "", std::move(serial),
                          std::move(x)};
}

client_authorities& client_authorities::of_this_node() {
  static client_authorities all;
  return all;
}

void client_authorities::set(const std::vector<x509_ptr>& all) {
  x509_store_ptr store = store_of(all);
  auto copy = std::make_shared<const std::vector<x509_ptr>>(all);
  const std::lock_guard lock(mutex_);
  store_.swap(store);
  all_.swap(copy);
}

// Intermediates that the client sends are ignored: a serial number identifies a certificate only
// among those of its direct issuer.
int client_authorities::verify(X509_STORE_CTX* asked, void*) {
  client_authorities& self = of_this_node();
  std::unique_lock lock(self.mutex_);
  const auto store = self.store_;
  const auto all = self.all_;
  lock.unlock();
  X509_STORE_CTX_set_error(asked, X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY);
  if (!store) return 0;
  std::string id = verified_issuer(store.get(), asked);
  if (id.empty()) {
    // Without an authority key identifier, OpenSSL tries only one of the CAs that share a subject.
    const X509_NAME* name = X509_get_issuer_name(X509_STORE_CTX_get0_cert(asked));
    std::vector<x509_ptr> named;
    for (const x509_ptr& ca : *all)
      if (X509_NAME_cmp(X509_get_subject_name(ca.get()), name) == 0) named.push_back(ca);
    for (size_t i = 0; named.size() > 1 && i < named.size() && id.empty(); ++i)
      id = verified_issuer(store_of({named[i]}).get(), asked);
    if (id.empty()) return 0;
    ERR_clear_error();
  }
  // A resumed session has no chain, so its ticket carries the issuer.
  auto* ssl =
      static_cast<SSL*>(X509_STORE_CTX_get_ex_data(asked, SSL_get_ex_data_X509_STORE_CTX_idx()));
  if (SSL_SESSION_set1_ticket_appdata(SSL_get_session(ssl), id.data(), id.size()) != 1) return 0;
  X509_STORE_CTX_set_error(asked, X509_V_OK);
  return 1;
}

}  // namespace dunlin::net
