#include "broker/routing/delivery_report.hpp"

#include <utility>

#include "broker/routing/actors.hpp"

namespace dunlin {
namespace {

void tell_reported(const caf::actor_addr& publisher, accepted a) {
  if (const auto to = caf::actor_cast<publisher_actor>(publisher)) caf::anon_send(to, std::move(a));
}

}  // namespace

delivery_report::~delivery_report() {
  accepted a{read_, {}};
  for (const entry& e : messages_) {
    if (e.taken) a.refusals.push_back({e.slot, mqtt::reason::success});
    if (e.refused) a.refusals.push_back({e.slot, refused_by_receiver});
  }
  tell_reported(publisher_, std::move(a));
}

void delivery_report::add(mqtt::message_ptr msg, uint32_t slot) {
  const std::lock_guard lock(mutex_);
  messages_.push_back({std::move(msg), slot});
}

bool delivery_report::note(const mqtt::message& m, bool taken) {
  const std::lock_guard lock(mutex_);
  for (entry& e : messages_) {
    if (e.msg.get() != &m) continue;
    (taken ? e.taken : e.refused) = true;
    return true;
  }
  return false;
}

void delivery_report::note(uint32_t slot, bool taken) {
  const std::lock_guard lock(mutex_);
  for (entry& e : messages_)
    if (e.slot == slot) (taken ? e.taken : e.refused) = true;
}

void delivery_report::note_all_taken() {
  const std::lock_guard lock(mutex_);
  for (entry& e : messages_) e.taken = true;
}

rule_pause remote_rule_pause(caf::actor_addr publisher, uint32_t read) {
  auto respond = [to = std::move(publisher), read] { tell_reported(to, {read, {}}); };
  return {completion_guard(std::move(respond)), true};
}

}  // namespace dunlin
