// One thread with one epoll loop and its share of the clients: connects, subscribes, publishes,
// receives, acknowledges.
//
// Used by engine.hpp, which moves the phase in run_state; a worker follows. What a client received
// is checked as it comes (inbox.hpp); after run() has returned the coordinator reads clients and
// results.
//   worker.cpp: loop and connections    worker_receive.cpp: packets    worker_publish.cpp: when to
//   send what
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "load/client.hpp"
#include "load/driven.hpp"
#include "load/failover.hpp"
#include "load/fleet.hpp"
#include "load/fleet_schedule.hpp"
#include "load/histogram.hpp"
#include "load/nodes.hpp"
#include "load/options.hpp"
#include "load/run_state.hpp"

namespace dunlin::load {

// Counted by one worker; read after it has ended.
struct worker_results {
  std::vector<node_view> nodes;     // by target
  std::vector<histogram> delivery;  // by path: sent (or due) to received, ns, in the measured time
  histogram acknowledge;            // sent (or due) to acknowledged
  histogram lateness;      // due to sent: how late this program itself, or a full window, was
  histogram connect;       // from opening the socket to the CONNACK
  uint64_t foreign = 0;    // messages that are not of this run
  uint64_t misrouted = 0;  // messages at a receiver that they were not for
  uint64_t wrong_size = 0;
  uint64_t malformed = 0;
  uint64_t dup_flags = 0;
  std::string first_error;
  failover_log failover;
  fleet_figures fleet;
  histogram command;    // like `delivery`, which in a fleet has only the reports
  histogram reconnect;  // from the end of a planned absence to the CONNACK
  std::string tls;      // what the first handshake negotiated
};

class worker {
 public:
  worker(const options& o, run_state& state, uint32_t index);
  ~worker();
  worker(const worker&) = delete;
  worker& operator=(const worker&) = delete;

  void add(std::unique_ptr<client> c);  // before run()
  void run();                           // the thread's body; returns after phase::close
  // For another thread in the scenario `driven`: waits for the worker, and returns its counts.
  std::string instruct(const instruction& what);

  worker_counters counters;
  worker_results results;
  const std::vector<std::unique_ptr<client>>& clients() const { return clients_; }
  // Messages of a publisher that were due in the schedule and could not be sent until the end.
  uint64_t unsent(const publisher& p) const;

 private:
  // worker.cpp
  void enter(phase p);
  void open_more();
  void open(client& c);
  void go_on_opening(client& c);
  void say_connect(client& c);
  long receive(client& c, char* into, size_t max);
  long transmit(client& c, const char* from, size_t size);
  void poll(uint64_t timeout_ns);
  void writable(client& c);
  void flush(client& c);
  void want_write(client& c, bool on);
  void lose(client& c, std::string_view why);
  void release_socket(client& c);
  void move_clients();
  void keep_alive();
  void close_all();
  bool await_close(client& c, uint64_t deadline);
  void publish_counters();

  // worker_receive.cpp
  void readable(client& c);
  void read_once(client& c);
  void packet(client& c, uint8_t first, std::string_view body);
  void message(client& c, uint8_t flags, std::string_view body);
  void time_delivery(const client& c, const stamp& s);
  void acknowledged(client& c, std::string_view body);
  void answer(client& c, mqtt::packet_type with, std::string_view body);
  void handshake_done(client& c, std::string_view body);
  void go_on(client& c, bool session_present);
  void subscribed(client& c, std::string_view body);
  void subscribe_more(client& c);

  // worker_failover.cpp
  uint64_t connect_timeout_ns() const;
  void drop_silent();
  void plan_return(client& c);
  void choose_other_target(client& c);
  void log_return(client& c, bool session_present);
  void log_will(const stamp& will);
  void log_end(const client& c);

  // worker_fleet.cpp
  void prepare_devices();
  client* own_device(uint32_t number) const;
  uint64_t next_disconnect() const;
  void disconnect_due();
  bool go_offline(client& c, uint64_t due_at);
  void count_accepted(const client& c, uint64_t sequence);
  void count_offline_command(const publisher& backend, uint64_t sent_at);
  void count_return(client& c, bool session_present);
  void count_outage(client& c);
  bool settled() const;
  void ping_in_turn();

  // worker_impatient.cpp
  void check_unanswered();
  const char* overdue(const client& c) const;
  void retransmit(client& c);

  // worker_driven.cpp
  void drive();
  void follow(const instruction& what);
  void add_reports(client& c, uint64_t count);
  void count_stream(const client& c, const stamp& s);
  std::string driven_counts() const;

  // worker_publish.cpp
  struct rate_group {  // publishers that share a rate, in the order of their moments
    std::vector<client*> members;
    uint64_t slot = 0;  // the next message due, over the members in turn
  };
  void prepare_publishers();
  uint64_t publish_due();  // sends what is due; ns until the next
  uint64_t open_loop(rate_group& g);
  void top_up();
  void pump(client& c);
  void pump_due(client& c, uint64_t room);
  uint64_t allowance() const;
  void emit(client& c, uint64_t time_ns);
  void append(client& c, uint64_t sequence, uint64_t time_ns);
  void append_duplicate(client& c, uint64_t sequence);
  void send_again(client& c);
  uint64_t due(const publisher& p, uint64_t sequence) const;
  bool flooding(const client& c) const;

  const options& options_;
  run_state& state_;
  const uint32_t index_;
  phase phase_ = phase::connect;
  int epoll_ = -1;
  websocket_client::random_source random_{std::random_device{}()};
  uint64_t now_ = 0;
  std::vector<std::unique_ptr<client>> clients_;
  std::vector<client*> publishers_;
  std::array<rate_group, 2> rate_groups_;  // the second has the backends of a fleet
  std::vector<client*> devices_;           // by number
  std::vector<client*> shuffled_devices_;
  disconnect_schedule disconnects_;
  driven_state driven_;
  std::string last_error_;  // of a connection
  uint64_t next_device_ = 0, pings_ = 0;
  uint64_t next_other_target_ = random_();
  std::multimap<uint64_t, client*> movers_;  // clients without a connection, by when to connect
  size_t next_open_ = 0;
  size_t attempts_ = 0;      // to connect, including repeated ones
  size_t done_opening_ = 0;  // ready or failed
  size_t turn_ = 0;          // closed loop: the publisher whose turn it is
  uint64_t next_top_up_ = 0;
  uint64_t arrived_ = 0;  // messages of the read at hand
  uint64_t next_ping_ = 0;
  uint64_t next_silence_check_ = 0, next_unanswered_check_ = 0;
  uint64_t timeouts_ = 0, retransmissions_ = 0;  // of connected devices
  static constexpr size_t read_bytes = 256 << 10;
  std::string read_buffer_;
  uint64_t in_flight_ = 0;  // unacknowledged, of publishers still connected
  uint64_t acknowledged_ = 0;
  uint64_t ready_ = 0, failed_ = 0, granted_ = 0, denied_ = 0;
};

}  // namespace dunlin::load
