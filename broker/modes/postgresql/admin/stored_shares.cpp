// The shared subscriptions in the database, for operators.
#include <map>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "broker/api/share_directory.hpp"
#include "broker/modes/postgresql/admin/stored_state.hpp"
#include "broker/modes/postgresql/inbox/store/store.hpp"
#include "broker/mqtt/topic.hpp"
#include "broker/routing/inbox_gate.hpp"

namespace dunlin {
namespace {

using shares_reply = database_queries::reply<api::Shares>;

double figure_in(const postgresql::field& f) { return static_cast<double>(f.int64()); }

void add_stored_members(const postgresql::row& r, api::Share& to) {
  const auto ids = r[7].elements(), nodes = r[8].elements(), stored = r[9].elements(),
             qos = r[10].elements(), held = r[11].elements();
  for (size_t i = 0; i < ids.size(); ++i) {
    api::ShareMember& m = *to.add_members();
    m.set_client_id(std::string(ids[i].bytes()));
    m.set_node(std::string(nodes[i].bytes()));
    m.set_connected(!m.node().empty());
    m.set_persistent(stored[i].boolean());
    m.set_qos(static_cast<uint32_t>(qos[i].int32()));
    m.set_held_messages(figure_in(held[i]));
    // An offline member has returned its unsent messages.
    if (!m.connected()) m.set_in_flight(m.held_messages());
  }
}

// The rows of list_shares(), of which there is one more than `most` unless the list ends.
api::Shares to_shares(const postgresql::rows& all, size_t most) {
  api::Shares page;
  for (const postgresql::row r : all) {
    if (static_cast<size_t>(page.shares_size()) == most) {
      page.set_next(api::share_place(*page.shares().rbegin()));
      break;
    }
    const auto parts = mqtt::parse_shared(r[0].bytes());
    if (!parts) continue;
    api::Share& s = *page.add_shares();
    s.set_name(std::string(parts->group));
    s.set_filter(std::string(parts->filter));
    s.set_queued_messages(figure_in(r[1]));
    s.set_queued_bytes(figure_in(r[2]));
    s.set_dropped(figure_in(r[3]));
    s.set_held_messages(figure_in(r[4]));
    s.set_connected_members(figure_in(r[5]));
    s.set_offline_members(figure_in(r[6]));
    if (!r[7].is_null()) add_stored_members(r, s);
  }
  return page;
}

void query_shares(database_queries& queries, const api::share_query& q, const shares_reply& done) {
  using postgresql::bytea;
  const std::string start = q.name.empty() ? "" : mqtt::shared_filter{q.name, q.filter}.text();
  const std::string after = "$share/" + q.after;
  queries.execute("list_shares",
                  postgresql::parameters(bytea{start}, !q.filter.empty(), bytea{after},
                                         static_cast<int32_t>(q.most + 1),
                                         int32_t{q.with_members ? api::share_members_max : 0}),
                  [most = q.most, done](const absl::StatusOr<postgresql::rows>& all) {
                    all.ok() ? done(to_shares(*all, most)) : done(all.status());
                  });
}

}  // namespace

// A first page, as scrapes read it. The queries that come while one runs share the next one.
class stored_state::share_overview : public std::enable_shared_from_this<share_overview> {
 public:
  share_overview(database_queries& queries, size_t most) : queries_(queries), most_(most) {}

  void read(const shares_reply& done) {
    std::unique_lock lock(mutex_);
    waiting_.push_back(done);
    if (std::exchange(is_running_, true)) return;
    lock.unlock();
    run_next();
  }

 private:
  void run_next() {
    std::unique_lock lock(mutex_);
    const std::vector<shares_reply> all = std::exchange(waiting_, {});
    is_running_ = !all.empty();
    lock.unlock();
    if (all.empty()) return;
    query_shares(queries_, {.most = most_},
                 [me = shared_from_this(), all](const absl::StatusOr<api::Shares>& page) {
                   for (const shares_reply& done : all) done(page);
                   me->run_next();
                 });
  }

  database_queries& queries_;
  const size_t most_;
  std::mutex mutex_;
  std::vector<shares_reply> waiting_;
  bool is_running_ = false;
};

api::task<api::Shares> stored_state::shares(api::share_query what) {
  const bool is_overview =
      what.name.empty() && what.after.empty() && overviews_.contains(what.most);
  auto page = co_await api::callback<absl::StatusOr<api::Shares>>([&](auto& done) {
    if (is_overview) return overviews_.at(what.most)->read(done);
    query_shares(queries_, what, done);
  });
  if (page.ok()) co_return *std::move(page);
  co_return api::error_response(
      503, "the database is unavailable: " + std::string(page.status().message()), "try again");
}

stored_state::overviews stored_state::make_overviews() const {
  overviews all;
  for (const size_t most : {api::short_share_page, api::share_query{}.most})
    all[most] = std::make_shared<share_overview>(queries_, most);
  return all;
}

bool stored_state::has_share_queues() const { return node_.inboxes->routes.load()->has_groups(); }

void stored_state::release_queue(const api::Share& share) {
  const auto id = inbox::group_key(mqtt::shared_filter{share.name(), share.filter()}.text());
  db_.sessions().write("remove_declaration", postgresql::parameters(id),
                       [](const absl::StatusOr<std::string>&) {});
}

}  // namespace dunlin
