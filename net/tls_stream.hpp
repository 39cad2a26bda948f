// TLS on a socket; transport.cpp makes it for listeners with TLS and for nodes that dial others.
//
// OpenSSL reads and writes the socket itself and says when that would block. The first reads run
// the handshake, or have a thread of the work pool run it: it computes for about a millisecond.
// OpenSSL frees its buffers while they are empty.
#pragma once

#include <openssl/ssl.h>

#include <atomic>
#include <memory>
#include <string>

#include "net/byte_stream.hpp"
#include "net/tls_context.hpp"
#include "runtime/work_pool.hpp"

namespace dunlin::net {

// Why a handshake failed.
enum class tls_failure : uint8_t {
  closed,       // the peer went away
  not_tls,      // plain MQTT, HTTP or noise
  version,      // TLS 1.1 or older
  cipher,       // no cipher that both sides support
  certificate,  // the peer has none, or a wrong one
  refused,      // the peer refused the node's certificate
  other,
};
inline constexpr size_t tls_failures = 7;
constexpr const char* to_string(tls_failure f) {
  constexpr const char* names[] = {"closed",      "not_tls", "version", "cipher",
                                   "certificate", "refused", "other"};
  return names[static_cast<size_t>(f)];
}

// The client begins the handshake.
enum class side : uint8_t { server, client };

class tls_stream final : public byte_stream {
 public:
  // Called once if the handshake fails; `text` is OpenSSL's. With TLS 1.3 a client hears that its
  // certificate was refused when it has already sent its first bytes: that counts as well.
  using handshake_failed = void (*)(void* context, tls_failure why, const char* text);

  // A client always checks the server's certificate against `ca`: its chain and its dates, but not
  // its host name.
  tls_stream(int fd, tls_material_ptr material, handshake_failed on_failed, void* context,
             side s = side::server);
  ~tls_stream() override;

  // Has the handshake computed by the pool. Until a step of it is done, reading and writing would
  // block; then `on_ready` is called on the reactor's thread, and reading is worth another try.
  using ready = void (*)(void* context);
  void compute_on(work_pool& pool, reactor& home, ready on_ready);

  // The peer has closed before the node began its handshake, or after the node had kept it waiting.
  bool has_given_up() const { return remote_ && remote_->is_excused; }
  // It has closed without sending a byte, as a TCP health check does.
  bool was_silent() const { return remote_ && remote_->was_silent; }

  long read_some(char* into, size_t max) override;
  long write_some(const char* from, size_t size) override;
  bool emptied() const override { return emptied_; }
  int end() override;

  // After the handshake, which a certificate that fails its check ends.
  bool has_verified_certificate() const {
    return session_ && SSL_get0_peer_certificate(ssl()) != nullptr;
  }
  // The user name in the client's certificate, after the handshake; empty when it has none.
  std::string user_name(tls_options::user_name_from from) const;
  std::optional<peer_certificate> registered_certificate() const {
    return session_ ? registered_peer(ssl()) : std::nullopt;
  }
  int64_t certificate_end_ms() const {
    const X509* x = session_ ? SSL_get0_peer_certificate(ssl()) : nullptr;
    return x ? not_after_ms(x) : 0;
  }
  const char* certificate_withdrawal(const client_trust& now) const {
    return session_ ? now.withdrawal(ssl(), session_->material->clients) : nullptr;
  }
  const char* version() const { return SSL_get_version(ssl()); }

 private:
  struct ssl_free {
    void operator()(SSL* s) const { SSL_free(s); }
  };
  struct failure {
    tls_failure why;
    const char* text;
  };
  // What a thread of the pool uses. When the stream ends meanwhile, that thread is the last who has
  // it, and the socket closes with it.
  struct session {
    session(int socket, tls_material_ptr m)
        : fd(socket), material(std::move(m)), ssl(SSL_new(material->standard.get())) {}
    ~session();
    void compute();                            // one step of the handshake
    failure last_failure(bool by_peer) const;  // of the handshake, from OpenSSL's error queue

    int fd;
    const tls_material_ptr material;  // the host name callback looks into it
    const std::unique_ptr<SSL, ssl_free> ssl;
    std::atomic<tls_stream*> stream{nullptr};  // null: it has ended
    int result = SSL_ERROR_WANT_READ;          // of the last step; SSL_ERROR_NONE: it was the last
    failure failed{};
    std::atomic<bool> has_begun{false};  // its first step
    bool read_was_short = false;         // OpenSSL's last read has emptied the socket
  };
  // The computing of a handshake by the pool.
  struct remote {
    work_pool& pool;
    reactor& home;
    ready on_ready;
    uint64_t queued_ms = 0;   // of the last step
    bool is_excused = false;  // see has_given_up()
    bool was_silent = false;
    bool computing = false;
    bool again = false;  // an event of the socket has come meanwhile
  };

  SSL* ssl() const { return session_->ssl.get(); }
  void advance_handshake();
  bool has_left_unserved();
  void step_done();
  long fault(int ssl_error);
  void handshake_ended_badly(failure f);
  bool shaking_hands() const { return !SSL_is_init_finished(ssl()); }
  bool refused_late(int ssl_error) const {
    return side_ == side::client && !accepted_ && ssl_error == SSL_ERROR_SSL;
  }

  std::shared_ptr<session> session_;
  std::unique_ptr<remote> remote_;  // null: the stream computes by itself
  handshake_failed on_failed_;
  void* context_;
  const side side_;
  bool broken_ = false, emptied_ = false;
  bool accepted_ = false;  // the peer has answered after the handshake
};

// The same for any certificate. A name that contains a zero byte counts as none.
std::string certificate_user_name(X509* certificate, tls_options::user_name_from from);

}  // namespace dunlin::net
