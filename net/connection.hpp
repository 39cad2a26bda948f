// A network connection with a client, or with another node: bytes that come go to a consumer, bytes
// to send wait in a buffer that the reactor flushes once a turn.
//
// A connection belongs to one reactor, and only that reactor's thread may use it; any thread may
// hold a connection_ptr. Its consumer is first the handshake (broker/session/connect/handshake.cpp)
// and then the session:
//
//   c->set_consumer(&session);  c->start_reading();
//   c->out() += packet;  c->changed();
//   c->close();
#pragma once

#include <caf/intrusive_ptr.hpp>

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "net/byte_stream.hpp"
#include "net/output_buffer.hpp"
#include "runtime/reactor.hpp"

namespace dunlin::net {

class consumer {
 public:
  // Takes whole packets from the front of `bytes` and returns how many bytes they were; the rest
  // comes again with more.
  virtual size_t consume(std::string_view bytes) = 0;
  // The peer closed or the socket failed; the connection is closed. Not called after
  // connection::close().
  virtual void on_closed() = 0;
  // Unsent output has fallen to low_mark (see notify_when_drained) or below.
  virtual void on_drained() = 0;
  // There is output that the peer does not take now.
  virtual void on_blocked() {}
  // Another progress_bytes of an awaited packet have arrived.
  static constexpr size_t progress_bytes = 4096;
  virtual void on_progress() {}
  // True: on_closed() is also called while reading is paused, if the peer has left no input.
  virtual bool ends_while_paused() const { return false; }

 protected:
  ~consumer() = default;
};

// Who is at the other end: the connections of clients and those of other nodes count apart.
enum class peer_kind : uint8_t { client, node };

class connection : public connection_base, public pollable {
 public:
  // The number of a listener's open connections.
  using open_gauge = std::shared_ptr<std::atomic<uint64_t>>;

  // Takes the socket `fd`. `layers` is what carries MQTT over that socket (TLS, WebSocket); null
  // where MQTT goes over the socket itself.
  connection(net::reactor& r, int fd, std::string peer, std::unique_ptr<byte_stream> layers = {},
             open_gauge open = {}, peer_kind kind = peer_kind::client);

  const int64_t opened_ms;  // since the epoch

  uint64_t id() const { return id_; }  // unique in this process
  // May be called on any thread until the consumer is a session, which may take the connection to
  // its own reactor.
  net::reactor& reactor() { return *reactor_; }
  const std::string& peer() const { return peer_; }  // "192.0.2.1:4711"
  void set_peer(std::string peer) { peer_ = std::move(peer); }
  bool closed() const { return closed_; }
  // The peer sends nothing more than it has sent by now. Any thread.
  bool has_hung_up() const { return input_.hang_up.load(std::memory_order_relaxed); }
  // It has done so within a second of connecting, and so without waiting for a response.
  bool has_hung_up_at_once() const { return input_.early_hang_up.load(std::memory_order_relaxed); }
  // The peer has hung up after detach(), or before, and has left no input to consume. Any thread.
  bool is_abandoned() const { return input_.abandoned.load(std::memory_order_relaxed); }

  const tls_details& tls() const;

  // From now on `c` gets the bytes, those that the former consumer did not take first.
  void set_consumer(consumer* c) { consumer_ = c; }
  bool serves(const consumer* c) const { return consumer_ == c; }
  // Removes the consumer and pauses reading. Input waits for the next consumer.
  void detach();
  void start_reading();
  void pause_reading() { input_.paused = true; }
  // For consume(): what it does not take is the beginning of a packet of this size, and it is not
  // called again before the packet is whole.
  void await_packet(size_t bytes) { input_.awaited = bytes; }
  // Reads what the socket has now, for a timer that would end a silent connection. True when the
  // socket may have still more.
  bool read_waiting();

  // Adds one to `open` until the connection closes; `open` must outlive it.
  void count_in(std::atomic<int64_t>& open) {
    counted_in_ = &open;
    open.fetch_add(1, std::memory_order_relaxed);
  }

  // Append to out(), then call changed().
  std::string& out() { return output_.bytes(reactor_->buffers()); }
  void changed() {
    if (flush_queued_ || output_.blocked() || closed_) return;
    flush_queued_ = true;
    reactor_->flush_later(*this);
  }
  size_t unsent() const { return output_.unsent(); }
  // Asks for one on_drained() when unsent() has come down to `low_mark`.
  void notify_when_drained(size_t low_mark) { output_.notify_when_drained(low_mark); }
  uint64_t bytes_out() const { return output_.total_sent(); }
  bool blocked() const { return output_.blocked(); }  // the peer does not take all output
  // Changes whenever the peer takes some of its output, also while the kernel has the rest.
  uint64_t progress() const;

  // The position of the next byte that is appended.
  uint64_t output_end() const { return bytes_out() + unsent(); }
  // The output from this position on waits for the next call. The reactor must not have tried to
  // send it yet. output_buffer::no_hold releases everything.
  void hold_output_from(uint64_t position) {
    output_.hold_from(position);
    if (output_.sendable() > 0) changed();
  }
  void discard_held_output() { output_.discard_held(); }

  // Takes the connection to another reactor: leave() on the thread of the present one, but not in a
  // call to the consumer, then arrive() on the thread of the other one. Between the two nothing is
  // read or sent.
  void leave();
  void arrive(net::reactor& r);

  // Sends what the peer takes at once, then closes. The consumer is not called any more.
  // `lingering`: the peer may still be writing, and can read why (lingering_socket.hpp).
  enum class ending : uint8_t { at_once, lingering };
  void close(ending how = ending::at_once);

  // The reactor calls these.
  void on_events(uint32_t events) final;
  void read_now() final;
  void flush_now() final;

 protected:
  ~connection() override;
  bool moving() const { return moving_; }  // between leave() and arrive()

 private:
  struct input {
    std::string partial;               // what the consumer did not take
    size_t awaited = 0;                // bytes of `partial` before the consumer is called again
    bool readable = false;             // the socket may have more
    std::atomic<bool> hang_up{false};  // the peer sends nothing more than what the socket has
    bool ended = false;                // ... and that has been read
    std::atomic<bool> abandoned{false}, early_hang_up{false};
    bool paused = true;
    bool reading = false;  // read_now() runs
    bool queued = false;   // the reactor will call read_now()
  };

  void read_later();
  bool read_socket_once();
  void check_abandoned();
  void consume(std::string_view bytes);
  long write(const char* from, size_t size);
  void lost();
  void release(ending how);
  metrics::relaxed_counter& count(metrics::relaxed_counter metrics::counters::*of_clients,
                                  metrics::relaxed_counter metrics::counters::*of_nodes) {
    return reactor_->count().*(kind_ == peer_kind::client ? of_clients : of_nodes);
  }

  net::reactor* reactor_;
  const uint64_t id_;
  consumer* consumer_ = nullptr;
  std::atomic<int64_t>* counted_in_ = nullptr;
  std::string peer_;
  const open_gauge open_;  // keeps alive what the layers refer to
  std::unique_ptr<byte_stream> layers_;
  input input_;
  output_buffer output_;
  int fd_;
  const peer_kind kind_;
  bool flush_queued_ = false, closed_ = false, moving_ = false;
};

using connection_ptr = caf::intrusive_ptr<connection>;

// Takes the connection from its reactor to another one, and calls `arrived` on that one's thread.
void move_connection(connection_ptr c, reactor& to, std::function<void(connection_ptr)> arrived);

}  // namespace dunlin::net
