// What the receivers have done with one batch of an inbound rule or of the API. Thread-safe.
//
// It goes with the batch (core::publisher::report) to sessions, outbound rules and the inbox
// writer. When the last of them lets go of it, the publisher gets one more `accepted`: with
// `success` for each message that a receiver has taken, and `refused_by_receiver` for each that one
// has dropped.
//
//   from.report = std::make_shared<delivery_report>(self, read, pause);
//   from.report->add(msg, slot);          // before the batch is sent
//   report->note(*delivery.msg, taken);   // by each receiver
#pragma once

#include <caf/actor_addr.hpp>
#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

#include "base/completion_guard.hpp"
#include "broker/mqtt/message.hpp"

namespace dunlin {

// No client ever gets this code for a message.
inline constexpr mqtt::reason refused_by_receiver = mqtt::reason::receive_maximum_exceeded;

// The rule receives no more messages while somebody keeps `hold`.
struct rule_pause {
  completion_guard hold;
  // The rule is on another node, and waits for its answer as long. So the pause must be short.
  bool is_remote = false;
};

class delivery_report {
 public:
  // The API has an empty `pause`.
  delivery_report(caf::actor_addr publisher, uint32_t read, rule_pause pause)
      : publisher_(std::move(publisher)), read_(read), pause_(std::move(pause)) {}
  delivery_report(const delivery_report&) = delete;
  ~delivery_report();

  void add(mqtt::message_ptr msg, uint32_t slot);
  // Both ignore a message of another batch. The first returns whether it is of this one.
  bool note(const mqtt::message& m, bool taken);
  void note(uint32_t slot, bool taken);
  // For receivers that will not report.
  void note_all_taken();

  const rule_pause& pause() const { return pause_; }
  // Otherwise the report only tells what has happened: the publisher is paced and refused as a
  // client is.
  bool is_of_rule() const { return static_cast<bool>(pause_.hold); }

 private:
  struct entry {
    mqtt::message_ptr msg;
    uint32_t slot = 0;
    bool taken = false, refused = false;
  };

  const caf::actor_addr publisher_;
  const uint32_t read_;
  const rule_pause pause_;
  std::mutex mutex_;
  std::vector<entry> messages_;
};

inline bool is_of_rule(const std::shared_ptr<delivery_report>& r) { return r && r->is_of_rule(); }

using delivery_reports = std::vector<std::shared_ptr<delivery_report>>;

// For the rule of another node: sends the publisher an empty `accepted` when it ends.
rule_pause remote_rule_pause(caf::actor_addr publisher, uint32_t read);

}  // namespace dunlin
