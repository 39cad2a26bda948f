#include "broker/modes/postgresql/client/join_checks.hpp"

#include <absl/strings/escaping.h>
#include <sys/stat.h>

#include <fstream>

#include "base/crypto.hpp"

namespace dunlin::postgresql {
namespace {

constexpr std::chrono::milliseconds repair_timeout{1'800'000};  // it may update every session
constexpr uint32_t fingerprint_iterations = 10'000;

std::string remembered_id(const cluster_identity& own) {
  std::string id;
  std::ifstream(own.id_file) >> id;
  return id;
}

// Whether a node has begun with an empty database after this one had last joined its own. That is
// not so for an import, nor for the backup or the URL of an older database. A database's first node
// has written the oldest row of cluster_secret, or is about to.
absl::StatusOr<bool> was_begun_since_last_start(connection& c, const cluster_identity& own) {
  struct stat file {};
  if (::stat(own.id_file.c_str(), &file) != 0) return false;
  const int64_t joined_ms = int64_t{file.st_mtim.tv_sec} * 1000 + file.st_mtim.tv_nsec / 1'000'000;
  const auto found = c.execute(
      "SELECT coalesce(extract(epoch FROM min(since)) * 1000 > $1, true) "
      "AND NOT EXISTS (SELECT FROM dunlin.imported) FROM dunlin.cluster_secret",
      parameters(joined_ms));
  if (absl::IsNotFound(found.status())) return false;  // the schema of an early release
  if (!found.ok()) return found.status();
  return (*found)[0][0].boolean();
}

absl::StatusOr<database_use> read_database_use(connection& c, const cluster_identity& own) {
  database_use use;
  const auto found = c.execute(
      "SELECT c.id, EXISTS (SELECT FROM dunlin.cluster_name), n.process, n.name, n.address, "
      "n.beat, "
      "n.expelled FROM dunlin.cluster c LEFT JOIN dunlin.node n ON true");
  if (!found.ok() && !absl::IsNotFound(found.status())) return found.status();
  for (const row r : found.value_or(rows())) {
    use.id = id_text(r[0].uuid());
    use.is_used = r[1].boolean();
    if (r[2].is_null()) continue;
    use.nodes.push_back({.name = std::string(r[3].bytes()),
                         .address = std::string(r[4].bytes()),
                         .beat = r[5].int64(),
                         .expelled = r[6].boolean(),
                         .process = std::string(r[2].bytes())});
  }
  const std::string known = remembered_id(own);
  if (known.empty() || known == use.id) return use;
  if (use.is_used) {
    const auto is_new = was_begun_since_last_start(c, own);
    if (!is_new.ok()) return is_new.status();
    if (!*is_new) return use;
  }
  use.replaced = use.is_used ? "the database was empty when another node began to use it"
                             : "the database is empty";
  use.replaced += known == unknown_database_id ? ", but a seed has used another one"
                                               : ", but this node has used another one";
  return use;
}

absl::Status check_not_subscribed(connection& c) {
  const auto found = c.execute(
      "SELECT 1 FROM pg_subscription_rel r JOIN pg_class c ON c.oid = r.srrelid "
      "JOIN pg_subscription s ON s.oid = r.srsubid AND s.subenabled "
      "WHERE c.relnamespace = to_regnamespace('dunlin') LIMIT 1");
  if (!found.ok() || found->empty()) return found.status();
  return absl::UnavailableError(
      "the database is a copy that logical replication still writes; correct store.postgresql.url, "
      "or complete the move, which ends with DROP SUBSCRIPTION");
}

}  // namespace

std::string id_text(const key& database_id) {
  return absl::BytesToHexString(std::string(database_id.begin(), database_id.end()));
}

absl::Status check_not_being_restored(connection& c) {
  if (absl::Status s = check_not_subscribed(c); !s.ok()) return s;
  // A dump creates the keys after the data, in the order of the tables' names.
  const auto found = c.execute(
      "SELECT relname::text FROM pg_class c "
      "WHERE relnamespace = to_regnamespace('dunlin') AND relkind = 'r' "
      "AND relname IN ('chunk', 'cluster_name', 'migration', 'node', 'session', 'subscription') "
      "AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary) LIMIT 1");
  if (!found.ok() || found->empty()) return found.status();
  return absl::UnavailableError("the table dunlin." + std::string((*found)[0][0].bytes()) +
                                " has no primary key; complete the restore");
}

absl::Status check_not_replaced(connection& c, const cluster_identity& own) {
  if (own.name.empty() || !own.judge) return absl::OkStatus();
  for (bool is_first_reading = true;; is_first_reading = false) {
    const auto found = read_database_use(c, own);
    if (!found.ok()) return found.status();
    if (const auto verdict = own.judge(*found, is_first_reading)) return *verdict;
  }
}

absl::Status check_protections(connection& c, const std::string& schema,
                               const cluster_identity& own) {
  if (!own.check_protections) return absl::OkStatus();
  // check_cluster() has the better hint for the database of another cluster.
  const auto found = c.execute("SELECT id, " + schema +
                                   ".cluster_protections() FROM dunlin.cluster WHERE NOT EXISTS "
                                   "(SELECT FROM dunlin.cluster_name WHERE name <> $1)",
                               parameters(text{own.name}));
  if (!found.ok() || found->empty()) return found.status();
  if (id_text((*found)[0][0].uuid()) == remembered_id(own)) return absl::OkStatus();
  protections recorded;
  for (const field& protection : (*found)[0][1].elements()) recorded.emplace(protection.bytes());
  return own.check_protections(recorded);
}

absl::Status check_first_standby(connection& c, const server& to) {
  if (settings_by_host(to.url).size() < 2) return absl::OkStatus();
  const auto is_safe = c.execute(
      "SELECT current_setting('synchronous_standby_names') <> '' "
      "OR EXISTS (SELECT FROM dunlin.node)");
  if (!is_safe.ok() || (*is_safe)[0][0].boolean()) return is_safe.status();
  return absl::UnavailableError(
      "store.postgresql.url lists several servers, but no standby is synchronous, so a failover "
      "would lose acknowledged messages; name the standbys in synchronous_standby_names. If the "
      "storage is replicated, set `store.postgresql.replicated_storage: true`. To accept the loss, "
      "set `store.postgresql.asynchronous_commit: true`");
}

absl::Status check_cluster(connection& c, const std::string& schema, const cluster_identity& own) {
  if (own.name.empty()) return absl::OkStatus();
  const auto named =
      c.execute("SELECT id, " + schema + ".check_cluster_name($1) FROM dunlin.cluster",
                parameters(text{own.name}));
  if (!named.ok()) return named.status();
  if (named->empty())
    return absl::UnavailableError("the table dunlin.cluster is empty; complete the restore");
  const std::string id = id_text((*named)[0][0].uuid());
  const auto fingerprint = [&id](const std::string& secret) {
    return key_of(crypto::pbkdf2_sha256(secret, id, fingerprint_iterations));
  };
  const auto verdict =
      c.execute("SELECT " + schema + ".check_cluster_secret($1,$2,$3)",
                parameters(fingerprint(own.secret),
                           own.accepted_secret ? fingerprint(*own.accepted_secret) : key{},
                           remembered_id(own) == id));
  if (!verdict.ok()) return verdict.status();
  const field accepted = (*verdict)[0][0];
  if (accepted.boolean()) return absl::OkStatus();
  return absl::UnavailableError(
      accepted.is_null()
          ? "checking whether nodes with another cluster.secret are using the database"
          : "the database belongs to a cluster with another cluster.secret; give each cluster its "
            "own database, or, to rotate the secret, set cluster.accepted_secret to the old one; "
            "if that cluster is gone, run DELETE FROM dunlin.cluster_secret WHERE NOT accepted");
}

absl::Status repair_restore(connection& c, const std::string& schema) {
  return c.execute_script("SET LOCAL statement_timeout = 0; SELECT " + schema + ".repair_restore()",
                          repair_timeout);
}

absl::Status declare_restored(connection& c, const std::string& schema) {
  constexpr int attempts = 3;  // the first one may only end a backend that is in the way
  absl::Status status;
  for (int attempt = 0; attempt < attempts; ++attempt) {
    const auto result = c.execute("SELECT " + schema + ".declare_restored()");
    if (result.ok() && (*result)[0][0].boolean()) return absl::OkStatus();
    status = result.ok() ? absl::UnavailableError("a node is still writing") : result.status();
  }
  return status;
}

}  // namespace dunlin::postgresql
