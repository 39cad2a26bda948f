// Reads the broker's embedded queue over HTTP, as a backend would, and notes which of this run's
// messages were in it.
//
// Used by rule_check.hpp: a thread of its own reads while the clients publish. Bodies may be single
// messages or envelopes (proto/envelope.proto). The reader acknowledges what it has read, and asks
// again when the broker does not answer.
#pragma once

#include <atomic>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "load/options.hpp"
#include "load/rule_log.hpp"

namespace dunlin::load {

class queue_reader {
 public:
  queue_reader(const options& o, rule_log& log);
  ~queue_reader() { stop(); }

  std::string start();  // returns what is wrong if the API is unreachable or refuses the key
  void stop();

  // After stop().
  const std::string& error() const { return error_; }  // of the last request; empty: it went well

  // One answer of the queue: notes its messages and gives their receipts. Nothing, and error(),
  // when it cannot be read.
  std::vector<std::string> take(std::string_view json);

 private:
  void run();
  bool read_once();
  // The answer's body; nothing, and error(), when the broker did not answer with 200.
  std::optional<std::string> ask(const std::string& method, const std::string& path,
                                 const std::string& json = {});

  const options& options_;
  rule_log& log_;
  std::string path_;
  std::thread thread_;
  std::atomic<bool> stop_{false};
  std::string error_;
};

}  // namespace dunlin::load
