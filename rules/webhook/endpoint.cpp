#include "rules/webhook/endpoint.hpp"

#include <algorithm>
#include <charconv>
#include <ctime>

#include "base/crypto.hpp"
#include "base/utf8.hpp"
#include "base/wall_clock.hpp"

namespace dunlin::rules {
namespace {

constexpr int64_t retry_after_max_s = 300;
constexpr size_t quoted_bytes_max = 300;
constexpr size_t response_bytes_max = size_t{64} << 10;

// The value is a number of seconds or an HTTP date.
std::chrono::seconds retry_after_of(const http_client::response& r) {
  const std::string text(r.header_value("retry-after"));
  int64_t seconds = 0;
  if (std::tm date{}; strptime(text.c_str(), "%a, %d %b %Y %H:%M:%S GMT", &date) != nullptr)
    seconds = timegm(&date) - wall_clock_ms() / 1000;
  else if (std::from_chars(text.data(), text.data() + text.size(), seconds).ec != std::errc())
    seconds = 0;
  return std::chrono::seconds(std::clamp<int64_t>(seconds, 0, retry_after_max_s));
}

// The start of the endpoint's explanation, as one line of valid text.
std::string quoted_body(std::string_view body) {
  std::string text(body.substr(0, quoted_bytes_max));
  while (!utf8_valid(text)) text.pop_back();
  std::ranges::replace_if(
      text, [](unsigned char c) { return c < ' ' || c == 0x7F; }, ' ');
  text.erase(text.find_last_not_of(' ') + 1);
  return text.empty() ? text : ": " + text;
}

}  // namespace

webhook_endpoint::webhook_endpoint(webhook_settings settings)
    : settings_(std::move(settings)),
      label_("webhook \"" + settings_.name + "\" at " +
             http_client::host_of(settings_.url).value_or("an invalid URL")),
      client_(settings_.client) {}

void webhook_endpoint::post(const std::string& id, std::string body,
                            std::function<void(queue_result)> done) {
  if (const auto left = paused_until_.load() - clock::now(); left.count() > 0) {
    queue_result wait{outcome::retry, 0, label_ + " has asked for a pause with Retry-After"};
    wait.retry_after = std::chrono::ceil<std::chrono::milliseconds>(left);
    return done(std::move(wait));
  }
  http_client::request r{.method = "POST",
                         .url = settings_.url,
                         .headers = settings_.headers,
                         .timeout = settings_.timeout,
                         .response_bytes_max = response_bytes_max};
  const std::string time = std::to_string(wall_clock_ms() / 1000);
  r.headers.emplace_back("Content-Type", "application/json");
  r.headers.emplace_back("webhook-id", id);
  r.headers.emplace_back("webhook-timestamp", time);
  if (!settings_.signing_keys.empty()) {
    const std::string content = id + '.' + time + '.' + body;
    std::string signatures;
    for (const std::string& key : settings_.signing_keys)
      signatures.append(signatures.empty() ? "v1," : " v1,")
          .append(crypto::to_base64(crypto::hmac_sha256(key, content)));
    r.headers.emplace_back("webhook-signature", std::move(signatures));
  }
  r.body = std::move(body);
  client_.send(std::move(r), [this, before = accepted_.load(),
                              done = std::move(done)](const http_client::response& answer) {
    queue_result result = judge(answer);
    result.accepted_at_start = before;
    result.accepted_at_end = result.what == outcome::ok ? ++accepted_ : accepted_.load();
    done(std::move(result));
  });
}

queue_result webhook_endpoint::judge(const http_client::response& r) {
  using http_client::failure;
  const int status = r.status;  // also set when the response's body is too large or incomplete
  if (status >= 200 && status < 300) return {};
  if (r.failed == failure::tls || is_certificate_alert(r.error))
    return {outcome::misconfigured, 0, label_ + ": " + r.error + ". Hint: check webhook.tls"};
  if (status == 0) {
    queue_result later{outcome::retry, 0, label_ + ": " + r.error};
    later.timed_out = r.failed == failure::timeout;
    return later;
  }
  const std::string text = label_ + " responded with HTTP " + std::to_string(status);
  if (status == 400 || status == 409 || status == 413 || status == 422)
    return {outcome::refused, status, text + quoted_body(r.body)};
  if (status == 401 || status == 403)
    return {outcome::misconfigured, status,
            text + ". Hint: check webhook.secret and webhook.headers"};
  if (status != 408 && status != 425 && status != 429 && status < 500)
    return {outcome::misconfigured, status,
            text + ". Hint: check webhook.url; redirects are not followed"};
  queue_result later{outcome::retry, status, text};
  later.timed_out = status == 408 || status == 504;
  later.suspect = status == 500;
  if (later.suspect) later.error += quoted_body(r.body);
  later.retry_after = retry_after_of(r);
  paused_until_ =
      std::max<clock::time_point>(paused_until_.load(), clock::now() + later.retry_after);
  return later;
}

}  // namespace dunlin::rules
