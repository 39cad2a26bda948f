#include "broker/routing/condition_check.hpp"

#include "base/log.hpp"
#include "base/recent_troubles.hpp"
#include "rules/condition.hpp"
#include "rules/filtered_counts.hpp"

namespace dunlin {

// Not inline, so that it adds nothing to the code for a rule without a condition.
[[gnu::noinline]] bool condition_check::passes(const rule_target& r, const mqtt::message_ptr& msg,
                                               const core::publisher& from) {
  using rules::filter_reason;
  if (parsed_message_.get() != msg.get()) {
    payload_.read(msg->payload());
    parsed_message_ = msg;
  }
  const auto reason = r.condition->test(payload_);
  if (!reason) return true;

  rules::filtered_counts& counts = *r.filtered;
  counts.add(home_.index(), *reason);
  if (*reason != filter_reason::no_match && counts.may_log(home_.now_ms())) {
    note_trouble({"rule " + counts.rule,
                  "the condition of rule " + counts.rule + " skipped unreadable payloads",
                  "see rule_payload_unreadable in the log"});
    log::warn("rule_payload_unreadable", {{"rule", counts.rule},
                                          {"client_id", from.client_id.view()},
                                          {"topic", msg->topic()},
                                          {"why", payload_.fault_text()},
                                          {"total", counts.total(filter_reason::not_json) +
                                                        counts.total(filter_reason::too_large)}});
  }
  return false;
}

}  // namespace dunlin
