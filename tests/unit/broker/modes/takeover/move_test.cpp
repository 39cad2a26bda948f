// The pure half of moving sessions on a network that delays, loses, repeats and swaps their steps.
// There is one client, which subscribes to everything, and each node has one shard.
//
//   MOVE_RUNS=100000 move_test     so many runs of each test, each with another seed
//   DUNLIN_SEED=7 move_test        one run again
#include <gtest/gtest.h>

#include <cstdlib>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/modes/takeover/registry_side.hpp"
#include "broker/modes/takeover/session_side.hpp"
#include "tests/fakes/random.hpp"

namespace dunlin::moving {
namespace {

using proto::Transfer;

const std::string client = "lamp";
constexpr node nodes = 3;

// What happens to steps between nodes. Each is one in so many; 0: never.
struct trouble {
  size_t lost = 0, repeated = 0, swapped = 0;
  uint64_t delay_max_ms = 20;
  std::optional<Transfer::Step> always_lost = {};
};

class cluster;

// A session at one node. It lives on after the registry has let it go, until all has been sent.
struct session final : session_side::effects {
  session(cluster& c, node n) : all(c), at(n) {}

  void take_step(node from, const step& s);
  void merge(const step& s);
  void deliver(const mqtt::message_ptr& m);
  void queue(const mqtt::message_ptr& m);
  void answered(uint32_t question);
  void stop_holding();

  void send(step s, uint64_t) override;
  void ask_other() override;
  uint32_t leave_shards() override;
  void return_shared() override {}
  uint32_t begin_with(core::session_copy& c) override;

  cluster& all;
  const node at;
  node other = 0;
  core::session_state state;
  std::optional<session_side> side;
  std::vector<mqtt::message_ptr> held;
  bool subscribed = false, connected = false;
  uint32_t epoch = 0;
};

struct place final : registry_side::effects {
  place(cluster& c, node n) : all(c), at(n) {}

  std::optional<uint32_t> epoch(const std::string&) const override {
    return here ? std::optional(here->epoch) : std::nullopt;
  }
  std::vector<node> who_has(const std::string&, bool) const override {
    return {has_client.begin(), has_client.end()};
  }
  bool has_will(const std::string&) const override;
  std::vector<node> reachable() const override;
  bool expects_nodes() const override { return false; }
  bool shuts_down() const override { return false; }
  void send(node to, step s) override;
  void ask_fence(node of, const std::string&, uint64_t number) override;
  void make_session(const std::string&, node from, std::vector<step> offer) override;
  void give_session(const std::string&, node from, step s) override;
  void remove_session(const std::string&, node to, step s) override;
  void admit(const std::string&, registry_side::outcome) override;
  void connect_again(const std::string&) override;

  void connect(bool clean_start = false);
  void open();
  void tell(bool has_it);

  cluster& all;
  const node at;
  const std::string name = "n" + std::to_string(at);
  registry_side side{*this, name};
  std::shared_ptr<session> here;          // null: the registry knows none
  std::set<node> has_client, wants = {};  // as the other nodes have told; wants: also this one
  bool waits = false;                     // a CONNECT
};

class cluster {
 public:
  cluster(fakes::seeded_random& r, const trouble& t) : random(r), trouble_(t) {
    for (node n = 0; n < nodes; ++n) places.push_back(std::make_unique<place>(*this, n));
  }

  void connect(node n, bool clean_start = false) {
    // The client has closed its former connection.
    for (const auto& p : places) p->waits = false;
    for (const auto& s : sessions) s->connected = false;
    ++connects;
    present.reset();
    places[n]->connect(clean_start);
  }
  void publish(node from) {
    auto m = mqtt::message::make({.topic = "t", .payload = std::to_string(++published), .qos = 1});
    m->set_stamp(published);
    for (node n = 0; n < nodes; ++n)
      if (places[from]->wants.contains(n)) bring(from, n, [this, n, m] { deliver(n, m); });
  }
  void run(uint64_t ms) {
    for (const uint64_t end = now_ms + ms; now_ms < end; ++now_ms) {
      while (!due_.empty() && due_.begin()->first <= now_ms) {
        const auto f = std::move(due_.begin()->second);
        due_.erase(due_.begin());
        f();
      }
      if (now_ms % 250 == 0)
        for (const auto& p : places) p->side.tick(now_ms);
    }
  }
  bool idle() const {
    for (const auto& p : places)
      if (!p->side.idle()) return false;
    return true;
  }

