#include "broker/node/listeners.hpp"

#include <absl/strings/str_cat.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <future>
#include <utility>

#include "base/log.hpp"
#include "broker/session/connect/handshake.hpp"

namespace dunlin {
namespace {

bool is_file(const listener_config& c) {
  return c.transport.kind == net::transport_kind::unix_socket;
}
// Whether the same socket serves both.
bool same_socket(const listener_config& a, const listener_config& b) {
  return a.address == b.address && is_file(a) == is_file(b);
}

}  // namespace

absl::StatusOr<int> listeners::bind(const listener_config& c) {
  return is_file(c) ? net::bind_unix(c.address, c.transport.mode) : net::bind_tcp(c.address);
}

// Loads the certificates, and binds where there is no socket to take over.
absl::Status listeners::prepare(entry& e, size_t index) {
  const auto& c = e.config;
  std::vector<net::tls_fault> wrong;
  e.transport = net::transport::make(c.profile->name, c.transport, wrong);
  if (!e.transport)
    return absl::InvalidArgumentError(
        absl::StrCat("listeners.", index, ".tls.", net::to_line(wrong[0])));
  c.profile->guard = &node_.guard.listener(c.profile->name);
  e.transport->use({.pool = &node_.workers,
                    .may_connect = [this](std::string_view peer) { return may_connect(peer); },
                    .handshake_failed =
                        [this](std::string_view peer) {
                          node_.guard.failed(peer, net::reactor::current()->now_ms());
                        }});
  if (e.heir_of) {
    e.address = e.heir_of->address;
    return absl::OkStatus();
  }
  auto fd = bind(c);
  if (!fd.ok())
    return absl::Status(fd.status().code(),
                        absl::StrCat("listeners.", index, ".address: ", fd.status().message()));
  e.fd = *fd;
  e.address = net::local_address(*fd);
  return absl::OkStatus();
}

bool listeners::may_connect(std::string_view peer) const {
  return node_.guard.may_connect(peer, net::reactor::current()->now_ms());
}

// Null: the address may not connect, and the socket is closed.
net::connection_ptr listeners::connect(net::transport& t, net::reactor& r, int fd,
                                       std::string peer) const {
  // Behind a proxy, the client's address is known when the PROXY header has come.
  if (t.options().proxy_protocol || may_connect(peer)) return t.connect(r, fd, std::move(peer));
  ::close(fd);
  return nullptr;
}

void listeners::make_socket(entry& e) {
  const auto try_backend = [this, profile = e.config.profile](const net::connection_ptr& c) {
    return serve_backend_ && serve_backend_(c, profile);
  };
  const auto begin = [this, try_backend, profile = e.config.profile, t = e.transport](
                         net::reactor& r, int fd, std::string peer) {
    auto c = connect(*t, r, fd, std::move(peer));
    descriptors_.arrived();
    if (c && !try_backend(c)) begin_handshake(std::move(c), node_, profile);
  };
  const auto divert = [this, try_backend, profile = e.config.profile, t = e.transport](
                          int fd, const std::string& peer) {
    if (descriptors_.admit()) return false;
    auto c = connect(*t, *node_.reactors[0], fd, peer);
    if (c && !(descriptors_.has_room_for_backend() && try_backend(c)))
      descriptors_.refuse(std::move(c), profile);
    return true;
  };
  if (!is_file(e.config)) net::set_keep_alive_idle(e.fd, e.config.transport.tcp_keep_alive_s);
  e.socket =
      std::make_unique<net::tcp_listener>(std::exchange(e.fd, -1), node_.reactors, begin,
                                          is_file(e.config) ? e.config.address : std::string());
  e.socket->use({[this](uint64_t waited_ms) { return descriptors_.make_room(waited_ms); }, divert});
}

absl::Status listeners::open(const std::vector<listener_config>& configured) {
  for (size_t i = 0; i < configured.size(); ++i) {
    all_.push_back(std::make_unique<entry>());
    all_.back()->config = configured[i];
    if (auto s = prepare(*all_.back(), i); !s.ok()) return s;
  }
  return absl::OkStatus();
}

absl::Status listeners::start() {
  node_.trust_of = [this](std::string_view listener) { return trust_of(listener); };
  for (auto& e : all_) {
    make_socket(*e);
    if (auto s = e->socket->start(); !s.ok()) return s;
  }
  tell_transports();
  watcher_.start(transports());
  return absl::OkStatus();
}

// The listener that is already just as wanted.
std::unique_ptr<listeners::entry> listeners::take_same(const listener_config& wanted) {
  for (auto& e : all_)
    if (e && e->config.profile->name == wanted.profile->name && same_socket(e->config, wanted) &&
        e->config.transport == wanted.transport &&
        e->config.profile->inflight_max == wanted.profile->inflight_max &&
        e->config.profile->has_subscription_ids == wanted.profile->has_subscription_ids)
      return std::move(e);
  return nullptr;
}

listeners::entry* listeners::heritage(const listener_config& wanted) const {
  for (const auto& e : all_)
    if (e && same_socket(e->config, wanted)) return e.get();
  return nullptr;
}

std::vector<std::string> listeners::change(const std::vector<listener_config>& wanted) {
  entries next(wanted.size());
  std::vector<std::pair<size_t, size_t>> kept;  // place now, place before
  std::vector<std::string> faults;
  std::vector<entry*> before;
  for (const auto& e : all_) before.push_back(e.get());
  for (size_t i = 0; i < wanted.size(); ++i) {
    next[i] = take_same(wanted[i]);
    if (next[i])
      kept.emplace_back(i, std::find(before.begin(), before.end(), next[i].get()) - before.begin());
  }
  for (size_t i = 0; i < wanted.size(); ++i) {
    if (next[i]) continue;
    next[i] = std::make_unique<entry>();
    next[i]->config = wanted[i];
    next[i]->heir_of = heritage(wanted[i]);
    if (auto s = prepare(*next[i], i); !s.ok()) faults.emplace_back(s.message());
  }
  if (!faults.empty()) {
    for (auto& [now, then] : kept) all_[then] = std::move(next[now]);
    for (auto& e : next)
      if (e && e->fd >= 0) {
        ::close(e->fd);
        if (is_file(e->config)) ::unlink(e->config.address.c_str());
      }
    return faults;
  }
  note_successors(next);
  if (kept.size() < next.size() || kept.size() < all_.size())
    on_first_reactor([&] { replace(next); });
  all_ = std::move(next);
  tell_transports();
  watcher_.stop();
  watcher_.start(transports());
  return {};
}

void listeners::note_successors(const entries& next) {
  const std::lock_guard lock(mutex_);
  for (const auto& former : all_) {
    if (!former || !former->transport->tls()) continue;
    auto found =
        std::ranges::find_if(next, [&](const auto& e) { return e->heir_of == former.get(); });
    if (found == next.end())
      found = std::ranges::find_if(next, [&](const auto& e) {
        return e->transport->tls() &&
               e->transport->tls()->options().ca == former->transport->tls()->options().ca;
      });
    if (found == next.end()) continue;
    const std::string &from = former->config.profile->name, &to = (*found)->config.profile->name;
    for (auto& [earlier, successor] : successors_)
      if (successor == from) successor = to;
    successors_[from] = to;
  }
  for (const auto& e : next) successors_.erase(e->config.profile->name);
}

void listeners::replace(entries& next) {
  for (auto& e : next) {
    if (e->socket) continue;
    if (entry* before = std::exchange(e->heir_of, nullptr)) {
      e->fd = before->socket->hand_over();
      before->handed_over = true;
      if (is_file(e->config)) ::chmod(e->config.address.c_str(), e->config.transport.mode);
    }
    make_socket(*e);
    if (auto s = e->socket->start(); !s.ok())
      log::error("listener_failed",
                 {{"listener", e->config.profile->name}, {"why", std::string(s.message())}});
    else
      log::info("listening", {{"listener", e->config.profile->name}, {"address", e->address}});
  }
  for (auto& e : all_) {
    if (!e) continue;
    if (!e->handed_over) {
      e->socket->stop();
      log::info("listener_closed",
                {{"listener", e->config.profile->name}, {"address", e->address}});
    }
    stopped_.push_back(std::move(e->socket));
  }
}

void listeners::on_first_reactor(const std::function<void()>& f) {
  std::promise<void> done;
  node_.reactors[0]->post([&] {
    f();
    done.set_value();
  });
  done.get_future().wait();
}

void listeners::stop() {
  watcher_.stop();
  on_first_reactor([this] {
    for (auto& e : all_)
      if (e->socket) e->socket->stop();  // null: the node stops before it has begun
    descriptors_.close_surplus();
  });
}

std::vector<net::transport_ptr> listeners::transports() const {
  std::lock_guard lock(mutex_);
  return transports_;
}

// Others look at them while a change takes all_ apart: they see those of before, then those of
// after.
void listeners::tell_transports() {
  std::vector<net::transport_ptr> now;
  for (const auto& e : all_) now.push_back(e->transport);
  if (cluster_) now.push_back(cluster_);
  std::lock_guard lock(mutex_);
  transports_.swap(now);
}

std::shared_ptr<const net::client_trust> listeners::trust_of(std::string_view listener) const {
  const std::lock_guard lock(mutex_);
  if (const auto it = successors_.find(listener); it != successors_.end()) listener = it->second;
  for (const auto& t : transports_)
    if (t != cluster_ && t->tls() && t->name() == listener) {
      const net::tls_material_ptr material = t->tls()->now();
      return {material, &material->clients};
    }
  return nullptr;
}

void listeners::check_client_certificates() const {
  const auto has_ca = [this](const net::transport_ptr& t) {
    return t != cluster_ && t->tls() && !t->tls()->options().ca.empty();
  };
  if (std::ranges::any_of(transports(), has_ca))
    for (const auto& r : node_.registries) caf::anon_send(r, check_bans{});
}

std::string listeners::tls_key(const net::transport_ptr& t) const {
  return t == cluster_ ? "cluster.tls" : absl::StrCat("listeners.", t->name(), ".tls");
}

listeners::certificates_report listeners::reload_certificates() {
  certificates_report report;
  const auto all = transports();
  for (size_t i = 0; i < all.size(); ++i) {
    if (!all[i]->tls()) continue;
    const bool of_cluster = all[i] == cluster_;
    std::vector<net::tls_fault> wrong;
    if (net::reload_certificates(*all[i], wrong)) report.reloaded.push_back(tls_key(all[i]));
    for (const auto& f : wrong)
      report.wrong.push_back(of_cluster ? absl::StrCat("cluster.tls.", net::to_line(f))
                                        : absl::StrCat("listeners.", i, ".tls.", net::to_line(f)));
  }
  check_client_certificates();
  return report;
}

std::vector<metrics::listener_numbers> listeners::numbers() const {
  std::vector<metrics::listener_numbers> out;
  for (const auto& t : transports()) {
    auto& c = t->count();
    metrics::listener_numbers n;
    n.name = t->name();
    n.transport = net::to_string(t->options().kind);
    n.open = c.open.load(std::memory_order_relaxed);
    n.accepted = c.accepted.load(std::memory_order_relaxed);
    n.proxy_refused = c.proxy_refused.load(std::memory_order_relaxed);
    for (size_t i = 0; i < net::tls_failures; ++i)
      n.tls_failed.emplace_back(net::to_string(static_cast<net::tls_failure>(i)), c.tls_failed[i]);
    for (size_t i = 0; i < net::websocket_refusals; ++i)
      n.websocket_refused.emplace_back(net::to_string(static_cast<net::websocket_refusal>(i)),
                                       c.websocket_refused[i]);
    if (t->tls()) n.certificate_expires_s = t->tls()->now()->expires_s;
    out.push_back(std::move(n));
  }
  return out;
}

std::vector<std::string> listeners::addresses() const {
  std::vector<std::string> out;
  for (const auto& e : all_) out.push_back(e->address);
  return out;
}

}  // namespace dunlin
