// The node's side of the sessions in the database. One actor, on the first reactor, with these
// parts:
//   claims/claims.hpp        which sessions this node owns: claim, takeover, release, sweep
//   subscriptions.hpp        stored subscriptions, the routes, and the barrier before SUBACK
//   writer/writer.hpp        published messages into inboxes
//   reader.hpp               mail, and chunks out of inboxes
//   groups/groups.hpp        messages of shared subscriptions to members that have room
//   kept_messages.hpp        retained and delayed messages
//   writer/aside_writer.hpp  messages that connected clients may not receive now
//   suspension_review.hpp    which suspended subscriptions the roles permit again
//
// Each part has one call of a kind under way while the next batch collects. Sessions
// (messages.hpp) and the store reach the parts through the mailbox, so everything from one sender
// keeps its order.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/batch_pacer.hpp"
#include "broker/modes/postgresql/inbox/known_positions.hpp"
#include "broker/modes/postgresql/inbox/messages.hpp"
#include "broker/modes/postgresql/inbox/store/store.hpp"
#include "broker/routing/inbox_gate.hpp"
#include "broker/routing/node_context.hpp"
#include "runtime/local_message.hpp"
#include "runtime/pinned.hpp"

namespace dunlin::inbox {

class aside_writer;
class claims;
class coordinator;
class groups;
class kept_messages;
class reader;
class subscriptions;
class suspension_review;
class writer;

struct coordinator_task {
  std::function<void(coordinator&)> run;
};
using coordinator_actor =
    caf::typed_actor<caf::reacts_to<publish_batch>, caf::reacts_to<coordinator_task>,
                     caf::reacts_to<accepted>>;

// Tells the node with this name, or with an empty one all nodes, to poll now. With `appended`
// (pack.hpp) it need not. Polling alone is correct, only slower.
using poke_function = std::function<void(const std::string& node, std::string appended)>;

// What every thread may use.
struct service {
  std::unique_ptr<shared_store> store;
  poke_function poke;
  coordinator_actor actor = {};
  // As other_nodes::await_messages(), on the first reactor. Empty: the node is alone.
  std::function<bool(std::function<void()> done)> await_peers = {};
  std::shared_ptr<known_positions> positions = std::make_shared<known_positions>();
  // Of store.postgresql; set before the first beat.
  uint32_t batch_interval_ms = 0, ack_interval_ms = 0;
  bool adapts_batch_interval = false;  // the key is not set, and its default is the maximum
  uint64_t bytes_max = 0;
  bool is_bytes_max_set = false;  // explicitly, and above 0
  // If fewer rows of an append can go first, waiting for locked ones costs less than a second
  // commit. Only simulations change it.
  size_t skipping_rows_min = 500;

  queue_limits limits(const settings& in_force) const;

  void post(std::function<void(coordinator&)> f) const {
    caf::anon_send(actor, coordinator_task{std::move(f)});
  }
};

class coordinator final : public pinned<coordinator_actor::base> {
 public:
  coordinator(caf::actor_config& c, node_context& n, service& s);
  ~coordinator() override;
  const char* name() const override { return "inbox_coordinator"; }
  behavior_type make_behavior() override;
  caf::invoke_message_result consume(caf::mailbox_element& m) override;

  node_context& node() const { return node_; }
  service& shared() const { return service_; }
  shared_store& store() const { return *service_.store; }
  inbox::claims& claims() const { return *claims_; }
  inbox::subscriptions& subscriptions() const { return *subscriptions_; }
  inbox::writer& writer() const { return *writer_; }
  inbox::reader& reader() const { return *reader_; }
  inbox::groups& groups() const { return *groups_; }
  kept_messages& kept() const { return *kept_; }
  aside_writer& aside() const { return *aside_; }
  const cluster_view& view() const { return view_; }

  void on_beat(cluster_view v);
  // Runs `f` now, or when the node has a lease again. Keeps the order of its calls.
  void when_leased(std::function<void()> f);
  void poke(int32_t node, std::string appended = {}) const;
  // Runs `f` in this actor later, with a finer resolution than the timer wheel has.
  void after(uint64_t delay_ms, std::function<void()> f);
  // The clients that use the database decide whether calls are paced (paced_call.hpp).
  void note_client(std::string_view client_id) { clients_.add(client_id, home().now_ms()); }
  bool has_few_clients() { return clients_.are_few(home().now_ms()); }
  uint64_t live_nodes() const;

  // A callback for the store that runs `f` in this actor.
  template <class T, class F>
  shared_store::reply<T> reply(F f) const {
    return [&s = service_, f = std::move(f)](T result) mutable {
      s.post([f = std::move(f), result = std::move(result)](coordinator&) mutable {
        f(std::move(result));
      });
    };
  }

 private:
  void handled() override;
  void tick();

  node_context& node_;
  service& service_;
  cluster_view view_;
  recent_clients clients_;
  std::vector<std::function<void()>> awaiting_lease_;
  std::unique_ptr<inbox::claims> claims_;
  std::unique_ptr<inbox::subscriptions> subscriptions_;
  std::unique_ptr<inbox::writer> writer_;
  std::unique_ptr<inbox::reader> reader_;
  std::unique_ptr<inbox::groups> groups_;
  std::unique_ptr<kept_messages> kept_;
  std::unique_ptr<aside_writer> aside_;
  std::unique_ptr<suspension_review> suspensions_;
  net::member_timer<&coordinator::tick> timer_{*this};
};

}  // namespace dunlin::inbox

DUNLIN_LOCAL_MESSAGE(dunlin::inbox::coordinator_task)
