// Where the system keeps its trusted CAs. Libraries know only the paths of the distribution that
// has built them, and the program also runs on others.
#pragma once

#include <string>

namespace dunlin::http_client {

struct ca_locations {
  std::string file = {};       // a PEM bundle; empty: none
  std::string directory = {};  // hashed, as by `openssl rehash`; empty: none
};

// SSL_CERT_FILE and SSL_CERT_DIR. Without the former, the first of the usual bundles that exists.
// Without any of these, /etc/ssl/certs as a directory.
const ca_locations& system_cas();

}  // namespace dunlin::http_client
