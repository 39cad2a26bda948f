// Reads the configuration again while the node runs: the same file, environment and --set in the
// same order, checked as a whole before anything changes.
//
// Used by serve.cpp on its main thread.
//   reloader r(loaded);
//   reload_outcome o = r.run([&](const config& wanted, const changes& c) { ...; return faults; });
#pragma once

#include <functional>

#include "broker/config/change.hpp"
#include "broker/config/config.hpp"

namespace dunlin::operate {

class reloader {
 public:
  explicit reloader(const loaded_config& started) : started_(started), now_(started) {}

  // Puts the wanted configuration in force. When that is not possible, it changes nothing and
  // returns the faults, one line each.
  using apply = std::function<std::vector<std::string>(const config& wanted, const changes&)>;
  reload_outcome run(const apply& put_in_force);

  const loaded_config& now() const { return now_; }

 private:
  loaded_config started_;  // keys that need a restart still have these values
  loaded_config now_;
};

}  // namespace dunlin::operate
