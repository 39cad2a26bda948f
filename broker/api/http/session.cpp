#include "broker/api/http/session.hpp"

#include <openssl/err.h>
#include <openssl/sslerr.h>
#include <poll.h>
#include <sys/socket.h>

#include <boost/asio/write.hpp>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/beast/http/read.hpp>
#include <boost/beast/http/write.hpp>

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>

#include <algorithm>
#include <atomic>
#include <cerrno>

#include "base/log.hpp"
#include "broker/api/http/cross_site.hpp"
#include "broker/api/http/proto_json.hpp"
#include "broker/guard/memory.hpp"
#include "net/proxy_protocol.hpp"

namespace dunlin::api {

namespace asio = boost::asio;
namespace beast = boost::beast;
namespace http = boost::beast::http;

namespace {

constexpr size_t read_ahead = 64 << 10;  // of pipelined requests and bodies
constexpr size_t linger_bytes_max = 16 << 20;
constexpr auto linger_time = std::chrono::seconds(2);
constexpr auto look_every = std::chrono::milliseconds(500);

std::string_view view(beast::string_view s) { return {s.data(), s.size()}; }

// An IPv4 address that an IPv6 listener shows as ::ffff:127.0.0.1 becomes 127.0.0.1.
asio::ip::address plain(const asio::ip::address& a) {
  if (!a.is_v6() || !a.to_v6().is_v4_mapped()) return a;
  return asio::ip::make_address_v4(asio::ip::v4_mapped, a.to_v6());
}

// Probes are answered at once and at all times, whatever else is in progress.
// A browser resolves the parts "." and ".." of a path, even encoded ones. For such a name, the
// console appends a byte that UTF-8 never contains.
std::string without_dot_marks(std::string_view path) {
  return absl::StrReplaceAll(std::string(path), {{"/.%FF", "/."}, {"/..%FF", "/.."}});
}

bool is_probe(const request& r) { return r.path == "/healthz" || r.path == "/readyz"; }

// Every route that can be asked to wait has the parameter `wait`. "0" and "0s" do not wait.
bool is_long_poll(const request& r) {
  const auto wait = r.query.find("wait");
  return wait != r.query.end() && wait->second.find_first_of("123456789") != std::string::npos;
}

response too_many_requests(bool long_poll) {
  response r =
      error_response(503, "too many requests are waiting for a response",
                     long_poll ? "omit wait, end some long polls, or raise http.connections_max"
                               : "try again, or raise http.connections_max");
  r.headers.emplace_back("Retry-After", "1");
  return r;
}

failure no_room_for_body() {
  return error_response(503, "too many large requests are in progress",
                        "try again, or raise http.bodies_bytes_max");
}

// Brings a handler's response to the server's thread, once. When the handler drops it, the response
// is 500.
class answer {
 public:
  answer(std::shared_ptr<session_host> host, std::function<void(response)> write)
      : host_(std::move(host)), write_(std::move(write)) {}
  ~answer() {
    if (!given_.load())
      give(error_response(500, "internal error: the request ended without a response"));
  }
  void give(response r) {
    if (given_.exchange(true)) return;
    host_->post([write = std::move(write_), r = std::move(r)]() mutable { write(std::move(r)); });
  }

