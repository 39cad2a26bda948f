#include "net/http_client/system_cas.hpp"

#include <unistd.h>

#include <cstdlib>

namespace dunlin::http_client {
namespace {

ca_locations find_system_cas() {
  ca_locations found;
  if (const char* file = std::getenv("SSL_CERT_FILE")) found.file = file;
  if (const char* directory = std::getenv("SSL_CERT_DIR")) found.directory = directory;
  for (const char* bundle : {"/etc/ssl/certs/ca-certificates.crt",  // Debian, Alpine, Arch
                             "/etc/pki/tls/certs/ca-bundle.crt",    // Fedora, Red Hat
                             "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
                             "/etc/ssl/ca-bundle.pem",  // SUSE
                             "/etc/ssl/cert.pem"})
    if (found.file.empty() && ::access(bundle, R_OK) == 0) found.file = bundle;
  if (found.file.empty() && found.directory.empty()) found.directory = "/etc/ssl/certs";
  return found;
}

}  // namespace

const ca_locations& system_cas() {
  static const ca_locations found = find_system_cas();
  return found;
}

}  // namespace dunlin::http_client
