#include "broker/modes/postgresql/client/errors.hpp"

#include <postgresql/libpq-fe.h>

#include <algorithm>
#include <array>
#include <utility>

namespace dunlin::postgresql {
namespace {

struct sqlstate_meaning {
  std::string_view sqlstate;  // or its class
  absl::StatusCode code;
  std::string_view hint;
};

// The first match applies. The codes that begin with DN are raised by ../sql/. is_data_error() in
// functions/failed_sessions.sql has the same classes.
constexpr auto sqlstate_meanings = [] {
  using enum absl::StatusCode;
  constexpr std::string_view damaged = "a table or index is damaged: reindex, fail over or restore";
  constexpr std::string_view altered = "undo any change to the schemas named dunlin*";
  return std::to_array<sqlstate_meaning>({
      {"DN001", kFailedPrecondition, ""},
      {"DN002", kDataLoss, ""},
      {"DN003", kUnavailable, ""},
      {"DN004", kAlreadyExists, ""},
      {"25006", kUnavailable,
       "the server is read-only: promote it, or add the primary to store.postgresql.url"},
      {"42501", kUnavailable,
       "the role needs CREATE on the database, and must own the schemas named dunlin*; without "
       "CREATE, a DBA runs the output of `dunlin database schema`"},
      {"53100", kUnavailable, "the database's disk is full: free space or enlarge the volume"},
      {"55P03", kAborted,
       "another transaction holds a lock: look in pg_stat_activity for maintenance, or for a "
       "commit that waits because no synchronous standby is connected"},
      {"57014", kUnavailable, "check the server's load, and allow a statement_timeout of 1 s"},
      {"58030", kInternal, damaged},
      {"58P01", kInternal, damaged},
      {"XX001", kInternal, damaged},
      {"XX002", kInternal, damaged},
      {"3F000", kNotFound, altered},
      {"42P01", kNotFound, altered},
      {"42883", kNotFound, altered},
      {"26000", kUnavailable, "a proxy has changed the backend, so statements are not prepared"},
      {"40", kAborted, ""},
      {"42", kUnavailable, altered},
      {"55", kUnavailable, "see the server's log"},
      {"0A", kUnavailable, "see the server's log"},
      {"08", kUnavailable, ""},
      {"25", kUnavailable, ""},
      {"28", kUnavailable, ""},
      {"3D", kUnavailable, ""},
      {"53", kUnavailable, ""},
      {"57", kUnavailable, ""},
      {"58", kUnavailable, ""},
      {"", kInternal, "see the server's log; if no trigger or damage explains it, report a bug"},
  });
}();

std::string_view connection_hint(std::string_view message) {
  constexpr std::string_view trust =
      "set sslrootcert in store.postgresql.url to the CA file of the server's certificate";
  constexpr std::string_view slots = "raise max_connections: each node needs 7";
  constexpr std::pair<std::string_view, std::string_view> hints[] = {
      {"root certificate file", trust},
      {"certificate verify failed", trust},
      {"does not match host name", "use a host name that is in the server's certificate"},
      {"certificate", "check sslcert, sslkey and sslrootcert in store.postgresql.url"},
      {"private key", "check sslkey in store.postgresql.url, and the permissions of its file"},
      {"does not support SSL", "enable TLS on the server, or change sslmode"},
      {"password", "check the user in store.postgresql.url and store.postgresql.password_file"},
      {"pg_hba.conf", "allow this host and user in the server's pg_hba.conf"},
      {"does not exist", "create the role and the database, or correct store.postgresql.url"},
      {"permission denied", "grant the role CONNECT on the database"},
      {"too many", slots},
      {"connection slots", slots},
      {"max_client_conn", "raise the pooler's max_client_conn: each node needs 7"},
      {"first query",
       "check the server's load; a pooler in session mode needs 7 connections for each node"},
      {"read-only",
       "no listed server accepts writes: promote a standby, or add the primary to "
       "store.postgresql.url"}};
  for (const auto& [symptom, hint] : hints)
    if (message.find(symptom) != std::string_view::npos) return hint;
  return "check that PostgreSQL is running and that store.postgresql.url names it";
}

std::string_view error_field(const PGresult* result, int code) {
  const char* const value = PQresultErrorField(result, code);
  return value != nullptr ? value : "";
}

}  // namespace

std::string one_line(std::string_view message) {
  std::string line;
  for (const char c : message)
    if (c != '\n' && c != '\t' && c != ' ')
      line += c;
    else if (!line.empty() && line.back() != ' ')
      line += ' ';
  if (line.ends_with(' ')) line.pop_back();
  return line;
}

absl::Status connection_error(std::string_view why) {
  return absl::UnavailableError(std::string(why).append("; ").append(connection_hint(why)));
}

absl::Status status_of(const PGresult* failed) {
  const std::string sqlstate(error_field(failed, PG_DIAG_SQLSTATE));
  if (sqlstate.empty())
    return absl::UnavailableError("lost the connection to PostgreSQL: " +
                                  one_line(PQresultErrorMessage(failed)));
  // Without the detail, which may quote a row.
  std::string message = one_line(error_field(failed, PG_DIAG_MESSAGE_PRIMARY));
  if (!sqlstate.starts_with("DN")) message += " (SQLSTATE " + sqlstate + ")";
  const sqlstate_meaning& meaning = *std::ranges::find_if(
      sqlstate_meanings, [&](const auto& m) { return sqlstate.starts_with(m.sqlstate); });
  if (!meaning.hint.empty()) message.append("; ").append(meaning.hint);
  return {meaning.code, message};
}

}  // namespace dunlin::postgresql
