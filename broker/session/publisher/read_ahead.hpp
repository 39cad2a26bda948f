// How far the node reads a publisher whose messages wait for their receivers. A part of `client`.
//
// Normally it stops at limits.batches_outstanding_max. A wait for a long queue, the database, the
// disk or a rule can last for seconds. The node then reads ahead, so that acknowledgements and
// PINGREQs pass.
#pragma once

#include <cstddef>
#include <cstdint>

#include "broker/session/base.hpp"

namespace dunlin {

class read_ahead {
 public:
  // Whether the batches that wait for their responses allow another read.
  bool allows_read(session_base& s) const;
  // A read has brought messages.
  void count(size_t bytes);
  void end_if_answered(session_base& s);

  void note_long_wait() { wait_is_long_ = true; }
  bool wait_is_long() const { return wait_is_long_; }

 private:
  uint16_t units_ : 15 = 0;  // since limits.batches_outstanding_max
  uint16_t wait_is_long_ : 1 = false;
};

}  // namespace dunlin
