#include "broker/node/local_backlogs.hpp"

#include <algorithm>
#include <mutex>
#include <utility>
#include <vector>

#include "base/completion_guard.hpp"
#include "base/wall_clock.hpp"
#include "broker/routing/shard.hpp"
#include "broker/session/observe/client_list.hpp"
#include "broker/session/ownership/registry.hpp"
#include "broker/session/session.hpp"
#include "broker/session/subscriber/disk_queue.hpp"
#include "broker/session/subscriber/session_queue.hpp"

namespace dunlin {
namespace {

using operate::receiver_backlog;

// The reactors name their longest queues, each queue describes itself, and the store adds its age.
class backlog_search : public std::enable_shared_from_this<backlog_search> {
 public:
  backlog_search(node_context& n, api::node_provider::backlogs_done done)
      : node_(n), done_(std::move(done)) {}

  void begin() {
    const auto me = shared_from_this();
    const completion_guard all([me] { me->done_(std::move(me->found_)); });
    for (size_t i = 0; i < node_.reactors.size(); ++i)
      node_.reactors[i]->post([me, i, all] {
        me->ask_sessions(i, all);
        me->add_groups(i, all);
      });
  }

 private:
  void ask_sessions(size_t reactor, const completion_guard& all) {
    std::vector<std::pair<uint64_t, const core::shared_text*>> by_size;
    for (const auto& [queue, listed] : node_.disk->listed_backlogs(reactor))
      by_size.emplace_back(listed.bytes, &listed.client_id);
    const size_t most = std::min(by_size.size(), receiver_backlog::listed_max);
    std::ranges::partial_sort(by_size, by_size.begin() + static_cast<ptrdiff_t>(most),
                              std::greater());
    by_size.resize(most);
    for (const auto& [bytes, client_id] : by_size) {
      const size_t at = node_.registry_of(client_id->view());
      node_.reactors[at]->post([me = shared_from_this(), at, id = *client_id, all] {
        if (const registry_entry* e = registry_on(me->node_, at).find(id.view()))
          caf::anon_send(e->who, session_task{[me, all](session& s) { me->add_session(s, all); }});
      });
    }
  }

  void add_session(session& s, const completion_guard& all) {
    const core::amount length = queue_length(s);
    if (!s.status().is_stored() || length.messages == 0) return;
    const operate::session_facts facts = s.facts();
    receiver_backlog b{.name = std::string(s.client_id()),
                       .is_connected = s.connection() != nullptr,
                       .length = length,
                       .room = core::room_left_of(length, s.deliveries().base(), queue_capacity(s),
                                                  s.storage().space(s)),
                       .lifetime_s = s.state().expiry_s(),
                       .dropped = facts.drops.count};
    if (!b.is_connected)
      b.expires_in_s =
          b.lifetime_s - std::min(b.lifetime_s, s.state().offline_ms(s.home().now_ms()) / 1000);
    core::stored_message oldest;
    s.state().to_client.for_each_from(0, [&](const core::delivery& d, auto, bool) {
      if (d.stored) oldest.msg = d.msg;
      return !oldest.msg;
    });
    if (!oldest.msg) oldest = waiting_on_disk(s).oldest();
    add(std::move(b), std::move(oldest), all);
  }

  void add_groups(size_t index, const completion_guard& all) {
    if (!node_.queues || index >= node_.shards.size()) return;
    const auto* s = static_cast<shard*>(caf::actor_cast<caf::abstract_actor*>(node_.shards[index]));
    s->queues().for_each([&](const group_queue& q) {
      const core::amount length = q.length();
      if (q.is_declared() ? length.messages > 0 : length.exceeds(receiver_backlog::length_min))
        add({.of = receiver_backlog::kind::group,
             .name = q.name().text(),
             .is_connected = q.is_connected(),
             .blocks = q.blocks(),
             .length = length,
             .room = q.room_left(),
             .dropped = node_.share_drops.of(q.name().share())},
            q.oldest(), all);
    });
  }

  // Only the store's thread knows the number of a message in memory.
  void add(receiver_backlog b, core::stored_message oldest, const completion_guard& all) {
    b.drops_oldest = !b.blocks && node_.limits().queue_full() == proto::Limits::DROP_OLDEST;
    node_.disk->write({}, [me = shared_from_this(), b = std::move(b), oldest = std::move(oldest),
                           all](bool) mutable {
      if (const uint64_t number = oldest.msg ? oldest.msg->number() : oldest.number)
        b.oldest_age_s =
            std::max<int64_t>(wall_clock_ms() - me->node_.disk->arrival_ms(number), 0) / 1000;
      const std::lock_guard lock(me->mutex_);
      me->found_.push_back(std::move(b));
    });
  }

  node_context& node_;
  const api::node_provider::backlogs_done done_;
  std::mutex mutex_;
  std::vector<receiver_backlog> found_;
};

}  // namespace

void find_local_backlogs(node_context& n, const api::node_provider::backlogs_done& done) {
  std::make_shared<backlog_search>(n, done)->begin();
}

}  // namespace dunlin
