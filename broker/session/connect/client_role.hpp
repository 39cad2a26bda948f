// Gives a client that connects its role (access.roles), and says whether the role allows what the
// CONNECT asks for: the client ID and the will.
//
// Used by the handshake, when it knows who the client is.
#pragma once

#include <optional>
#include <string>

#include "broker/access/catalog/accounts.hpp"
#include "broker/routing/node_context.hpp"
#include "net/client_authorities.hpp"

namespace dunlin {

// Whose CONNECT it is.
struct identity {
  std::string user_name = {};
  bool is_checked = false;             // not only what the client says
  const std::string* proof = nullptr;  // the server's last word, if the client used a method
  access::role_ptr role = {};          // that the login gives; null: that of the user
  std::shared_ptr<const access::tokens> with = {};  // null: it used none
  bool in_catalog = false;
  catalog::evidence found = {};
  bool by_product_ca = false;      // admit() has confined it, because of the CA of its certificate
  bool needs_certificate = false;  // it has no login, but a verified certificate
};

// Sets the role, the user name and, where the node makes it, the client ID. Returns why the client
// may not connect; empty: it may. `certificate` is one that the registry has verified.
std::string admit(const node_context& n, identity who,
                  const std::optional<net::peer_certificate>& certificate, connect_request& r,
                  metrics::counters& count);

}  // namespace dunlin
