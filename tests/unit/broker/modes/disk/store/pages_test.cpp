// Long queues with pages against a model. Queues get messages from two shards, page them out, read
// them and drop them, and the store answers late. Any write may fail, be repeated, or be the last.
#include "broker/modes/disk/store/pages.hpp"

#include <gtest/gtest.h>

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "broker/routing/store/records.hpp"
#include "tests/fakes/fake_store.hpp"
#include "tests/fakes/random.hpp"

namespace dunlin::store {
namespace {

class paged_world {
 public:
  explicit paged_world(uint64_t seed) : random_(seed) {
    start();
    while (queues_.size() < 4) begin_queue();
    write();
  }

  void step() {
    auto& [queue, q] =
        *std::next(queues_.begin(), static_cast<long>(random_.below(queues_.size())));
    const size_t what = random_.below(100);
    if (what < 14) return publish();
    if (what < 30) return arrive(q, random_.below(2), random_.below(60));
    if (what < 42) return let_go(q);
    if (what < 54) return page_out(queue, q);
    if (what < 68) return answer(q);
    if (what < 74) return reads(queue) ? read(queue, q) : void();
    if (what < 79) return acknowledge(queue, q, random_.below(80));
    if (what < 80) return drop_oldest(queue, q);
    if (what < 83) return filter_page(queue, q);
    if (what < 84)
      return ledger_->set_room_for_pages(random_.one_in(2) ? random_.below(9000) : ~0u);
    if (what < 99) return write();
    if (random_.one_in(3)) return crash();
    if (random_.one_in(4)) return end_queue(queue);
    is_draining_ = random_.one_in(2);
  }

  // Everything arrives, and then the disk has nothing left.
  void drain() {
    has_faults_ = false;
    for (int round = 0; round < 2000 && (ledger_->has_work() || failed_ || has_messages());
         ++round) {
      for (auto& [queue, q] : queues_) {
        for (size_t shard = 0; shard < 2; ++shard) arrive(q, shard, SIZE_MAX);
        while (!q.answers.empty()) answer(q);
        read(queue, q);
        acknowledge(queue, q, SIZE_MAX);
      }
      write();
    }
    for (const auto& [name, e] : model_) EXPECT_TRUE(e.finished_by || e.is_dropped) << text(name);
    for (int i = 0; i < 100; ++i) write();
    EXPECT_TRUE(ledger_->pages().empty());
    EXPECT_EQ(ledger_->pages().waiting_in_memory(), 0u);
    for (const auto& [key, value] : disk_)
      EXPECT_FALSE(key.first == messages_family && key.second >= "\x80")
          << "a record of pages stays";
  }

  size_t pages_after_crashes = 0, paged_in_flight_after_crashes = 0, rewritten_pages = 0;

 private:
  using fake_store = fakes::fake_store;
  using long_queue = core::long_queue;
  using entry_name = std::tuple<uint64_t, uint32_t, uint64_t>;  // queue, share, payload
  // Each has the number of the batch that stores the step; 0: it has not happened.
  struct entry_model {
    uint64_t added_by = 0, sent_by = 0, finished_by = 0;
    bool is_dropped = false;  // without a promise that it stays so
  };
  struct queue_model {
    long_queue waiting;
    std::array<std::deque<core::delivery>, 2> arriving;  // by shard
    std::deque<std::function<void()>> answers;
    std::deque<core::delivery> in_flight;
    uint64_t sequence = 0;
    std::map<std::pair<uint32_t, uint64_t>, uint64_t> last;  // payload, by share and shard
  };

  static uint64_t payload_of(const mqtt::message& m) {
    return std::stoull(std::string(m.payload()));
  }
  static std::string text(const entry_name& n) { return testing::PrintToString(n); }
  static uint64_t shard_of(uint64_t payload) { return payload % 2; }
  bool reads(uint64_t queue) const { return is_draining_ || queue % 4 == 0; }
  bool has_messages() const {
    return std::ranges::any_of(queues_, [](const auto& i) {
      const queue_model& q = i.second;
      return q.waiting.size() + q.arriving[0].size() + q.arriving[1].size() + q.in_flight.size() >
             0;
    });
  }
  uint64_t next_batch() const { return batches_ + 1; }
  std::vector<mqtt::message_ptr> find(const std::vector<uint64_t>& numbers) const {
    return fake_store::read(disk_, numbers, 0);
  }

