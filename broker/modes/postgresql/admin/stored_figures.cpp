#include "broker/modes/postgresql/admin/stored_figures.hpp"

#include <algorithm>
#include <atomic>
#include <map>
#include <memory>
#include <type_traits>
#include <utility>

namespace dunlin {
namespace {

using operate::rank;
using operate::slow_subscriber;
using stored_clients = database_queries::stored_clients;

constexpr std::chrono::milliseconds figures_timeout{2000};
constexpr size_t ranking_candidates_max = 1000;  // the longest queues, which are ranked by size

template <class Figures>
void complete_queue(Figures& f, const operate::stored_client& row) {
  f.queued_messages = f.queued_messages - f.backlog.messages + row.queued_messages;
  f.queued_bytes += row.queued_bytes;
}

// The row lacks the drops of the last second.
void complete_figures(operate::session_facts& f, const operate::stored_client& row) {
  complete_queue(f, row);
  if (row.drops.count >= f.drops.count) f.drops = row.drops;
}

void complete_figures(slow_subscriber& s, const operate::stored_client& row) {
  complete_queue(s, row);
  s.dropped = std::max(s.dropped, row.drops.count);
}

slow_subscriber to_slow_subscriber(const operate::session_facts& f) {
  return {.client_id = f.client_id,
          .address = f.address,
          .unsent_bytes = f.unsent_bytes,
          .queued_messages = f.queued_messages,
          .queued_bytes = f.queued_bytes,
          .in_flight = f.in_flight,
          .dropped = f.drops.count,
          .slow = f.slow,
          .backlog = f.backlog,
          .has_owner = f.connected};
}

bool lists_client(const std::vector<slow_subscriber>& all, const std::string& client_id) {
  return std::ranges::find(all, client_id, &slow_subscriber::client_id) != all.end();
}

class stored_figures : public std::enable_shared_from_this<stored_figures> {
 public:
  using ranking = std::vector<slow_subscriber>;
  using ranked = std::function<void(ranking)>;

  stored_figures(const api::client_provider& p, database_queries& queries)
      : after_(p.after), client_(p.client), slow_(p.slow_subscribers), queries_(queries) {}

  template <class Figures>
  void complete(std::vector<Figures> all,
                std::type_identity_t<std::function<void(std::vector<Figures>)>> done) const {
    std::vector<std::pair<std::string, operate::backlog_facts>> stored;
    for (const Figures& f : all)
      if (f.backlog.queue != 0) stored.emplace_back(f.client_id, f.backlog);
    if (stored.empty()) return done(std::move(all));
    auto apply = [all = std::move(all),
                  done = std::move(done)](const stored_clients& rows) mutable {
      std::map<std::string_view, const operate::stored_client*> by_id;
      for (const operate::stored_client& row : rows) by_id[row.client_id] = &row;
      for (Figures& f : all)
        if (const auto row = by_id.find(f.client_id); row != by_id.end())
          complete_figures(f, *row->second);
        else if constexpr (std::is_base_of_v<operate::session_facts, Figures>)
          f.is_incomplete = f.backlog.queue != 0;
      done(std::move(all));
    };
    queries_.summarize(stored, in_time(std::move(apply)));
  }

  void worst(rank by, size_t most, const ranked& done) const {
    const ranked finish = [me = shared_from_this(), by, most, done](ranking all) {
      me->complete(std::move(all), [by, most, done](ranking whole) {
        done(operate::rank_by(std::move(whole), by, most));
      });
    };
    slow_(by, most, [me = shared_from_this(), by, most, finish](ranking own) {
      if (by == rank::bytes) return me->add_long_queues(std::move(own), finish);
      if (by == rank::dropped) return me->add_most_dropped(std::move(own), most, finish);
      finish(std::move(own));
    });
  }

 private:
  // Calls `f` once, without rows if the query fails or takes too long.
  database_queries::reply<stored_clients> in_time(
      std::function<void(const stored_clients&)> f) const {
    struct once {
      std::atomic<bool> called{false};
      std::function<void(const stored_clients&)> f;
    };
    const auto state = std::make_shared<once>();
    state->f = std::move(f);
    const auto call = [state](const stored_clients& rows) {
      if (!state->called.exchange(true)) std::exchange(state->f, nullptr)(rows);
    };
    after_(figures_timeout, [call] { call({}); });
    return
        [call](const absl::StatusOr<stored_clients>& rows) { rows.ok() ? call(*rows) : call({}); };
  }

  void add_long_queues(ranking all, const ranked& done) const {
    slow_(rank::messages, ranking_candidates_max,
          [all = std::move(all), done](const ranking& longest) mutable {
            for (const slow_subscriber& s : longest)
              if (!lists_client(all, s.client_id)) all.push_back(s);
            done(std::move(all));
          });
  }

  void add_most_dropped(ranking all, size_t most, const ranked& done) const {
    auto add = [me = shared_from_this(), all = std::move(all),
                done](const stored_clients& rows) mutable {
      std::vector<std::string> connected;
      for (const operate::stored_client& row : rows) {
        if (lists_client(all, row.client_id)) continue;
        if (row.node.empty())
          all.emplace_back(to_slow_subscriber(row)).is_group = row.is_group;
        else
          connected.push_back(row.client_id);
      }
      me->add_connected(std::move(all), std::move(connected), done);
    };
    queries_.most_dropped(most, in_time(std::move(add)));
  }

  void add_connected(ranking all, std::vector<std::string> ids, const ranked& done) const {
    if (ids.empty()) return done(std::move(all));
    const std::string id = std::move(ids.back());
    ids.pop_back();
    client_(id, [me = shared_from_this(), all = std::move(all), ids = std::move(ids),
                 done](const std::optional<operate::session_facts>& f) mutable {
      if (!f) return done(std::move(all));  // the others would time out too
      if (f->found) all.push_back(to_slow_subscriber(*f));
      me->add_connected(std::move(all), std::move(ids), done);
    });
  }

  const decltype(api::client_provider::after) after_;
  const decltype(api::client_provider::client) client_;
  const decltype(api::client_provider::slow_subscribers) slow_;
  database_queries& queries_;
};

}  // namespace

void add_stored_figures(api::client_provider& p, database_queries& queries) {
  const auto figures = std::make_shared<const stored_figures>(p, queries);
  p.client = [figures, in_memory = p.client](std::string id, const auto& done) {
    in_memory(std::move(id), [figures, done](const std::optional<operate::session_facts>& f) {
      if (!f) return done(f);
      figures->complete(std::vector{*f}, [done](const auto& all) { done(all.front()); });
    });
  };
  p.clients = [figures, in_memory = p.clients](operate::client_query what, const auto& done) {
    in_memory(std::move(what), [figures, done](std::optional<operate::client_page> page) {
      if (!page) return done(std::nullopt);
      figures->complete(std::move(page->items), [done, next = page->next](auto items) {
        operate::client_page whole;
        whole.items = std::move(items);
        whole.next = next;
        done(std::move(whole));
      });
    });
  };
  p.slow_subscribers = [figures](rank by, size_t most, const auto& done) {
    figures->worst(by, most, done);
  };
}

}  // namespace dunlin
