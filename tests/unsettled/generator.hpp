// Generates an unsettled history: clients pipeline any packets, change subscriptions under traffic,
// mix QoS, retained messages, groups, clean and persistent sessions, and acknowledge out of order.
// The simulation and the test with real processes differ only in their `deployment`.
//
//   const history::events all = unsettled::generate(nodes, seed);
//   history::check(all, history::mode::unsettled).passed();
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "tests/history/history.hpp"

namespace dunlin::unsettled {

class transport {
 public:
  virtual ~transport() = default;
  virtual void send(std::string_view bytes) = 0;
  // Sends no more. The broker still reads everything.
  virtual void hang_up() = 0;
  // Appends what has arrived. False: the broker has closed the connection.
  virtual bool receive(std::string& into) = 0;
};

class deployment {
 public:
  virtual ~deployment() = default;
  virtual size_t nodes() const = 0;
  virtual std::unique_ptr<transport> connect(size_t node) = 0;
  virtual void wait(uint64_t ms) = 0;
  virtual uint64_t now_ms() const = 0;
};

// Client IDs and topics contain the seed, so histories can follow each other on the same nodes. At
// the end it waits for the messages that are due, until nothing has happened for `timeout_ms`.
history::events generate(deployment& d, uint64_t seed, uint64_t timeout_ms);

}  // namespace dunlin::unsettled
