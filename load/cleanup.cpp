#include "load/cleanup.hpp"

#include <set>

namespace dunlin::load {

uint64_t delete_sessions(const options& o, engine& ended) {
  if (!o.persistent || o.keep_sessions) return 0;
  std::vector<const client*> left;
  std::set<uint32_t> responsive;
  for (const auto& w : ended.workers()) {
    for (const auto& c : w->clients()) {
      if (c->state == link::ready) responsive.insert(c->target);
      if (c->has_session && c->will != will_of_abandoning) left.push_back(c.get());
    }
  }
  if (left.empty()) return 0;

  options clean = o;
  clean.what = scenario::connect;
  clean.persistent = false;
  clean.publish_at.clear();  // one entry for each client
  for (const client* c : left) {
    uint32_t target = c->target;
    for (uint32_t n = 1; n <= o.targets.size() && !responsive.contains(target); ++n)
      target = target_at(o, c->at_subscriber_target(), c->turn + n);
    clean.publish_at.push_back(target);
  }
  engine e(clean, ended.peers(), 0, 0);
  for (const client* old : left) {
    auto c = std::make_unique<client>();
    c->id = old->id;
    c->login = old->login;
    e.add(std::move(c));
  }
  e.connect();
  return left.size() - e.total(&worker_counters::ready);
}

}  // namespace dunlin::load