  // Things between two nodes, and between the parts of one, come in order.
  void bring(node from, node to, std::function<void()> f) {
    uint64_t& last = last_[{from, to}];
    last = std::max(last, now_ms + random.below(from == to ? 3 : trouble_.delay_max_ms));
    due_.emplace(last, std::move(f));
  }
  // Steps may have bad luck.
  void carry(node from, node to, const step& s) {
    ASSERT_LT(++steps, 100'000u) << "they cause each other";
    const auto take = [this, from, to, s] { places[to]->side.on(from, s, now_ms); };
    if (happens(trouble_.lost) || s.what->step() == trouble_.always_lost) return;
    if (happens(trouble_.swapped)) {
      due_.emplace(now_ms + random.below(100), take);
      return;
    }
    bring(from, to, take);
    if (happens(trouble_.repeated)) bring(from, to, take);
  }

  fakes::seeded_random& random;
  std::vector<std::unique_ptr<place>> places;
  std::vector<std::shared_ptr<session>> sessions;  // of all times
  std::optional<bool> present;                     // as the last CONNACK said
  std::multiset<std::string> received;
  uint64_t now_ms = 1, published = 0, connects = 0, steps = 0, wills = 0;
  uint32_t last_epoch = 0;

 private:
  bool happens(size_t one_in) { return one_in > 0 && random.one_in(one_in); }
  void deliver(node n, const mqtt::message_ptr& m) {
    for (const auto& s : sessions)
      if (s->at == n && s->subscribed) s->deliver(m);
  }

  const trouble trouble_;
  std::multimap<uint64_t, std::function<void()>> due_;
  std::map<std::pair<node, node>, uint64_t> last_;
};

// -- a session ----------------------------------------------------------------

void session::take_step(node from, const step& s) {
  const auto what = s.what->step();
  if (what == Transfer::CLAIM && s.what->more())
    return all.carry(at, from, subscriptions_for_later_session(client, {state, epoch, false}));
  if (what == Transfer::TAKE || what == Transfer::CLAIM) {
    connected = false;
    other = from;
    if (!side) side.emplace(*this, client);
    if (what == Transfer::TAKE) return side->offer({state, epoch, false});
    side->join_later_session({state, epoch, false});
    return side->go_on(0, all.now_ms);
  }
  const bool moves = side && side->at() != session_side::state::here;
  if (what == Transfer::STATE && (s.what->merge() || !moves)) return merge(s);
  if (what == Transfer::OFFER && !moves) {
    other = from;
    if (!side) side.emplace(*this, client);
  }
  if (!side || s.what->merge()) return;
  const bool came = side->comes();
  side->on(s, all.now_ms);
  side->go_on(0, all.now_ms);
  if (came && !side->comes()) {
    stop_holding();
    if (what == Transfer::END)
      all.bring(at, at, [this] { all.places[at]->side.arrived(client, all.now_ms); });
  }
}

void session::merge(const step& s) {
  std::string_view rest = s.messages;
  for (core::copied c; !rest.empty() && core::take_copied(rest, all.now_ms, c);)
    if (c.d.msg) deliver(c.d.msg);
}

void session::deliver(const mqtt::message_ptr& m) {
  if (side && side->comes()) return held.push_back(m);
  std::vector<core::delivery> one(1);
  one[0].msg = m;
  one[0].qos = 1;
  if (side) side->drop_known(one);
  if (!one.empty()) queue(m);
}

void session::queue(const mqtt::message_ptr& m) {
  if (connected) {
    all.received.insert(std::string(m->payload()));
    return;
  }
  core::delivery d;
  d.msg = m;
  d.qos = 1;
  state.to_client.restore(std::move(d), core::outgoing::stage::published, false);
}

void session::answered(uint32_t question) {
  if (!side) return;
  side->answered(question);
  side->go_on(0, all.now_ms);
}

void session::stop_holding() {
  for (const auto& m : std::exchange(held, {})) deliver(m);
}

void session::send(step s, uint64_t) { all.carry(at, other, s); }
void session::ask_other() {
  all.bring(at, other, [this] { all.bring(other, at, [this] { answered(taken); }); });
}
uint32_t session::leave_shards() {
  all.bring(at, at, [this] {
    subscribed = false;
    all.bring(at, at, [this] { answered(left_shards); });
  });
  return 1;
}
uint32_t session::begin_with(core::session_copy& c) {
  epoch = c.epoch;
  const bool subscribes = !c.subscriptions.empty();
  core::restore(state, c, all.now_ms);
  if (!subscribes) return 0;
  subscribed = true;
  all.places[at]->tell(true);
  all.bring(at, at, [this] { answered(joined_shards); });
  return 1;
}

// -- a registry ---------------------------------------------------------------

bool place::has_will(const std::string&) const { return all.random.one_in(2); }

std::vector<node> place::reachable() const {
  std::vector<node> others;
  for (node n = 0; n < nodes; ++n)
    if (n != at) others.push_back(n);
  return others;
}

void place::send(node to, step s) { all.carry(at, to, s); }

void place::ask_fence(node of, const std::string&, uint64_t number) {
  all.bring(at, of, [this, of, number] {
    all.bring(of, at, [this, number] { side.answered(client, number, all.now_ms); });
  });
}

// Tells the others whether this node has the client and its subscriptions. When all of them know,
// the session that comes hears it.
void place::tell(bool has_it) {
  const auto due = std::make_shared<node>(nodes);
  const auto who = here;
  for (node n = 0; n < nodes; ++n)
    all.bring(at, n, [this, n, has_it, due, who] {
      place& p = *all.places[n];
      if (has_it) p.wants.insert(at);
      if (!has_it) p.wants.erase(at);
      if (has_it && n != at) p.has_client.insert(at);
      if (!has_it) p.has_client.erase(at);
      all.bring(n, at, [due, who] {
        if (--*due == 0 && who) who->answered(joined_shards);
      });
    });
}

void place::make_session(const std::string&, node from, std::vector<step> offer) {
  here = all.sessions.emplace_back(std::make_shared<session>(all, at));
  here->epoch = offer.front().what->epoch();
  for (step& s : offer) give_session(client, from, std::move(s));
}

void place::give_session(const std::string&, node from, step s) {
  all.bring(at, at, [who = here, from, s] { who->take_step(from, s); });
}

void place::remove_session(const std::string&, node to, step s) {
  if (s.what->clean_start())
    all.bring(at, at, [this, to] {
      ++all.wills;
      send(to, make_step(client, Transfer::GONE));
    });
  else
    give_session(client, to, std::move(s));
  here = nullptr;
  tell(false);
}

void place::connect(bool clean_start) {
  waits = true;
  if (!side.moves(client) && (here || has_client.empty())) return open();
  if (!side.seek(client, clean_start, all.now_ms)) open();
}
void place::connect_again(const std::string&) {
  if (waits) connect();
}
void place::admit(const std::string&, registry_side::outcome) {
  if (waits) open();
}

void place::open() {
  waits = false;
  const bool is_new = !here;
  if (is_new) {
    here = all.sessions.emplace_back(std::make_shared<session>(all, at));
    here->state.subscribe(core::filter_ptr("#"), {{.qos = 1}, 0});
    here->state.set_expiry(3600);
    here->subscribed = true;
    tell(true);
  }
  all.last_epoch = here->epoch = std::max(here->epoch, all.last_epoch) + 1;
  all.present = !is_new;
  all.bring(at, at, [this, who = here, number = all.connects] {
    const bool moves = who->side && who->side->at() != session_side::state::here;
    if (moves || number != all.connects) return;
    who->connected = true;
    core::session_reader r(who->state, 0, false);
    uint64_t n = 0;
    while (r.has_messages()) {
      const std::string page = r.messages(1 << 20, all.now_ms, n);
      std::string_view rest = page;
      for (core::copied c; !rest.empty() && core::take_copied(rest, all.now_ms, c);)
        all.received.insert(std::string(c.d.msg->payload()));
    }
    core::tally t;
    who->state.to_client.clear(t);
  });
}

// -- tests --------------------------------------------------------------------

int runs() {
  const char* given = std::getenv("MOVE_RUNS");
  return given ? std::atoi(given) : 3000;
}

template <class F>
void for_each_seed(F f) {
  fakes::seeded_random first;
  for (int i = 0; i < runs() && !::testing::Test::HasFailure(); ++i) {
    fakes::seeded_random r(i == 0 ? first.seed() : first.below(1'000'000'000));
    SCOPED_TRACE(r.name());
    f(r);
  }
}

// Connects the client here and there while messages come, and then once more.
void roam(cluster& c, fakes::seeded_random& r) {
  c.connect(0);
  c.run(200);
  for (size_t i = 0; i < 40; ++i) {
    if (r.one_in(6))
      c.connect(static_cast<node>(r.below(nodes)));
    else
      c.publish(static_cast<node>(r.below(nodes)));
    c.run(r.below(r.one_in(4) ? 200 : 10));
  }
  c.run(5000);
  c.connect(static_cast<node>(r.below(nodes)));
}

TEST(Move, EachMessageComesOnceWhereverTheClientGoes) {
  for_each_seed([](fakes::seeded_random& r) {
    cluster c(r, {});
    roam(c, r);
    c.run(2000);
    EXPECT_EQ(c.present, true);
    EXPECT_TRUE(c.idle());
    for (uint64_t i = 1; i <= c.published; ++i)
      EXPECT_EQ(c.received.count(std::to_string(i)), 1u) << "message " << i;
  });
}

// The client's CONNECT waits for the session's node. If the question or the answer is lost, it does
// not wait long.
TEST(Move, AClientWhoseOldNodeDoesNotAnswerGetsANewSession) {
  for (const Transfer::Step lost : {Transfer::TAKE, Transfer::OFFER}) {
    fakes::seeded_random r;
    cluster c(r, {.always_lost = lost});
    c.connect(0);
    c.run(100);
    c.connect(1);
    c.run(registry_side::patience_ms);
    EXPECT_EQ(c.present, std::nullopt) << lost;
    // Before its OFFER the node may have said WAIT.
    c.run(lost == Transfer::TAKE ? registry_side::patience_ms / 2
                                 : registry_side::later_patience_ms);
    EXPECT_EQ(c.present, false) << lost;
  }
}

TEST(Move, AClientWithoutASessionWaitsForNobody) {
  fakes::seeded_random r;
  cluster c(r, {});
  for (const bool clean_start : {false, true})
    EXPECT_FALSE(c.places[0]->side.seek(client, clean_start, c.now_ms));
  EXPECT_TRUE(c.idle());
}

TEST(Move, TheWillOfAFormerConnectionLeavesBeforeTheConnackOfACleanStart) {
  for_each_seed([](fakes::seeded_random& r) {
    cluster c(r, {});
    c.connect(0, true);
    c.run(100);
    c.connect(1, true);
    while (!c.present) c.run(1);
    EXPECT_EQ(c.wills, 1u);
    EXPECT_LT(c.now_ms, 200u) << "it takes two round trips";
  });
}

// Node 0 has stood still, and finds these steps. The client has been at all nodes, and is back.
TEST(Move, ThreeSessionsBecomeOneThoughANodeChecksAnOldTake) {
  for_each_seed([](fakes::seeded_random& r) {
    cluster c(r, {});
    for (const node n : {2, 1, 0}) c.places[n]->open();
    c.run(100);
    c.places[0]->side.on(2, make_step(client, Transfer::TAKE), c.now_ms);
    for (const node n : {1, 2}) {
      Transfer claim;
      claim.set_epoch(c.places[n]->here->epoch);
      c.places[0]->side.on(n, make_step(client, Transfer::CLAIM, claim), c.now_ms);
    }
    c.run(3000);
    for (node n = 0; n < nodes; ++n) EXPECT_EQ(c.places[n]->here != nullptr, n == 0) << n;
  });
}

TEST(Move, ASessionThatHasComeInPartBecomesOneWithAnother) {
  fakes::seeded_random r;
  cluster c(r, {.always_lost = Transfer::END});
  c.connect(0);
  c.run(100);
  c.connect(1);
  c.run(1000);
  c.places[2]->open();
  c.run(2 * registry_side::later_patience_ms);
  EXPECT_NE(c.places[1]->here, nullptr);
  EXPECT_EQ(c.places[2]->here, nullptr);
}

// The links between nodes repeat a step until it has come. But whatever happens, no client waits
// for ever, and no move stays half done.
TEST(Move, NoClientWaitsForEverForStepsThatAreLostRepeatedOrSwapped) {
  for_each_seed([](fakes::seeded_random& r) {
    cluster c(r,
              {.lost = 1 + r.below(20), .repeated = 1 + r.below(20), .swapped = 1 + r.below(20)});
    roam(c, r);
    c.run(6 * registry_side::later_patience_ms);
    EXPECT_TRUE(c.present.has_value());
    EXPECT_TRUE(c.idle());
  });
}

}  // namespace
}  // namespace dunlin::moving
