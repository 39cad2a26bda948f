// The longest queues in the database (sql/functions/census.sql). For api::backlog_board.
#pragma once

#include "broker/config/settings/settings.hpp"
#include "broker/modes/postgresql/admin/queries.hpp"
#include "broker/modes/postgresql/inbox/store/store.hpp"

namespace dunlin {

api::task<std::vector<operate::receiver_backlog>> find_stored_backlogs(database_queries& queries,
                                                                       settings_ptr in_force,
                                                                       inbox::queue_limits limits);

}  // namespace dunlin
