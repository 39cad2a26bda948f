// A connected session knows neither the size of its inbox nor what the database has dropped for it.
// This completes its figures from its row, wherever the API reports them. If the database does not
// respond in time, the figures are those that the session has in memory.
#pragma once

#include "broker/modes/postgresql/admin/queries.hpp"
#include "broker/session/control/local_clients.hpp"

namespace dunlin {

class stored_figures final : public local_clients {
 public:
  stored_figures(caf::actor_system& system, node_context& n, api::provider& p,
                 database_queries& queries)
      : local_clients(system, n, p), queries_(queries) {}

  api::task<operate::session_facts> find(std::string id) override;
  api::task<operate::client_page> list(operate::client_query what) override;
  api::task<api::PendingMessages> queue_front(std::string id, size_t most) override;
  api::task<std::vector<operate::slow_subscriber>> slowest(operate::rank by, size_t most) override;

 private:
  template <class Figures>
  api::task<std::vector<Figures>> complete(std::vector<Figures> all);
  api::task<std::vector<operate::slow_subscriber>> add_most_dropped(
      std::vector<operate::slow_subscriber> all, size_t most);

  database_queries& queries_;
};

}  // namespace dunlin
