// Three nodes whose messages get lost while they are cut off from each other. When the links are
// back, all have the same items.
#include "broker/access/catalog/sharing.hpp"

#include <gtest/gtest.h>

#include <future>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "tests/fakes/random.hpp"
#include "tests/unit/rules/temp_dir.hpp"

namespace dunlin::catalog {
namespace {

struct network;

struct one_node {
  one_node(network& n, const std::string& name);
  void put(const std::string& user, bool remove);

  rules::temp_dir dir;
  std::unique_ptr<store> items;
  std::unique_ptr<sharing> shares;
};

struct network {
  network() {
    for (const char* name : {"a", "b", "c"}) nodes[name] = std::make_unique<one_node>(*this, name);
  }
  // A comparison runs on the threads of two nodes, so none may go before all have ended.
  ~network() {
    for (const auto& [name, node] : nodes)
      while (node->shares->is_comparing()) std::this_thread::yield();
  }
  bool joins(const std::string& a, const std::string& b) const { return cut != a && cut != b; }
  std::string state(const std::string& name) { return nodes[name]->items->sums().DebugString(); }

  std::string cut;  // the node that nobody hears
  std::map<std::string, std::unique_ptr<one_node>> nodes;
};

one_node::one_node(network& n, const std::string& name) {
  items = std::move(*open({.path = dir / "catalog"}));
  const auto other = [&n, name](const std::string& to) {
    return n.joins(name, to) ? n.nodes.at(to).get() : nullptr;
  };
  sharing::calls c;
  c.others = [name] {
    std::vector<std::string> all{"a", "b", "c"};
    std::erase(all, name);
    return all;
  };
  c.ask_sums = [other](const std::string& to, const std::string& known,
                       const std::function<void(const Sums*)>& done) {
    const one_node* o = other(to);
    if (!o) return done(nullptr);
    const Sums sums = o->items->sums();
    done(total_of(sums) == known ? nullptr : &sums);
  };
  c.ask_page = [other](const std::string& to, const std::string& within, const std::string& from,
                       const std::function<void(const Page*)>& done) {
    const one_node* o = other(to);
    if (!o) return done(nullptr);
    const auto page = o->items->read(within, from, 100, true);
    done(&*page);
  };
  c.send = [other](const std::string& to, const Page& p, const std::function<void()>& done) {
    one_node* o = other(to);
    if (!o) return done();
    o->items->learn(p, [done](const absl::Status&) { done(); });
  };
  shares = std::make_unique<sharing>(*items, c);
  items->on_change([this](const std::vector<changed>& all) {
    std::vector<std::string> mine;
    for (const changed& one : all)
      if (one.from_here) mine.push_back(one.bytes);
    if (!mine.empty()) shares->changed(mine);
  });
}

void one_node::put(const std::string& user, bool remove) {
  Item i;
  i.set_key("user/" + user);
  if (!remove) i.mutable_user()->set_name(user);
  std::promise<void> done;
  items->put({i}, [&](const absl::Status&) { shares->when_shared([&] { done.set_value(); }); });
  done.get_future().wait();
}

TEST(Sharing, AChangeIsOnEachNodeWhenItIsAnswered) {
  network n;
  n.nodes["a"]->put("ann", false);
  for (const char* name : {"a", "b", "c"})
    EXPECT_TRUE((*n.nodes[name]->items->find("user/ann"))) << name;
}

TEST(Sharing, NodesThatWereCutOffBecomeEqual) {
  fakes::seeded_random random;
  SCOPED_TRACE(random.name());
  network n;
  const char* const names[] = {"a", "b", "c"};
  for (int i = 0; i < 300; ++i) {
    if (i % 50 == 0) n.cut = i % 100 == 0 ? "" : names[random.below(3)];
    n.nodes[names[random.below(3)]]->put("u" + std::to_string(random.below(40)),
                                         random.below(3) == 0);
  }
  n.cut.clear();
  const auto are_equal = [&] {
    return n.state("a") == n.state("b") && n.state("a") == n.state("c");
  };
  for (int tries = 0; tries < 10'000 && !are_equal(); ++tries)
    for (const char* name : names)
      for (const char* other : names)
        if (std::string(name) != other) {
          n.nodes[name]->shares->compare(other);
          std::promise<void> done;  // the thread that writes has done what it had
          n.nodes[name]->items->learn({}, [&](const absl::Status&) { done.set_value(); });
          done.get_future().wait();
        }
  EXPECT_EQ(n.state("a"), n.state("b"));
  EXPECT_EQ(n.state("a"), n.state("c"));
}

}  // namespace
}  // namespace dunlin::catalog
