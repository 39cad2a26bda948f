#include "broker/access/catalog/x509.hpp"

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "base/utf8.hpp"
#include "net/tls_stream.hpp"

namespace dunlin::catalog {
namespace {

using bio_ptr = std::unique_ptr<BIO, decltype(&BIO_free)>;
using name_part = net::tls_options::user_name_from;

std::string to_pem(const X509* x) {
  const bio_ptr out(BIO_new(BIO_s_mem()), BIO_free);
  PEM_write_bio_X509(out.get(), x);
  char* text = nullptr;
  const long size = BIO_get_mem_data(out.get(), &text);
  return {text, static_cast<size_t>(size)};
}

std::string name_in(const net::x509_ptr& x, name_part part) {
  std::string name = net::certificate_user_name(x.get(), part);
  return utf8_valid(name) ? name : std::string();
}

}  // namespace

std::string key_of_certificate(std::string_view kind, std::string_view ca_id,
                               std::string_view serial) {
  return std::string(kind).append(ca_id).append("/").append(serial);
}

std::optional<std::string> normalize_serial(std::string_view text) {
  std::string hex = absl::AsciiStrToLower({text.data(), text.size()});
  std::erase(hex, ':');
  if (hex.empty() || hex.find_first_not_of("0123456789abcdef") != std::string::npos) return {};
  hex.erase(0, hex.find_first_not_of('0'));
  if (hex.size() % 2 != 0) hex.insert(0, "0");
  if (hex.empty() || hex[0] >= '8') hex.insert(0, "00");
  if (hex.size() > 2 * serial_bytes_max) return {};
  return hex;
}

net::x509_ptr parse_pem(const std::string& text) {
  // The product's documentation writes line breaks as a backslash and an n.
  const std::string pem = absl::StrReplaceAll(text, {{"\\n", "\n"}});
  const bio_ptr in(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free);
  const auto no_password = [](char*, int, int, void*) { return -1; };
  const auto first = net::own_x509(PEM_read_bio_X509(in.get(), nullptr, no_password, nullptr));
  const auto second = net::own_x509(PEM_read_bio_X509(in.get(), nullptr, no_password, nullptr));
  ERR_clear_error();
  return second ? nullptr : first;
}

absl::StatusOr<Authority> verify_authority(const Authority& asked, const std::string& code,
                                           int64_t now_ms) {
  constexpr size_t name_bytes_max = 128;
  const auto wrong = [](const std::string& what) { return absl::InvalidArgumentError(what); };
  if (asked.name().empty() || asked.name().size() > name_bytes_max)
    return wrong("a CA needs a name of 1 to 128 bytes");
  const auto ca = parse_pem(asked.certificate()), proof = parse_pem(asked.verification());
  if (!ca) return wrong("the CA certificate must be exactly one certificate in PEM");
  if (!proof) return wrong("the verification certificate must be exactly one certificate in PEM");
  if (X509_check_ca(ca.get()) == 0)
    return wrong("the certificate is not that of a CA: it lacks basicConstraints CA:TRUE");
  if (net::not_after_ms(ca.get()) <= now_ms) return wrong("the CA certificate has expired");
  const bool is_signed = X509_verify(proof.get(), X509_get0_pubkey(ca.get())) == 1;
  ERR_clear_error();
  if (!is_signed) return wrong("the verification certificate is not signed by this CA");
  if (code.empty() || name_in(proof, name_part::cn) != code)
    return wrong("the common name of the verification certificate is not the registration code");
  Authority a;
  a.set_id(net::authority_id(ca.get()));
  a.set_serial(net::serial_of(ca.get()));
  a.set_name(asked.name());
  a.set_certificate(to_pem(ca.get()));  // encoded anew, which drops a private key beside it
  a.set_verification(to_pem(proof.get()));
  a.set_registration_code(code);
  a.set_subject(name_in(ca, name_part::dn));
  a.set_not_before_ms(static_cast<double>(net::not_before_ms(ca.get())));
  a.set_not_after_ms(static_cast<double>(net::not_after_ms(ca.get())));
  a.set_registered_ms(static_cast<double>(now_ms));
  return a;
}

Item to_item(const Authority& a) {
  Item item;
  item.set_key(std::string(authority_kind) + a.id());
  item.set_revoked(false);
  *item.mutable_authority() = a;
  item.mutable_authority()->clear_devices();
  return item;
}

Item to_item(const net::peer_certificate& c, int64_t now_ms) {
  Item item;
  item.set_key(key_of_certificate(certificate_kind, c.ca_id, c.serial));
  item.set_revoked(false);
  unsigned char* der = nullptr;
  if (const int size = i2d_X509(c.certificate.get(), &der); size > 0)
    item.set_certificate(der, static_cast<size_t>(size));
  OPENSSL_free(der);
  item.set_registered_ms(static_cast<double>(now_ms));
  item.set_not_after_ms(static_cast<double>(net::not_after_ms(c.certificate.get())));
  item.set_subject(name_in(c.certificate, name_part::dn));
  return item;
}

void describe(const Item& item, Certificate& to) {
  const auto* der = reinterpret_cast<const unsigned char*>(item.certificate().data());
  const auto x =
      net::own_x509(d2i_X509(nullptr, &der, static_cast<long>(item.certificate().size())));
  if (!x) return ERR_clear_error();
  to.set_name(name_in(x, name_part::cn));
  to.set_subject(item.subject());
  to.set_certificate(to_pem(x.get()));
  to.set_not_before_ms(static_cast<double>(net::not_before_ms(x.get())));
  to.set_not_after_ms(item.not_after_ms());
  to.set_registered_ms(item.registered_ms());
}

}  // namespace dunlin::catalog
