#include "net/tls_stream.hpp"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "net/lingering_socket.hpp"

namespace dunlin::net {
namespace {

tls_failure classify(unsigned long error) {
  switch (ERR_GET_REASON(error)) {
    case SSL_R_HTTP_REQUEST:
    case SSL_R_HTTPS_PROXY_REQUEST:
    case SSL_R_WRONG_VERSION_NUMBER:
    case SSL_R_UNEXPECTED_MESSAGE:
    case SSL_R_BAD_PROTOCOL_VERSION_NUMBER:
    case SSL_R_PACKET_LENGTH_TOO_LONG:
    case SSL_R_ENCRYPTED_LENGTH_TOO_LONG:
    case SSL_R_RECORD_LENGTH_MISMATCH:
      return tls_failure::not_tls;
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_VERSION_TOO_LOW:
    case SSL_R_UNKNOWN_PROTOCOL:
    case SSL_R_TLSV1_ALERT_PROTOCOL_VERSION:
      return tls_failure::version;
    case SSL_R_NO_SHARED_CIPHER:
    case SSL_R_NO_SHARED_GROUPS:
    case SSL_R_NO_SUITABLE_SIGNATURE_ALGORITHM:
    case SSL_R_NO_SUITABLE_KEY_SHARE:
      return tls_failure::cipher;
    case SSL_R_CERTIFICATE_VERIFY_FAILED:
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
    case SSL_R_BAD_SIGNATURE:
      return tls_failure::certificate;
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
      return tls_failure::refused;
    default:
      return tls_failure::other;
  }
}

std::string text_of(const ASN1_STRING* s) {
  unsigned char* utf8 = nullptr;
  const int n = ASN1_STRING_to_UTF8(&utf8, s);
  if (n < 0) return {};
  std::string out(reinterpret_cast<char*>(utf8), static_cast<size_t>(n));
  OPENSSL_free(utf8);
  return out.find('\0') == std::string::npos ? out : std::string();
}

std::string common_name(X509* x) {
  const X509_NAME* subject = X509_get_subject_name(x);
  int last = -1;  // of several, the most specific one
  for (int i = -1; (i = X509_NAME_get_index_by_NID(subject, NID_commonName, i)) >= 0;) last = i;
  if (last < 0) return {};
  return text_of(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, last)));
}

std::string distinguished_name(X509* x) {  // RFC 2253: CN=dev1,O=Example
  BIO* b = BIO_new(BIO_s_mem());
  X509_NAME_print_ex(b, X509_get_subject_name(x), 0, XN_FLAG_RFC2253 & ~ASN1_STRFLGS_ESC_MSB);
  char* text = nullptr;
  const long n = BIO_get_mem_data(b, &text);
  std::string out(text, n > 0 ? static_cast<size_t>(n) : 0);
  BIO_free(b);
  return out;
}

std::string alternative_name(X509* x, int type) {  // the first of its kind
  auto* names =
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(x, NID_subject_alt_name, nullptr, nullptr));
  std::string out;
  for (int i = 0; i < sk_GENERAL_NAME_num(names) && out.empty(); ++i) {
    const GENERAL_NAME* n = sk_GENERAL_NAME_value(names, i);
    if (n->type == type) out = text_of(n->d.ia5);
  }
  GENERAL_NAMES_free(names);
  return out;
}

// A BIO_callback_fn_ex, whose argument is the flag to set.
long note_short_read(BIO* socket, int operation, const char*, size_t room, int, long, int result,
                     size_t* got) {
  if (operation == (BIO_CB_READ | BIO_CB_RETURN))
    *reinterpret_cast<bool*>(BIO_get_callback_arg(socket)) = result > 0 && *got < room;
  return result;
}

// SSL_get_error() needs an empty error queue. Clearing visits every slot even of an empty one.
void clear_tls_errors() {
  if (ERR_peek_error() != 0) ERR_clear_error();
}

}  // namespace