 private:
  std::shared_ptr<session_host> host_;
  std::function<void(response)> write_;
  std::atomic<bool> given_{false};
};

}  // namespace

http_session::http_session(asio::ip::tcp::socket socket, std::shared_ptr<session_host> host,
                           net::tls_material_ptr tls)
    : host_(std::move(host)),
      tls_(std::move(tls)),
      stream_(std::move(socket), tls_ ? tls_->standard.get() : nullptr),
      next_look_(stream_.get_executor()),
      buffer_(host_->limits().header_bytes_max() + read_ahead) {
  error_code ignored;
  stream_.socket().set_option(asio::ip::tcp::no_delay(true), ignored);
  error_code unknown;
  const auto from = plain(stream_.socket().remote_endpoint(unknown).address());
  const auto to = plain(stream_.socket().local_endpoint(ignored).address());
  client_.on_this_machine = !unknown && (from.is_loopback() || from == to);
  client_.address = from.to_string();
}

http_session::~http_session() { host_->ended(this); }

void http_session::start() {
  expire_soon();
  if (!tls_) return skip_proxy_header();
  stream_.handshake(http_stream::side::server,
                    [self = shared_from_this()](error_code ec) { self->on_handshake(ec); });
}

// Some balancers send the header of the PROXY protocol before their health checks too. Anybody can
// write one, so its address is ignored, and the caller no longer counts as local.
void http_session::skip_proxy_header() {
  if (host_->stopping()) return close();
  const auto found =
      net::parse_proxy_header({static_cast<const char*>(buffer_.data().data()), buffer_.size()});
  if (const auto* header = std::get_if<net::proxy_header>(&found)) {
    buffer_.consume(header->size);
    client_.on_this_machine = false;
  }
  if (!std::holds_alternative<net::proxy_need_more>(found)) return read_header();
  idle_ = true;
  stream_.async_read_some(buffer_.prepare(net::proxy_header_bytes_max),
                          [self = shared_from_this()](error_code ec, size_t bytes) {
                            if (ec) return self->close();
                            self->buffer_.commit(bytes);
                            self->skip_proxy_header();
                          });
}

void http_session::on_handshake(error_code ec) {
  if (!ec) return read_header();
  if (ec !=
      error_code(ERR_PACK(ERR_LIB_SSL, 0, SSL_R_HTTP_REQUEST), asio::error::get_ssl_category()))
    return close();
  const response said = host_->shape(
      error_response(400, "this address requires HTTPS", "use https:// instead of http://"));
  const auto answer = std::make_shared<const std::string>(
      "HTTP/1.1 400 Bad Request\r\nContent-Type: application/json\r\nConnection: close\r\n"
      "Content-Length: " +
      std::to_string(said.body.size()) + "\r\n\r\n" + said.body);
  asio::async_write(stream_.tcp(), asio::buffer(*answer),
                    [self = shared_from_this(), answer](error_code wrong, size_t) {
                      if (wrong) return self->close();
                      self->end();
                    });
}

void http_session::close() {
  error_code ignored;
  stream_.socket().close(ignored);
}

void http_session::close_if_idle() {
  if (idle_ && buffer_.size() == 0) close();
}

std::optional<std::chrono::steady_clock::time_point> http_session::waits_since() const {
  if (at_work_ || !is_open()) return {};
  return waits_since_;
}

// The client has this time for its next step.
void http_session::expire_soon() {
  waits_since_ = std::chrono::steady_clock::now();
  stream_.tcp().expires_after(std::chrono::milliseconds(host_->limits().idle_timeout_ms()));
}

void http_session::read_header() {
  if (host_->stopping()) return close();
  parser_.emplace();
  parser_->header_limit(host_->limits().header_bytes_max());
  parser_->body_limit(host_->limits().body_bytes_max());
  idle_ = buffer_.size() == 0;
  expire_soon();
  http::async_read_header(
      stream_, buffer_, *parser_,
      [self = shared_from_this()](error_code ec, size_t) { self->on_header(ec); });
}

void http_session::on_header(error_code ec) {
  idle_ = false;
  if (ec) return on_parse_error(ec);
  const auto& head = parser_->get();
  answer_.head = head.method() == http::verb::head;
  answer_.version = head.version();
  answer_.keep_alive = head.keep_alive();
  request_ = {};
  if (auto refusal = prepare(request_)) return refuse(std::move(*refusal));
  if (!parser_->is_done() &&
      !reserve_body(parser_->content_length().value_or(host_->limits().body_bytes_max())))
    return refuse(no_room_for_body());
  if (view(head[http::field::expect]).find("100-continue") == std::string_view::npos)
    return read_body();
  static constexpr std::string_view go_on = "HTTP/1.1 100 Continue\r\n\r\n";
  asio::async_write(stream_, asio::buffer(go_on.data(), go_on.size()),
                    [self = shared_from_this()](error_code wrong, size_t) {
                      if (!wrong) self->read_body();
                    });
}

// Small bodies need no reservation, so that large ones cannot lock ordinary requests out.
bool http_session::reserve_body(uint64_t bytes) {
  constexpr uint64_t unreserved_bytes_max = 64 << 10;
  if (bytes <= unreserved_bytes_max) return true;
  do {
    body_reservation_ = host_->reserve_body(bytes);
  } while (!body_reservation_ && host_->end_longest_publish(true));
  if (!body_reservation_) return false;
  // Other threads have freed earlier bodies, which stay in this thread's heap until it collects.
  constexpr uint64_t collect_bytes_min = 512 << 10;
  if (bytes >= collect_bytes_min) guard::give_memory_back();
  return true;
}

// The copies take the place of the body, which is freed when it has been parsed.
std::optional<failure> http_session::reserve_copies(uint64_t bytes) {
  if (const uint64_t most = host_->limits().body_bytes_max(); bytes > most)
    return error_response(413,
                          "the copies of the message have " + std::to_string(bytes) +
                              " bytes, which is over " + std::to_string(most),
                          "send fewer topics in one request, or raise http.body_bytes_max");
  body_reservation_.reset();
  if (!reserve_body(bytes)) return no_room_for_body();
  return {};
}

void http_session::read_body() {
  if (parser_->is_done()) return on_body({});
  expire_soon();
  http::async_read(stream_, buffer_, *parser_,
                   [self = shared_from_this()](error_code ec, size_t) { self->on_body(ec); });
}

void http_session::on_body(error_code ec) {
  if (ec) return on_parse_error(ec);
  dispatch();
}

void http_session::on_parse_error(error_code ec) {
  answer_.keep_alive = false;
  if (ec == http::error::body_limit)
    return write(error_response(
        413, "the body is over " + std::to_string(host_->limits().body_bytes_max()) + " bytes",
        "http.body_bytes_max"));
  if (ec == http::error::header_limit || ec == http::error::buffer_overflow)
    return write(error_response(431,
                                "the header is over " +
                                    std::to_string(host_->limits().header_bytes_max()) +
                                    " bytes, or one field over 64 KiB",
                                "http.header_bytes_max"));
  const bool malformed =
      ec.category() == http::make_error_code(http::error::bad_method).category() &&
      ec != http::error::end_of_stream && ec != http::error::partial_message;
  if (malformed) return write(error_response(400, "this is not HTTP/1.1: " + ec.message()));
  close();  // the client left, or took too long
}

// Fills in the request but for its body. Returns the refusal when the request is not acceptable.
std::optional<response> http_session::prepare(request& into) {
  const auto& from = parser_->get();
  const size_t encodings = from.count(http::field::transfer_encoding);
  if (encodings > 1 ||
      (encodings == 1 && !beast::iequals(from[http::field::transfer_encoding], "chunked"))) {
    answer_.keep_alive = false;  // nobody can say where its body ends
    return error_response(501, "the only Transfer-Encoding is chunked");
  }
  const std::string_view target = view(from.target());
  const size_t question = target.find('?');
  into.method = view(from.method_string());
  into.path = without_dot_marks(target.substr(0, question));
  into.raw_query = question == target.npos ? "" : target.substr(question + 1);
  for (const auto& field : from) {
    std::string name(view(field.name_string()));
    absl::AsciiStrToLower(&name);
    into.headers[name] = view(field.value());
  }
  if (!into.path.starts_with('/')) return error_response(400, "the target must be a path");
  if (has_too_many_fields(into.raw_query))
    return error_response(
        400, "the query has more than " + std::to_string(form_fields_max) + " parameters");
  auto query = parse_query(into.raw_query);
  if (!query) return error_response(400, "a % in the query is not followed by two hex digits");
  into.query = std::move(*query);
  const auto origin = view(from[http::field::origin]);
  answer_.origin = is_known_origin(origin, host_->limits()) ? std::string(origin) : "";
  if (!answer_.origin.empty() && into.method == "OPTIONS") return preflight(answer_.origin);
  if (auto refusal = check_access(into)) return refusal;
  // A browser never adds a key by itself, so a page that sends one knows it.
  if (into.by.key.empty() && is_refused_page(into))
    return error_response(403, "cross-origin request denied",
                          "use an API key, add the page's origin to http.origins, or let the "
                          "proxy pass on the header Host");
  return {};
}

bool http_session::is_refused_page(const request& r) const {
  const auto& from = parser_->get();
  return is_of_another_site({.origin = view(from[http::field::origin]),
                             .host = view(from[http::field::host]),
                             .fetch_site = view(from["Sec-Fetch-Site"])},
                            host_->limits()) &&
         (host_->routes().needs(r).needs > right::read ||
          (r.method != "GET" && r.method != "HEAD"));
}

std::optional<response> http_session::check_access(request& r) const {
  const auto& from = parser_->get();
  // A proxy on this machine may pass on what others send.
  const bool passed_on =
      from.count(http::field::forwarded) > 0 || from.count("X-Forwarded-For") > 0;
  auto admitted = host_->access().admit({.on_this_machine = client_.on_this_machine && !passed_on,
                                         .host = view(from[http::field::host]),
                                         .authorization = view(from[http::field::authorization])},
                                        host_->routes().needs(r));
  r.by = std::move(admitted.who);
  r.by.address = client_.address;
  if (admitted.refusal)
    log::warn("http_refused", {{"address", client_.address},
                               {"method", r.method},
                               {"path", r.path},
                               {"status", admitted.refusal->status}});
  return std::move(admitted.refusal);
}

// Answers without reading the body.
void http_session::refuse(response r) {
  if (!parser_->is_done()) answer_.keep_alive = false;
  write(std::move(r));
}

bool http_session::enter_group(const std::string& group) {
  request_limits& all = host_->requests();
  const uint32_t most = host_->limits().connections_max();
  if (group != request_limits::publishes && all.is_full(group, most)) return false;
  while (!all.begin(group, most))
    if (!host_->end_longest_publish(false)) return false;
  group_ = group;
  return true;
}

void http_session::leave_group() {
  if (group_) host_->requests().end(*group_);
  group_.reset();
  respond_early_ = nullptr;
}

std::optional<std::chrono::steady_clock::time_point> http_session::publishes_since() const {
  if (!respond_early_) return {};
  return dispatched_;
}

void http_session::end_publish() {
  respond_early_();
  leave_group();
  body_reservation_.reset();
}

void http_session::dispatch() {
  request r = std::move(request_);
  r.body = std::move(parser_->get().body());
  parser_.reset();
  const bool long_poll = is_long_poll(r);
  const std::string group = long_poll ? request_limits::long_polls : host_->routes().group_of(r);
  if (!is_probe(r)) {
    if (!enter_group(group)) return write(too_many_requests(long_poll));
    at_work_ = true;
  }
  stream_.tcp().expires_never();  // a long poll takes its time; its handler bounds it
  log::debug("http_request", {{"method", r.method}, {"path", r.path}});
  const auto back = std::make_shared<answer>(host_, [self = shared_from_this()](response answered) {
    self->at_work_ = false;
    self->leave_group();
    self->write(std::move(answered));
  });
  on_hang_up_ = r.on_hang_up;
  if (group == request_limits::publishes) {
    r.early_response = std::make_shared<std::function<response()>>();
    r.reserve_copies = [this](uint64_t bytes) { return reserve_copies(bytes); };
  }
  const early_response_ptr early = r.early_response;
  host_->routes().serve(std::move(r),
                        [back](response answered) { back->give(std::move(answered)); });
  if (early && *early) {
    dispatched_ = std::chrono::steady_clock::now();
    respond_early_ = [early, weak = std::weak_ptr(back)] {
      if (const auto pending = weak.lock()) pending->give((*early)());
    };
  }
  if (!*on_hang_up_) return;
  // A handler that waits keeps no body, and must not use up the memory for those of other requests.
  body_reservation_.reset();
  watch_client();
}

// A client that has closed only its sending side counts as gone, too.
bool http_session::client_has_gone() {
  if (tls_) {  // its close_notify is still unread
    pollfd p{stream_.socket().native_handle(), POLLRDHUP, 0};
    return ::poll(&p, 1, 0) != 0;
  }
  char next;
  const auto n = ::recv(stream_.socket().native_handle(), &next, 1, MSG_PEEK | MSG_DONTWAIT);
  return n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR);
}

