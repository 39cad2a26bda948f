#!/usr/bin/env bash
# amqp.sh: how fast one AMQP consumer that acknowledges each message empties a queue of Dunlin, and one of Debian's RabbitMQ.
#
#   tests/bench/amqp.sh [--count 100000] [--rounds 3]
#
# The two take turns on the same machine, with the same Java client, messages of 256 bytes, both with their messages on the disk.
# Goal: at least RabbitMQ's rate; the exit code is 1 when it was missed. Program: DUNLIN_BIN (built when not given).
# RabbitMQ: apt-get install rabbitmq-server. Its service need not run: the script starts a server of its own on 127.0.0.1.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/brokers.sh"
COUNT=100000 ROUNDS=3 PORT=${PORT:-23570}
while [ $# -gt 0 ]; do
  case $1 in
    --count) COUNT=$2; shift 2 ;;
    --rounds) ROUNDS=$2; shift 2 ;;
    -h | --help) sed -n '2,/^set/s/^# \{0,1\}//p' "$0"; exit 0 ;;
    *) echo "unknown option $1 (--help)" >&2; exit 2 ;;
  esac
done
RABBIT=/usr/lib/rabbitmq/bin/rabbitmq-server
[ -x $RABBIT ] || { echo "rabbitmq-server is missing: apt-get install rabbitmq-server" >&2; exit 2; }
DUNLIN_BIN=${DUNLIN_BIN:-$(built //broker:dunlin)}
TMP=$(mktemp -d)
trap 'set +e; stop_process "${RABBIT_PID:-}"; stop_process "${EPMD_PID:-}"; stop_process "${DUNLIN_PID:-}"; rm -rf "$TMP"' EXIT
trap 'exit 130' INT TERM

cat >"$TMP/dunlin.yaml" <<C
node: {name: bench, data_dir: $TMP/data}
listeners:
  - {name: mqtt, address: "127.0.0.1:$PORT"}
  - {name: backends, transport: amqp, address: "127.0.0.1:$((PORT + 1))"}
http: {address: "127.0.0.1:$((PORT + 2))"}
access: {anonymous: true}
product: {keys: [{id: KEY, secret: of-the-bench}], topics: [home], device_role: ''}
rules: [{id: home, type: outbound, topic: home, queue: home}]
C
"$DUNLIN_BIN" serve --config "$TMP/dunlin.yaml" >"$TMP/dunlin.log" 2>&1 &
DUNLIN_PID=$!
printf 'listeners.tcp.1 = 127.0.0.1:%s\nlog.console = false\n' $((PORT + 3)) >"$TMP/rabbitmq.conf"
echo '[].' >"$TMP/plugins"
epmd -address 127.0.0.1 -port $((PORT + 5)) & # else Erlang starts one that stays
EPMD_PID=$!
HOME=$TMP RABBITMQ_NODENAME=bench@localhost RABBITMQ_CONFIG_FILE=$TMP/rabbitmq RABBITMQ_MNESIA_BASE=$TMP/mnesia \
  RABBITMQ_LOG_BASE=$TMP/log RABBITMQ_ENABLED_PLUGINS_FILE=$TMP/plugins RABBITMQ_DIST_PORT=$((PORT + 4)) \
  ERL_EPMD_ADDRESS=127.0.0.1 ERL_EPMD_PORT=$((PORT + 5)) \
  RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS="-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}" \
  $RABBIT >"$TMP/rabbitmq.log" 2>&1 &
RABBIT_PID=$!
START_MAX_S=60 wait_port $((PORT + 3)) $RABBIT_PID || { tail "$TMP/rabbitmq.log" >&2; exit 2; }
wait_port $((PORT + 1)) $DUNLIN_PID || { tail "$TMP/dunlin.log" >&2; exit 2; }

fill() { # MQTT messages with QoS 1, as devices send them
  python3 - "$PORT" "$COUNT" <<'P'
import socket, sys
port, count = int(sys.argv[1]), int(sys.argv[2])
s = socket.create_connection(("127.0.0.1", port))
s.sendall(b"\x10\x12\x00\x04MQTT\x04\x02\x00\x00\x00\x06filler")
assert s.recv(4) == b"\x20\x02\x00\x00"
acked = b""
for first in range(0, count, 1000):
    ids = range(1, min(1000, count - first) + 1)
    body = b"\x00\x06home/x"
    s.sendall(b"".join(b"\x32\x8a\x02" + body + n.to_bytes(2, "big") + b"x" * 256 for n in ids))
    got = 0
    while got < 4 * len(ids):
        got += len(s.recv(65536))
P
}
rate() { "$HERE/../e2e/java/run.sh" AmqpRate --count "$COUNT" "$@"; }
key=$(printf '0:any:KEY' | base64)
password=$(printf 1700000000000 | openssl dgst -sha1 -hmac of-the-bench -binary | base64)
for _ in $(seq "$ROUNDS"); do
  fill
  rate --port $((PORT + 1)) --vhost MQTT --user "$key" --password "$password" --sign-key 1700000000000 --queue home >>"$TMP/dunlin.rates"
  rate --port $((PORT + 3)) --user guest --password guest --queue bench --fill yes >>"$TMP/rabbitmq.rates"
done
median() { sort -n "$1" | sed -n "$(((ROUNDS + 1) / 2))p"; }
ours=$(median "$TMP/dunlin.rates") theirs=$(median "$TMP/rabbitmq.rates")
echo "messages a second to one consumer that acknowledges each: Dunlin $ours, RabbitMQ $theirs"
[ "$ours" -ge "$theirs" ]
