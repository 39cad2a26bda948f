#!/usr/bin/env bash
# smoke.sh [DUNLIN [DUNLIN_LOAD]]: runs every scenario and every transport for half a second, with few clients, against a node with
# two reactors. The node may not lose or reorder a message, send one to the wrong client, or repeat one at QoS 2. The script measures
# no speed. It also runs each step of interfaces.py once, and each receiver of everyday.py.
# Without arguments it builds the two programs. `bazel test //...` runs it. The last line is "N passed, N failed".
set -uo pipefail
. "$(cd "$(dirname "$0")" && pwd)/brokers.sh"
DUNLIN_BIN=${1:-${DUNLIN_BIN:-$(built //broker:dunlin)}}
LOAD_BIN=${2:-${LOAD_BIN:-$(built //load:dunlin-load)}}
PORT=${PORT:-$(free_ports)} PASSED=0 FAILED=0
TMP=$(mktemp -d)
trap 'stop_broker; rm -rf "$TMP"' EXIT
trap 'exit 130' INT TERM

run() { # SCENARIO OPTION...
  if timeout 60 "$LOAD_BIN" "$@" --target "${TARGET:-127.0.0.1:$PORT}" --seconds 0.5 --warmup 0.1 --threads 2 --setup-max 10 --quiet \
    >"$TMP/out" 2>&1; then
    PASSED=$((PASSED + 1)); echo "ok    ${TARGET:+${TARGET%%:*}: }$*"
  else
    FAILED=$((FAILED + 1)); echo "FAIL  ${TARGET:+$TARGET: }$*"; sed 's/^/      | /' "$TMP/out"
  fi
}
DUNLIN_SETTINGS=(--set http.enabled=true --set "http.address=127.0.0.1:$((PORT + 1))"
  --set rules.0.id=single --set rules.0.type=outbound --set rules.0.topic=single --set rules.0.queue=single
  --set rules.1.id=packed --set rules.1.type=outbound --set rules.1.topic=packed --set rules.1.queue=packed
  --set rules.1.format=envelope)
make_certificate "$TMP" || { echo "0 passed, 1 failed"; exit 1; }
add_listener 1 websocket "127.0.0.1:$((PORT + 2))"
add_listener 2 tls "127.0.0.1:$((PORT + 3))" "$TMP"
add_listener 3 websocket_tls "127.0.0.1:$((PORT + 4))" "$TMP"
add_listener 4 unix "$TMP/dunlin.sock"
start_broker dunlin2 "$PORT" "0-$(($(nproc) - 1))" "$TMP/dunlin" || { echo "0 passed, 1 failed"; exit 1; }
for version in 3.1.1 5; do
  for qos in 0 1 2; do
    run fan-in --mqtt $version --qos $qos --publishers 10 --subscribers 2
    run pairs --mqtt $version --qos $qos --pairs 20 --window 4
  done
done
run fan-in --qos 1 --publishers 10 --payload 20000 --window 8
run fan-in --qos 1 --publishers 10 --rate 2000
run fan-in --qos 1 --publishers 10 --persistent
run fan-in --qos 2 --subscribe-qos 1 --publishers 10
run fan-out --subscribers 100 --outstanding 10
run fan-out --subscribers 100 --qos 1 --window 8
run pairs --pairs 20 --qos 1 --window 4 --p2p chat
run shared --mqtt 5 --qos 1 --publishers 10 --subscribers 4
run retained --messages 500 --subscribers 5 --qos 1
run retained --messages 3000 --subscribers 2
run connect --clients 500 --hold 0.2
run subscribe --clients 20 --per-client 100 --hold 0.1 --outstanding 50
for rule in single packed; do
  run rules --topic $rule --verify-embedded "http://127.0.0.1:$((PORT + 1))" --publishers 10 --rate 2000 --drain-max 30
done
for TARGET in "ws://127.0.0.1:$((PORT + 2))/mqtt" "tls://127.0.0.1:$((PORT + 3))" "wss://localhost:$((PORT + 4))/mqtt" \
  "unix://$TMP/dunlin.sock"; do
  run fan-in --qos 1 --publishers 10 --subscribers 2 --ca "$TMP/cert.pem"
  run pairs --qos 2 --pairs 10 --window 4 --payload 100000 --ca "$TMP/cert.pem"
  run fan-out --subscribers 50 --outstanding 10 --payload 5000 --ca "$TMP/cert.pem"
  run connect --clients 200 --hold 0.1 --ca "$TMP/cert.pem"
done

# The leak check runs at the exit.
if ! { kill "$BROKER_PID" && wait "$BROKER_PID"; }; then
  FAILED=$((FAILED + 1)); echo "FAIL  the node does not exit with 0"
fi
BROKER_PID=

for log in "$TMP"/dunlin/dunlin2.log; do
  grep -qE "(ERROR|WARNING): [A-Za-z]+Sanitizer|: runtime error: " "$log" || continue # of a build with one
  FAILED=$((FAILED + 1)); echo "FAIL  what a sanitizer says of the node"; head -n 100 "$log" | sed 's/^/      | /'
done
script() { # NAME OPTION...
  if python3 -B "$(dirname "$0")/$1" "$DUNLIN_BIN" "${@:2}"; then
    PASSED=$((PASSED + 1)); echo "ok    $1"
  else
    FAILED=$((FAILED + 1)); echo "FAIL  $1"
  fi
}
script interfaces.py --smoke
script everyday.py --nodes 0 --seconds 0.2 --warmup 0 --rates 50 --windows 2 --backend-ms 5 absent \
  --to rule clean command group sessions
echo "$PASSED passed, $FAILED failed"
[ "$FAILED" = 0 ]
