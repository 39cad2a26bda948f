#include "broker/bridge/stream.hpp"

#include <curl/curl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <mutex>
#include <utility>

#include "net/http_client/system_cas.hpp"

namespace dunlin::bridge {
namespace {

int is_cancelled(void* cancel, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return static_cast<const std::atomic<bool>*>(cancel)->load() ? 1 : 0;
}

CURLcode offer_alpn(CURL*, void* context, void* name) {
  const auto& protocol = *static_cast<const std::string*>(name);
  const std::string list = static_cast<char>(protocol.size()) + protocol;
  const int failed = SSL_CTX_set_alpn_protos(static_cast<SSL_CTX*>(context),
                                             reinterpret_cast<const unsigned char*>(list.data()),
                                             static_cast<unsigned>(list.size()));
  return failed != 0 ? CURLE_OUT_OF_MEMORY : CURLE_OK;
}

void set_tls_options(CURL* c, const settings& s) {
  curl_easy_setopt(c, CURLOPT_SSL_ENABLE_ALPN, 0L);  // it would offer HTTP
  curl_easy_setopt(c, CURLOPT_SSLVERSION, long{CURL_SSLVERSION_TLSv1_2});
  if (!s.alpn.empty()) {
    curl_easy_setopt(c, CURLOPT_SSL_CTX_FUNCTION, offer_alpn);
    curl_easy_setopt(c, CURLOPT_SSL_CTX_DATA, &s.alpn);
  }
  const auto cas =
      s.ca_file.empty() ? http_client::system_cas() : http_client::ca_locations{s.ca_file};
  curl_easy_setopt(c, CURLOPT_CAINFO, cas.file.empty() ? nullptr : cas.file.c_str());
  if (!s.ca_file.empty() || !cas.directory.empty())
    curl_easy_setopt(c, CURLOPT_CAPATH, cas.directory.empty() ? nullptr : cas.directory.c_str());
  if (s.certificate_file.empty()) return;
  curl_easy_setopt(c, CURLOPT_SSLCERT, s.certificate_file.c_str());
  curl_easy_setopt(c, CURLOPT_SSLKEY, s.key_file.c_str());
  curl_easy_setopt(c, CURLOPT_KEYPASSWD, "");  // never prompt on the terminal
}

}  // namespace

std::optional<stream::error> stream::connect(const settings& s, const std::atomic<bool>& cancel) {
  static std::once_flag initialized;
  std::call_once(initialized, [] { curl_global_init(CURL_GLOBAL_DEFAULT); });
  close();
  curl_ = curl_easy_init();
  if (curl_ == nullptr) return error{false, "out of memory"};
  // The scheme only selects TLS: no HTTP is spoken.
  const std::string url = (s.tls ? "https://" : "http://") + s.server;
  static_assert(sizeof error_ >= CURL_ERROR_SIZE);
  error_ = {};
  char* text = error_.data();
  curl_easy_setopt(curl_, CURLOPT_URL, url.c_str());
  curl_easy_setopt(curl_, CURLOPT_CONNECT_ONLY, 1L);
  curl_easy_setopt(curl_, CURLOPT_PROXY, "");
  curl_easy_setopt(curl_, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl_, CURLOPT_CONNECTTIMEOUT_MS, static_cast<long>(s.timeout.count()));
  curl_easy_setopt(curl_, CURLOPT_NOPROGRESS, 0L);
  curl_easy_setopt(curl_, CURLOPT_XFERINFOFUNCTION, is_cancelled);
  curl_easy_setopt(curl_, CURLOPT_XFERINFODATA, &cancel);
  curl_easy_setopt(curl_, CURLOPT_ERRORBUFFER, text);
  if (s.tls) set_tls_options(curl_, s);
  const CURLcode code = curl_easy_perform(curl_);
  if (code == CURLE_OK) curl_easy_getinfo(curl_, CURLINFO_ACTIVESOCKET, &socket_);
  if (socket_ >= 0) return std::nullopt;
  close();
  if (code == CURLE_OK) return error{false, "the server closed the connection"};
  return error{code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CERTPROBLEM ||
                   code == CURLE_SSL_CACERT_BADFILE || rules::is_certificate_alert(text),
               text[0] != '\0' ? text : curl_easy_strerror(code)};
}

void stream::close() {
  curl_easy_cleanup(curl_);
  curl_ = nullptr;
  socket_ = -1;
  awaited_bytes_ = 1;
  writing_ = next_ = {};
  written_ = 0;
}

bool stream::flush() {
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

bool stream::read(std::string& into, size_t most) {
  char buffer[32 << 10];
  for (size_t all = 0, got = 0; all < most; all += got) {
    const CURLcode code = curl_easy_recv(curl_, buffer, sizeof buffer, &got);
    if (code != CURLE_OK || got == 0) return code == CURLE_AGAIN;
    into.append(buffer, got);
  }
  return true;
}

}  // namespace dunlin::bridge
