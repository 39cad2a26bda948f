#!/usr/bin/env bash
# Runs Debian's PostgreSQL on 127.0.0.1, for development and tests: cluster.sh COMMAND FOLDER ...
#   start FOLDER [PORT...]  starts every server that is down. The first start needs the ports: the
#                           primary's, then one for each synchronous standby (quorum: any one)
#   stop FOLDER             stops all servers; the data stays
#   database FOLDER NAME    creates a database and its owner, who is no superuser; prints the URL
#   sql FOLDER [ARG...]     psql on the primary, as superuser
#   failover FOLDER         stops the primary and promotes the standby that has the most WAL;
#                           the next `start` rebuilds the former primary as a standby
# As root, the servers run as the user postgres, who must be able to reach FOLDER.
# POSTGRESQL_SETTINGS: more lines for postgresql.conf. POSTGRESQL_BIN: the folder of the programs.
set -euo pipefail

fail() { echo "tools/postgresql/cluster.sh: $*" >&2; exit 1; }
usage() { sed -n '2,11s/^# //p' "$0" >&2; exit 2; }
[ $# -ge 2 ] || usage
command=$1 folder=$(realpath -m "$2")
shift 2
bin=${POSTGRESQL_BIN:-$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)}
[ -x "$bin/initdb" ] || fail "PostgreSQL is not installed: run tools/setup.sh postgresql"

as_owner() { # command...
  if [ "$(id -u)" = 0 ]; then
    (cd / && exec setpriv --reuid=postgres --regid=postgres --clear-groups "$@")
  else
    "$@"
  fi
}
primary() { cat "$folder/primary"; }
standbys() { grep -vx "$(primary)" "$folder/ports" || true; }
control() { as_owner "$bin/pg_ctl" -D "$folder/$1" -l "$folder/$1.log" -s -w -t 120 "${@:2}"; }
is_up() { control "$1" status >/dev/null 2>&1; }
launch() { control "$1" -o "-p $1" start || fail "no server on port $1: $(tail "$folder/$1.log")"; }
sql() { # port, arguments of psql...
  "$bin/psql" -qAtX -v ON_ERROR_STOP=1 -h 127.0.0.1 -p "$1" -U postgres "${@:2}"
}
upstream() { # a standby's port -> its connection to the primary
  echo "host=127.0.0.1 port=$(primary) user=postgres password=$PGPASSWORD application_name=s$1"
}

create() { # ports...
  [ $# -gt 0 ] || fail "$folder has no servers yet: give their ports"
  mkdir -p "$folder"
  [ -z "$(ls -A "$folder")" ] || fail "$folder is not empty and holds no complete server: remove it"
  chmod 700 "$folder"
  [ "$(id -u)" != 0 ] || chown postgres "$folder"
  as_owner test -w "$folder" || fail "the user postgres cannot reach $folder: use one in /var/tmp"
  od -An -N16 -tx1 /dev/urandom | tr -d ' ' | as_owner tee "$folder/password" >/dev/null
  as_owner "$bin/initdb" -D "$folder/$1" -U postgres -A scram-sha-256 --pwfile "$folder/password" \
    -E UTF8 --locale C --no-sync >/dev/null
  {
    printf '%s\n' "listen_addresses = '127.0.0.1'" "unix_socket_directories = ''" \
      "max_connections = 200" "wal_keep_size = 512MB" "wal_retrieve_retry_interval = 200ms" \
      "${POSTGRESQL_SETTINGS-}"
    [ $# = 1 ] || echo "synchronous_standby_names = 'ANY 1 ($(printf 's%s\n' "$@" | paste -sd,))'"
  } >>"$folder/$1/postgresql.conf"
  echo "$1" >"$folder/primary"
  printf '%s\n' "$@" >"$folder/ports"
}

start() {
  local port count deadline=$((SECONDS + 120))
  is_up "$(primary)" || launch "$(primary)"
  for port in $(standbys); do
    is_up "$port" && continue
    if [ ! -e "$folder/$port/standby.signal" ]; then
      rm -rf "${folder:?}/$port"
      as_owner "$bin/pg_basebackup" -D "$folder/$port" -R -c fast --no-sync -d "$(upstream "$port")"
    fi
    launch "$port"
  done
  count="SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'quorum'"
  until [ "$(sql "$(primary)" -c "$count")" -ge "$(standbys | wc -l)" ]; do
    ((SECONDS < deadline)) || fail "the standbys do not follow the primary: see $folder/*.log"
    sleep 0.1
  done
}

stop() {
  local port
  for port in $(primary) $(standbys); do
    ! is_up "$port" || control "$port" -m fast -t 20 stop || control "$port" -m immediate stop
  done
}

database() { # name
  [[ ${1-} =~ ^[a-z][a-z0-9_]*$ ]] || fail "a database's name has lower-case letters, digits and _"
  local password hosts
  password=$(sha256sum <<<"$PGPASSWORD $1" | cut -c1-24)
  sql "$(primary)" <<SQL
SELECT 'CREATE ROLE "$1" LOGIN PASSWORD ''$password'''
  WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = '$1') \gexec
SELECT 'CREATE DATABASE "$1" OWNER "$1"'
  WHERE NOT EXISTS (SELECT FROM pg_database WHERE datname = '$1') \gexec
SQL
  hosts=$(sed 's/^/127.0.0.1:/' "$folder/ports" | paste -sd,)
  echo "postgresql://$1:$password@$hosts/$1?target_session_attrs=read-write"
}

# A commit is on any one standby, so only a comparison of all standbys finds one that has them all.
failover() {
  local port best
  [ "$(standbys | wc -l)" -ge 2 ] || fail "a failover needs two standbys: one remains a standby"
  for port in $(standbys); do
    is_up "$port" || fail "the standby on port $port is down and may have commits that others lack"
  done
  ! is_up "$(primary)" || control "$(primary)" -m immediate stop
  best=$(for port in $(standbys); do
    sql "$port" -F ' ' -c "SELECT greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())
                                  - '0/0', $port"
  done | sort -n | tail -n 1 | cut -d ' ' -f 2)
  control "$best" promote
  echo "$best" >"$folder/primary"
  for port in $(standbys); do
    ! is_up "$port" || sql "$port" -c "ALTER SYSTEM SET primary_conninfo = '$(upstream "$port")'" \
      -c "SELECT pg_reload_conf()" >/dev/null
  done
}

if [ ! -e "$folder/ports" ]; then
  case $command in
    start) create "$@" ;;
    stop) exit 0 ;;
    *) fail "$folder has no servers: start them first" ;;
  esac
fi
PGPASSWORD=$(cat "$folder/password")
export PGPASSWORD
case $command in
  start | stop | database | failover) "$command" "$@" ;;
  sql) sql "$(primary)" "$@" ;;
  *) usage ;;
esac