// Tells the handler in progress when the client goes. When the client has already sent its next
// request instead, nobody notices its end before the response is written.
void http_session::watch_client() {
  if (tls_) {
    next_look_.expires_after(look_every);
    next_look_.async_wait([self = shared_from_this(), on_hang_up = on_hang_up_](error_code ec) {
      if (ec || !*on_hang_up || !self->is_open()) return;
      if (!self->client_has_gone()) return self->watch_client();
      std::exchange(*on_hang_up, nullptr)();
    });
    return;
  }
  stream_.socket().async_wait(asio::ip::tcp::socket::wait_read,
                              [self = shared_from_this(), on_hang_up = on_hang_up_](error_code ec) {
                                if (ec || !*on_hang_up || !self->client_has_gone()) return;
                                std::exchange(*on_hang_up, nullptr)();
                              });
}

http::message_generator http_session::encode(response r) const {
  const auto status = static_cast<http::status>(r.status);
  const auto fill = [&](auto& m) {
    m.set(http::field::content_type, r.content_type);
    m.set(http::field::cache_control, "no-store");
    for (const auto& [name, value] : r.headers) m.set(name, value);
    m.keep_alive(answer_.keep_alive);
    m.content_length(r.body.size());
  };
  if (answer_.head) {
    http::response<http::empty_body> m(status, answer_.version);
    fill(m);
    return m;
  }
  http::response<http::string_body> m(status, answer_.version);
  fill(m);
  m.body() = std::move(r.body);
  return m;
}

