#include "net/connection.hpp"

#include <linux/sockios.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <cassert>
#include <cstring>
#include <utility>

#include "base/wall_clock.hpp"
#include "net/lingering_socket.hpp"
#include "net/socket_stream.hpp"

namespace dunlin::net {
namespace {

std::atomic<uint64_t> next_id{1};

metrics::relaxed_counter& open_connections(reactor& r, peer_kind kind) {
  return kind == peer_kind::client ? r.count().connections : r.count().peer_connections;
}

// A node whose heartbeats waited behind its clients would be declared dead.
polling polling_of(peer_kind kind) {
  return kind == peer_kind::node ? polling::every_turn : polling::in_rotation;
}

}  // namespace

connection::connection(net::reactor& r, int fd, std::string peer,
                       std::unique_ptr<byte_stream> layers, open_gauge open, peer_kind kind)
    : opened_ms(wall_clock_ms()),
      reactor_(&r),
      id_(next_id.fetch_add(1, std::memory_order_relaxed)),
      peer_(std::move(peer)),
      open_(std::move(open)),
      layers_(std::move(layers)),
      fd_(fd),
      kind_(kind) {
  open_connections(*reactor_, kind_).add();
  if (kind_ == peer_kind::client) reactor_->count().connections_total.add();
  if (open_) open_->fetch_add(1, std::memory_order_relaxed);
  reactor_->sockets().watch(fd_, *this, polling_of(kind_));
}

connection::~connection() {
  // Nobody took it: the session that it was on its way to has ended.
  if (!closed_ && net::reactor::current() == reactor_) release(ending::at_once);
  if (!layers_ && fd_ >= 0) ::close(fd_);
}

const tls_details& connection::tls() const {
  static const tls_details none;
  return layers_ ? *layers_ : none;
}

void connection::leave() {
  assert(net::reactor::current() == reactor_ && !input_.reading);
  moving_ = true;
  reactor_->sockets().unwatch(fd_, *this, polling_of(kind_));
  reactor_->forget(*this);
}

void connection::arrive(net::reactor& r) {
  assert(net::reactor::current() == &r);
  moving_ = false;
  reactor_ = &r;
  reactor_->sockets().watch(fd_, *this, polling_of(kind_));  // reports what has come meanwhile
  if (flush_queued_) reactor_->flush_later(*this);
  if (input_.queued) reactor_->read_later(*this);
}

void connection::on_events(uint32_t events) {
  connection_ptr alive(this);
  constexpr uint32_t hang_up = EPOLLRDHUP | EPOLLHUP | EPOLLERR;
  if (events & hang_up && !has_hung_up()) {
    input_.early_hang_up.store(wall_clock_ms() < opened_ms + 1000, std::memory_order_relaxed);
    input_.hang_up.store(true, std::memory_order_relaxed);
  }
  if (layers_) {
    // An event of one direction may be what the other waits for: a TLS handshake writes while it
    // reads.
    events |= EPOLLIN | EPOLLOUT;
    layers_->flush();  // the next read tells when it has failed
  }
  if (events & EPOLLOUT && output_.blocked()) {
    output_.unblock();
    flush_now();
  }
  if (closed_ || !(events & (EPOLLIN | hang_up))) return;
  input_.readable = true;
  read_now();
}

void move_connection(connection_ptr c, reactor& to, std::function<void(connection_ptr)> arrived) {
  reactor& from = c->reactor();
  // Moved, not copied: the last reference must end on the reactor that the connection is on.
  from.post([c = std::move(c), &to, arrived = std::move(arrived)]() mutable {
    c->leave();
    to.post([c = std::move(c), &to, arrived = std::move(arrived)]() mutable {
      c->arrive(to);
      arrived(std::move(c));
    });
  });
}

// -- input --------------------------------------------------------------------

void connection::start_reading() {
  assert(net::reactor::current() == reactor_);
  input_.paused = false;
  if (!input_.reading && (input_.readable || !input_.partial.empty())) read_later();
}

void connection::detach() {
  input_.paused = true;
  consumer_ = nullptr;
  check_abandoned();
}

// Only a read can tell whether input precedes the hang-up, because TLS and WebSocket send a closing
// message of their own. What it reads stays in `partial`.
void connection::check_abandoned() {
  if (!has_hung_up() || closed_ || input_.reading || !input_.partial.empty()) return;
  if (consumer_ && !consumer_->ends_while_paused()) return;
  consumer* const paused = std::exchange(consumer_, nullptr);
  const bool is_open = read_socket_once();
  consumer_ = paused;
  if (is_open) return;
  input_.abandoned.store(true, std::memory_order_relaxed);
  if (consumer_) lost();
}

void connection::read_later() {
  if (closed_ || input_.queued) return;
  input_.queued = true;
  reactor_->read_later(*this);
}

void connection::read_now() {
  input_.queued = false;
  if (input_.paused) return check_abandoned();
  if (closed_ || input_.reading) return;
  input_.reading = true;
  // A consumer that paused may take more now.
  if (!input_.partial.empty() && input_.partial.size() >= input_.awaited)
    consume(std::exchange(input_.partial, {}));
  const bool failed = !closed_ && !input_.paused && input_.readable && !read_socket_once();
  input_.reading = false;
  if (failed) return lost();
  if (input_.paused) return check_abandoned();
  if (input_.readable) read_later();
}

bool connection::read_waiting() {
  connection_ptr alive(this);
  input_.readable = true;  // the reactor may not have told it yet
  read_now();
  return !closed_ && input_.readable;
}

// False when the connection has ended.
bool connection::read_socket_once() {
  char* const buffer = reactor_->buffers().input();
  std::string& partial = input_.partial;
  // A short beginning of a packet is put in front of what comes; a long one collects on its own.
  const bool in_front = partial.size() <= buffer_pool::input_bytes / 2;
  const size_t offset = in_front ? partial.size() : 0;
  const size_t room = buffer_pool::input_bytes - offset;
  const long n =
      layers_ ? layers_->read_some(buffer + offset, room) : read_socket(fd_, buffer + offset, room);
  if (n == byte_stream::would_block) {
    input_.readable = false;
    return true;
  }
  if (n <= 0) {
    input_.ended = n == 0;
    return false;
  }
  const auto got = static_cast<size_t>(n);
  count(&metrics::counters::bytes_received, &metrics::counters::peer_bytes_received).add(got);
  // The reactor reports new input once, so the connection remembers whether some is left. After a
  // hang-up it reads on until the socket tells the end.
  const bool emptied = layers_ ? layers_->emptied() : got < room;
  const bool hang_up = has_hung_up();
  input_.readable = !emptied || hang_up;
  input_.ended = emptied && hang_up;
  if (partial.size() + got < input_.awaited) {
    if (consumer_ && partial.size() % consumer::progress_bytes + got >= consumer::progress_bytes)
      consumer_->on_progress();
    partial.append(buffer + offset, got);
  } else if (in_front) {
    std::memcpy(buffer, partial.data(), offset);
    partial.clear();
    consume({buffer, offset + got});
  } else {
    partial.append(buffer, got);
    consume(std::exchange(partial, {}));
  }
  return true;
}

void connection::consume(std::string_view bytes) {
  while (!bytes.empty() && consumer_ && !closed_) {
    consumer* before = consumer_;
    input_.awaited = 0;
    bytes.remove_prefix(before->consume(bytes));
    if (consumer_ == before || input_.paused) break;
  }
  if (closed_) return;
  if (bytes.empty())
    input_.partial.shrink_to_fit();
  else
    input_.partial.assign(bytes);
}

// -- output -------------------------------------------------------------------

long connection::write(const char* from, size_t size) {
  const long n = layers_ ? layers_->write_some(from, size) : write_socket(fd_, from, size);
  if (n > 0)
    count(&metrics::counters::bytes_sent, &metrics::counters::peer_bytes_sent)
        .add(static_cast<uint64_t>(n));
  return n;
}

void connection::flush_now() {
  flush_queued_ = false;
  if (closed_ || output_.blocked()) return;
  const bool ok = output_.send(reactor_->buffers(),
                               [this](const char* from, size_t size) { return write(from, size); });
  if (!ok) return lost();
  if (output_.blocked() && consumer_) consumer_->on_blocked();
  if (output_.drained() && consumer_) consumer_->on_drained();
}

uint64_t connection::progress() const {
  int in_kernel = 0;
  if (::ioctl(fd_, SIOCOUTQ, &in_kernel) != 0) in_kernel = 0;
  return output_.total_sent() - static_cast<uint64_t>(in_kernel);
}

// -- the end ------------------------------------------------------------------

void connection::lost() {
  if (closed_) return;
  release(ending::at_once);
  if (auto* c = std::exchange(consumer_, nullptr)) c->on_closed();
}

void connection::close(ending how) {
  if (closed_) return;
  consumer_ = nullptr;
  if (!output_.blocked() && output_.sendable() > 0) write(output_.next(), output_.sendable());
  release(how);
}

void connection::release(ending how) {
  closed_ = true;
  reactor_->sockets().unwatch(fd_, *this, polling_of(kind_));
  if (layers_) fd_ = layers_->end();
  layers_.reset();
  if (fd_ >= 0) {
    if (input_.ended)
      ::close(fd_);
    else if (how == ending::lingering)
      linger(*reactor_, fd_);
    else
      close_socket(fd_);
    fd_ = -1;
  }
  output_.clear();
  input_.partial = {};
  open_connections(*reactor_, kind_).sub();
  if (counted_in_) counted_in_->fetch_sub(1, std::memory_order_relaxed);
  if (open_) open_->fetch_sub(1, std::memory_order_relaxed);
}

}  // namespace dunlin::net
