// Whom a configuration admits without a credential. Pure.
//
// Used by the check of the configuration and by to_settings().
//   if (anonymous_clients_of(c, c.listeners(0)) == anonymous_clients::none) ...
#pragma once

#include <cstdint>

#include "proto/config.pb.h"

namespace dunlin::configuration {

// Which of the clients that complete a listener's TLS handshake, if it has one, need no login.
enum class anonymous_clients : uint8_t { none, with_certificate, all };

anonymous_clients anonymous_clients_of(const proto::Config& c, const proto::Listener& l);
bool admits_anonymous_clients(const proto::Config& c);  // on any listener
bool admits_strangers(const proto::Config& c);          // the same without a certificate

// Whether a client of this listener could connect at all, with a login or without.
bool admits_somebody(const proto::Config& c, const proto::Listener& l);
inline constexpr const char* how_to_admit_clients =
    "add a login method, such as access.users; or, to admit clients without a login, write "
    "access: {anonymous: true}";

// Whether this listener admits clients with neither a login nor a certificate.
bool admits_anybody(const proto::Config& c, const proto::Listener& l);

// Whether a network listener admits clients with neither a login nor a certificate to every topic.
// Whoever reaches such a node has its messages anyway, so its other ports need no credential.
bool is_open(const proto::Config& c);

// Whether the node has a cluster port that needs a secret or TLS, and says nothing of either.
bool lacks_cluster_secret(const proto::Config& c);

}  // namespace dunlin::configuration
