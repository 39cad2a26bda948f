// The messages that the actor of an inbound rule sends to itself. Private to inbound.cpp.
#pragma once

#include <caf/all.hpp>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "rules/command_sink.hpp"
#include "rules/inbound/commands.hpp"
#include "rules/inbound/verdict.hpp"
#include "rules/queue/message_queue.hpp"
#include "rules/retry.hpp"
#include "rules/spool.hpp"
#include "runtime/local_message.hpp"

namespace dunlin::rules {

// Where deliveries come from and are acknowledged. Each change of the rule makes another one.
struct source {
  std::shared_ptr<message_queue> queue;
  std::string topic, group;
  std::shared_ptr<commit_log> commits;
  std::shared_ptr<backlog_gauge> gauge = std::make_shared<backlog_gauge>();
};
using source_ptr = std::shared_ptr<const source>;

// The result of a receive() call that has commands.
struct received_commands {
  source_ptr from;
  command_batch batch;
  std::vector<queue_message> others;  // they follow the commands
};

// Results of the queue and the spool, which answer on threads of their own, and timers.
struct messages_received {
  source_ptr from;
  received what;
};
struct ack_answered {
  source_ptr from;
  std::vector<queue_message> messages;
  uint32_t attempts = 0;
  queue_result result;
};
struct dead_letters_written {
  source_ptr from;
  std::vector<dead_delivery> dead;
  absl::Status status;
  dead_letter_count size;
};
struct receipts_written {
  source_ptr from;
  undelivered failed;
  bool ok = false;
};
struct look_for_room {};
struct check_broker {};
struct receive_again {
  source_ptr from;
  pacer::time_point at = pacer::time_point::min();  // not earlier
};
struct ack_again {
  source_ptr from;
  std::vector<queue_message> messages;
  uint32_t attempts = 0;
};
struct commands_answered {
  std::vector<command_result> results;
};
struct submit_again {};
struct stop_now {};
using event = std::variant<messages_received, ack_answered, dead_letters_written, receipts_written,
                           receive_again, ack_again, look_for_room, check_broker, commands_answered,
                           submit_again, stop_now>;

struct inbound_progress {
  std::shared_ptr<event> what;
};

}  // namespace dunlin::rules

DUNLIN_LOCAL_MESSAGE(dunlin::rules::inbound_progress)
