#include "net/http_client/transfer.hpp"

#include <algorithm>
#include <cctype>

#include "net/http_client/system_cas.hpp"

namespace dunlin::http_client {
namespace {

constexpr size_t response_header_bytes_max = size_t{64} << 10;
// A connection that is never idle would not follow a change of DNS.
constexpr long connection_age_max_s = 300;

bool is_token(std::string_view text) {
  return !text.empty() && std::all_of(text.begin(), text.end(), [](unsigned char c) {
    return c > ' ' && c < 0x7F &&
           std::string_view("\"(),/:;<=>?@[\\]{}").find(c) == std::string_view::npos;
  });
}

std::string_view trimmed(std::string_view text) {
  const size_t first = text.find_first_not_of(" \t\r\n");
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(" \t\r\n") - first + 1);
}

std::string url_part(CURLU* url, CURLUPart part, unsigned flags) {
  char* text = nullptr;
  if (curl_url_get(url, part, &text, flags) != CURLUE_OK) return {};
  std::string out = text;
  curl_free(text);
  return out;
}

failure failure_of(CURLcode code) {
  switch (code) {
    case CURLE_PEER_FAILED_VERIFICATION:
    case CURLE_SSL_CERTPROBLEM:
    case CURLE_SSL_CACERT_BADFILE:
    case CURLE_SSL_ISSUER_ERROR:
    case CURLE_SSL_CLIENTCERT:
      return failure::tls;
    default:
      return failure::connection;
  }
}

}  // namespace

std::optional<std::string> host_of(const std::string& url) {
  const std::unique_ptr<CURLU, decltype(&curl_url_cleanup)> parsed(curl_url(), curl_url_cleanup);
  if (!parsed || url.find('\0') != std::string::npos ||
      curl_url_set(parsed.get(), CURLUPART_URL, url.c_str(), 0) != CURLUE_OK)
    return std::nullopt;
  const std::string scheme = url_part(parsed.get(), CURLUPART_SCHEME, 0);
  if (scheme != "http" && scheme != "https") return std::nullopt;
  return url_part(parsed.get(), CURLUPART_HOST, 0) + ':' +
         url_part(parsed.get(), CURLUPART_PORT, CURLU_DEFAULT_PORT);
}

bool valid_header(const header& h) {
  return is_token(h.first) && std::none_of(h.second.begin(), h.second.end(), [](unsigned char c) {
           return (c < ' ' && c != '\t') || c == 0x7F;
         });
}

std::string_view response::header_value(std::string_view name) const {
  for (const auto& [key, value] : headers)
    if (key == name) return value;
  return {};
}

transfer::transfer(request what, std::function<void(response)> done)
    : request_(std::move(what)),
      done_(std::move(done)),
      deadline_(clock::now() + request_.timeout) {}

CURL* transfer::prepare(const options& settings) {
  if (!host_of(request_.url)) {
    fail(failure::invalid, "not a valid http or https URL");
    return nullptr;
  }
  if (!is_token(request_.method) || !set_headers()) {
    fail(failure::invalid, "the method or a header of the request is malformed");
    return nullptr;
  }
  easy_.reset(curl_easy_init());
  CURL* easy = easy_.get();
  if (easy == nullptr) {
    fail(failure::connection, "libcurl cannot create a request");
    return nullptr;
  }
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline_ - clock::now());
  curl_easy_setopt(easy, CURLOPT_URL, request_.url.c_str());
  curl_easy_setopt(easy, CURLOPT_PROXY, "");
  curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(easy, CURLOPT_TCP_KEEPALIVE, 1L);
  curl_easy_setopt(easy, CURLOPT_MAXLIFETIME_CONN, connection_age_max_s);
  if (request_.path_as_is) curl_easy_setopt(easy, CURLOPT_PATH_AS_IS, 1L);
  curl_easy_setopt(easy, CURLOPT_HTTP_VERSION, static_cast<long>(CURL_HTTP_VERSION_1_1));
  curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, std::max<long>(left.count(), 1));
#if LIBCURL_VERSION_NUM >= 0x075700
  // Otherwise a timeout waits for getaddrinfo() to return, and stalls all other requests.
  curl_easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L);
#endif
  curl_easy_setopt(easy, CURLOPT_USERAGENT, "dunlin");
  curl_easy_setopt(easy, CURLOPT_HTTPHEADER, headers_.get());
  curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, error_);
  curl_easy_setopt(easy, CURLOPT_HEADERFUNCTION, &take_header);
  curl_easy_setopt(easy, CURLOPT_HEADERDATA, this);
  curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, &take_body);
  curl_easy_setopt(easy, CURLOPT_WRITEDATA, this);
  if (request_.method == "HEAD") {
    curl_easy_setopt(easy, CURLOPT_NOBODY, 1L);
  } else if (request_.method != "GET" || !request_.body.empty()) {
    curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE,
                     static_cast<curl_off_t>(request_.body.size()));
    curl_easy_setopt(easy, CURLOPT_POSTFIELDS, request_.body.data());
    curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, request_.method.c_str());
  }
  set_tls(settings);
  return easy;
}