std::string certificate_user_name(X509* x, tls_options::user_name_from from) {
  using name = tls_options::user_name_from;
  switch (from) {
    case name::cn:
      return common_name(x);
    case name::dn:
      return distinguished_name(x);
    case name::san_dns:
      return alternative_name(x, GEN_DNS);
    case name::san_email:
      return alternative_name(x, GEN_EMAIL);
    case name::san_uri:
      return alternative_name(x, GEN_URI);
    case name::none:
      break;
  }
  return {};
}

tls_stream::tls_stream(int fd, tls_material_ptr material, handshake_failed on_failed, void* context,
                       side s)
    : session_(std::make_shared<session>(fd, std::move(material))),
      on_failed_(on_failed),
      context_(context),
      side_(s) {
  session_->stream = this;
  broken_ = !ssl() || SSL_set_fd(ssl(), fd) != 1;
  if (broken_) return;
  BIO* const socket = SSL_get_rbio(ssl());
  BIO_set_callback_arg(socket, reinterpret_cast<char*>(&session_->read_was_short));
  BIO_set_callback_ex(socket, note_short_read);
  if (side_ == side::server) {
    SSL_set_accept_state(ssl());
  } else {
    SSL_set_verify(ssl(), SSL_VERIFY_PEER, nullptr);
    SSL_set_connect_state(ssl());
  }
}

tls_stream::~tls_stream() {
  if (const int fd = end(); fd >= 0) ::close(fd);
}

// -- the handshake ------------------------------------------------------------

tls_stream::session::~session() {
  if (fd < 0) return;
  ::close(fd);
  --closing_sockets;
}

void tls_stream::compute_on(work_pool& pool, reactor& home, ready on_ready) {
  remote_ = std::make_unique<remote>(remote{pool, home, on_ready});
}

// Without the node's first response, the peer can have sent nothing but the start of a handshake.
bool tls_stream::has_left_unserved() {
  constexpr char handshake_record = 0x16;
  pollfd closed{session_->fd, POLLRDHUP, 0};
  if (session_->has_begun || ::poll(&closed, 1, 0) <= 0) return false;
  char first = handshake_record;
  remote_->was_silent = ::recv(session_->fd, &first, 1, MSG_PEEK | MSG_DONTWAIT) <= 0;
  return first == handshake_record;  // OpenSSL names the fault in anything else
}

// Has the next step computed when the client has sent something.
void tls_stream::advance_handshake() {
  char first;
  if (!remote_->computing && session_->result == SSL_ERROR_WANT_READ &&
      ::recv(session_->fd, &first, 1, MSG_PEEK | MSG_DONTWAIT) < 0 && errno == EAGAIN)
    return;
  if (has_left_unserved()) {
    if (remote_->computing) metrics::count_abandoned(metrics::wait_cause::tls);
    remote_->is_excused = true;
    return handshake_ended_badly({tls_failure::closed, "the peer closed"});
  }
  if (remote_->computing) {
    remote_->again = true;
    return;
  }
  remote_->computing = true;
  remote_->queued_ms = remote_->home.now_ms();
  remote_->pool.run(
      remote_->home, [s = session_] { s->compute(); },
      [s = session_] {
        if (tls_stream* t = s->stream) t->step_done();
      },
      work_pool::connect_job{metrics::wait_cause::tls, session_->has_begun,
                             [s = session_.get()] { return s->stream == nullptr; }});
}

void tls_stream::session::compute() {
  if (stream == nullptr) return;  // it had to wait for too long
  has_begun = true;
  ERR_clear_error();
  result = SSL_get_error(ssl.get(), SSL_do_handshake(ssl.get()));
  if (result == SSL_ERROR_NONE || result == SSL_ERROR_WANT_READ || result == SSL_ERROR_WANT_WRITE)
    return;
  failed = last_failure(result == SSL_ERROR_ZERO_RETURN ||
                        (result == SSL_ERROR_SYSCALL && ERR_peek_error() == 0));
  ERR_clear_error();
}

