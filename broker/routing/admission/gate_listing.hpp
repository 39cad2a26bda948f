// A crowded receiver's side of its gate, which exists as long as this object. The receiver reports
// at least in every tick of the timer wheel.
//
//   gate_listing gate(node.admission, {.name = "backend"}, first_sample);
//   gate.set_interests({.filters = {{"up/#"}}});
//   gate.report(sample);
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "broker/core/gate_life.hpp"
#include "broker/routing/admission/admission_port.hpp"
#include "broker/routing/admission/gate_status.hpp"
#include "broker/routing/receiver_status.hpp"

namespace dunlin {

class gate_listing {
 public:
  struct receiver {
    std::string name;
    bool is_rule = false;
    const receiver_status* session = nullptr;  // by which shards name it; other nodes list it too
  };
  gate_listing(admission_port& port, receiver r, const core::queue_gate::sample& first);
  gate_listing(const gate_listing&) = delete;
  gate_listing& operator=(const gate_listing&) = delete;
  ~gate_listing();

  void set_interests(gate_interests i) const;
  void report(const core::queue_gate::sample& s) const;
  // As in core::queue_gate. Does nothing if the rule is at a gate already.
  void hold(const std::shared_ptr<core::held_rule>& rule) const;
  // For messages that are in the queue already. `paid` ends when the gate has granted them.
  void charge(uint64_t source, const core::amount& cost, completion_guard paid) const;

  gate_status& status() const { return *status_; }
  core::gate_life::publishers publishers() const {
    return {.wait = status_->has_waiters, .are_slowed = status_->is_slowing};
  }

 private:
  admission_port& port_;
  const gate_ptr status_;
};

}  // namespace dunlin
