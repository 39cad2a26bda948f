#include "tests/sim/nodes.hpp"

#include <algorithm>
#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <memory>

#include "tests/fakes/fake_peer_disk.hpp"
#include "tests/fakes/fake_store.hpp"
#include "tests/sim/database.hpp"

namespace dunlin::sim {
namespace {

const nodes* latest = nullptr;  // their clock is the time of day

// A name server that takes its time.
class slow_names {
 public:
  using found = std::function<void(const std::vector<std::string>&)>;

  explicit slow_names(net::reactor& r) : reactor_(r) {}

  void resolve(const std::string& seed, found f) {
    question& q = questions_.emplace_back();
    q.seed = seed;
    q.f = std::move(f);
    q.on_fire = [](net::timer& t) {
      auto& answered = static_cast<question&>(t);
      const found f = std::move(answered.f);
      f({answered.seed});
    };
    reactor_.timers().set(q, reactor_.now_ms() + 150);
    while (!questions_.front().armed()) questions_.pop_front();
  }

 private:
  struct question : net::timer {
    std::string seed;
    found f;
  };
  net::reactor& reactor_;
  std::deque<question> questions_;
};

}  // namespace

struct nodes::disk {
  fakes::fake_store::disk sessions;
  std::map<std::string, fakes::fake_peer_disk::content> peers;
  fakes::fake_store* store = nullptr;  // of the present process
  bool hangs = false;

