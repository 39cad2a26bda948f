// When the store's messages came, by their numbers. Pure, a part of the ledger.
//
// It keeps fewer entries for older messages, so an age is too high by at most a sixteenth. Messages
// from before the first entry count as having come then.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/bytes.hpp"

namespace dunlin::store {

class arrival_times {
 public:
  // The messages from `next_number` on come after this time.
  void note(uint64_t next_number, int64_t wall_ms);
  int64_t of(uint64_t number) const;

  void write(std::string& to) const;
  void read(byte_reader in);

 private:
  struct entry {
    uint64_t number = 0;
    int64_t wall_ms = 0;
  };
  std::vector<entry> all_;
};

}  // namespace dunlin::store
