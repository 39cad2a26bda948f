// The longest queues in the database (sql/99_h_longest_backlogs.sql). For api::backlog_board.
#pragma once

#include "broker/api/provider.hpp"
#include "broker/config/settings/settings.hpp"
#include "broker/modes/postgresql/admin/queries.hpp"
#include "broker/modes/postgresql/inbox/store/store.hpp"

namespace dunlin {

void find_stored_backlogs(database_queries& queries, const settings& in_force,
                          const inbox::queue_limits& limits,
                          const api::node_provider::backlogs_done& done);

}  // namespace dunlin
