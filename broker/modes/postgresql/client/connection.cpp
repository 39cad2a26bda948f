#include "broker/modes/postgresql/client/connection.hpp"

#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <postgresql/libpq-fe.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <fstream>
#include <utility>

#include "base/stable_hash.hpp"
#include "broker/modes/postgresql/client/errors.hpp"

namespace dunlin::postgresql {
namespace {

// libpq reads at most its free buffer space, which can leave the end of a TLS record in OpenSSL,
// where poll() does not see it.
bool has_decrypted_input(PGconn* c) {
  const auto* const tls = static_cast<const SSL*>(PQsslStruct(c, "OpenSSL"));
  return tls != nullptr && SSL_pending(tls) > 0;
}

// The prepared statement does not exist, or exists already.
bool is_from_other_backend(const PGresult* result) {
  const char* const code = PQresultErrorField(result, PG_DIAG_SQLSTATE);
  return code != nullptr &&
         (std::string_view(code) == "26000" || std::string_view(code) == "42P05");
}

// Whether a statement has carried so much, in either direction, that its backend would return
// memory to the kernel after it.
bool is_large_call(const parameters& arguments, const rows& result) {
  constexpr size_t bytes_min = 256 << 10;
  size_t bytes = result.memory_bytes();
  for (const parameters::value& v : arguments.values()) bytes += v.encoded.size();
  return bytes >= bytes_min;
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

size_t rows::memory_bytes() const { return PQresultMemorySize(result_.get()); }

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

namespace {

// False for loopback and link-local addresses, and for other families than IP.
bool reaches_other_machines(const sockaddr* a) {
  if (a->sa_family == AF_INET) {
    const uint32_t ip = ntohl(reinterpret_cast<const sockaddr_in*>(a)->sin_addr.s_addr);
    return ip >> 24 != 127 && ip >> 16 != (169 << 8 | 254);
  }
  if (a->sa_family != AF_INET6) return false;
  const in6_addr* ip = &reinterpret_cast<const sockaddr_in6*>(a)->sin6_addr;
  return !IN6_IS_ADDR_LOOPBACK(ip) && !IN6_IS_ADDR_LINKLOCAL(ip) &&
         !(IN6_IS_ADDR_V4MAPPED(ip) && ip->s6_addr[12] == 127);
}

std::string numeric_host(const sockaddr* a) {
  const bool is_v6 = a->sa_family == AF_INET6;
  char host[NI_MAXHOST];
  if (::getnameinfo(a, is_v6 ? sizeof(sockaddr_in6) : sizeof(sockaddr_in), host, sizeof host,
                    nullptr, 0, NI_NUMERICHOST) != 0)
    return {};
  return is_v6 ? std::string("[").append(host).append("]") : host;
}

// The first address of a running interface, preferably of IPv4.
std::string host_of_machine() {
  ifaddrs* all = nullptr;
  if (::getifaddrs(&all) != 0) return "127.0.0.1";
  const sockaddr* best = nullptr;
  for (const ifaddrs* i = all; i != nullptr; i = i->ifa_next) {
    const sockaddr* a = i->ifa_addr;
    if (a == nullptr || (i->ifa_flags & (IFF_RUNNING | IFF_LOOPBACK)) != IFF_RUNNING ||
        !reaches_other_machines(a))
      continue;
    if (best == nullptr || (best->sa_family == AF_INET6 && a->sa_family == AF_INET)) best = a;
  }
  std::string host = best != nullptr ? numeric_host(best) : "127.0.0.1";
  ::freeifaddrs(all);
  return host;
}

}  // namespace

std::string connection::local_host() const {
  sockaddr_storage storage{};
  auto* const address = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  if (::getsockname(PQsocket(connection_), address, &size) != 0) return {};
  return reaches_other_machines(address) ? numeric_host(address) : host_of_machine();
}

// The first read may only find the server's last error.
void connection::close_if_broken() {
  for (int reads = 0; reads < 2 && is_open(); ++reads)
    if (PQconsumeInput(connection_) == 0) close();
}

void connection::close() {
  PQfinish(std::exchange(connection_, nullptr));
  prepared_.clear();
  keeps_memory_ = false;
}

absl::Status connection::open() {
  timed_out_ = unreplicated_ = false;
  if (interrupted_) return absl::CancelledError("the node is stopping");
  if (connection_ != nullptr) return absl::OkStatus();
  const auto password = read_password(server_.password_file);
  if (!password.ok()) return password.status();
  std::string reasons;
  for (host_settings& settings : settings_by_host(server_.url)) {
    if (!password->empty()) settings["password"] = *password;
    absl::Status opened = open_host(std::move(settings));
    if (opened.ok()) return opened;
    close();
    if (interrupted_) return absl::CancelledError("the node is stopping");
    reasons.append(reasons.empty() ? "" : "; ").append(std::string(opened.message()));
  }
  return connection_error(reasons);
}

absl::Status connection::open_host(host_settings settings) {
  settings.insert({{"connect_timeout", "2"},
                   {"keepalives_idle", "5"},
                   {"keepalives_interval", "1"},
                   {"tcp_user_timeout", "10000"},
                   {"fallback_application_name", name_}});
  settings["client_encoding"] = "UTF8";
  std::vector<const char*> names, values;
  for (const auto& [name, value] : settings) {
    names.push_back(name.c_str());
    values.push_back(value.c_str());
  }
  names.push_back(nullptr);
  values.push_back(nullptr);
  // Only the blocking call applies connect_timeout.
  connection_ = PQconnectdbParams(names.data(), values.data(), /*expand_dbname=*/0);
  if (PQstatus(connection_) != CONNECTION_OK || PQsetnonblocking(connection_, 1) != 0)
    return absl::UnavailableError(one_line(PQerrorMessage(connection_)));
  PQsetErrorVerbosity(connection_, PQERRORS_TERSE);  // the context would quote the SQL
  PQsetNoticeReceiver(
      connection_,
      [](void* self, const PGresult* notice) {
        const char* const source = PQresultErrorField(notice, PG_DIAG_SOURCE_FUNCTION);
        if (source != nullptr && std::string_view(source) == "SyncRepWaitForLSN")
          static_cast<connection*>(self)->unreplicated_ = true;
      },
      this);
  // A pooler accepts a client before it has a server for it.
  const std::string host = std::string(PQhost(connection_)) + ':' + PQport(connection_);
  if (PQsendQuery(connection_,
                  "SELECT current_setting('transaction_read_only'), pg_backend_pid()") == 0)
    return broken();
  const auto read_only = collect(call_timeout);
  if (timed_out_) return absl::UnavailableError(host + " did not respond to the first query");
  if (!read_only.ok()) return read_only.status();
  if (read_only->empty() || (*read_only)[0][0].bytes() != "off")
    return absl::UnavailableError(host + " is read-only");
  // A pooler makes up the process ID that it reports at the login.
  has_own_backend_ = (*read_only)[0][1].bytes() == std::to_string(PQbackendPID(connection_));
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
    if (has_decrypted_input(connection_)) {
      if (PQconsumeInput(connection_) == 0) return broken();
      continue;
    }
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
    if (is_from_other_backend(result)) has_lost_statement_ = true;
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
  return run(sql, arguments, timeout, /*prepares=*/false);
}

absl::StatusOr<rows> connection::execute_prepared(const std::string& sql,
                                                  const parameters& arguments,
                                                  std::chrono::milliseconds timeout) {
  auto result = run(sql, arguments, timeout, /*prepares=*/true);
  if (!keeps_memory_ && !cannot_keep_memory_ && is_open() && result.ok() &&
      is_large_call(arguments, *result))
    make_backend_keep_memory();
  return result;
}

// A backend returns the memory of each large call to the kernel, and faults it in again for the
// next. After glibc has freed a mapped block of up to 32 MiB, it keeps up to twice that size: see
// M_MMAP_THRESHOLD in mallopt(3). The statement sets nothing, so a pooler may give it any backend.
// Its subquery keeps the planner from building the value twice.
void connection::make_backend_keep_memory() {
  keeps_memory_ = execute("SELECT octet_length(repeat(repeat('x', 1000), (SELECT 30000)))").ok();
  cannot_keep_memory_ = !keeps_memory_;
}

// The name follows from the statement, so on no backend can it stand for another one.
void connection::prepare(statement s) {
  const auto& [sql, types] = s;
  std::string signature = sql;
  for (const Oid type : types) signature.append(" ").append(std::to_string(type));
  std::string name = "dunlin_" + std::to_string(stable_hash(signature));
  if (PQsendPrepare(connection_, name.c_str(), sql.c_str(), static_cast<int>(types.size()),
                    types.data()) == 0)
    return close();
  if (collect(call_timeout).ok()) prepared_.emplace(std::move(s), std::move(name));
}

absl::StatusOr<rows> connection::run(const std::string& sql, const parameters& arguments,
                                     std::chrono::milliseconds timeout, bool prepares) {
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
  const int count = static_cast<int>(types.size());
  statement s{sql, types};
  const auto name = prepared_.find(s);
  const bool is_prepared = name != prepared_.end();
  const int sent = is_prepared
                       ? PQsendQueryPrepared(connection_, name->second.c_str(), count,
                                             values.data(), lengths.data(), formats.data(), binary)
                       : PQsendQueryParams(connection_, sql.c_str(), count, types.data(),
                                           values.data(), lengths.data(), formats.data(), binary);
  if (sent == 0) {
    absl::Status failed = broken();
    close();
    return failed;
  }
  auto result = collect(timeout);
  if (prepares && !is_prepared && result.ok() && has_own_backend()) prepare(std::move(s));
  return result;
}

absl::Status connection::execute_script(const std::string& sql, std::chrono::milliseconds timeout) {
  if (absl::Status opened = open(); !opened.ok()) return opened;
  if (PQsendQuery(connection_, sql.c_str()) != 0) return collect(timeout).status();
  absl::Status failed = broken();
  close();
  return failed;
}

}  // namespace dunlin::postgresql
