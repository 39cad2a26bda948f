#!/usr/bin/env bash
# Migrates and upgrades from the installed PostgreSQL to the newest one of conda-forge, then runs the
# tests of the SQL on that one. Needs micromamba, and DUNLIN_BIN. Arguments go to pytest.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# Where the user postgres can reach it.
prefix=/var/tmp/dunlin-newest-postgresql-$(id -u)
[ -x "$prefix/bin/initdb" ] ||
  micromamba create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge postgresql
"$prefix/bin/postgres" --version
python=$(tests/e2e/venv.sh)
POSTGRESQL_NEXT_BIN=$prefix/bin "$python" -m pytest -q "$@" tests/e2e/postgresql/test_postgresql_restore.py \
  -k 'migration or major_upgrade'
POSTGRESQL_BIN=$prefix/bin "$python" -m pytest -q "$@" tests/e2e/postgresql
