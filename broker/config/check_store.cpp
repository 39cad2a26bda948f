#include "broker/config/check.hpp"
#include "broker/config/http_keys.hpp"
#include "broker/postgresql/connection.hpp"

namespace dunlin::configuration {

void check_store(const checker& k) {
  const proto::Postgresql& database = k.config.store().postgresql();
  if (k.config.store().sessions() != proto::Store::POSTGRESQL) {
    if (database.has_url())
      k.warn("store.postgresql.url", "has no effect without `store.sessions: postgresql`");
    return;
  }
  if (database.url().empty())
    k.fault("store.postgresql.url", "is required with `store.sessions: postgresql`",
            "for example \"postgresql://dunlin@db1,db2,db3/dunlin\"");
  else if (const auto valid = postgresql::check_url(database.url()); !valid.ok())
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
