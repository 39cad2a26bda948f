# For ./run.sh --postgresql, which sources this file.
# shellcheck shell=bash

# As root the server runs as the user postgres, who may be unable to reach the checkout.
POSTGRESQL_DATA=${POSTGRESQL_DATA:-/var/tmp/dunlin-postgresql-$(id -u)}
POSTGRESQL_PORT=${POSTGRESQL_PORT:-15432}

start_postgresql() {
  local url
  tools/setup.sh postgresql </dev/null 9>&- || exit 1
  stage "PostgreSQL (data in $POSTGRESQL_DATA)" 180 \
    tools/postgresql/cluster.sh start "$POSTGRESQL_DATA" "$POSTGRESQL_PORT" 9>&- ||
    fail "PostgreSQL did not start; if port $POSTGRESQL_PORT is taken, set POSTGRESQL_PORT"
  url=$(tools/postgresql/cluster.sh database "$POSTGRESQL_DATA" dunlin) || { stop_postgresql; exit 1; }
  options+=(--set store.sessions=postgresql --set "store.postgresql.url=$url")
}

stop_postgresql() {
  say "Stopping PostgreSQL ..."
  tools/postgresql/cluster.sh stop "$POSTGRESQL_DATA"
}
