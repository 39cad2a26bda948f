// What every store of sessions promises, for the one on the disk and the one of the simulations.
// Random requests, and an end after any of them: what is there then is the result of the requests
// up to some point, and everything that was answered lies before that point.
#include <gtest/gtest.h>

#include <array>
#include <atomic>
#include <chrono>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "base/kept_bytes.hpp"
#include "broker/modes/disk/store/disk_store.hpp"
#include "broker/modes/disk/store/inspection.hpp"
#include "broker/routing/store/records.hpp"
#include "storage/data_format.hpp"
#include "tests/fakes/fake_store.hpp"
#include "tests/fakes/random.hpp"
#include "tests/unit/rules/faulty_env.hpp"
#include "tests/unit/rules/temp_dir.hpp"
#include "tests/unit/storage/power_cut_env.hpp"

namespace dunlin::store {
namespace {

// A store that ends and begins again.
struct medium {
  virtual ~medium() = default;
  virtual std::unique_ptr<node_store> start() = 0;
  // From here on nothing reaches the disk.
  virtual void cut(node_store& s) = 0;
  // It may forget that messages are finished, because that alone is not worth a sync.
  virtual bool may_repeat() const { return false; }
};

struct real_disk : medium {
  std::unique_ptr<node_store> start() override {
    env.free_disk();
    auto s = open_on_disk({.path = dir / "sessions", .env = env.get()});
    EXPECT_TRUE(s.ok()) << s.status();
    return std::move(*s);
  }
  void cut(node_store&) override { env.fill_disk(); }
  rules::temp_dir dir;
  rules::faulty_env env;
};

// A machine that loses its power.
struct cut_disk : medium {
  cut_disk(fakes::seeded_random& r, proto::Store::Sync sync) : env(r) { how.set_sync(sync); }
  std::unique_ptr<node_store> start() override {
    env.restore();
    auto s = open_on_disk({.path = dir / "sessions", .sync = how, .env = env.get()});
    EXPECT_TRUE(s.ok()) << s.status();
    return std::move(*s);
  }
  void cut(node_store&) override { env.cut(); }
  bool may_repeat() const override { return true; }
  rules::temp_dir dir;
  proto::Store how;
  storage::power_cut_env env;
};

struct fake_disk : medium {
  std::unique_ptr<node_store> start() override {
    return std::make_unique<fakes::fake_store>(d, 0, start_options{.reads_shared = true});
  }
  void cut(node_store& s) override { static_cast<fakes::fake_store&>(s).hold(); }
  fakes::fake_store::disk d;
};

struct waiting_message {
  mqtt::message_ptr msg;
  uint32_t share = 0;
};
struct session_model {
  std::set<std::string> filters;
  std::vector<waiting_message> messages;
};
using model = std::map<uint64_t, session_model>;

std::string text_of(const model& m) {
  std::string text;
  for (const auto& [queue, s] : m) {
    text += "\n" + std::to_string(queue) + ":";
    for (const auto& f : s.filters) text += " " + f;
    for (const auto& i : s.messages) text += " " + std::string(i.msg->payload());
  }
  return text;
}

std::vector<mqtt::message_ptr> read(node_store& s, std::vector<uint64_t> numbers) {
  std::promise<std::vector<mqtt::message_ptr>> found;
  s.read(std::move(numbers), [&](auto all) { found.set_value(std::move(all)); });
  return found.get_future().get();
}

model model_of(node_store& disk) {
  model m;
  for (stored_session& s : disk.load()) {
    std::vector<uint64_t> numbers;
    for (const auto& w : s.waiting) numbers.push_back(w.number);
    for (mqtt::message_ptr& msg : read(disk, numbers))
      m[s.queue].messages.push_back({std::move(msg)});
    EXPECT_EQ(s.head.client_id, "c" + std::to_string(s.queue));
    for (const auto& [filter, subscription] : s.subscriptions) m[s.queue].filters.insert(filter);
    for (const auto& d : s.messages) m[s.queue].messages.push_back({d.msg, d.share});
    m[s.queue];
  }
  return m;
}

request random_request(fakes::seeded_random& random, node_store& s, model& m, int step) {
  request r;
  const auto some = [&] {
    return std::next(m.begin(), static_cast<std::ptrdiff_t>(random.below(m.size())));
  };
  if (m.empty() || random.one_in(10)) {
    const uint64_t queue = s.new_queue();
    m[queue];
    r.changes.push_back(
        put_head(queue, {.client_id = "c" + std::to_string(queue), .user_name = ""}));
  } else if (random.one_in(15)) {  // a session ends
    const auto ended = some();
    r.queue = ended->first;
    r.changes.push_back(remove_head(r.queue));
    for (const auto& f : ended->second.filters)
      r.changes.push_back(remove_subscription(r.queue, f));
    for (const auto& i : ended->second.messages) r.finished.push_back({i.msg, i.share});
    m.erase(ended);
  } else if (random.one_in(5)) {
    auto& [queue, changed] = *some();
    const std::string filter = "f/" + std::to_string(random.below(5));
    if (changed.filters.insert(filter).second)
      r.changes.push_back(put_subscription(queue, filter, {}));
    else if (changed.filters.erase(filter))
      r.changes.push_back(remove_subscription(queue, filter));
  } else if (random.one_in(2)) {
    const auto msg = mqtt::message::make({.topic = "t", .payload = std::to_string(step), .qos = 1});
    for (auto& [queue, receiver] : m)
      if (random.one_in(2)) {
        r.add.push_back({queue, {msg, {}, 1}});
        receiver.messages.push_back({msg});
      }
  } else {
    auto& [queue, receiver] = *some();
    r.queue = queue;
    for (size_t n = random.below(4); n > 0 && !receiver.messages.empty(); --n) {
      const auto i = receiver.messages.begin() +
                     static_cast<std::ptrdiff_t>(random.below(receiver.messages.size()));
      r.finished.push_back({i->msg, i->share});
      receiver.messages.erase(i);
    }
  }
  return r;
}

// Whether a request has done more than to finish messages, or to add one that is finished by now.
bool matters(const request& r, const model& now) {
  for (const auto& [queue, s] : now)
    for (const auto& i : s.messages)
      if (!r.add.empty() && r.add.front().what.msg == i.msg) return true;
  return !r.changes.empty();
}

// Returns in how many rounds something was lost that had been answered. Without `may_lose` there is
// no such round.
int check_promise(medium& on, int rounds, bool may_lose = false) {
  int lost = 0;
  fakes::seeded_random random;
  SCOPED_TRACE(random.name());
  model m;
  int step = 0;
  for (int round = 0; round < rounds; ++round) {
    auto s = on.start();
    s->load();
    std::vector<std::string> states{text_of(m)};
    std::vector<request> requests;
    std::atomic<size_t> answered{0};
    const size_t cut_at = 1 + random.below(40);
    size_t asked = 0;
    for (size_t i = 1; i <= cut_at + 5; ++i) {
      // In some rounds the store has answered everything, so that its writes are small.
      while (answered < asked && i <= cut_at && round % 2) std::this_thread::yield();
      if (i == cut_at) on.cut(*s);
      request r = requests.emplace_back(random_request(random, *s, m, ++step));
      states.push_back(text_of(m));
      const auto done = [&answered, i](bool stored) {
        if (stored) answered = i;
      };
      const bool asks = random.one_in(3);
      if (asks) asked = i;
      s->write(std::move(r), asks ? node_store::answer(done) : nullptr);
    }
    s.reset();
    while (on.may_repeat() && answered > 0 && !matters(requests[answered - 1], m)) --answered;
    auto again = on.start();
    m = model_of(*again);
    const std::string found = text_of(m);
    size_t k = may_lose ? 0 : answered.load();
    while (k < states.size() && states[k] != found) ++k;
    lost += k < answered;
    EXPECT_LT(k, states.size()) << "round " << round << ", answered " << answered << " of "
                                << states.size() - 1 << "; found" << found << "\nexpected at least"
                                << states[answered];
    if (k == states.size()) break;
  }
  return lost;
}

TEST(StoreContract, TheFakeKeepsWhatItAnswered) {
  fake_disk d;
  check_promise(d, 100);
}

TEST(StoreContract, TheDiskKeepsWhatItAnswered) {
  real_disk d;
  check_promise(d, 10);
}

TEST(StoreContract, WhatWasAnsweredIsThereAfterAPowerCut) {
  fakes::seeded_random random;
  cut_disk d(random, proto::Store::ALWAYS);
  check_promise(d, 10);
}

// Otherwise the test before would prove nothing.
TEST(StoreContract, WithoutASyncAPowerCutLosesTheEnd) {
  fakes::seeded_random random;
  cut_disk d(random, proto::Store::NEVER);
  EXPECT_GT(check_promise(d, 10, true), 0);
}

TEST(StoreContract, AStoreGoesOnWhenItsDiskIsFreeAgain) {
  rules::temp_dir dir;
  rules::faulty_env env;
  auto s = open_on_disk({.path = dir / "sessions", .env = env.get()});
  ASSERT_TRUE(s.ok()) << s.status();
  const uint64_t queue = (*s)->new_queue();
  env.fill_disk();
  (*s)->write(
      {.changes = {put_head(queue, {.client_id = "c" + std::to_string(queue), .user_name = ""})}});
  // Sends messages until one is answered like this.
  const auto send_until = [&](bool stored, const std::string& payload) {
    const auto answers = std::make_shared<std::array<std::atomic<int>, 2>>();
    while ((*answers)[stored] == 0) {
      const auto msg = mqtt::message::make({.topic = "t", .payload = payload, .qos = 1});
      (*s)->write({.add = {{queue, {msg, {}, 1}}}}, [answers](bool ok) { ++(*answers)[ok]; });
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
  };
  send_until(false, "refused");
  env.free_disk();
  send_until(true, "taken");
  s->reset();
  s = open_on_disk({.path = dir / "sessions"});
  ASSERT_TRUE(s.ok()) << s.status();
  const auto all = model_of(**s);
  ASSERT_EQ(all.size(), 1u);
  ASSERT_FALSE(all.begin()->second.messages.empty());
  EXPECT_EQ(all.begin()->second.messages.back().msg->payload(), "taken");
}

TEST(StoreContract, WhatWasKeptDuringAFaultIsWrittenWithoutAnotherRequest) {
  rules::temp_dir dir;
  rules::faulty_env env;
  const auto s = open_on_disk({.path = dir / "sessions", .env = env.get()}).value();
  env.fill_disk();
  for (const char* id : {"failed", "kept"}) {
    std::promise<bool> stored;
    s->write({.changes = {put_head(s->new_queue(), {.client_id = id, .user_name = ""})}},
             [&](bool ok) { stored.set_value(ok); });
    EXPECT_FALSE(stored.get_future().get());
  }
  while (!s->count().refuses) std::this_thread::yield();
  env.free_disk();
  while (s->count().refuses) std::this_thread::sleep_for(std::chrono::milliseconds(5));
  EXPECT_EQ(inspection::of(dir / "sessions").value()->sessions().size(), 2u);
}

bool write_and_wait(node_store& s, request r) {
  std::promise<bool> stored;
  s.write(std::move(r), [&](bool ok) { stored.set_value(ok); });
  return stored.get_future().get();
}

// The writer gets two paced messages at once, of which the first has finished.
struct two_paced_messages {
  two_paced_messages(
      node_store& s, uint64_t queue, const std::function<void()>& between = [] {}) {
    std::promise<void> is_held, queued;
    s.write({}, [&is_held, go = queued.get_future().share()](bool) {
      is_held.set_value();
      go.wait();
    });
    is_held.get_future().wait();
    const auto first = mqtt::message::make({.topic = "t", .payload = "first", .qos = 1});
    s.write({.add = {{queue, {first, {}, 1}}}, .may_wait = true}, [between](bool) { between(); });
    s.write({.queue = queue, .finished = {{first}}});
    s.write({.add = {{queue, {newest, {}, 1}}}, .may_wait = true},
            [answer = answer](bool stored) { answer->set_value(stored); });
    queued.set_value();
  }
  bool is_stored() const { return answer->get_future().get(); }

  mqtt::message_ptr newest = mqtt::message::make({.topic = "t", .payload = "newest", .qos = 1});
  std::shared_ptr<std::promise<bool>> answer = std::make_shared<std::promise<bool>>();
};

struct paced_disk : cut_disk {
  explicit paced_disk(fakes::seeded_random& r) : cut_disk(r, proto::Store::ALWAYS) {
    how.set_batch_interval_ms(1000);
  }
  uint64_t add_session(node_store& s) {
    const uint64_t queue = s.new_queue();
    EXPECT_TRUE(
        write_and_wait(s, {.changes = {put_head(queue, {"c" + std::to_string(queue), ""})}}));
    return queue;
  }
};

TEST(StoreContract, TheNewestPacedMessageMayFinishBeforeItIsWritten) {
  fakes::seeded_random random;
  paced_disk d(random);
  const auto s = d.start();
  const uint64_t queue = d.add_session(*s);
  bool was_written = true;
  // A thread that is held up for a tenth of a second does not postpone the commit.
  for (int attempt = 0; attempt < 50 && was_written; ++attempt) {
    const uint64_t before = s->count().written;
    const auto first_answered = std::make_shared<std::promise<void>>();
    const two_paced_messages two(*s, queue, [first_answered] { first_answered->set_value(); });
    first_answered->get_future().wait();
    s->write({.queue = queue, .finished = {{two.newest}}});
    ASSERT_TRUE(two.is_stored());
    was_written = s->count().written > before;
  }
  EXPECT_FALSE(was_written);
}

TEST(StoreContract, APostponedMessageIsAnsweredOnlyWhenItIsOnTheDisk) {
  enum class end { after_answer, at_once, power_cut_between };
  for (const end how : {end::after_answer, end::at_once, end::power_cut_between}) {
    fakes::seeded_random random;
    paced_disk d(random);
    auto s = d.start();
    const uint64_t queue = d.add_session(*s);
    const two_paced_messages two(*s, queue, [&] {
      if (how == end::power_cut_between) d.env.cut();
    });
    if (how == end::at_once) s.reset();
    const bool is_stored = two.is_stored();
    EXPECT_TRUE(is_stored || how == end::power_cut_between);
    d.env.cut();
    s.reset();
    const std::string found = text_of(model_of(*d.start()));
    EXPECT_TRUE(!is_stored || found.ends_with(" newest")) << found;
  }
}

// Two queues get the same messages, and move them into pages at once. False: it was refused.
bool add_paged(node_store& s, const std::array<uint64_t, 2>& queues, size_t first, size_t count) {
  request r;
  for (size_t n = first; n < first + count; ++n) {
    const auto m = mqtt::message::make({.topic = "t", .payload = std::to_string(n), .qos = 1});
    for (const uint64_t queue : queues) r.add.push_back({queue, {.msg = m, .qos = 1}});
  }
  const std::vector<entry> all = r.add;
  if (!write_and_wait(s, std::move(r))) return false;
  for (const uint64_t queue : queues) {
    const auto pages = std::make_shared<page_request>();
    pages->appends.push_back({s.new_queue()});
    for (const entry& e : all)
      if (e.queue == queue)
        pages->appends[0].entries.push_back(
            {.number = e.what.msg->number(), .bytes = 60, .qos = 1});
    s.write({.queue = queue, .pages = pages});
  }
  return true;
}

// The disk stops while pages are being written. A full disk may also come back.
void check_pages(medium& m, const rules::temp_dir& dir, const std::function<void()>& revive) {
  fakes::seeded_random random;
  SCOPED_TRACE(random.name());
  std::array<uint64_t, 2> queues{};
  size_t count = 0;
  for (int round = 0; round < 6; ++round) {
    auto s = m.start();
    for (uint64_t& queue : queues) {
      if (round > 0) break;
      queue = s->new_queue();
      ASSERT_TRUE(write_and_wait(*s, {.changes = {put_head(queue, {"c", ""})}}));
    }
    const auto add_some = [&] {
      for (size_t n = 2 + random.below(5); n > 0; --n, count += 100)
        ASSERT_TRUE(add_paged(*s, queues, count, 100));
    };
    add_some();
    m.cut(*s);
    if (revive && round % 3 == 1) {
      EXPECT_FALSE(write_and_wait(*s, {.changes = {put_head(queues[0], {"c", ""})}}));
      revive();
      while (!write_and_wait(*s, {})) std::this_thread::sleep_for(std::chrono::milliseconds(20));
      add_some();
    }
    s.reset();
    EXPECT_GT(m.start()->count().paged, 0u);
    EXPECT_TRUE(storage::has_paged_format(dir.path()));
    const auto seen = inspection::of(dir / "sessions").value();
    ASSERT_EQ(seen->sessions().size(), 2u);
    for (const stored_session& one : seen->sessions()) {
      size_t next = 0;
      seen->for_each_message(one, [&](const core::delivery& d) {
        ASSERT_TRUE(d.msg);
        ASSERT_EQ(d.msg->payload(), std::to_string(next++));
      });
      ASSERT_EQ(next, count);
    }
  }
}

TEST(StorePages, OutliveAFullDisk) {
  real_disk m;
  check_pages(m, m.dir, [&] { m.env.free_disk(); });
}

TEST(StorePages, OutliveAPowerCut) {
  fakes::seeded_random random;
  cut_disk m(random, proto::Store::ALWAYS);
  check_pages(m, m.dir, {});
}

TEST(StoreMemory, RecordsCountWhileTheyWaitForTheDisk) {
  const rules::temp_dir dir;
  auto s = open_on_disk({.path = dir / "sessions"}).value();
  const auto large_record = [&] {
    const head h{.client_id = std::string(60'000, 'c'), .user_name = ""};
    return request{.changes = {put_head(s->new_queue(), h)}};
  };
  const uint64_t before = kept_bytes::total();
  std::promise<void> disk_is_fast;
  s->write(large_record(), [&](bool) { disk_is_fast.get_future().wait(); });
  for (int i = 0; i < 99; ++i) s->write(large_record());
  EXPECT_GE(kept_bytes::total(), before + 6'000'000);
  disk_is_fast.set_value();
  s.reset();
  EXPECT_EQ(kept_bytes::total(), before);
}

TEST(StoreClock, NeitherACorrectedNorAWrongWallClockAgesAnything) {
  constexpr int64_t year_ms = 365LL * 24 * 3600 * 1000;
  const rules::temp_dir dir;
  std::atomic<int64_t> wall_ms = 30 * year_ms;
  // What the store's clock shows at a start. Then the wall clock jumps.
  const auto run = [&](int64_t jump_ms) {
    const auto s = *open_on_disk({.path = dir / "s", .wall_ms = [&] { return wall_ms.load(); }});
    wall_ms += jump_ms;
    s->write({});
    const auto now = std::chrono::steady_clock::now().time_since_epoch();
    return (s->clock_ms() + now / std::chrono::milliseconds(1) + year_ms / 2) / year_ms;
  };
  EXPECT_EQ(run(20 * year_ms), 30);
  EXPECT_EQ(run(0), 30) << "the wall clock was corrected while the node ran";
  wall_ms += year_ms;
  EXPECT_EQ(run(0), 31) << "the node was down for a year";
  wall_ms -= 9 * year_ms;
  EXPECT_EQ(run(0), 31) << "the machine has started with an old time";
}

}  // namespace
}  // namespace dunlin::store
