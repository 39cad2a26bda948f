// What carries MQTT's bytes over a socket that does not block: TLS, WebSocket, or both.
//
// Streams stack: a socket_stream or tls_stream at the bottom, a websocket_stream on top. A
// connection uses the top one; tests give it one in memory (tests/fakes/fake_connection.hpp).
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "net/client_authorities.hpp"

namespace dunlin::net {

class client_trust;

// What the TLS handshake has established. The base class describes a connection without TLS.
class tls_details {
 public:
  virtual ~tls_details() = default;

  virtual bool has_verified_certificate() const { return false; }  // of the client
  // The user name in the client's certificate, where the listener asks for that; else empty.
  virtual std::string certificate_user() const { return {}; }
  // Nothing unless the listener uses the certificate registry and the client has a certificate.
  virtual std::optional<peer_certificate> registered_certificate() const { return {}; }
  // When the client's certificate expires, since 1970; 0: it has none.
  virtual int64_t certificate_end_ms() const { return 0; }
  // Why the client's certificate is not valid under these CAs and CRLs; null: it is.
  virtual const char* certificate_withdrawal(const client_trust&) const { return nullptr; }
  virtual std::string_view tls_version() const { return {}; }  // "TLSv1.3"; empty: no TLS
};

class byte_stream : public tls_details {
 public:
  static constexpr long would_block = -1, failed = -2;

  // Both return the number of bytes moved, would_block or failed; read_some() returns 0 at the end
  // of the stream.
  virtual long read_some(char* into, size_t max) = 0;
  virtual long write_some(const char* from, size_t size) = 0;
  // Whether the last read took everything: more comes only after another event of the socket.
  virtual bool emptied() const = 0;
  // Writes what the stream itself has to say (a pong, the rest of a frame). Called when the socket
  // takes bytes again; false when it has failed.
  virtual bool flush() { return true; }
  // Ends the stream as its protocol demands, as far as the peer takes that at once. Returns the
  // socket, which the caller closes; -1 when the stream closes it itself.
  virtual int end() = 0;
};

}  // namespace dunlin::net