bool transfer::set_headers() {
  const auto add = [this](const std::string& line) {
    curl_slist* longer = curl_slist_append(headers_.get(), line.c_str());
    if (!headers_) headers_.reset(longer);
    return longer != nullptr;
  };
  for (const header& h : request_.headers) {
    // To libcurl, "Name:" removes a header and "Name;" sends an empty one.
    if (!valid_header(h) || !add(h.first + (h.second.empty() ? ";" : ": " + h.second)))
      return false;
  }
  return add("Expect:");  // "100-continue" would cost a round trip
}

void transfer::set_tls(const options& settings) {
  CURL* easy = easy_.get();
  curl_easy_setopt(easy, CURLOPT_SSLVERSION, static_cast<long>(CURL_SSLVERSION_TLSv1_2));
  if (!settings.verify_host_name) curl_easy_setopt(easy, CURLOPT_SSL_VERIFYHOST, 0L);
  // With a CA directory, libcurl parses the whole bundle again for each connection. So there is one
  // only if SSL_CERT_DIR names it, or if the system has no bundle.
  const ca_locations cas = settings.ca_file.empty() ? system_cas() : ca_locations{settings.ca_file};
  curl_easy_setopt(easy, CURLOPT_CAINFO, cas.file.empty() ? nullptr : cas.file.c_str());
  curl_easy_setopt(easy, CURLOPT_CAPATH, cas.directory.empty() ? nullptr : cas.directory.c_str());
  if (!settings.certificate_file.empty())
    curl_easy_setopt(easy, CURLOPT_SSLCERT, settings.certificate_file.c_str());
  if (!settings.key_file.empty()) {
    curl_easy_setopt(easy, CURLOPT_SSLKEY, settings.key_file.c_str());
    curl_easy_setopt(easy, CURLOPT_KEYPASSWD, "");  // never prompt on the terminal
  }
}

size_t transfer::take_header(char* data, size_t, size_t size, void* self) {
  auto& t = *static_cast<transfer*>(self);
  t.header_bytes_ += size;
  t.too_large_ = t.header_bytes_ > response_header_bytes_max;
  if (t.too_large_) return 0;
  const std::string_view line(data, size);
  if (line == "\r\n" || line == "\n") {
    t.has_all_headers_ = true;
  } else if (line.starts_with("HTTP/")) {
    t.has_all_headers_ = false;
    t.response_.headers.clear();  // those of an interim response
  } else if (const size_t colon = line.find(':'); colon != std::string_view::npos) {
    std::string name(line.substr(0, colon));
    for (char& c : name) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    t.response_.headers.emplace_back(std::move(name), trimmed(line.substr(colon + 1)));
  }
  return size;
}

size_t transfer::take_body(char* data, size_t, size_t size, void* self) {
  auto& t = *static_cast<transfer*>(self);
  t.too_large_ = t.response_.body.size() + size > t.request_.response_bytes_max;
  if (t.too_large_) return 0;
  t.response_.body.append(data, size);
  return size;
}

void transfer::finish(CURLcode code) {
  long status = 0;
  curl_easy_getinfo(easy_.get(), CURLINFO_RESPONSE_CODE, &status);
  // libcurl takes a connection that ends within the headers for the end of the response.
  if (code == CURLE_OK && !has_all_headers_) code = CURLE_WEIRD_SERVER_REPLY;
  if (code == CURLE_OK || too_large_ || has_all_headers_)
    response_.status = static_cast<int>(status);
  if (too_large_)
    fail(failure::too_large,
         header_bytes_ > response_header_bytes_max
             ? "the response's headers exceed 64 KiB"
             : "the response exceeds " + std::to_string(request_.response_bytes_max) + " bytes");
  else if (code == CURLE_OPERATION_TIMEDOUT)
    time_out();
  else if (code != CURLE_OK)
    fail(failure_of(code), error_[0] != '\0' ? error_ : curl_easy_strerror(code));
  else
    done_(std::move(response_));
}

void transfer::time_out() {
  fail(failure::timeout, "no response within " + std::to_string(request_.timeout.count()) + " ms");
}

void transfer::fail(failure why, std::string error) {
  response_.failed = why;
  response_.error = std::move(error);
  response_.body.clear();
  done_(std::move(response_));
}

}  // namespace dunlin::http_client
