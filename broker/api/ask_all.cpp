#include "broker/api/ask_all.hpp"

#include <mutex>
#include <utility>

namespace dunlin::api {
namespace {

class gathering {
 public:
  gathering(size_t nodes, others_answers so_far, std::function<void(others_answers)> then)
      : due_(nodes), all_(std::move(so_far)), then_(std::move(then)) {}

  void add(const std::string& node, const response& r) {
    std::unique_lock lock(mutex_);
    if (r.status == 200) all_.answers.push_back(r);
    (r.status == 200 ? all_.heard : all_.not_heard).push_back(node);
    if (--due_ > 0) return;
    lock.unlock();
    then_(std::move(all_));
  }

 private:
  std::mutex mutex_;
  size_t due_;
  others_answers all_;
  const std::function<void(others_answers)> then_;
};

}  // namespace

void ask_others(const std::shared_ptr<const cluster_provider>& p, const request& r,
                const respond& done, const std::function<void(others_answers)>& then) {
  if (!p->cluster || r.from_node) return then({});
  p->cluster([=](const std::optional<operate::cluster_facts>& c) {
    if (!c) return done(error_response(503, "the node did not respond in time", "try again"));
    std::vector<std::string> others;
    others_answers so_far;
    for (const auto& m : c->others)
      if (m.standing == "alive" || m.standing == "suspected")
        others.push_back(m.name);
      else if (m.standing != "left")
        so_far.dead.push_back(m.name);
    if (others.empty()) return then(std::move(so_far));
    const auto all = std::make_shared<gathering>(others.size(), std::move(so_far), then);
    for (const auto& node : others)
      p->ask_node(node, r, [all, node](const response& a) { all->add(node, a); });
  });
}

}  // namespace dunlin::api
