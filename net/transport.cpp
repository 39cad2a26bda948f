#include "net/transport.hpp"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>

#include "base/log.hpp"
#include "net/proxy_protocol.hpp"
#include "net/socket_stream.hpp"
#include "net/websocket_stream.hpp"

namespace dunlin::net {
namespace {

// All that a listener is configured to put between MQTT and the socket: TLS, WebSocket, and the
// PROXY header in front of both.
class layered_stream final : public byte_stream {
 public:
  // `t` must outlive it.
  layered_stream(transport& t, reactor& r, int fd, side s)
      : transport_(t), fd_(fd), proxy_awaited_(t.options().proxy_protocol) {
    const auto& o = transport_.options();
    if (auto* tls = transport_.tls()) {
      auto stream = std::make_unique<tls_stream>(fd, tls->now(), on_handshake_failed, this, s);
      tls_ = stream.get();
      if (auto* pool = t.hooks().pool; pool && s == side::server)
        tls_->compute_on(*pool, r, on_handshake_step);
      stream_ = std::move(stream);
    } else {
      stream_ = std::make_unique<socket_stream>(fd);
    }
    if (o.kind == transport_kind::websocket || o.kind == transport_kind::websocket_tls)
      stream_ = std::make_unique<websocket_stream>(std::move(stream_),
                                                   upgrade_rules{o.path, o.subprotocol_required},
                                                   on_upgrade_refused, this);
  }
  // The connection that reads and writes through this stream: its address is in the log entries.
  void used_by(connection& c) { connection_ = &c; }

  long read_some(char* into, size_t max) override {
    if (proxy_awaited_) {
      if (const long n = read_proxy_header(into, max); n != 0) return n;
    }
    return stream_->read_some(into, max);
  }
  long write_some(const char* from, size_t size) override {
    return proxy_awaited_ ? failed : stream_->write_some(from, size);
  }
  bool emptied() const override { return stream_->emptied(); }
  bool flush() override { return proxy_awaited_ || stream_->flush(); }
  int end() override { return stream_->end(); }

  bool has_verified_certificate() const override {
    return tls_ && tls_->has_verified_certificate();
  }
  std::string certificate_user() const override {
    const auto& o = transport_.options();
    return tls_ ? tls_->user_name(o.tls->user_name) : std::string();
  }
  std::optional<peer_certificate> registered_certificate() const override {
    return tls_ && transport_.options().tls->registry ? tls_->registered_certificate()
                                                      : std::nullopt;
  }
  int64_t certificate_end_ms() const override { return tls_ ? tls_->certificate_end_ms() : 0; }
  const char* certificate_withdrawal(const client_trust& now) const override {
    return tls_ ? tls_->certificate_withdrawal(now) : nullptr;
  }
  std::string_view tls_version() const override {
    return tls_ ? std::string_view(tls_->version()) : std::string_view();
  }

 private:
  // Returns 0 when the header has been read. Until the header is whole it stays in the socket, and
  // so does what follows it, which is for TLS.
  long read_proxy_header(char* into, size_t max) {
    const ssize_t n = ::recv(fd_, into, std::min(max, proxy_header_bytes_max), MSG_PEEK);
    if (n == 0) return failed;  // closed without a byte, as by a balancer's TCP check
    if (n < 0)
      return errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR ? would_block : failed;
    const auto result = parse_proxy_header({into, static_cast<size_t>(n)});
    if (std::get_if<proxy_need_more>(&result)) {
      pollfd closed{fd_, POLLRDHUP, 0};
      return ::poll(&closed, 1, 0) > 0 ? refuse_proxy(cut_short) : would_block;
    }
    if (const auto* m = std::get_if<proxy_malformed>(&result)) return refuse_proxy(m->why);
    const auto& header = *std::get_if<proxy_header>(&result);
    if (read_socket(fd_, into, header.size) != static_cast<long>(header.size)) return failed;
    if (!header.source.empty()) connection_->set_peer(header.source);
    if (const auto& may = transport_.hooks().may_connect; may && !may(connection_->peer()))
      return failed;
    proxy_awaited_ = false;
    return 0;
  }
  long refuse_proxy(std::string_view why) {
    transport_.count().proxy_refused.fetch_add(1, std::memory_order_relaxed);
    log::warn(
        "proxy_header_refused",
        {{"listener", transport_.name()},
         {"address", connection_->peer()},
         {"why", why},
         {"hint", "with proxy_protocol: on, only a proxy that sends the header may connect"}});
    return failed;
  }

