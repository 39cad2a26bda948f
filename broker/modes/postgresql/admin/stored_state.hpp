// The API's way to what only the database has: offline sessions, the audit log of the cluster, the
// queues of shared subscriptions (stored_shares.cpp) and the longest queues.
#pragma once

#include <map>
#include <memory>

#include "broker/modes/postgresql/admin/status.hpp"
#include "broker/modes/postgresql/inbox/coordinator.hpp"

namespace dunlin {

class stored_state final : public api::database_provider {
 public:
  stored_state(node_context& n, postgresql::database& db, database_status& status,
               const inbox::service& sessions)
      : node_(n), db_(db), status_(status), queries_(status.queries()), sessions_(sessions) {}

  api::Database status() const override { return status_.describe(); }
  api::task<std::optional<operate::stored_client>> find_client(std::string id) override {
    return queries_.find(id);
  }
  api::task<std::optional<operate::stored_client>> find_receiver(std::string name) override {
    return queries_.find_receiver(name);
  }
  api::task<operate::offline_page> offline_clients(operate::client_query what,
                                                   std::string place) override;
  api::task<std::vector<std::string>> sessions_of(std::string user, std::string after,
                                                  size_t most) override {
    return queries_.list_of_user(std::move(user), std::move(after), most);
  }
  api::task<api::Audit> audit(api::audit_query what) override {
    return status_.audit().read(std::move(what));
  }
  api::task<api::Shares> shares(api::share_query what) override;
  bool has_share_queues() const override;
  void release_queue(const api::Share& share) override;
  api::task<std::vector<operate::receiver_backlog>> backlogs() override;

 private:
  class share_overview;
  using overviews = std::map<size_t, std::shared_ptr<share_overview>>;  // by the size of the page
  overviews make_overviews() const;

  node_context& node_;
  postgresql::database& db_;
  database_status& status_;
  database_queries& queries_;
  const inbox::service& sessions_;
  const overviews overviews_ = make_overviews();
};

}  // namespace dunlin