  // -- the disk --
  std::vector<stored_session> start() {
    const auto fails = [this] { return read_failed_ |= may_fail_reads_ && random_.one_in(40); };
    const disk_reader reader{[this, fails](const std::vector<uint64_t>& numbers) {
                               return fails() ? std::vector<mqtt::message_ptr>(numbers.size())
                                              : find(numbers);
                             },
                             [this, fails](const std::string& key) {
                               return fails() ? std::string() : fake_store::record(disk_, key);
                             },
                             [this] { return read_failed_; }};
    ledger_.emplace(0, reader, 20'000);
    for (const auto& [key, value] : disk_)
      EXPECT_TRUE(!fake_store::is_loaded(key) || ledger_->load({key.first, key.second, value}));
    return ledger_->start({.keeps_exchanges = true, .inflight_max = random_.one_in(2) ? 0u : 200u});
  }

  // Nothing else makes a page forget its finished entries.
  bool rewrites_page(const change& c) const {
    if (c.in != messages_family || !c.key.starts_with(page_heads_prefix)) return false;
    const auto before = page_head::decode(fake_store::record(disk_, c.key));
    const auto after = page_head::decode(c.value);
    return before && after && after->waiting < before->waiting && after->finished.empty();
  }

  void put(const ledger::batch& b) {
    for (const change& c : b.changes) rewritten_pages += rewrites_page(c);
    fake_store::put(std::vector(b.changes), disk_);
    unsynced_.emplace_back(batches_, b.changes);
  }

  // As the store does, it writes a failed batch again before any other.
  void write() {
    if (!failed_) {
      may_fail_reads_ = has_faults_ && random_.one_in(5);
      failed_ = ledger_->next();
      may_fail_reads_ = read_failed_ = false;
      ++batches_;
      for (auto& f : std::exchange(when_written_, {})) failed_->to_call.push_back(std::move(f));
    }
    if (has_faults_ && random_.one_in(8)) {
      if (random_.one_in(2)) put(*failed_);
      return;
    }
    const ledger::batch b = *std::exchange(failed_, {});
    put(b);
    if (b.durable) sync(unsynced_.size());
    for (const auto& f : b.to_call) f();
  }

  void sync(size_t batches) {
    unsynced_.resize(batches);
    for (auto& [number, changes] : std::exchange(unsynced_, {})) {
      fake_store::put(std::move(changes), synced_);
      synced_batch_ = number;
    }
  }

  void crash() {
    sync(random_.below(unsynced_.size() + 1));
    disk_ = synced_;
    batches_ = synced_batch_;
    failed_.reset();
    when_written_.clear();
    queues_.clear();
    std::map<entry_name, entry_model> found;
    std::vector<stored_session> sessions = start();
    for (stored_session& s : sessions) restore(s, found);
    const auto is_stored = [this](uint64_t batch) { return batch != 0 && batch <= synced_batch_; };
    for (const auto& [name, e] : model_) {
      if (!is_stored(e.added_by) || is_stored(e.finished_by)) {
        EXPECT_FALSE(found.contains(name)) << "is back: " << text(name);
      } else if (!e.is_dropped) {
        EXPECT_TRUE(found.contains(name)) << "is lost: " << text(name);
      }
      if (const auto f = found.find(name); f != found.end()) {
        EXPECT_EQ(f->second.sent_by != 0, is_stored(e.sent_by)) << "in flight: " << text(name);
      }
    }
    for (auto& [name, e] : found) EXPECT_TRUE(model_.contains(name));
    model_ = std::move(found);
    for (const stored_session& s : sessions) deliver(s.queue, queues_[s.queue], s.messages);
    while (queues_.size() < 4) begin_queue();
  }

  void restore(stored_session& s, std::map<entry_name, entry_model>& found) {
    queue_model& q = queues_[s.queue];
    std::map<std::pair<uint32_t, uint64_t>, uint64_t> last;
    const auto note = [&](const core::delivery& d, uint64_t sent_by) {
      ASSERT_TRUE(d.msg);
      const uint64_t payload = payload_of(*d.msg);
      EXPECT_LT(std::exchange(last[{d.share, shard_of(payload)}], payload), payload);
      found[{s.queue, d.share, payload}] = {.added_by = 1, .sent_by = sent_by};
      check_details(d);
    };
    std::set<std::pair<uint64_t, uint32_t>> claimed;
    q.waiting.set_highest_in_front(0);
    if (s.exchanges) {
      q.sequence = s.exchanges->first_sequence + s.exchanges->items.size();
      for (const auto& [item, number] : s.exchanges->items) {
        if (number == 0) continue;
        note(q.in_flight.emplace_back(item.d), 1);
        claimed.emplace(number, item.d.share);
        if (core::is_in_log(number))
          q.waiting.set_highest_in_front(number);
        else
          ++paged_in_flight_after_crashes;
      }
    }
    std::erase_if(s.messages, [&](const core::delivery& d) {
      return claimed.contains({d.msg->number(), d.share});
    });
    for (const core::delivery& d : s.messages) {
      note(d, 0);
      if (core::is_in_log(d.msg->number())) q.waiting.set_highest_in_front(d.msg->number());
    }
    for (long_queue::stored& w : s.waiting) {
      if (claimed.contains({w.number, w.share()})) continue;
      const bool is_page = core::is_page(w.number);
      pages_after_crashes += is_page;
      const auto all = is_page ? ledger_->pages().entries(core::page_of(w.number)) : std::vector{w};
      EXPECT_EQ(all.size(), core::messages_of(w.number));
      for (const long_queue::stored& e : all) note(e.to_delivery(find({e.number})[0]), 0);
      q.waiting.add(std::move(w));
    }
  }

  // -- the queues --
  void begin_queue() {
    const uint64_t queue = ledger_->new_queue();
    ledger_->take({.changes = {put_head(queue, {.client_id = "c", .user_name = ""})}});
    // Otherwise it has left the group, whose first messages the start reads.
    if (!random_.one_in(3)) ledger_->take({.changes = {put_subscription(queue, "$share/g/t", {})}});
    queues_[queue].waiting.set_highest_in_front(0);
  }

  void end_queue(uint64_t queue) {
    if (failed_ || ledger_->has_work() || !when_written_.empty()) return;  // answers refer to it
    queue_model& q = queues_.at(queue);
    for (size_t shard = 0; shard < 2; ++shard) arrive(q, shard, SIZE_MAX);
    request r{
        .queue = queue, .changes = {remove_head(queue)}, .pages = std::make_shared<page_request>()};
    q.waiting.for_each([&](long_queue::name n) { r.pages->discards.push_back(n); },
                       [&](const core::delivery& d) {
                         r.finished.push_back({d.msg, d.share});
                       });
    for (const core::delivery& d : q.in_flight) r.finished.push_back({d.msg, d.share});
    ledger_->take(std::move(r));
    for (auto& [name, e] : model_)
      if (std::get<0>(name) == queue && !e.finished_by) e.finished_by = next_batch();
    queues_.erase(queue);
    begin_queue();
  }

  static void check_details(const core::delivery& d) {
    const uint64_t payload = payload_of(*d.msg);
    EXPECT_EQ(d.subscription_ids.view(), payload % 5 == 0 ? "ids" : "");
    EXPECT_EQ(d.retain, payload % 3 == 0);
    EXPECT_EQ(d.qos, 2);
  }

  void publish() {
    const size_t shard = random_.below(2);
    request r;
    for (size_t n = random_.one_in(20) ? 300 : random_.below(20); n > 0; --n) {
      const uint64_t payload = 2 * ++published_ + shard;
      const std::string padding(random_.one_in(100) ? 9000 : 100, ' ');
      const auto m = mqtt::message::make(
          {.topic = "t", .payload = std::to_string(payload) + padding, .qos = 2});
      for (auto& [queue, q] : queues_)
        for (const uint32_t share : {0u, core::share_of("g", "t")}) {
          if (!random_.one_in(share ? 8 : 2)) continue;
          const core::delivery d{
              .msg = m,
              .subscription_ids = core::shared_text(payload % 5 == 0 ? "ids" : ""),
              .qos = 2,
              .retain = payload % 3 == 0,
              .stored = true,
              .share = share};
          r.add.push_back({queue, d});
          q.arriving[shard].push_back(d);
          model_[{queue, share, payload}].added_by = next_batch();
        }
    }
    ledger_->take(std::move(r));
  }

  static void arrive(queue_model& q, size_t shard, size_t most) {
    for (auto& all = q.arriving[shard]; most > 0 && !all.empty(); --most, all.pop_front())
      q.waiting.add(std::move(all.front()));
  }

  static void answer(queue_model& q) {
    if (q.answers.empty()) return;
    const auto f = std::move(q.answers.front());
    q.answers.pop_front();
    f();
  }

  void let_go(queue_model& q) {
    const auto all = q.waiting.to_let_go(1);
    if (all.empty()) return;
    when_written_.emplace_back([this, &q, all, front = q.in_flight] {
      uint64_t next = random_.one_in(2) ? 1 : ledger_->segments().next_number();
      for (const core::delivery& d : front)
        if (core::is_in_log(d.msg->number())) next = std::max(next, d.msg->number() + 1);
      std::vector<uint64_t> numbers;
      numbers.reserve(all.size());
      for (const auto& m : all) numbers.push_back(m->number());
      q.answers.emplace_back([&q, numbers, next] { q.waiting.let_go(numbers, 0, next); });
    });
  }

  void send(uint64_t queue, page_request r, const std::vector<long_queue::name>& unread = {}) {
    request whole{.queue = queue, .pages = std::make_shared<page_request>(std::move(r))};
    for (const long_queue::name& n : unread)
      whole.changes.push_back(remove_unread(queue, n.number, n.share));
    ledger_->take(std::move(whole));
  }

  void page_out(uint64_t queue, queue_model& q) {
    const size_t kept = random_.one_in(2) ? 0 : random_.below(50), size = q.waiting.size();
    send(queue, {.appends = q.waiting.page_out(kept, 1 + random_.below(20),
                                               [this] { return ledger_->new_queue(); })});
    EXPECT_EQ(q.waiting.size(), size);
  }

  void open(uint64_t queue, queue_model& q, std::vector<uint64_t> pages,
            const std::function<void(page_request::lists)>& f) {
    send(queue, {.opens = std::move(pages), .done = [&q, f](const page_request::lists& lists) {
                   q.answers.emplace_back([f, lists] { f(lists); });
                 }});
  }

  void read(uint64_t queue, queue_model& q) {
    if (auto pages = q.waiting.to_open(1 + random_.below(600)); !pages.empty())
      open(queue, q, std::move(pages), [this, queue, &q](page_request::lists lists) {
        const size_t size = q.waiting.size();
        send(queue, {}, q.waiting.take_opened(std::move(lists)).dropped_before);
        EXPECT_EQ(q.waiting.size(), size);
      });
    if (const auto numbers = q.waiting.to_read(1 + random_.below(200)); !numbers.empty())
      q.answers.emplace_back([this, queue, &q, found = find(numbers)] {
        std::vector<long_queue::name> lost;
        deliver(queue, q, q.waiting.take_read(found, lost));
        EXPECT_TRUE(lost.empty());
      });
    deliver(queue, q, q.waiting.take_recent(random_.below(100)));
  }

  void deliver(uint64_t queue, queue_model& q, const std::vector<core::delivery>& all) {
    request r;
    for (const core::delivery& d : all) {
      const uint64_t payload = payload_of(*d.msg);
      EXPECT_LT(std::exchange(q.last[{d.share, shard_of(payload)}], payload), payload);
      check_details(d);
      entry_model& e = model_.at({queue, d.share, payload});
      EXPECT_TRUE(!e.sent_by && !e.finished_by && !e.is_dropped) << "comes twice: " << payload;
      e.sent_by = next_batch();
      r.steps.push_back({exchange_step::kind::sent, 2, d.share, queue, q.sequence++, 0, d.msg});
      q.in_flight.push_back(d);
    }
    ledger_->take(std::move(r));
  }

  void acknowledge(uint64_t queue, queue_model& q, size_t most) {
    request r{.queue = queue};
    for (; most > 0 && !q.in_flight.empty(); --most, q.in_flight.pop_front()) {
      const core::delivery& d = q.in_flight.front();
      model_.at({queue, d.share, payload_of(*d.msg)}).finished_by = next_batch();
      r.finished.push_back({d.msg, d.share});
    }
    if (random_.one_in(2))
      r.steps.push_back({.what = exchange_step::kind::completed,
                         .queue = queue,
                         .index = q.sequence - q.in_flight.size()});
    ledger_->take(std::move(r));
  }

  // Only from pages that the disk has, so that the model can tell which messages go.
  void drop_oldest(uint64_t queue, queue_model& q) {
    const uint64_t first = q.waiting.oldest().number;
    if (!core::is_page(first) || failed_ || ledger_->has_work() || ledger_->pages().has_unwritten())
      return;
    const auto entries = ledger_->pages().entries(core::page_of(first));
    const size_t left = core::messages_of(first);
    ASSERT_GE(entries.size(), left);
    if (q.waiting.awaits_pages()) return;
    write();  // so that the list is up to date
    if (failed_ || ledger_->pages().entries(core::page_of(first)).size() != entries.size()) return;
    for (size_t i = 0, n = std::min(left, random_.below(40)); i < n; ++i) {
      const long_queue::stored& e = entries[entries.size() - left + i];
      model_.at({queue, e.share(), payload_of(*find({e.number})[0])}).is_dropped = true;
      if (const long_queue::name gone = q.waiting.drop_oldest(); core::messages_of(gone.number))
        send(queue, {}, {gone});
    }
  }

  void filter_page(uint64_t queue, queue_model& q) {
    if (q.waiting.awaits_pages()) return;
    const uint64_t after = ledger_->new_queue() - 1 - random_.below(20);
    const uint64_t page = q.waiting.page_to_filter(after, SIZE_MAX);
    if (page == 0) return;
    open(queue, q, {page}, [this, queue, page, &q](const page_request::lists& lists) {
      const size_t odds = 1 + random_.below(3);
      const auto c =
          q.waiting.take_filtered(lists[0], [&](size_t) { return !random_.one_in(odds); });
      EXPECT_EQ(c.lost, 0u);
      for (const long_queue::name& n : c.erased)
        model_.at({queue, n.share, payload_of(*find({n.number})[0])}).finished_by = next_batch();
      send(queue, {}, c.dropped_before);
      send(queue, {.closes = page}, c.erased);
    });
  }

  fakes::seeded_random random_;
  fake_store::disk disk_, synced_;
  std::vector<std::pair<uint64_t, std::vector<change>>> unsynced_;
  uint64_t batches_ = 0, synced_batch_ = 0, published_ = 0;
  std::optional<ledger> ledger_;
  std::optional<ledger::batch> failed_;
  std::vector<std::function<void()>> when_written_;
  bool has_faults_ = true, may_fail_reads_ = false, read_failed_ = false, is_draining_ = false;
  std::map<uint64_t, queue_model> queues_;
  std::map<entry_name, entry_model> model_;
};

// DUNLIN_SEED=N runs N to N + 19.
TEST(Pages, LoseAndRepeatNothingWhateverHappensToAWrite) {
  const uint64_t first = fakes::seeded_random().seed();
  size_t pages = 0, in_flight = 0, rewritten = 0;
  for (uint64_t seed = first; seed < first + 20 && !HasFailure(); ++seed) {
    SCOPED_TRACE("DUNLIN_SEED=" + std::to_string(seed));
    paged_world w(seed);
    for (int step = 0; step < 1500 && !HasFailure(); ++step) w.step();
    if (!HasFailure()) w.drain();
    pages += w.pages_after_crashes;
    in_flight += w.paged_in_flight_after_crashes;
    rewritten += w.rewritten_pages;
  }
  EXPECT_GT(pages, 100u);
  EXPECT_GT(in_flight, 100u);
  EXPECT_GT(rewritten, 20u);
}

// One queue whose entries are all on their way into pages.
class PagedQueue : public testing::Test {
 protected:
  void fill(size_t pages, size_t messages_each) {
    start();
    queue_ = ledger_->new_queue();
    request r{.changes = {put_head(queue_, {.client_id = "c", .user_name = ""})}};
    for (size_t i = 0; i < pages * messages_each; ++i) {
      messages_.push_back(mqtt::message::make({.topic = "t", .payload = "x", .qos = 1}));
      r.add.push_back({queue_, {.msg = messages_.back(), .qos = 1, .stored = true}});
    }
    ledger_->take(std::move(r));
    write();
    page_request paging;
    for (size_t i = 0; i < messages_.size(); ++i) {
      if (i % messages_each == 0)
        paging.appends.push_back({pages_.emplace_back(ledger_->new_queue())});
      paging.appends.back().entries.push_back(
          {.number = messages_[i]->number(), .bytes = 100, .qos = 1});
    }
    send(std::move(paging));
  }
  std::vector<stored_session> start(const start_options& o = {}) {
    ledger_.emplace(
        0, disk_reader{[this](const auto& all) { return fakes::fake_store::read(disk_, all, 0); },
                       [this](const auto& key) { return fakes::fake_store::record(disk_, key); }});
    for (const auto& [key, value] : disk_)
      EXPECT_TRUE(!fakes::fake_store::is_loaded(key) ||
                  ledger_->load({key.first, key.second, value}));
    return ledger_->start(o);
  }
  void write() {
    ledger::batch b = ledger_->next();
    fakes::fake_store::put(std::move(b.changes), disk_);
    for (const auto& f : b.to_call) f();
  }
  void send(page_request r) {
    ledger_->take({.queue = queue_, .pages = std::make_shared<page_request>(std::move(r))});
  }
  page_request::lists open(std::vector<uint64_t> pages) {
    page_request::lists found;
    send({.opens = std::move(pages), .done = [&](const auto& lists) { found = lists; }});
    write();
    return found;
  }
  void finish_pages() {
    for (const uint64_t page : pages_)
      ledger_->take({.changes = {remove_unread(queue_, core::page_name(page, 1), 0)}});
    write();
  }

