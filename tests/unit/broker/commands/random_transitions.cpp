// random_transitions URL FOLDER BATCHES SEED: performs the same random transitions on records in
// memory, in RocksDB and in PostgreSQL. Checks the promises after each one, and that the stores
// agree with the memory after each batch. Prints what it has reached.
#include <algorithm>
#include <iostream>
#include <random>

#include "base/invariant.hpp"
#include "broker/commands/disk_store.hpp"
#include "broker/modes/postgresql/commands/database_store.hpp"

namespace dunlin::command {
namespace {

template <class T>
T must(absl::StatusOr<T> result) {
  if (!result.ok()) std::cerr << result.status() << '\n';
  DUNLIN_INVARIANT(result.ok());
  return *std::move(result);
}

bool same(const Record& a, const Record& b) {
  return a.SerializeAsString() == b.SerializeAsString();
}

void check_promises(const entry* before, const entry& after, int64_t now_ms) {
  const Record& r = after.record;
  const bool says_never_sent =
      r.state() == Record::QUEUED || (r.state() >= Record::EXPIRED && r.state() <= Record::DROPPED);
  DUNLIN_INVARIANT(says_never_sent == (r.attempts() == 0));
  DUNLIN_INVARIANT(is_final(r) || r.due_ms() <= r.expires_ms());
  DUNLIN_INVARIANT(!after.removed || (is_final(r) && !r.owes_receipt()));
  if (before && is_final(before->record))
    DUNLIN_INVARIANT(to_json(r) == to_json(before->record));
  else
    DUNLIN_INVARIANT(is_final(r) == (r.owes_receipt() && after.sends_receipt));
  if (before && r.attempts() != before->record.attempts())
    DUNLIN_INVARIANT(now_ms < r.expires_ms() && !r.has_withdrawn());
  DUNLIN_INVARIANT(!r.has_attempts_max() || r.attempts() <= r.attempts_max());
}

class random_run {
 public:
  explicit random_run(uint64_t seed) : random_(seed) {
    settings_.set_open_max(3);
    settings_.set_retention_s(2);
  }

  void run_batch(const std::vector<command_store*>& stores) {
    now_ms_ += pick(1000);
    const context x{now_ms_, settings_, rules_, pick(20) == 0};
    std::vector<std::vector<step>> steps;
    std::vector<selection> wanted;
    for (client_state& c : model_) {
      c.session = {pick(8) > 0, pick(2) > 0};
      steps.emplace_back();
      wanted.push_back({.client_id = c.client_id});
      for (uint32_t n = pick(6); n > 0; --n) {
        const step& s = steps.back().emplace_back(perform_random(c, x));
        wanted.back().ids.insert(s.id);
        if (const auto* added = std::get_if<submission>(&s.what)) {
          wanted.back().first = wanted.back().session = wanted.back().count = true;
          wanted.back().open |= added->record.has_key();
        }
      }
      if (std::erase_if(c.entries, [](const entry& e) { return e.removed; }) > 0)
        reached.insert("removed");
    }
    for (command_store* store : stores) {
      repeat_on(*store, wanted, steps, x);
      compare_client(*store, model_[pick(model_.size())]);
      compare_all(*store);
    }
    ++now_ms_;
  }

  std::set<std::string_view> reached;

 private:
  struct step {
    std::string id;
    transition what;
    outcome expected = outcome::unknown;
  };

  uint32_t pick(size_t n) { return static_cast<uint32_t>(random_() % n); }

  submission random_submission(const std::string& client_id, const std::string& id) {
    const uint32_t form = pick(4);
    return must(prepare({.client_id = client_id,
                         .id = id,
                         .topic = "t",
                         .payload = client_id + id + std::string(size_t{form} * 1500, '\0'),
                         .expiry_s = 5 + 10 * form,
                         .key = form < 2 ? "k" : "",
                         .response_topic = form % 2 == 1 ? "r" : "",
                         .attempts_max = form == 2 ? std::optional(1u) : std::nullopt,
                         .born_ms = pick(10) == 0 ? now_ms_ - pick(3000) : 0},
                        settings_, {}));
  }

  step perform_random(client_state& c, const context& x) {
    const std::string id = std::to_string(pick(5));
    client_state before = c;
    const int64_t number = c.find(id) && pick(20) > 0 ? c.find(id)->record.number() : 1;
    const std::vector<transition> often{
        random_submission(c.client_id, id), begin_attempt{number}, sweep{},
        acknowledge{number, static_cast<uint8_t>(pick(3) == 0 ? 0x80 : 0)},
        note_spooled{number, rules_[pick(2)].id}};
    const std::vector<transition> seldom{cancel{}, take_reply{number, {}}, stop_awaiting{number},
                                         give_up{number, Record::DROPPED, "too_large"}};
    step s{id, pick(5) > 0 ? often[pick(often.size())] : seldom[pick(seldom.size())]};
    s.expected = perform(c, id, s.what, x);
    for (const entry& e : c.entries) {
      check_promises(before.find(e.record.id()), e, now_ms_);
      reached.insert(name_of(e.record.state()));
    }
    if (std::holds_alternative<submission>(s.what) &&
        (before.find(id) || s.expected != outcome::applied))
      DUNLIN_INVARIANT(
          std::ranges::equal(before.entries, c.entries, same, &entry::record, &entry::record));
    if (const entry* e = c.find(id); e && std::holds_alternative<sweep>(s.what))
      DUNLIN_INVARIANT(is_final(e->record) || now_ms_ < e->record.expires_ms());
    return s;
  }

