#include "broker/api/http_client.hpp"

#include <condition_variable>
#include <deque>
#include <mutex>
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

http_client::request request_to_node(const std::string& origin, const std::string& method,
                                     const std::string& path, const std::string& body,
                                     std::chrono::milliseconds timeout, const std::string& key) {
  constexpr size_t answer_bytes_max = 1 << 30;  // a thousand envelopes of the queue
  http_client::request r{.method = method,
                         .url = origin + path,
                         .headers = {{"User-Agent", "dunlin"}},
                         .body = body,
                         .timeout = timeout,
                         .response_bytes_max = answer_bytes_max,
                         .path_as_is = true};
  if (!key.empty()) r.headers.emplace_back("Authorization", "Bearer " + key);
  if (!body.empty()) r.headers.emplace_back("Content-Type", "application/json");
  return r;
}

absl::StatusOr<http_reply> reply_of_node(const std::string& origin, http_client::response got) {
  if (got.failed == http_client::failure::none) return http_reply{got.status, std::move(got.body)};
  return absl::UnavailableError(
      "no response from " + origin + ": " +
      (got.failed == http_client::failure::tls
           ? "its certificate is not trusted: " + got.error +
                 ". Hint: pass the CA certificate with --ca"
           : got.error + ". Hint: is the node running, and is this its http.address?"));
}

}  // namespace

absl::StatusOr<http_reply> call(const std::string& url, const std::string& method,
                                const std::string& path, const std::string& body,
                                std::chrono::milliseconds timeout, const std::string& key,
                                const trust& of) {
  const auto origin = origin_of_node(url);
  if (!origin.ok()) return origin.status();
  // A connection for each call: libcurl would repeat a request whose reused connection breaks, and
  // a request to publish must not be repeated.
  http_client::client once({.ca_file = of.ca, .verify_host_name = !of.any_name});
  return reply_of_node(*origin,
                       once.call(request_to_node(*origin, method, path, body, timeout, key)));
}

struct parallel_calls::transport {
  explicit transport(http_client::options o) : client(std::move(o)) {}

  void finish(size_t tag, absl::StatusOr<http_reply> reply) {
    const std::lock_guard lock(mutex);
    results.emplace_back(tag, std::move(reply));
    has_result.notify_one();
  }

  std::mutex mutex;
  std::condition_variable has_result;
  std::deque<std::pair<size_t, absl::StatusOr<http_reply>>> results;
  http_client::client client;  // last, because its destructor calls finish()
};

parallel_calls::parallel_calls(std::string url, std::string key, const trust& of,
                               size_t connections)
    : url_(std::move(url)),
      key_(std::move(key)),
      transport_(std::make_unique<transport>(http_client::options{
          .ca_file = of.ca, .verify_host_name = !of.any_name, .connections_max = connections})) {}

parallel_calls::~parallel_calls() = default;

void parallel_calls::send(size_t tag, const std::string& method, const std::string& path,
                          const std::string& body) {
  constexpr std::chrono::seconds timeout{20};
  ++pending_;
  const auto origin = origin_of_node(url_);
  if (!origin.ok()) return transport_->finish(tag, origin.status());
  transport_->client.send(request_to_node(*origin, method, path, body, timeout, key_),
                          [t = transport_.get(), tag, from = *origin](http_client::response got) {
                            t->finish(tag, reply_of_node(from, std::move(got)));
                          });
}

std::pair<size_t, absl::StatusOr<http_reply>> parallel_calls::next() {
  std::unique_lock lock(transport_->mutex);
  transport_->has_result.wait(lock, [this] { return !transport_->results.empty(); });
  auto first = std::move(transport_->results.front());
  transport_->results.pop_front();
  --pending_;
  return first;
}

}  // namespace dunlin::api
