#include "broker/api/role_watch.hpp"

#include <google/protobuf/util/message_differencer.h>

#include <mutex>
#include <set>

#include "broker/api/http/proto_json.hpp"
#include "proto/api.pb.h"

namespace dunlin::api {
namespace {

constexpr std::chrono::milliseconds ask_every{3'000};

// The order of roles and rights has no meaning. A node that does not answer does not differ.
bool differ(const response& mine, const response& theirs) {
  AccessRoles a, b;
  if (theirs.status != 200 || from_answer(mine.body, a) || from_answer(theirs.body, b))
    return false;
  google::protobuf::util::MessageDifferencer as_sets;
  as_sets.set_repeated_field_comparison(google::protobuf::util::MessageDifferencer::AS_SET);
  return !as_sets.Compare(a, b);
}

class role_watch {
 public:
  role_watch(const node_provider& p, const router& routes) : node_(p), routes_(routes) {}

  void ask_later() {
    node_.after(ask_every, [this] {
      if (has_roles())
        node_.cluster([this](const std::optional<operate::cluster_facts>& c) {
          if (c) ask(*c);
        });
      ask_later();
    });
  }
  void mark(operate::cluster_facts& c) {
    if (!has_roles()) return;
    const std::lock_guard lock(mutex_);
    for (auto& m : c.others) m.other_roles = m.standing == "alive" && differing_.contains(m.name);
  }

 private:
  bool has_roles() const { return node_.configuration()->values.access().roles_size() > 0; }

  void ask(const operate::cluster_facts& c) {
    const request roles{.method = "GET", .path = "/api/v1/roles"};
    routes_.dispatch(roles, [this, c, roles](const response& mine) {
      for (const auto& m : c.others)
        if (m.standing == "alive" && m.reachable)
          node_.ask_node(m.name, roles, [this, mine, name = m.name](const response& theirs) {
            note(name, differ(mine, theirs));
          });
    });
  }
  void note(const std::string& name, bool differs) {
    const std::lock_guard lock(mutex_);
    if (differs)
      differing_.insert(name);
    else
      differing_.erase(name);
  }

  const node_provider& node_;  // owns this watch
  const router& routes_;
  std::mutex mutex_;
  std::set<std::string> differing_;
};

}  // namespace

void watch_roles(const std::shared_ptr<node_provider>& p, const router& routes) {
  if (!p->cluster) return;  // the node is alone
  const auto watch = std::make_shared<role_watch>(*p, routes);
  p->cluster = [watch, facts = p->cluster](const auto& done) {
    facts([watch, done](std::optional<operate::cluster_facts> c) {
      if (c) watch->mark(*c);
      done(std::move(c));
    });
  };
  watch->ask_later();
}

}  // namespace dunlin::api
