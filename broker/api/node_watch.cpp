#include "broker/api/node_watch.hpp"

#include <memory>
#include <mutex>
#include <set>
#include <utility>

namespace dunlin::api {
namespace {

constexpr std::chrono::milliseconds ask_every{3'000};

class node_watch {
 public:
  node_watch(provider& p, node_question q) : node_(p), question_(std::move(q)) {}

  // A node that is slow to respond delays neither the others nor the next round.
  task<> keep_asking() {
    for (;;) {
      co_await sleep_for(node_, ask_every);
      if (question_.applies()) start(ask_all());
    }
  }
  void mark(operate::cluster_facts& c) {
    if (!question_.applies()) return;
    const std::lock_guard lock(mutex_);
    for (auto& m : c.others) m.*question_.mark = m.standing == "alive" && marked_.contains(m.name);
  }

 private:
  task<> ask_all() {
    const operate::cluster_facts c = co_await node_.cluster->facts();
    for (const auto& m : c.others)
      if (m.standing == "alive" && m.reachable) start(ask(m.name));
  }
  task<> ask(std::string name) {
    const bool yes = co_await question_.ask(name);
    const std::lock_guard lock(mutex_);
    if (yes)
      marked_.insert(name);
    else
      marked_.erase(name);
  }

  provider& node_;  // owns this watch
  const node_question question_;
  std::mutex mutex_;
  std::set<std::string> marked_;
};

}  // namespace

void watch_nodes(provider& p, node_question q) {
  if (!p.cluster) return;  // the node is alone
  const auto watch = std::make_shared<node_watch>(p, std::move(q));
  p.cluster->marks.push_back([watch](operate::cluster_facts& c) { watch->mark(c); });
  start(watch->keep_asking());
}

}  // namespace dunlin::api
