#!/usr/bin/env bash
# Stops the Kafka that start.sh started. SIGNAL=KILL simulates a crash; WIPE=1 also removes the data.
set -uo pipefail
# shellcheck source=tools/kafka/env.sh
. "$(dirname "${BASH_SOURCE[0]}")/env.sh"

for signal in "${SIGNAL:-TERM}" KILL; do
  kafka_up || break
  kill -"$signal" "$(cat "$KAFKA_RUN/pid")"
  for _ in $(seq 150); do
    kafka_up || break
    sleep 0.2
  done
done
rm -f "$KAFKA_RUN/pid"
[ "${WIPE:-0}" != 1 ] || rm -rf "$KAFKA_RUN/data"
