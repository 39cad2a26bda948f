// The spool of store.sessions: postgresql (sql/functions/spools.sql). Thread-safe.
//
// Each process begins with an empty spool and a new source for each rule. What it leaves behind is
// adopted by another one (takeover.hpp). The dead letters of a rule are one list for all nodes.
//
//   auto s = std::make_shared<database_spool>(db, 20, 16 << 30);  // then as any rules::spool
//   s->send_due();                                                // after each beat
//   s->note_total(due.spooled_bytes, has_queue_cap);              // likewise
//   s->flush();                                                   // before db.stop()
//
// One call with entries and one with dead letters are in flight while the next ones collect. While
// the database is down they wait, so the rule's limit on unwritten bytes applies.
#pragma once

#include <atomic>
#include <deque>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "broker/modes/postgresql/client/database.hpp"
#include "broker/modes/postgresql/spool/write_queue.hpp"
#include "rules/spool.hpp"

namespace dunlin::spool {

// A source is a random number in the database, and 16 hexadecimal digits in message IDs.
int64_t random_source();
std::string source_text(int64_t source);

class database_spool final : public rules::spool {
 public:
  using totals = std::map<std::string, rules::spool_state>;  // by rule

  database_spool(postgresql::database& db, uint32_t batch_interval_ms, uint64_t bytes_max)
      : db_(db), batch_interval_ms_(batch_interval_ms), bytes_max_(bytes_max) {}

  absl::StatusOr<std::vector<std::string>> rules() const override;
  absl::StatusOr<rules::spool_state> attach(const std::string& rule) override;
  void detach(const std::string& rule) override;
  totals abandoned() const override;
  bool is_short_of_space() const override { return is_short_of_space_; }
  // Refused while the database has store.postgresql.bytes_max.
  void append(const std::string& rule, rules::spool_entry entry, bool durable,
              done answer) override;
  void hold(const std::string& rule, rules::spool_entry&& entry, done&& answer,
            done&& committed) override;
  void write_held(const std::string& rule) override;
  bool has_written_entries(const std::string& rule) const override;
  void remove(const std::string& rule, uint64_t before, uint64_t next_message) override;
  void read(const std::string& rule, uint64_t from, uint64_t to, size_t bytes_max,
            std::function<void(entries)> answer) override;

  void add_dead_letters(const std::string& rule, std::vector<rules::dead_letter> letters,
                        done answer, rules::dead_letter_limit limit) override;
  void remove_dead_letters(const std::string& rule, uint64_t n,
                           const rules::dead_letter_count& counted, done answer) override;
  rules::dead_letter_count count_dead_letters(const std::string& rule) const override;
  std::map<std::string, rules::dead_letter_count> count_all_dead_letters() const override;
  absl::StatusOr<std::vector<rules::dead_letter>> list_dead_letters(const std::string& rule,
                                                                    size_t max,
                                                                    uint64_t from) const override;
  absl::StatusOr<bool> claim_dead_letters(const std::string& rule) override;
  void release_dead_letters(const std::string& rule) override;

  absl::StatusOr<rules::commit_marks> load_marks(const std::string& consumer) const override;
  void save_marks(const std::string& consumer, rules::commit_marks changed) override;

  // Updates the counts of dead letters, and reports what no live node sends.
  void survey(std::function<void(absl::StatusOr<totals>)> answer);
  // What abandoned() shows from now on.
  void set_abandoned(totals without_rule);
  // The size of all spools of the cluster, if the heartbeat could read it.
  void note_total(std::optional<uint64_t> bytes, bool has_queue_cap);
  // Writes the entries that have been held for too long, and the removals, which otherwise wait for
  // the next append.
  void send_due();
  // Waits a short time for the held entries, and for the removals, so that no other node sends
  // those messages again.
  void flush();

 private:
  struct pending_letters {
    std::string rule;
    std::vector<rules::dead_letter> letters;
    done answer;
    rules::dead_letter_limit limit;
  };

  int64_t source_of(const std::string& rule_or_source) const;
  void add_entry(write_queue::item i, bool durable);
  void send_entries();
  void send_letters();
  void send_marks();
  void change_letters(std::string_view function, postgresql::parameters arguments, done answer,
                      std::vector<std::string> limited = {});

  postgresql::database& db_;
  const uint32_t batch_interval_ms_;
  const uint64_t bytes_max_;  // store.postgresql.bytes_max
  std::atomic<bool> is_short_of_space_{false};

  mutable std::mutex mutex_;
  std::map<std::string, int64_t> sources_;  // of this process, by rule
  write_queue unwritten_;
  std::deque<pending_letters> letters_;
  std::map<std::string, rules::commit_marks> marks_;  // unwritten ones, by consumer
  bool writes_entries_ = false, writes_letters_ = false, writes_marks_ = false;
  std::map<std::string, rules::dead_letter_count> letter_counts_;
  totals abandoned_;
  uint64_t total_bytes_ = 0, next_warning_ms_ = 0;
};

}  // namespace dunlin::spool