  static void on_handshake_step(void* self) {
    static_cast<layered_stream*>(self)->connection_->on_events(EPOLLIN | EPOLLOUT);
  }
  static void on_handshake_failed(void* self, tls_failure why, const char* text) {
    auto* s = static_cast<layered_stream*>(self);
    const bool is_excused = why == tls_failure::closed && s->tls_->has_given_up();
    if (const auto& tell = s->transport_.hooks().handshake_failed; tell && !is_excused)
      tell(s->connection_->peer());
    s->transport_.count().tls_failed[static_cast<size_t>(why)].fetch_add(1,
                                                                         std::memory_order_relaxed);
    if (s->tls_->was_silent()) return;
    std::string explained = text;
    if (why == tls_failure::cipher)
      explained += R"(. Hint: for devices with only CBC ciphers, set tls.ciphers: )"
                   R"("ECDHE+AESGCM:ECDHE+CHACHA20:ECDHE+AES:AES128-SHA")";
    log::warn("tls_handshake_failed", {{"listener", s->transport_.name()},
                                       {"address", s->connection_->peer()},
                                       {"reason", to_string(why)},
                                       {"why", explained}});
  }
  static void on_upgrade_refused(void* self, websocket_refusal why) {
    auto* s = static_cast<layered_stream*>(self);
    s->transport_.count().websocket_refused[static_cast<size_t>(why)].fetch_add(
        1, std::memory_order_relaxed);
    log::warn("websocket_refused", {{"listener", s->transport_.name()},
                                    {"address", s->connection_->peer()},
                                    {"reason", to_string(why)}});
  }

  static constexpr std::string_view cut_short =
      "the peer closed before its PROXY header was complete";

  transport& transport_;
  connection* connection_ = nullptr;
  std::unique_ptr<byte_stream> stream_;
  tls_stream* tls_ = nullptr;  // in stream_
  const int fd_;
  bool proxy_awaited_;
};

bool layered(const transport_options& o) {
  return o.proxy_protocol ||
         (o.kind != transport_kind::tcp && o.kind != transport_kind::unix_socket);
}

}  // namespace

std::shared_ptr<transport> transport::make(std::string name, transport_options o,
                                           std::vector<tls_fault>& wrong) {
  tls_material_ptr material;
  if (o.tls && !(material = load_tls(*o.tls, wrong))) return nullptr;
  return std::make_shared<transport>(std::move(name), std::move(o), std::move(material));
}

transport::transport(std::string name, transport_options o, tls_material_ptr material)
    : name_(std::move(name)), options_(std::move(o)) {
  if (options_.tls) tls_ = std::make_unique<tls_context>(*options_.tls, std::move(material));
}

connection_ptr transport::connect(reactor& r, int fd, std::string peer, side s) {
  if (s == side::server) counters_.accepted.fetch_add(1, std::memory_order_relaxed);
  // The connection holds its listener's transport by this pointer.
  connection::open_gauge open(shared_from_this(), &counters_.open);
  const auto kind = options_.peers ? peer_kind::node : peer_kind::client;
  if (!layered(options_))
    return {new connection(r, fd, std::move(peer), nullptr, std::move(open), kind), false};
  auto layers = std::make_unique<layered_stream>(*this, r, fd, s);
  auto& stream = *layers;
  connection_ptr c(new connection(r, fd, std::move(peer), std::move(layers), std::move(open), kind),
                   false);
  stream.used_by(*c);
  return c;
}

}  // namespace dunlin::net
