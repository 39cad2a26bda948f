#include "broker/modes/postgresql/client/connection.hpp"

#include <netdb.h>
#include <poll.h>
#include <postgresql/libpq-fe.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <fstream>
#include <utility>

namespace dunlin::postgresql {
namespace {

std::string_view or_empty(const char* s) { return s != nullptr ? s : ""; }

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

// libpq has no SQLSTATE for a failed connection, only text.
std::string_view connection_hint(std::string_view message) {
  constexpr std::pair<std::string_view, std::string_view> hints[] = {
      {"password", "check the user in store.postgresql.url and store.postgresql.password_file"},
      {"pg_hba.conf", "allow this host and user in the server's pg_hba.conf"},
      {"does not exist", "create the role and the database, or correct store.postgresql.url"},
      {"permission denied", "grant the role CONNECT on the database"},
      {"too many", "raise max_connections: each node needs 7"},
      {"connection slots", "raise max_connections: each node needs 7"},
      {"read-only",
       "no listed server accepts writes: promote a standby, or add the primary to "
       "store.postgresql.url"}};
  for (const auto& [symptom, hint] : hints)
    if (message.find(symptom) != std::string_view::npos) return hint;
  return "check that PostgreSQL is running and that store.postgresql.url names it";
}

// The codes that begin with DN are raised by sql/10_nodes.sql.
absl::Status status_of(const PGresult* result) {
  using enum absl::StatusCode;
  struct meaning {
    std::string_view sqlstate;  // or its class
    absl::StatusCode code;
    std::string_view hint;
  };
  constexpr meaning meanings[] = {
      {"DN001", kFailedPrecondition, ""},
      {"DN002", kDataLoss, ""},
      {"DN003", kUnavailable, ""},
      {"25006", kUnavailable,
       "the server is read-only: promote it, or add the primary to store.postgresql.url"},
      {"42501", kUnavailable,
       "the role needs CREATE on the database, and must own the schemas named dunlin*"},
      {"53100", kUnavailable, "the database's disk is full: free space or enlarge the volume"},
      {"55P03", kAborted, ""},
      {"40", kAborted, ""},
      {"08", kUnavailable, ""},
      {"53", kUnavailable, ""},
      {"57", kUnavailable, ""},
      {"58", kUnavailable, ""},
      {"3F000", kNotFound, ""},
      {"42P01", kNotFound, ""},
      {"42883", kNotFound, ""}};
  const std::string sqlstate(or_empty(PQresultErrorField(result, PG_DIAG_SQLSTATE)));
  if (sqlstate.empty())
    return absl::UnavailableError("lost the connection to PostgreSQL: " +
                                  one_line(PQresultErrorMessage(result)));
  // Without the detail, which may quote a row.
  std::string message = one_line(or_empty(PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY)));
  if (!sqlstate.starts_with("DN")) message += " (SQLSTATE " + sqlstate + ")";
  for (const meaning& m : meanings)
    if (sqlstate.starts_with(m.sqlstate))
      return {m.code, m.hint.empty() ? message : message + "; " + std::string(m.hint)};
  const std::string_view context = or_empty(PQresultErrorField(result, PG_DIAG_CONTEXT));
  const size_t function = context.find("PL/pgSQL function");
  if (function != std::string_view::npos) message += " in " + one_line(context.substr(function));
  return absl::InternalError(message);
}

absl::StatusOr<std::string> read_password(const std::string& path) {
  std::string password;
  if (path.empty()) return password;
  std::ifstream in(path, std::ios::binary);
  if (!in.is_open())
    return absl::UnavailableError("store.postgresql.password_file: " + path +
                                  " cannot be read: " + std::strerror(errno));
  std::getline(in, password);
  if (password.ends_with('\r')) password.pop_back();
  return password;
}

}  // namespace

rows::rows(pg_result* owned) : result_(owned, PQclear), size_(PQntuples(owned)) {}

field row::operator[](int column) const {
  if (PQgetisnull(result_, number_, column) != 0) return {};
  return field({PQgetvalue(result_, number_, column),
                static_cast<size_t>(PQgetlength(result_, number_, column))});
}

connection::connection(server to, std::string name)
    : server_(std::move(to)), name_(std::move(name)), interruption_(::eventfd(0, EFD_CLOEXEC)) {}

connection::~connection() {
  close();
  ::close(interruption_);
}

void connection::interrupt() {
  interrupted_ = true;
  ::eventfd_write(interruption_, 1);
}

std::string connection::local_host() const {
  sockaddr_storage storage{};
  auto* const address = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  char host[NI_MAXHOST];
  if (::getsockname(PQsocket(connection_), address, &size) != 0) return {};
  if (storage.ss_family == AF_UNIX) return "127.0.0.1";
  if (::getnameinfo(address, size, host, sizeof host, nullptr, 0, NI_NUMERICHOST) != 0) return {};
  return storage.ss_family == AF_INET6 ? std::string("[").append(host).append("]") : host;
}

void connection::close() { PQfinish(std::exchange(connection_, nullptr)); }