  void work() {
    if (hangs) return;
    store->release();
    store->hold();
    for (auto& [name, p] : peers) p.work();
  }
};

nodes::nodes(fakes::seeded_random& r, const std::vector<size_t>& reactors,
             const proto::Limits& limits, std::optional<proto::Store> store)
    : random_(r), limits_(limits), store_(std::move(store)), nodes_(reactors.size()) {
  latest = this;
  if (store_ && store_->sessions() == proto::Store::POSTGRESQL) {
    store_.reset();
    database_ = std::make_unique<database>(random_);
  }
  for (size_t i = 0; i < reactors.size(); ++i) nodes_[i].reactors = reactors[i];
  for (size_t i = 0; i < reactors.size(); ++i) start(i);
  for (int i = 0; i < 1000 && !all_ready(); ++i) advance(step_ms_);
  run();
}

nodes::~nodes() {
  if (latest == this) latest = nullptr;
  for (guest& g : clients_)
    if (g.c.open()) g.c.lose();
  net_.end_all();
  if (database_) database_->close();
  for (node& n : nodes_)
    if (n.w) ended_.push_back(std::move(n.w));
  for (auto& w : ended_) w->run();
  for (node& n : nodes_)
    if (n.stored)
      for (auto& [name, p] : n.stored->peers) p.jobs.clear();  // they hold sessions
  clients_.clear();
}

void nodes::start(size_t i) {
  node& n = nodes_[i];
  std::unique_ptr<fakes::fake_store> store;
  if (store_) {
    if (!n.stored) n.stored = std::make_shared<disk>();
    store = std::make_unique<fakes::fake_store>(
        n.stored->sessions, static_cast<int64_t>(now_ms_),
        store::start_options{.keeps_exchanges = nodes_.size() == 1,
                             .reads_shared = nodes_.size() > 1});
    n.stored->store = store.get();
  }
  const uint64_t clock_ahead_ms = store_ && nodes_.size() == 1 ? 0 : random_.below(1000);
  n.w = database_
            ? database_->start(i, limits_, n.reactors, nodes_.size() > 1, clock_ahead_ms)
            : std::make_unique<world>(limits_, n.reactors, nodes_.size() > 1, std::move(store));
  if (store_) n.stored->store->hold();
  // The clocks of two machines do not quite agree.
  n.w->pass(clock_ahead_ms);
  n.w->run();
  n.alive = true;
  n.paused = false;
  if (nodes_.size() == 1) return;
  other_nodes::options o;
  o.name = "n" + std::to_string(i);
  o.address = address(i);
  o.incarnation = now_ms_ + 1;
  o.random_seed = random_.below(~0u);
  o.config.set_client_address(address(i));
  for (size_t k = 0; k < nodes_.size(); ++k) o.config.add_seeds(address(k));
  o.resolve = [names = std::make_shared<slow_names>(n.w->reactor(0))](
                  const std::string& seed, auto found) { names->resolve(seed, found); };
  if (store_)
    o.away = {[d = n.stored.get()](const std::string& name, net::reactor&) {
                return std::make_unique<fakes::fake_peer_disk>(d->peers[name]);
              },
              store_->away_s() * 1000ull, store_->away_bytes_max()};
  if (store_)
    for (const auto& [name, p] : n.stored->peers)
      if (!p.entries.empty()) o.away.missed.push_back(name);
  o.replaced = [](const proto::Member&, bool) {};
  o.dial = net_.start(address(i), n.w->reactor(0),
                      [w = n.w.get()](net::connection_ptr c) { w->others().accept(std::move(c)); });
  n.w->join(std::move(o));
}

void nodes::kill(size_t i) {
  node& n = nodes_[i];
  n.alive = n.paused = false;
  net_.end(address(i));
  if (database_) database_->of(i).end();
  if (n.stored) {
    for (auto& [name, p] : n.stored->peers) p.jobs.clear();
    n.stored->store->hold_reads();  // its world runs again at the end, when the disk has changed
  }
  for (guest& g : clients_)
    if (g.at == i && g.c.open()) g.c.lose(), g.c.forget_connection();
  // Until it is idle, a reactor stays this thread's current one, and would capture new actors.
  if (std::exchange(n.is_interrupted, false)) n.w->run();
  ended_.push_back(std::move(n.w));
}

void nodes::hang_disk(size_t i, bool hangs) { nodes_[i].stored->hangs = hangs; }

void nodes::fill_disk(size_t i, bool full) {
  nodes_[i].stored->store->fill_disk(full);
  for (auto& [name, p] : nodes_[i].stored->peers) p.full = full;
}

void nodes::cut(size_t a, size_t b) {
  net_.cut(address(a), address(b));
  net_.cut(address(b), address(a));
}

void nodes::heal(size_t a, size_t b) {
  net_.heal(address(a), address(b));
  net_.heal(address(b), address(a));
}

bool nodes::serves(size_t i) const {
  const node& n = nodes_[i];
  return n.alive && !n.w->dir().starting && !n.w->dir().draining &&
         (nodes_.size() == 1 || n.w->others().is_ready());
}

bool nodes::all_ready() const {
  return std::all_of(nodes_.begin(), nodes_.end(), [this](const node& n) {
    return !n.alive || (!n.w->dir().starting && (nodes_.size() == 1 || n.w->others().is_ready()));
  });
}

// -- clients ------------------------------------------------------------------

client& nodes::make_client(std::string id, mqtt::version v) {
  return clients_.emplace_back(std::move(id), v).c;
}

void nodes::begin_connect(size_t node, client& c, const connect_options& o) {
  for (guest& g : clients_)
    if (&g.c == &c) g.at = node;
  world& w = *nodes_[node].w;
  w.begin_connect(c, o, random_.below(w.reactors()));
}

client& nodes::connect(size_t node, std::string id, const connect_options& o, mqtt::version v) {
  client& c = make_client(std::move(id), v);
  begin_connect(node, c, o);
  run();
  c.take();
  return c;
}

void nodes::subscribe(client& c, std::string_view filter, uint8_t qos) {
  c.subscribe(filter, qos);
  run();
  c.take();
}

// -- time and work ------------------------------------------------------------

void nodes::work() {
  for (bool any = true; any;) {
    for (node& n : nodes_)
      if (n.alive && !n.paused) n.w->run();
    any = net_.carry();
    for (guest& g : clients_)
      if (g.c.poll()) any = true;
  }
}

// A node begins to serve when it has loaded what it needs, and exits when it has been expelled.
void nodes::serve_database() {
  for (size_t i = 0; i < nodes_.size(); ++i) database_->of(i).fault.paused = nodes_[i].paused;
  database_->pass(step_ms_);
  for (size_t i = 0; i < nodes_.size(); ++i) {
    if (!nodes_[i].alive) continue;
    world& w = *nodes_[i].w;
    if (database::has_loaded(w) && (nodes_.size() == 1 || w.others().is_ready()))
      w.dir().starting = false;
    if (database_->of(i).is_fenced()) kill(i);
  }
}

void nodes::advance(uint64_t ms) {
  for (uint64_t passed = 0; passed < ms; passed += step_ms_) {
    now_ms_ += step_ms_;
    net_.pass(step_ms_);
    for (node& n : nodes_)
      if (n.alive) n.w->pass(step_ms_);
    for (node& n : nodes_)
      if (n.stored && n.alive && !n.paused && !random_.one_in(3)) n.stored->work();
    if (database_) serve_database();
    work();
  }
}

void nodes::run_some_turns(size_t i) {
  node& n = nodes_[i];
  n.is_interrupted = true;
  for (size_t left = random_.below(8); left > 0; --left) {
    n.w->turn(random_.below(n.reactors));
    if (n.stored && random_.one_in(3)) n.stored->work();
    if (n.stored && !n.stored->hangs && random_.one_in(2)) n.stored->store->write_first();
  }
  for (guest& g : clients_) g.c.poll();
}

void nodes::run() {
  constexpr int patience = 300;  // steps
  work();
  if (store_ || database_) advance(30 * step_ms_);
  for (int i = 0; i < patience && net_.is_busy(); ++i) advance(step_ms_);
}

}  // namespace dunlin::sim

// The time of day moves with the simulation: nodes order CONNECTs and retained messages by it.
std::chrono::system_clock::time_point std::chrono::system_clock::now() noexcept {
  using dunlin::sim::latest;
  return time_point(years(57) +
                    milliseconds(latest ? latest->now_ms() + latest->time_of_day_ahead_ms : 0));
}
