#!/usr/bin/env bash
# The first command in the container of tools/container.sh: tools/container_entry.sh SCRIPT [ARGUMENT...]
set -u

# A published port does not reach a server on the container's 127.0.0.1, and the HTTP API without keys accepts only local callers.
for relay in ${CONTAINER_RELAYS-}; do
  setsid socat "TCP4-LISTEN:${relay%:*},fork,reuseaddr,nodelay,backlog=128" "TCP4:127.0.0.1:${relay#*:},nodelay" 2>/dev/null &
done

env --default-signal "./$1" "${@:2}" & # a background command would ignore SIGINT
script=$!
trap 'kill "$script" 2>/dev/null' INT TERM HUP
while kill -0 "$script" 2>/dev/null; do wait "$script"; done

# With an engine that runs as root, the owner of the checkout could not edit or delete the new files.
[ -O . ] || chown -hR --from=0 --reference=. .
wait "$script"