absl::Status connection::open() {
  timed_out_ = unreplicated_ = false;
  if (interrupted_) return absl::CancelledError("the node is stopping");
  if (connection_ != nullptr) return absl::OkStatus();
  const auto password = read_password(server_.password_file);
  if (!password.ok()) return password.status();
  // The URL overrides what stands before it. libpq ignores empty values.
  const std::pair<const char*, const char*> settings[] = {
      {"connect_timeout", "2"},        {"target_session_attrs", "read-write"},
      {"keepalives_idle", "5"},        {"keepalives_interval", "1"},
      {"tcp_user_timeout", "10000"},   {"fallback_application_name", name_.c_str()},
      {"dbname", server_.url.c_str()}, {"password", password->c_str()},
      {"client_encoding", "UTF8"},     {nullptr, nullptr}};
  std::vector<const char*> names, values;
  for (const auto& [name, value] : settings) {
    names.push_back(name);
    values.push_back(value);
  }
  // Only the blocking call applies connect_timeout to each host in turn.
  connection_ = PQconnectdbParams(names.data(), values.data(), /*expand_dbname=*/1);
  if (PQstatus(connection_) != CONNECTION_OK || PQsetnonblocking(connection_, 1) != 0) {
    const std::string why = one_line(PQerrorMessage(connection_));
    close();
    return absl::UnavailableError(why + "; " + std::string(connection_hint(why)));
  }
  PQsetNoticeReceiver(
      connection_,
      [](void* self, const PGresult* notice) {
        if (or_empty(PQresultErrorField(notice, PG_DIAG_SOURCE_FUNCTION)) == "SyncRepWaitForLSN")
          static_cast<connection*>(self)->unreplicated_ = true;
      },
      this);
  return absl::OkStatus();
}

absl::Status connection::broken() {
  return absl::UnavailableError("lost the connection to PostgreSQL: " +
                                one_line(PQerrorMessage(connection_)));
}

// Until PQgetResult() would not block.
absl::Status connection::await(deadline until) {
  for (;;) {
    const int unsent = PQflush(connection_);
    if (unsent < 0) return broken();
    if (PQisBusy(connection_) == 0) return absl::OkStatus();
    const auto left =
        std::chrono::ceil<std::chrono::milliseconds>(until - std::chrono::steady_clock::now());
    pollfd watched[] = {
        {PQsocket(connection_), static_cast<short>(unsent != 0 ? POLLIN | POLLOUT : POLLIN), 0},
        {interruption_, POLLIN, 0}};
    timed_out_ = ::poll(watched, 2, static_cast<int>(std::max<int64_t>(left.count(), 0))) == 0;
    if (interrupted_) return absl::CancelledError("the node is stopping");
    if (timed_out_)
      return absl::UnavailableError(
          "timeout: PostgreSQL did not respond; check the network, the server's load, and that a "
          "synchronous standby is connected");
    if (PQconsumeInput(connection_) == 0) return broken();
  }
}

// Reads to the end: the commit, and its failure, come after the rows.
absl::StatusOr<rows> connection::collect(std::chrono::milliseconds timeout) {
  const deadline until = std::chrono::steady_clock::now() + timeout;
  absl::Status status;
  rows last;
  for (;;) {
    if (absl::Status waited = await(until); !waited.ok()) {
      close();
      return absl::IsUnavailable(status) ? status : waited;
    }
    PGresult* result = PQgetResult(connection_);
    if (result == nullptr) break;
    last = rows(result);
    if (PQresultStatus(result) == PGRES_FATAL_ERROR) status.Update(status_of(result));
  }
  if (status.ok() && unreplicated_)
    status = absl::UnavailableError("a commit was cancelled before a standby confirmed it");
  // A new connection looks for the primary again.
  if (absl::IsUnavailable(status) || PQstatus(connection_) != CONNECTION_OK) close();
  if (!status.ok()) return status;
  return last;
}

absl::StatusOr<rows> connection::execute(const std::string& sql, const parameters& arguments,
                                         std::chrono::milliseconds timeout) {
  if (absl::Status opened = open(); !opened.ok()) return opened;
  std::vector<Oid> types;
  std::vector<const char*> values;
  std::vector<int> lengths;
  for (const parameters::value& v : arguments.values()) {
    types.push_back(v.type);
    values.push_back(v.is_null ? nullptr : v.encoded.data());
    lengths.push_back(static_cast<int>(v.encoded.size()));
  }
  constexpr int binary = 1;
  const std::vector<int> formats(types.size(), binary);
  if (PQsendQueryParams(connection_, sql.c_str(), static_cast<int>(types.size()), types.data(),
                        values.data(), lengths.data(), formats.data(), binary) != 0)
    return collect(timeout);
  absl::Status failed = broken();
  close();
  return failed;
}

absl::Status connection::execute_script(const std::string& sql, std::chrono::milliseconds timeout) {
  if (absl::Status opened = open(); !opened.ok()) return opened;
  if (PQsendQuery(connection_, sql.c_str()) != 0) return collect(timeout).status();
  absl::Status failed = broken();
  close();
  return failed;
}

}  // namespace dunlin::postgresql