void http_session::write(response r) {
  if (on_hang_up_) *on_hang_up_ = nullptr;
  next_look_.cancel();
  parser_.reset();  // with the part of a body that was refused
  body_reservation_.reset();
  r = host_->shape(std::move(r));
  if (!answer_.origin.empty() && r.status != 204) allow_origin(answer_.origin, r);
  auto undelivered = std::move(r.undelivered);
  if (!stream_.socket().is_open() || (undelivered && client_has_gone())) {
    if (undelivered) undelivered();
    return close();
  }
  if (host_->stopping()) answer_.keep_alive = false;
  const bool keep = answer_.keep_alive;
  expire_soon();
  beast::async_write(stream_, encode(std::move(r)),
                     [self = shared_from_this(), keep, undelivered = std::move(undelivered)](
                         error_code ec, size_t) {
                       if (ec && undelivered) undelivered();
                       self->on_written(ec, keep);
                     });
}

void http_session::on_written(error_code ec, bool keep_alive) {
  if (ec) return close();
  if (keep_alive) return read_header();
  stream_.tcp().expires_after(linger_time);
  if (!tls_) return end();
  stream_.say_goodbye([self = shared_from_this()](error_code) { self->end(); });
}

void http_session::end() {
  error_code ec;
  stream_.socket().shutdown(asio::ip::tcp::socket::shutdown_send, ec);
  if (ec) return close();
  stream_.tcp().expires_after(linger_time);
  linger(linger_bytes_max);
}

// Reads what the client still sends before closing: a reset could make the client lose the
// response.
void http_session::linger(size_t bytes_left) {
  stream_.tcp().async_read_some(asio::buffer(discard_),
                                [self = shared_from_this(), bytes_left](error_code ec, size_t n) {
                                  if (ec || n >= bytes_left || self->host_->stopping())
                                    return self->close();
                                  self->linger(bytes_left - n);
                                });
}

}  // namespace dunlin::api
