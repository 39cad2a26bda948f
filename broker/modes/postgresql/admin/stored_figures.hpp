// A connected session knows neither the size of its inbox nor what the database has dropped for it.
// This completes its figures from its row, wherever the API reports them.
#pragma once

#include "broker/api/provider.hpp"
#include "broker/modes/postgresql/admin/queries.hpp"

namespace dunlin {

// Wraps `client`, `clients` and `slow_subscribers`. If the database does not respond in time, they
// give the figures that the sessions have in memory.
void add_stored_figures(api::client_provider& p, database_queries& queries);

}  // namespace dunlin
