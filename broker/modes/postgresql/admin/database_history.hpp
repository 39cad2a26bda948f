// History in PostgreSQL (sql/functions/history.sql). It has its own connection, so it delays no
// message.
#pragma once

#include <memory>

#include "broker/modes/postgresql/client/database.hpp"
#include "broker/operate/history/store.hpp"

namespace dunlin {

std::unique_ptr<operate::history_store> make_database_history(const postgresql::database& db,
                                                              postgresql::server to);

}  // namespace dunlin
