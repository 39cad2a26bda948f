#include <absl/strings/ascii.h>
#include <postgresql/libpq-fe.h>

#include <memory>

#include "broker/config/check.hpp"
#include "broker/config/http_keys.hpp"

namespace dunlin::configuration {
namespace {

// False if the name could be a part of a password that was not escaped.
bool names_unknown_parameter(std::string_view error, std::string_view url) {
  if (url.find("password") != std::string_view::npos) return false;
  if (error.starts_with("invalid URI query parameter"))
    return url.find('@', url.find('?')) == std::string_view::npos;
  return error.starts_with("invalid connection option") && url.find('@') == std::string_view::npos;
}

// Whether libpq accepts the connection string. The message quotes no value in it.
absl::Status check_url(const std::string& url) {
  char* error = nullptr;
  const std::unique_ptr<PQconninfoOption, void (*)(PQconninfoOption*)> options(
      PQconninfoParse(url.c_str(), &error), PQconninfoFree);
  if (!options) {
    std::string why(absl::StripAsciiWhitespace(error != nullptr ? error : ""));
    PQfreemem(error);
    if (why.starts_with("missing \"=\"")) why = "it is neither a URI nor a list of key=value";
    if (!names_unknown_parameter(why, url)) why.erase(std::min(why.find('"'), why.size()));
    why.erase(why.find_last_not_of(": ") + 1);
    return absl::InvalidArgumentError("not a valid connection string: " + why);
  }
  // An unescaped @ or / in a password moves a part of it into a field that errors would show.
  const bool is_uri = url.starts_with("postgresql://") || url.starts_with("postgres://");
  for (const PQconninfoOption* o = options.get(); o->keyword != nullptr; ++o) {
    const std::string_view name = o->keyword, value = o->val != nullptr ? o->val : "";
    if (name == "port" && value.find_first_not_of("0123456789,") != std::string_view::npos)
      return absl::InvalidArgumentError("not a valid connection string: a port is not a number");
    if (is_uri && (name == "host" || name == "dbname") && value.find('@') != std::string_view::npos)
      return absl::InvalidArgumentError(
          "not a valid connection string: there is an @ in the host or database name");
  }
  return absl::OkStatus();
}

void check_commands(const checker& k) {
  const proto::Commands& c = k.config.commands();
  if (c.enabled() && k.config.has_cluster() &&
      k.config.store().sessions() != proto::Store::POSTGRESQL)
    k.fault("commands.enabled", "needs `store.sessions: postgresql` in a cluster",
            "keep the sessions in PostgreSQL, or set it to false");
  if (c.expiry_s() > c.expiry_max_s())
    k.fault(k.given("commands.expiry_s") ? "commands.expiry_s" : "commands.expiry_max_s",
            "expiry_s (" + std::to_string(c.expiry_s()) + " s) is above expiry_max_s (" +
                std::to_string(c.expiry_max_s()) + " s)",
            "lower commands.expiry_s");
}

}  // namespace

void check_store(const checker& k) {
  check_commands(k);
  const proto::Postgresql& database = k.config.store().postgresql();
  if (k.config.store().sessions() != proto::Store::POSTGRESQL) {
    if (!database.url().empty() && !k.config.store().has_sessions())
      k.fault("store.postgresql.url", "requires store.sessions",
              "add `sessions: postgresql`, or `sessions: disk` to leave the database unused");
    else if (k.config.has_cluster() && !k.config.store().has_sessions())
      k.fault(
          "cluster", "requires store.sessions",
          "add `store: {sessions: postgresql}` with store.postgresql.url, or `store: {sessions: "
          "disk}` for a cluster without a database, in which failures can lose acknowledged "
          "messages. A cluster that has run without this key has its sessions on disk");
    else if (database.has_url())
      k.warn("store.postgresql.url", "has no effect without `store.sessions: postgresql`");
    return;
  }
  if (database.url().empty())
    k.fault("store.postgresql.url", "is required with `store.sessions: postgresql`",
            "for example \"postgresql://dunlin@db1,db2,db3/dunlin\"");
  else if (const auto valid = check_url(database.url()); !valid.ok())
    k.fault("store.postgresql.url", std::string(valid.message()),
            "write \"postgresql://USER@HOST:PORT/DATABASE\"; percent-encode special characters, or "
            "put the password into store.postgresql.password_file");
  if (!database.password_file().empty())
    if (const auto password = read_secret(database.password_file()); !password.ok())
      k.fault("store.postgresql.password_file", std::string(password.status().message()));
  if (k.config.limits().queue_qos0())
    k.fault("limits.queue_qos0", "is not supported with `store.sessions: postgresql`",
            "remove it, and publish with QoS 1 what offline sessions must receive");
}

}  // namespace dunlin::configuration
