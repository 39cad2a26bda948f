#!/usr/bin/env bash
# Stops the processes that start.sh recorded: stop.sh [broker] [namesrv]   (default: both). SIGNAL=KILL crashes them.
set -uo pipefail
# shellcheck source=/dev/null
. "$(dirname "${BASH_SOURCE[0]}")/env.sh"
[ $# -gt 0 ] || set -- broker namesrv
for name in "$@"; do
  for signal in "${SIGNAL:-TERM}" KILL; do
    rmq4_up "$name" || break
    kill "-$signal" "$(cat "$RMQ4_RUN/$name.pid")"
    for _ in $(seq 300); do
      rmq4_up "$name" || break
      sleep 0.1
    done
  done
done
exit 0
