#include "broker/api/http/server.hpp"

#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <mutex>
#include <set>
#include <thread>

#include "base/log.hpp"
#include "broker/api/http/session.hpp"
#include "broker/config/listener_options.hpp"
#include "broker/config/value.hpp"

namespace dunlin::api {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;

namespace {

constexpr auto stop_grace = std::chrono::seconds(1);
constexpr auto accept_pause = std::chrono::milliseconds(100);  // after an error
constexpr auto certificates_every = std::chrono::milliseconds(500);
// A message stays in the node after an early response, so this limits how fast callers add more.
constexpr auto publish_wait_min = std::chrono::seconds(2);

std::string own_name() {
  char name[256] = {};
  return ::gethostname(name, sizeof name - 1) == 0 ? name : "";
}

}  // namespace

// Sessions keep it alive too, since a handler may respond after the server has stopped.
struct http_server::core final : session_host, std::enable_shared_from_this<core> {
  core(const proto::Http& o, router r, error_form f)
      : options(o), table(std::move(r)), form(std::move(f)), doors(o, own_name()) {
    keep_spare();
  }
  ~core() { ::close(spare); }

  const proto::Http& limits() const override { return options; }
  const router& routes() const override { return table; }
  const gate& access() const override { return doors; }
  response shape(response r) const override {
    return form && r.status >= 400 ? form(std::move(r)) : std::move(r);
  }
  request_limits& requests() override { return in_progress; }
  bool end_longest_publish(bool for_body) override {
    http_session* longest = nullptr;
    auto oldest = std::chrono::steady_clock::now() - publish_wait_min;
    for (auto* s : sessions) {
      const auto since = s->publishes_since();
      if (!since || *since > oldest || (for_body && !s->holds_body())) continue;
      longest = s;
      oldest = *since;
    }
    if (longest) longest->end_publish();
    return longest != nullptr;
  }
  completion_guard reserve_body(uint64_t bytes) override {
    if (const uint64_t held = *body_bytes; held > 0 && held + bytes > options.bodies_bytes_max())
      return {};
    *body_bytes += bytes;
    return completion_guard([all = body_bytes, bytes] { *all -= bytes; });
  }
  bool stopping() const override { return stop_begun; }
  void ended(http_session* s) override {
    const std::lock_guard lock(
        mutex);  // once stopped, a late response ends its session on a thread of its own
    sessions.erase(s);
    if (stopped) return;
    keep_spare();
    if (stop_begun && sessions.empty()) timer.cancel();
  }
  bool post(std::function<void()> f) override {
    const std::lock_guard lock(mutex);
    if (stopped) return false;
    asio::post(io, std::move(f));
    return true;
  }

  absl::Status open_certificates() {
    if (!options.has_tls()) return absl::OkStatus();
    const auto wanted = configuration::to_tls_options(options.tls());
    std::vector<net::tls_fault> wrong;
    auto first = net::load_tls(wanted, wrong);
    if (!first) return absl::InvalidArgumentError("tls." + to_line(wrong.front()));
    certificates.emplace(wanted, std::move(first));
    return absl::OkStatus();
  }
  // Certificates are renewed where nobody reloads the node.
  void watch_certificates() {
    if (!certificates) return;
    certificate_timer.expires_after(certificates_every);
    certificate_timer.async_wait([this](error_code aborted) {
      if (aborted || stop_begun) return;
      if (certificates->files_changed()) read_certificates();
      watch_certificates();
    });
  }
  void read_certificates() {
    std::vector<net::tls_fault> wrong;
    if (certificates->reload(wrong))
      return log::info("certificates_reloaded", {{"listener", "http"}, {"address", address}});
    for (const auto& f : wrong)
      log::error("certificates_refused", {{"listener", "http"},
                                          {"key", "tls." + f.key},
                                          {"why", f.what},
                                          {"hint", f.hint},
                                          {"in_use", "the previous certificates"}});
  }

  absl::Status listen() {
    const auto wanted = configuration::parse_address(options.address());
    if (!wanted) return absl::InvalidArgumentError(options.address() + ": is not host:port");
    error_code ec;
    const auto host =
        asio::ip::make_address(wanted->host == "localhost" ? "127.0.0.1" : wanted->host, ec);
    const tcp::endpoint at(host, wanted->port);
    if (!ec) acceptor.open(at.protocol(), ec);
    if (!ec) acceptor.set_option(tcp::acceptor::reuse_address(true), ec);
    if (!ec) acceptor.non_blocking(true, ec);
    if (!ec) acceptor.bind(at, ec);
    if (!ec) acceptor.listen(asio::socket_base::max_listen_connections, ec);
    const uint16_t port = ec ? 0 : acceptor.local_endpoint(ec).port();
    if (ec)
      return absl::UnavailableError(options.address() + ": cannot listen: " + ec.message() +
                                    (ec == asio::error::address_in_use
                                         ? ". Hint: another program listens there; stop it or "
                                           "choose another port (see: ss -ltnp)"
                                         : ""));
    address = options.address().substr(0, options.address().rfind(':') + 1) + std::to_string(port);
    return absl::OkStatus();
  }

