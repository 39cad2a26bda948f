// Every change of a command. Pure: a transition changes a copy of one client's records, which a
// store (store.hpp) has loaded and then commits on the condition that they are still current.
//
//   client_state& c = snapshot.clients[0];
//   outcome o = perform(c, "command-7", cancel{}, {snapshot.now_ms, settings, rules});
#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "broker/commands/submission.hpp"

namespace dunlin::command {

struct entry {
  Record record = {};
  std::optional<Record> stored = {};        // as it was loaded; none: it is new
  int64_t version = 0;                      // of `stored`, for the store's condition
  std::optional<std::string> content = {};  // none: not loaded
  bool changed = false;
  bool removed = false;        // implies `changed`
  bool sends_receipt = false;  // after the commit

  bool was_deliverable() const { return stored && is_deliverable(*stored); }
};

struct session_info {
  bool exists = false, connected = false;
  std::string user = {};
  int32_t other_node = 0;  // that has the connection; 0: this node, or none
};

// What a node has seen of the first deliverable command of a client at commands.open_max.
struct full_queue {
  int64_t number = 0, expires_ms = 0;
  int64_t seen_ms = 0;
  int64_t waited_ms = 0;  // since the client's last progress
};

struct client_state {
  std::string client_id = {};
  int64_t next_number = 0, stored_next_number = 0;
  session_info session = {};
  std::vector<entry> entries = {};      // by number
  int64_t stored_deliverable = 0;       // including those that are not loaded
  std::optional<full_queue> full = {};  // the service keeps it between batches
  bool is_busy = false;                 // a submission waits, and later ones must not pass it

  entry* find(std::string_view id);
  const entry* first_deliverable() const;
  int64_t count_deliverable() const;
  bool has_changes() const;
};

// An outbound rule that takes receipts.
struct receipt_rule {
  std::string id;
  std::vector<std::string> filters;

  bool is_owed(const Record& r) const;
};

struct context {
  int64_t now_ms;
  const proto::Commands& settings;
  const std::vector<receipt_rule>& rules;
  bool is_full = false;       // the store takes no new commands
  int64_t stall_ms = 0;       // limits.receiver_stall_ms
  bool is_half_full = false;  // by commands.bytes_max
};

// -- from backends, beside `submission` --
struct query {};
struct cancel {};
// -- from the client's connection. `number` tells a command from a later one with the same ID. --
struct find_next {            // changes nothing
  bool with_awaited = false;  // for result::awaited
};
struct begin_attempt {
  int64_t number;
  std::optional<ReplySource> reply_source = {};
};
struct give_up {
  int64_t number;
  Record::State state;  // DROPPED or EXPIRED
  std::string reason;
};
struct acknowledge {
  int64_t number;
  uint8_t code;
};
struct take_reply {
  int64_t number;
  Reply reply;
};
struct stop_awaiting {
  int64_t number;
};
// -- from the service --
struct sweep {};
struct note_spooled {
  int64_t number;
  std::string rule;
};
using transition = std::variant<submission, query, cancel, find_next, begin_attempt, give_up,
                                acknowledge, take_reply, stop_awaiting, sweep, note_spooled>;

enum class outcome : uint8_t {
  applied,
  unchanged,  // a query, or a repetition
  not_found,
  conflict,  // the record's content or state does not allow it
  invalid,   // submission::fault
  too_old,   // it may have had a record that is deleted by now
  full,
  busy,     // submission::can_wait: the client's queue is full, but it makes progress
  unknown,  // only from the service: the store has failed, or has not been asked
};

// `c` has the record `id` if it exists. A sweep also needs the session. A submission needs the
// session, the count, the first deliverable record, and the deliverable ones with its key.
outcome perform(client_state& c, std::string_view id, const transition& t, const context& x);

}  // namespace dunlin::command
