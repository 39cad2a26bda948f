#include "broker/mqtt_client/stream.hpp"

#include <curl/curl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <cstring>
#include <mutex>
#include <utility>

#include "base/host_port.hpp"
#include "net/http_client/system_cas.hpp"

namespace dunlin::mqtt_client {
namespace {

int is_cancelled(void* cancel, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return static_cast<const std::atomic<bool>*>(cancel)->load() ? 1 : 0;
}

struct tls_attempt {
  const endpoint& to;
  bool begun = false;
};

// Replaces the name that libcurl has taken from the address.
void request_expected_name(const SSL* connection, int where, int) {
  if (where != SSL_CB_HANDSHAKE_START) return;
  auto* ssl = const_cast<SSL*>(connection);  // NOLINT(cppcoreguidelines-pro-type-const-cast)
  SSL_set_tlsext_host_name(ssl, X509_VERIFY_PARAM_get0_host(SSL_get0_param(ssl), 0));
}

CURLcode begin_tls(CURL*, void* context, void* attempt) {
  auto& [to, begun] = *static_cast<tls_attempt*>(attempt);
  begun = true;
  auto* tls = static_cast<SSL_CTX*>(context);
  if (to.openssl_rules && to.ca.empty()) {
    // Unlike libcurl, this skips a location that cannot be read.
    SSL_CTX_load_verify_file(tls, http_client::system_cas().file.c_str());
    SSL_CTX_set_default_verify_paths(tls);
    ERR_clear_error();
  }
  if (!to.server_name.empty()) SSL_CTX_set_info_callback(tls, request_expected_name);
  if (to.openssl_rules || !to.server_name.empty()) {
    const std::string host(
        to.server_name.empty()
            ? split_host_port(to.address).value_or(host_port{to.address, {}}).host
            : to.server_name);
    X509_VERIFY_PARAM* expected = SSL_CTX_get0_param(tls);
    if (X509_VERIFY_PARAM_set1_ip_asc(expected, host.c_str()) != 1 &&
        X509_VERIFY_PARAM_set1_host(expected, host.c_str(), host.size()) != 1)
      return CURLE_OUT_OF_MEMORY;
  }
  if (to.alpn.empty()) return CURLE_OK;
  const std::string list = static_cast<char>(to.alpn.size()) + to.alpn;
  const int failed = SSL_CTX_set_alpn_protos(
      tls, reinterpret_cast<const unsigned char*>(list.data()), static_cast<unsigned>(list.size()));
  return failed != 0 ? CURLE_OUT_OF_MEMORY : CURLE_OK;
}

void set_tls_options(CURL* c, tls_attempt& attempt) {
  const endpoint& to = attempt.to;
  curl_easy_setopt(c, CURLOPT_SSL_ENABLE_ALPN, 0L);  // it would offer HTTP
  curl_easy_setopt(c, CURLOPT_SSLVERSION, long{CURL_SSLVERSION_TLSv1_2});
  curl_easy_setopt(c, CURLOPT_SSL_CTX_DATA, &attempt);
  if (curl_easy_setopt(c, CURLOPT_SSL_CTX_FUNCTION, begin_tls) == CURLE_OK &&
      (to.openssl_rules || !to.server_name.empty()))
    curl_easy_setopt(c, CURLOPT_SSL_VERIFYHOST, 0L);  // begin_tls() has OpenSSL verify the name
  if (to.openssl_rules) curl_easy_setopt(c, CURLOPT_SSL_OPTIONS, long{CURLSSLOPT_NO_PARTIALCHAIN});
  const auto cas = to.ca.empty() && !to.openssl_rules ? http_client::system_cas()
                                                      : http_client::ca_locations{to.ca};
  curl_easy_setopt(c, CURLOPT_CAINFO, cas.file.empty() ? nullptr : cas.file.c_str());
  if (!to.ca.empty() || !cas.directory.empty())
    curl_easy_setopt(c, CURLOPT_CAPATH, cas.directory.empty() ? nullptr : cas.directory.c_str());
  if (to.certificate.empty()) return;
  curl_easy_setopt(c, CURLOPT_SSLCERT, to.certificate.c_str());
  curl_easy_setopt(c, CURLOPT_SSLKEY, to.key.c_str());
  if (!to.openssl_rules) curl_easy_setopt(c, CURLOPT_KEYPASSWD, "");  // never prompt
}

// libcurl either quotes OpenSSL's error, as "error:0A00010B:...", or leaves it in the queue.
std::string openssl_reason(const char* text) {
  if (std::strstr(text, "SSL_ERROR_SYSCALL")) return "unexpected eof while reading";
  const char* quoted = std::strstr(text, "error:");
  const unsigned long code = quoted ? std::strtoul(quoted + 6, nullptr, 16) : ERR_peek_error();
  // This one comes from libcurl's own cleanup.
  const bool relevant = code != 0 && ERR_GET_REASON(code) != SSL_R_SHUTDOWN_WHILE_IN_INIT;
  const char* reason = relevant ? ERR_reason_error_string(code) : nullptr;
  return reason ? reason : "the peer closed the connection";
}

open_error diagnose(CURL* c, CURLcode code, const char* text, bool in_handshake) {
  if (text[0] == '\0') text = curl_easy_strerror(code);
  if (code == CURLE_OK) text = "the server closed the connection";
  long verified = 0, number = code == CURLE_OPERATION_TIMEDOUT ? ETIMEDOUT : 0;
  curl_easy_getinfo(c, CURLINFO_SSL_VERIFYRESULT, &verified);
  if (number == 0) curl_easy_getinfo(c, CURLINFO_OS_ERRNO, &number);

  if (code == CURLE_PEER_FAILED_VERIFICATION)
    return {open_error::server_certificate, text, X509_verify_cert_error_string(verified)};
  if (code == CURLE_SSL_CACERT_BADFILE) return {open_error::ca_file, text, openssl_reason(text)};
  if (code == CURLE_SSL_CERTPROBLEM)
    return {open_error::own_certificate, text, openssl_reason(text)};
  if (in_handshake) return {open_error::handshake, text, openssl_reason(text)};
  return {open_error::connect, text, number != 0 ? std::strerror(static_cast<int>(number)) : text};
}

}  // namespace

std::optional<open_error> stream::open(const endpoint& to, const std::atomic<bool>& cancel) {
  static std::once_flag initialized;
  std::call_once(initialized, [] { curl_global_init(CURL_GLOBAL_DEFAULT); });
  close();
  curl_ = curl_easy_init();
  if (curl_ == nullptr) return open_error{open_error::connect, "out of memory", "out of memory"};
  // The scheme only selects TLS: no HTTP is spoken.
  const std::string url = (to.tls ? "https://" : "http://") + to.address;
  static_assert(sizeof error_ >= CURL_ERROR_SIZE);
  error_ = {};
  char* text = error_.data();
  curl_easy_setopt(curl_, CURLOPT_URL, url.c_str());
  curl_easy_setopt(curl_, CURLOPT_CONNECT_ONLY, 1L);
  curl_easy_setopt(curl_, CURLOPT_PROXY, "");
  curl_easy_setopt(curl_, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl_, CURLOPT_CONNECTTIMEOUT_MS, static_cast<long>(to.timeout.count()));
  curl_easy_setopt(curl_, CURLOPT_NOPROGRESS, 0L);
  curl_easy_setopt(curl_, CURLOPT_XFERINFOFUNCTION, is_cancelled);
  curl_easy_setopt(curl_, CURLOPT_XFERINFODATA, &cancel);
  curl_easy_setopt(curl_, CURLOPT_ERRORBUFFER, text);
  tls_attempt attempt{to};
  if (to.tls) set_tls_options(curl_, attempt);
  const CURLcode code = curl_easy_perform(curl_);
  if (code == CURLE_OK) curl_easy_getinfo(curl_, CURLINFO_ACTIVESOCKET, &socket_);
  if (socket_ >= 0) return std::nullopt;
  open_error error = diagnose(curl_, code, text, attempt.begun);
  close();
  return error;
}

void stream::close() {
  curl_easy_cleanup(curl_);
  curl_ = nullptr;
  socket_ = -1;
  awaited_bytes_ = 1;
  writing_ = next_ = {};
  written_ = 0;
}

bool stream::write_bytes() {
  while (unsent() > 0) {
    if (written_ == writing_.size()) {
      writing_.swap(next_);
      next_.clear();
      written_ = 0;
    }
    size_t sent = 0;
    const CURLcode code =
        curl_easy_send(curl_, writing_.data() + written_, writing_.size() - written_, &sent);
    if (code != CURLE_OK) return code == CURLE_AGAIN;
    written_ += sent;
  }
  return true;
}

void stream::await_bytes(size_t count) {
  const int bytes = static_cast<int>(count), on = 1;
  if (std::exchange(awaited_bytes_, bytes) != bytes)
    ::setsockopt(socket_, SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof bytes);
  // With Nagle's algorithm, which is Mosquitto's default, the server sends the rest only after the
  // TCP acknowledgement of the first bytes. Linux would delay that by 40 ms.
  if (bytes > 1) ::setsockopt(socket_, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof on);
}

bool stream::read_bytes(std::string& into, size_t most) {
  char buffer[32 << 10];
  for (size_t all = 0, got = 0; all < most; all += got) {
    const CURLcode code = curl_easy_recv(curl_, buffer, sizeof buffer, &got);
    if (code != CURLE_OK || got == 0) return code == CURLE_AGAIN;
    into.append(buffer, got);
  }
  return true;
}

}  // namespace dunlin::mqtt_client