  void repeat_on(command_store& store, const std::vector<selection>& wanted,
                 const std::vector<std::vector<step>>& steps, const context& x) {
    snapshot loaded = must(store.load(wanted, pick(2) == 0));
    const snapshot stale = loaded;
    for (size_t i = 0; i < steps.size(); ++i) {
      loaded.clients[i].session = model_[i].session;
      for (const step& s : steps[i]) {
        const outcome found = perform(loaded.clients[i], s.id, s.what, x);
        DUNLIN_INVARIANT(found == s.expected);
      }
    }
    DUNLIN_INVARIANT(must(store.commit(loaded.clients)).empty());
    if (!store.is_shared() || !loaded.clients[0].has_changes()) return;
    // Another node has loaded at the same time. It makes the same change, or another submission.
    client_state rival = loaded.clients[0];
    if (rival.next_number != rival.stored_next_number) {
      rival = stale.clients[0];
      if (perform(rival, "rival", random_submission(rival.client_id, "rival"), x) !=
          outcome::applied)
        return;
    }
    DUNLIN_INVARIANT(must(store.commit({rival})).contains(0));
    reached.insert("outdated");
  }

  void compare_client(command_store& store, const client_state& c) {
    page_query q{.client_id = c.client_id,
                 .from = (now_ms_ - pick(60'000)) * 1000,
                 .most = 1 + size_t{pick(5)}};
    if (pick(2) == 0) q.open = pick(2) == 0;
    std::vector<Record> page;
    for (const entry& e : c.entries)
      if (e.record.number() >= q.from && q.open != is_final(e.record) && page.size() < q.most)
        page.push_back(e.record);
    DUNLIN_INVARIANT(std::ranges::equal(must(store.list(q)), page, same));
    snapshot s = must(store.load({{.client_id = c.client_id,
                                   .awaiting_reply = true,
                                   .first = true,
                                   .content = true,
                                   .session = true,
                                   .count = true}},
                                 false));
    const entry *found = s.clients[0].first_deliverable(), *expected = c.first_deliverable();
    DUNLIN_INVARIANT(expected ? found && found->content == expected->content : !found);
    DUNLIN_INVARIANT(s.clients[0].stored_deliverable == c.count_deliverable());
    // The cost of a delivery must not grow with the queue.
    DUNLIN_INVARIANT(std::ranges::count_if(s.clients[0].entries, &entry::was_deliverable) <= 1);
    for (const entry& e : c.entries) {
      if (&e == expected) break;
      DUNLIN_INVARIANT(is_final(e.record) == !s.clients[0].find(e.record.id()));
    }
  }

  // The test's clock is far behind the stores', so every record is due.
  void compare_all(command_store& store) {
    const due_records due = must(store.due(1000));
    std::vector<Record> all;
    totals total;
    for (const client_state& c : model_)
      for (const entry& e : c.entries) total.add(all.emplace_back(e.record), 1);
    DUNLIN_INVARIANT(std::ranges::is_permutation(due.records, all, same));
    DUNLIN_INVARIANT(std::ranges::is_sorted(due.records, {}, &Record::due_ms));
    DUNLIN_INVARIANT(due.total.bytes == total.bytes && due.total.receipts == total.receipts);
  }

  std::mt19937_64 random_;
  int64_t now_ms_ = 1'000'000;
  proto::Commands settings_;
  const std::vector<receipt_rule> rules_{{"all", {"$SYS/receipts/#"}},
                                         {"some", {"$SYS/receipts/dropped/#"}}};
  std::vector<client_state> model_{{"a"}, {"ab"}, {"c"}, {"d"}};
};

}  // namespace
}  // namespace dunlin::command

int main(int argc, char** argv) {  // NOLINT(bugprone-exception-escape)
  using namespace dunlin::command;
  if (argc != 5) return 2;
  dunlin::postgresql::database db({.to = {argv[1], ""}, .node_name = "test"});
  db.start();
  if (!db.wait_for_lease(std::chrono::seconds(60))) return 2;
  const auto shared = open_in_database(db);
  std::unique_ptr<command_store> disk;
  random_run run(std::stoull(argv[4]));
  for (int n = 0; n < std::stoi(argv[3]); ++n) {
    if (n % 200 == 0) {
      disk.reset();
      disk = must(open_on_disk(
          argv[2], {}, [](const auto& ids) { return std::vector<session_info>(ids.size()); }));
    }
    run.run_batch({disk.get(), shared.get()});
  }
  for (const std::string_view name : run.reached) std::cout << name << '\n';
}
