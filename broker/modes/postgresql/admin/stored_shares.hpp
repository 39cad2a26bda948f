// The shared subscriptions in the database, for operators (sql/40_operator.sql).
#pragma once

#include "broker/api/share_directory.hpp"
#include "broker/modes/postgresql/admin/queries.hpp"
#include "broker/routing/inbox_gate.hpp"

namespace dunlin {

void add_stored_shares(api::share_directory& to, database_queries& queries,
                       postgresql::database& db, const inbox_gate& inboxes);

}  // namespace dunlin
