#include "broker/api/http_client.hpp"

#include <utility>

#include "base/host_port.hpp"
#include "net/http_client/client.hpp"

namespace dunlin::api {

namespace {

// "127.0.0.1:8080/" becomes "http://127.0.0.1:8080".
absl::StatusOr<std::string> origin_of_node(const std::string& url) {
  const bool tls = url.starts_with("https://");
  std::string rest = tls ? url.substr(8) : url.starts_with("http://") ? url.substr(7) : url;
  while (!rest.empty() && rest.back() == '/') rest.pop_back();
  const auto [host, port] = split_host_port(rest).value_or(host_port{});
  if (host.empty() || host.find_first_of("[]/") != std::string_view::npos || port.empty() ||
      port.find_first_not_of("0123456789") != std::string_view::npos)
    return absl::InvalidArgumentError(
        url + ": not an address. Hint: http://HOST:PORT or https://HOST:PORT");
  return (tls ? "https://" : "http://") + rest;
}

}  // namespace

absl::StatusOr<http_reply> call(const std::string& url, const std::string& method,
                                const std::string& path, const std::string& body,
                                std::chrono::milliseconds timeout, const std::string& key,
                                const trust& of) {
  constexpr size_t answer_bytes_max = 1 << 30;  // a thousand envelopes of the queue
  const auto origin = origin_of_node(url);
  if (!origin.ok()) return origin.status();
  http_client::request r{.method = method,
                         .url = *origin + path,
                         .headers = {{"User-Agent", "dunlin"}},  // else the answer is for 0.2
                         .body = body,
                         .timeout = timeout,
                         .response_bytes_max = answer_bytes_max,
                         .path_as_is = true};
  if (!key.empty()) r.headers.emplace_back("Authorization", "Bearer " + key);
  if (!body.empty()) r.headers.emplace_back("Content-Type", "application/json");
  // A connection for each call: libcurl would repeat a request whose reused connection breaks, and
  // a request to publish must not be repeated.
  auto got =
      http_client::client({.ca_file = of.ca, .verify_host_name = !of.any_name}).call(std::move(r));
  if (got.failed == http_client::failure::none) return http_reply{got.status, std::move(got.body)};
  return absl::UnavailableError(
      "no response from " + *origin + ": " +
      (got.failed == http_client::failure::tls
           ? "its certificate is not trusted: " + got.error +
                 ". Hint: pass the CA certificate with --ca"
           : got.error + ". Hint: is the node running, and is this its http.address?"));
}

}  // namespace dunlin::api
