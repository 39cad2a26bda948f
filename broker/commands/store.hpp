// Where commands are kept: RocksDB (disk_store.hpp) or PostgreSQL
// (broker/modes/postgresql/commands/). A store knows no transitions: it loads records, and commits
// changed ones. Its calls block, and come from one thread (service.hpp).
//
// Internal means that something in this call's data is damaged. After any other error, a commit
// may have taken effect.
#pragma once

#include <set>

#include "base/stable_hash.hpp"
#include "broker/commands/transitions.hpp"

namespace dunlin::command {

// What to load of one client.
struct selection {
  std::string client_id = {};
  std::set<std::string> ids = {};
  bool open = false;            // also its open records with a number above `open_after`
  bool awaiting_reply = false;  // also those in this state, which precede the deliverable ones
  bool first = false;           // also the first deliverable one with a number above `after`
  bool content = false;         // of that one
  int64_t after = 0;
  bool session = false;    // and the next number
  bool count = false;      // with `session`: client_state::stored_deliverable
  int64_t open_after = 0;  // 0 with `awaiting_reply`
};

// The entry::version that a shared store gives to a record with these bytes.
inline int64_t version_of(std::string_view record) {
  return static_cast<int64_t>(stable_hash(record));
}

struct totals {
  int64_t bytes = 0, receipts = 0;

  // Adds the effect of committing `e`.
  void add(const entry& e) {
    if (e.stored) add(*e.stored, -1);
    if (!e.removed) add(e.record, 1);
  }
  void add(const Record& r, int64_t sign) {
    bytes += sign * stored_bytes(r);
    receipts += r.owes_receipt() ? sign : 0;
  }
};

struct snapshot {
  int64_t now_ms = 0;
  totals total = {};
  bool has_room = true;                    // on the disk
  std::vector<client_state> clients = {};  // one for each selection
};

struct due_records {
  totals total = {};
  std::vector<Record> records = {};
};

struct page_query {
  std::string client_id = {};
  std::optional<bool> open = {};  // none: both open and final ones
  int64_t from = 0;               // a number
  size_t most = 0;
};

// A part of all clients' records. Their order depends on the store, and not on their states.
struct slice_query {
  std::string after = {};         // a position; empty: from the beginning
  std::string id = {};            // empty: any
  std::optional<bool> open = {};  // a hint: the store may omit the other records
  std::string part = {};          // likewise: only records whose stored bytes contain it
};

struct slice {
  static constexpr int64_t bytes_max = 1 << 20;

  std::vector<std::pair<std::string, Record>> records = {};  // with their positions
  std::string next = {};  // `after` for the next slice; empty: this is the last
};

class command_store {
 public:
  // A load omits further contents when it has this much.
  static constexpr int64_t content_bytes_max = 16 << 20;

  virtual ~command_store() = default;

  virtual bool is_shared() const = 0;  // other nodes change it, too
  // Each client is selected once. `confirmed`: a failover cannot take the result back.
  virtual absl::StatusOr<snapshot> load(const std::vector<selection>& all, bool confirmed) = 0;
  // Durable, and atomic for each client. Returns the indexes of the clients that were not written,
  // because another node has changed the same record or has also submitted a command.
  virtual absl::StatusOr<std::set<size_t>> commit(const std::vector<client_state>& all) = 0;
  // The records that this node should sweep now, the earliest first.
  virtual absl::StatusOr<due_records> due(size_t most) = 0;
  virtual absl::StatusOr<std::vector<Record>> list(const page_query& q) = 0;  // by number
  // Reads for a few milliseconds, and skips damaged records. InvalidArgument: `after` is malformed.
  virtual absl::StatusOr<slice> read_slice(const slice_query& q) = 0;
};

}  // namespace dunlin::command