  fakes::fake_store::disk disk_;
  std::optional<ledger> ledger_;
  uint64_t queue_ = 0;
  std::vector<mqtt::message_ptr> messages_;
  std::vector<uint64_t> pages_;
};

TEST_F(PagedQueue, WithoutRoomCopiesOnlyWhatAnOpeningAwaits) {
  fill(4, 10);
  ledger_->set_room_for_pages(0);
  write();
  EXPECT_TRUE(ledger_->pages().empty());
  EXPECT_FALSE(ledger_->has_work());
  EXPECT_EQ(open({pages_[1]}).at(0).size(), 10u);
  EXPECT_EQ(ledger_->pages().waiting(), 20u);
  ledger_->set_room_for_pages(1);
  write();
  EXPECT_EQ(ledger_->pages().waiting(), 30u);
  finish_pages();
  EXPECT_TRUE(start().at(0).waiting.empty());
}

TEST_F(PagedQueue, ASparsePageIsWrittenAnewWhenThereIsRoom) {
  fill(1, 500);
  const auto entries = open(pages_).at(0);
  for (size_t i = 0; i < entries.size(); ++i)
    if (i % 50 != 0) ledger_->take({.changes = {remove_unread(queue_, entries[i].number, 0)}});
  send({.closes = pages_[0]});
  ledger_->set_room_for_pages(0);
  write();
  EXPECT_GT(ledger_->pages().bytes(), 500 * 100u);
  EXPECT_FALSE(ledger_->has_work());
  ledger_->set_room_for_pages(1);
  write();
  start();
  EXPECT_EQ(ledger_->pages().bytes(), 10 * (100 + segments::receiver_bytes));
  const auto left = open(pages_).at(0);
  EXPECT_EQ(left.size(), 10u);
  for (const auto& s : left) EXPECT_TRUE(fakes::fake_store::read(disk_, {s.number}, 0).at(0));
}

TEST_F(PagedQueue, RewrittenPagesOfARoomStillShareTheirMessages) {
  constexpr size_t members = 10, count = 100;
  fill(0, 1);
  request r;
  core::long_queue::page_part part;
  for (size_t i = 0; i < count; ++i) {
    messages_.push_back(mqtt::message::make({.topic = "t", .payload = "x", .qos = 1}));
    for (uint32_t share = 0; share < members; ++share)
      r.add.push_back(
          {queue_, {.msg = messages_.back(), .qos = 1, .stored = true, .share = share}});
  }
  ledger_->take(std::move(r));
  write();
  for (const auto& m : messages_)
    part.entries.push_back({.number = m->number(), .bytes = 100, .qos = 1});
  for (; part.share < members; ++part.share) {
    part.page = pages_.emplace_back(ledger_->new_queue());
    send({.appends = {part}});
  }
  for (uint32_t share = 0; share < members; ++share) {
    const auto entries = open({pages_[share]}).at(0);
    for (size_t i = 0; i < count; i += 2)
      ledger_->take({.changes = {remove_unread(queue_, entries.at(i).number, share)}});
    send({.closes = pages_[share]});
    write();
  }
  EXPECT_EQ(ledger_->pages().bytes(), count * 100 + members * count / 2 * segments::receiver_bytes);
}

TEST_F(PagedQueue, ALatePageOfOldMessagesThatWereSetAsideMovesNoOtherPage) {
  fill(0, 1);
  request r;
  for (int i = 0; i < 3; ++i) {
    messages_.push_back(mqtt::message::make({.topic = "t", .payload = "x", .qos = 1}));
    r.add.push_back({queue_, {.msg = messages_.back(), .qos = 1, .stored = true}});
  }
  ledger_->take(std::move(r));
  write();
  const uint64_t own = ledger_->new_queue(), aside = ledger_->new_queue() | core::aside_page_bit;
  const auto entry = [this](size_t i) {
    return core::long_queue::stored{.number = messages_[i]->number(), .bytes = 100, .qos = 1};
  };
  send({.appends = {{own, 0, {entry(2)}}, {aside, 0, {entry(0)}}}});
  while (ledger_->has_work()) write();
  std::vector<uint64_t> order;
  for (const auto all = start(); const auto& s : all.at(0).waiting) order.push_back(s.number);
  EXPECT_EQ(order, (std::vector{core::page_name(aside, 1), messages_[1]->number(),
                                core::page_name(own, 1)}));
}

TEST_F(PagedQueue, FinishedPagesDoNotReturnIfTheNodeEndsBeforeTheirDeletion) {
  fill(2000, 1);
  write();
  finish_pages();
  ASSERT_TRUE(ledger_->has_work());
  EXPECT_EQ(start().at(0).waiting.size(), 0u);
  while (ledger_->has_work()) write();
  for (const auto& [key, value] : disk_) EXPECT_NE(key.first, messages_family);
}

TEST_F(PagedQueue, AStartListsOnlyThePagesOfWhichSomethingMayHaveBeenSent) {
  fill(4, 10);
  const uint64_t sent = open(pages_).at(1).at(0).number;
  start({.inflight_max = 5});
  EXPECT_EQ(ledger_->pages().waiting_in_memory(), 10u);

  checkpoint_writer out(0);
  const auto msg = fakes::fake_store::read(disk_, {sent}, 0).at(0);
  out.add(
      queue_,
      {.items = {
           {{{.msg = msg, .qos = 1, .stored = true}, core::outgoing::stage::published, true}}}});
  ledger_->take({.changes = out.take()});
  write();
  EXPECT_EQ(start().at(0).waiting.size(), 3 + 10u);
  EXPECT_EQ(ledger_->pages().waiting_in_memory(), 10u);
  EXPECT_EQ(ledger_->pages().waiting(), 40u);
}

}  // namespace
}  // namespace dunlin::store
