// The gate of an outbound rule. It exists while the spool is full, or while a rule with
// `acknowledge: delivered` and `when_blocked: wait` is late, and then until nobody waits.
//
// The rule's actor calls it (rules/rule_load.hpp).
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "broker/routing/admission/gate_listing.hpp"
#include "broker/routing/node_context.hpp"
#include "rules/rule_load.hpp"
#include "runtime/rule_refusals.hpp"

namespace dunlin {

class rule_gate final : public rules::load_observer {
 public:
  explicit rule_gate(routing_context& n) : node_(n) {}

  bool observe(const proto::Rule& rule, const rules::rule_load& load) override;
  uint64_t take_refused() override { return std::exchange(refused_, 0); }

 private:
  // The messages in a stage of the rule, which they should pass within some time.
  class stage {
   public:
    // `passed`: messages so far. True: those that were there `within_ms` ago are not all through.
    bool update(uint64_t now_ms, uint64_t messages, uint64_t passed, uint64_t within_ms);

   private:
    uint64_t marked_ = 0, marked_ms_ = 0;  // so many had entered it at that time
  };

  void show_blocked(const proto::Rule& rule, bool is_blocked);
  uint64_t confirmation_ms() const;
  bool is_overdue(const proto::Rule& rule, const rules::rule_load& load);
  core::queue_gate::sample measure(const proto::Rule& rule, const rules::rule_load& load);

  routing_context& node_;
  std::optional<gate_listing> gate_;
  uint64_t changes_ = 0;  // as in rule_load, when the gate got its filters
  uint64_t refused_ = 0;
  std::optional<metrics::refusal_reporter> refusals_;  // while the spool is full
  rules::rule_load reported_;
  stage sending_, confirming_;
  // Messages that were finished in about the last eighth of a second, and in confirmation_ms().
  double recent_ = 0, confirmed_ = 0;
};

}  // namespace dunlin
