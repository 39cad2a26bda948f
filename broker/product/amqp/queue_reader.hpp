// Reads a queue for one basic.consume, and settles what the client has dealt with.
//
// Used by backend_connection.cpp, on the connection's reactor. The queue answers on a thread of its
// own.
//
//   auto c = std::make_shared<consumer>(reactor, sources, "sensors", "", owner);
//   c->fetch();          // again whenever the client has room
//   c->end();            // what still comes is given back
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "broker/product/amqp/codec.hpp"
#include "broker/product/amqp/sources.hpp"
#include "runtime/reactor.hpp"

namespace dunlin::amqp {

// How long one call for messages may stay with the queue. A node that stops waits for it.
constexpr std::chrono::seconds poll_time{5};
// The queue delivers a message again after this time, unless its lease is renewed (leases.hpp).
constexpr std::chrono::milliseconds invisible_time = std::chrono::minutes(10);

// The client has it, and has not dealt with it yet.
struct delivered {
  source_ptr from;
  rules::queue_message message;  // without its body
};
using settler = void (*)(delivered);

class consumer : public std::enable_shared_from_this<consumer> {
 public:
  class owner {
   public:
    virtual size_t room() const = 0;  // how many more messages the client takes
    virtual void deliver(consumer& c, const source_ptr& from, rules::queue_message m) = 0;
    virtual void fail(consumer& c, fault why) = 0;
    virtual settler how_to_return() const = 0;  // a message that the client leaves behind

   protected:
    ~owner() = default;
  };

  // `o` is used until end().
  consumer(net::reactor& r, const sources& all, std::string name, std::string group, owner& o)
      : reactor_(r), sources_(all), name_(std::move(name)), group_(std::move(group)), owner_(&o) {}

  void fetch();
  void end();

 private:
  void receive(const source_ptr& from, size_t most);
  void on_received(const source_ptr& from, rules::received r);

  net::reactor& reactor_;
  const sources& sources_;
  const std::string name_, group_;
  owner* owner_;
  settler return_late_ = nullptr;  // for messages that come after end()
  size_t calls_ = 1, running_ = 0;
  std::function<void()> end_wait_;  // of the last call; it also keeps the source in use
  bool told_ = false;               // that the queue fails
  net::member_timer<&consumer::fetch> retry_{*this};
};

// Acknowledges messages to the queue.
void accept(std::vector<delivered> all);
// The client does not want it now: it comes again later each time, as from RocketMQ.
void reject(delivered d);
// The client has gone: the message comes again at once. Only the second function counts this
// delivery toward the dead letter queue, except that RocketMQ's proxy counts every one.
void give_back(delivered d);
void give_back_as_failed(delivered d);
// Count another call among the unsettled ones. end_settling() logs a failure.
void begin_settling();
void end_settling(const char* what, const rules::queue_result& r);
// How many of these calls the queues have not answered.
size_t unsettled();
// How many calls for messages the queues have not answered.
size_t receiving();

}  // namespace dunlin::amqp