void tls_stream::step_done() {
  const ready on_ready = remote_->on_ready;
  constexpr uint64_t prompt_ms = 500;
  remote_->computing = false;
  if (remote_->home.now_ms() > remote_->queued_ms + prompt_ms) remote_->is_excused = true;
  switch (session_->result) {
    case SSL_ERROR_WANT_READ:
    case SSL_ERROR_WANT_WRITE:
      if (!std::exchange(remote_->again, false)) return;
      break;
    case SSL_ERROR_NONE:  // OpenSSL may have read more than the handshake
      remote_.reset();
      break;
    default:
      handshake_ended_badly(session_->failed);
  }
  on_ready(context_);
}

tls_stream::failure tls_stream::session::last_failure(bool by_peer) const {
  const unsigned long e = ERR_peek_error();
  const long verified = SSL_get_verify_result(ssl.get());
  const char* text = by_peer ? "the peer closed" : ERR_reason_error_string(e);
  if (!by_peer && verified != X509_V_OK) text = X509_verify_cert_error_string(verified);
  return {by_peer ? tls_failure::closed : classify(e), text ? text : "unknown"};
}

void tls_stream::handshake_ended_badly(failure f) {
  broken_ = true;
  on_failed_(context_, f.why, f.text);
}

// -- bytes --------------------------------------------------------------------

long tls_stream::read_some(char* into, size_t max) {
  if (broken_) return failed;
  if (remote_) {
    advance_handshake();
    emptied_ = true;
    return broken_ ? failed : would_block;
  }
  size_t got = 0;
  session_->read_was_short = false;  // more may have arrived since
  while (got < max) {                // a record holds 16 KiB at most
    size_t n = 0;
    clear_tls_errors();
    if (SSL_read_ex(ssl(), into + got, max - got, &n) == 1) {
      got += n;
      accepted_ = true;
      emptied_ = session_->read_was_short && SSL_has_pending(ssl()) == 0;
      if (emptied_) return static_cast<long>(got);
      continue;
    }
    const int e = SSL_get_error(ssl(), 0);
    emptied_ = e == SSL_ERROR_WANT_READ || e == SSL_ERROR_WANT_WRITE;
    if (got == 0) return fault(e);
    return static_cast<long>(got);  // the end and faults come again at the next read
  }
  emptied_ = false;
  return static_cast<long>(got);
}

long tls_stream::write_some(const char* from, size_t size) {
  if (broken_) return failed;
  if (remote_) return would_block;
  size_t done = 0;
  while (done < size) {
    size_t n = 0;
    clear_tls_errors();
    if (SSL_write_ex(ssl(), from + done, size - done, &n) == 1) {
      done += n;
      continue;
    }
    const long f = fault(SSL_get_error(ssl(), 0));
    if (done > 0 && f == would_block) break;
    return f == 0 ? failed : f;
  }
  return static_cast<long>(done);
}

long tls_stream::fault(int ssl_error) {
  switch (ssl_error) {
    case SSL_ERROR_WANT_READ:
    case SSL_ERROR_WANT_WRITE:
      return would_block;
    case SSL_ERROR_ZERO_RETURN:
      if (shaking_hands()) handshake_ended_badly(session_->last_failure(true));
      return 0;
    default:
      broken_ = true;
      if (shaking_hands() || refused_late(ssl_error))
        handshake_ended_badly(
            session_->last_failure(ssl_error == SSL_ERROR_SYSCALL && ERR_peek_error() == 0));
      ERR_clear_error();
      return failed;
  }
}

int tls_stream::end() {
  const auto s = std::exchange(session_, nullptr);
  if (!s) return -1;
  s->stream = nullptr;
  if (remote_ && remote_->computing) {
    ++closing_sockets;
    return -1;
  }
  if (!broken_ && SSL_is_init_finished(s->ssl.get())) {
    ERR_clear_error();
    SSL_shutdown(s->ssl.get());  // close_notify, if the socket takes it
    ERR_clear_error();
  }
  return std::exchange(s->fd, -1);
}

std::string tls_stream::user_name(tls_options::user_name_from from) const {
  if (from == tls_options::user_name_from::none || !session_) return {};
  X509* x = SSL_get1_peer_certificate(ssl());
  if (x == nullptr) return {};
  // Checked in the handshake; a failed check ends it.
  std::string name = certificate_user_name(x, from);
  X509_free(x);
  return name;
}

}  // namespace dunlin::net