  // Waits before it accepts: without free file descriptors, to accept fails even if nobody
  // connects.
  void accept() {
    acceptor.async_wait(tcp::acceptor::wait_read, [this](error_code ec) {
      if (ec == asio::error::operation_aborted || !acceptor.is_open()) return;
      tcp::socket socket(io);
      do {
        acceptor.accept(socket, ec);
      } while (ec == asio::error::no_descriptors && free_descriptor());
      if (!ec) take(std::move(socket));
      if (!ec || ec == asio::error::would_block) return accept();
      log::warn("http_accept_failed", {{"error", ec.message()}});
      timer.expires_after(accept_pause);
      timer.async_wait([this](error_code aborted) {
        if (!aborted) accept();
      });
    });
  }

  // Even if requests in progress hold all connections, a few new ones may stay. Otherwise each
  // would close the previous one before its request has arrived.
  bool is_full() const {
    constexpr uint32_t newcomers_max = 16;
    const uint32_t most = options.connections_max();
    if (sessions.size() < most) return false;
    uint32_t open = 0, idle = 0;
    for (const http_session* s : sessions) {
      if (s->is_open()) ++open;
      if (s->waits_since()) ++idle;
    }
    return open >= most && idle >= std::min(newcomers_max, most / 4);
  }

  void take(tcp::socket socket) {
    keep_spare();
    if (is_full()) close_slowest();
    const auto s = std::make_shared<http_session>(std::move(socket), shared_from_this(),
                                                  certificates ? certificates->now() : nullptr);
    {
      const std::lock_guard lock(mutex);
      sessions.insert(s.get());
    }
    s->start();
  }

  // Closes the connection whose client has kept the node waiting longest. False when there is none.
  bool close_slowest() {
    http_session* slowest = nullptr;
    for (auto* s : sessions)
      if (s->waits_since() && (!slowest || s->waits_since() < slowest->waits_since())) slowest = s;
    if (slowest) slowest->close();
    return slowest != nullptr;
  }

  // Clients of MQTT may take all file descriptors. A probe then gets the spare one, or that of
  // another HTTP client.
  bool free_descriptor() {
    if (spare < 0) return close_slowest();
    ::close(std::exchange(spare, -1));
    return true;
  }
  void keep_spare() {
    if (spare < 0) spare = ::open("/dev/null", O_RDONLY | O_CLOEXEC);
  }

  void begin_stop() {
    stop_begun = true;
    error_code ignored;
    acceptor.close(ignored);
    timer.cancel();
    certificate_timer.cancel();
    guard.reset();
    for (auto* s : sessions) s->close_if_idle();
    if (sessions.empty()) return;
    timer.expires_after(stop_grace);
    timer.async_wait([this](error_code) {
      for (auto* s : sessions) s->close();
      const std::lock_guard lock(mutex);
      stopped = true;
    });
  }

  void run() {
    ::pthread_setname_np(::pthread_self(), "http-server");
    io.run();
    const std::lock_guard lock(mutex);
    stopped = true;
  }

  proto::Http options;  // on the server's thread once it runs
  const router table;
  const error_form form;
  gate doors;
  const std::shared_ptr<std::atomic<uint64_t>> body_bytes =
      std::make_shared<std::atomic<uint64_t>>(0);
  request_limits in_progress;
  int spare = -1;    // a file descriptor
  std::mutex mutex;  // guards stopped and sessions: nothing is posted to a loop that has ended
  bool stopped = false;
  bool stop_begun = false;  // on the server's thread, as are the rest
  std::set<http_session*> sessions;
  asio::io_context io{1};
  asio::executor_work_guard<asio::io_context::executor_type> guard{io.get_executor()};
  tcp::acceptor acceptor{io};
  // Before it accepts again after an error, and at the end for the responses that are still due.
  asio::steady_timer timer{io};
  std::optional<net::tls_context> certificates;  // none: plain HTTP
  asio::steady_timer certificate_timer{io};
  std::string address;
  std::thread thread;
};

http_server::http_server(std::shared_ptr<core> c) : core_(std::move(c)) {}

absl::StatusOr<std::unique_ptr<http_server>> http_server::start(const proto::Http& options,
                                                                router routes, error_form form) {
  auto c = std::make_shared<core>(options, std::move(routes), std::move(form));
  if (const auto status = c->open_certificates(); !status.ok()) return status;
  if (const auto status = c->listen(); !status.ok()) return status;
  c->accept();
  c->watch_certificates();
  c->thread = std::thread([p = c.get()] { p->run(); });
  return std::unique_ptr<http_server>(new http_server(std::move(c)));
}

http_server::~http_server() { stop(); }

uint16_t http_server::port() const { return configuration::parse_address(core_->address)->port; }

const std::string& http_server::address() const { return core_->address; }

void http_server::change(const proto::Http& options) {
  core_->post([c = core_.get(), options, doors = gate(options, own_name())] {
    c->options = options;
    c->doors = doors;
    if (c->certificates) c->read_certificates();
  });
}

const net::tls_context* http_server::certificates() const {
  return core_->certificates ? &*core_->certificates : nullptr;
}

void http_server::stop() {
  if (!core_->thread.joinable()) return;
  core_->post([c = core_.get()] { c->begin_stop(); });
  core_->thread.join();
}

}  // namespace dunlin::api
