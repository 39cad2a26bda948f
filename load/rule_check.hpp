// Verifies that an outbound rule delivers every acknowledged message. Worker 0 is the backend of
// all workers: it reads the embedded queue (--verify-embedded) or receives the webhook
// (--verify-webhook). Without either option, every call does nothing.
//
// Used by the scenarios rules and fleet.
//   rule_check check(o, e);  check.start();  e.publish(...);  finish(o, e, r);  check.complete(r);
#pragma once

#include <memory>
#include <string>

#include "load/http_listener.hpp"
#include "load/queue_reader.hpp"
#include "load/report.hpp"
#include "load/rule_log.hpp"

namespace dunlin::load {

class rule_check {
 public:
  rule_check(const options& o, engine& e) : options_(o), engine_(e) {}

  std::string start();  // returns what is wrong
  // After the engine is closed: waits for the last messages, and fills r.queue.
  void complete(outcome& r);

 private:
  drain_end await(uint64_t messages) const;

  const options& options_;
  engine& engine_;
  std::unique_ptr<rule_log> log_;
  std::unique_ptr<queue_reader> reader_;
  http_listener webhook_;
};

}  // namespace dunlin::load
