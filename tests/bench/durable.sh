#!/usr/bin/env bash
# durable.sh: what stored sessions cost, beside Mosquitto with persistence on. Builds the programs that are not given as DUNLIN_BIN,
# LOAD_BIN and FILL_BIN, and runs durable.py, whose --help has the options.
set -uo pipefail
HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/brokers.sh"
LOAD_BIN=${LOAD_BIN:-$(built //load:dunlin-load)} || exit 1
DUNLIN_BIN=${DUNLIN_BIN:-$(built //broker:dunlin)} || exit 1
FILL_BIN=${FILL_BIN:-$(built //tests/bench:fill_store)} || exit 1
export LOAD_BIN DUNLIN_BIN FILL_BIN MOSQUITTO
ulimit -n 4096
exec python3 "$HERE/durable.py" "$@"
