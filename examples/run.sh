#!/usr/bin/env bash
# Runs an example: examples/run.sh chat|messenger|control|reports|commands|webhook [--connect HOST:PORT[,HOST:PORT...] | --fetch]
# Without --connect, it starts a node with the example's dunlin.yaml, and a local RocketMQ if the example needs one.
# With it, the programs use nodes that already have that configuration. Ctrl-C stops everything that this script started.
# --fetch only downloads what the example needs, so that it can then run offline.
#   PROGRAM   the node; default: dunlin in the PATH, or else the one that Bazel built
#   PYTHON    an interpreter that has the example's requirements.txt; default: a virtual environment in ~/.cache/dunlin/examples
#   ROCKETMQ  a RocketMQ 5 proxy that has the example's topic and group; default: 127.0.0.1:8081
#   WEB_PORT  the port of the page or of the webhook; default: 8000
#   PUSH_PORT the port of the messenger's push service; default: 8001
#   API       the HTTP address of a node, for commands and messenger; default: 127.0.0.1:8080
#   DATABASE  the URL of a PostgreSQL database, for webhook; default: a temporary server
#   SQL_PORT  the port of that temporary server; default: 5439
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. tools/lib.sh
if ! [[ $#:${2-}:${1-} =~ ^(1:|2:--fetch|3:--connect):(chat|messenger|control|reports|commands|webhook)$ ]]; then
  sed -n '2,13s/^# //p' examples/run.sh >&2
  exit 2
fi
example=$1 connect=${3-} folder=examples/$1 cache=$DUNLIN_CACHE/examples
unset DUNLIN_CACHE DUNLIN_CACHE_GB # a node takes DUNLIN_... for its configuration
addresses=${connect:-${DUNLIN_LISTENERS_TCP_ADDRESS:-127.0.0.1:1883}}
first=${addresses%%,*} last=${addresses##*,}
export PYTHONUNBUFFERED=1 PYTHONDONTWRITEBYTECODE=1

work=$(mktemp -d) started=() own_rocketmq=0 own_postgresql='' node=''
stop() {
  local status=$? i
  for ((i = ${#started[@]} - 1; i >= 0; --i)); do
    if kill "${started[i]}" 2>/dev/null; then wait "${started[i]}" || true; fi
  done
  if [ -n "$node" ] && ! wait "$node"; then
    say "error: the node has failed: $(tail -n 100 "$work/log")" >&2
    status=1
  fi
  ((!own_rocketmq)) || tools/rocketmq/stop.sh
  [ -z "$own_postgresql" ] || { tools/postgresql/cluster.sh stop "$own_postgresql" && rm -rf "$own_postgresql"; }
  rm -rf "$work"
  exit "$status"
}
trap stop EXIT
trap 'exit 0' INT TERM
start() { "$@" & started+=($!); }

start_node() {
  [ -z "$connect" ] || return 0
  local program=${PROGRAM:-$(command -v dunlin || echo bazel-bin/broker/dunlin)}
  [ -x "$program" ] || fail "dunlin is not installed; build it with: bazel build //broker:dunlin"
  cp "$folder/dunlin.yaml" "$work/"
  [ ! -e "$folder/keys.json" ] || cp "$folder/keys.json" "$work/"
  start "$program" serve --config "$work/dunlin.yaml" --set "node.data_dir=$work/data" "$@" >"$work/log" 2>&1
  until grep -qw ready "$work/log"; do
    kill -0 $! 2>/dev/null || fail "the node did not start: $(cat "$work/log")"
    sleep 0.2
  done
  node=$!
}

start_rocketmq() {
  [ -z "${ROCKETMQ-}$connect" ] || return 0
  local port=$((8081 + ${RMQ_PORT_OFFSET:-0}))
  # The proxy's remoting port would be 8080, which is the node's HTTP port.
  export RMQ_REMOTING_PORT=${RMQ_REMOTING_PORT:-$((port + 1))}
  port_open "$port" || own_rocketmq=1
  tools/rocketmq/start.sh
  tools/rocketmq/topics.sh --topic meter_readings --group meter_backend
  ROCKETMQ=127.0.0.1:$port
}

install_rocketmq() {
  [ -z "${ROCKETMQ-}$connect" ] || return 0
  tools/setup.sh rocketmq
  (. tools/rocketmq/env.sh && rmq_fetch tools/rocketmq/pom.xml "$RMQ_LIB" -Drocketmq.version="$RMQ_VERSION")
}

start_postgresql() {
  [ -z "${DATABASE-}" ] || return 0
  own_postgresql=$(mktemp -d -p /var/tmp) # the user postgres cannot enter $work
  tools/postgresql/cluster.sh start "$own_postgresql" "${SQL_PORT:-5439}"
  DATABASE=$(tools/postgresql/cluster.sh database "$own_postgresql" meters)
  say "To see the table: psql '$DATABASE' -c 'TABLE reading'"
}

install_python() {
  [ -z "${PYTHON-}" ] || return 0
  local python venv
  python=$(tools/python.sh)
  venv=$cache/$example-$(<.python-version)
  PYTHON=$venv/bin/python
  [ -x "$venv/bin/pip" ] || "$python" -m venv "$venv"
  "$PYTHON" -m pip install --quiet --disable-pip-version-check -r "$folder/requirements.txt" -c tests/e2e/requirements.txt
}

MQTT_JS=5.18.1
install_mqtt_js() {
  [ ! -e "$cache/mqtt-$MQTT_JS.tgz" ] || return 0
  command -v npm >/dev/null || fail "this example needs npm to download MQTT.js: tools/toolchains.sh node"
  mkdir -p "$cache"
  npm pack --silent --pack-destination "$work" "mqtt@$MQTT_JS" >/dev/null
  mv "$work/mqtt-$MQTT_JS.tgz" "$cache/"
}

make_site() {
  mkdir "$work/site"
  tar -xzOf "$cache/mqtt-$MQTT_JS.tgz" package/dist/mqtt.min.js >"$work/site/mqtt.min.js"
  ln -s "$PWD/$folder"/{index.html,*.js} "$work/site/"
}

run_chat() {
  local port=${WEB_PORT:-8000}
  make_site
  start_node
  say "Open http://127.0.0.1:$port/ in two windows. Sign in as ann with ann-demo, and as bob with bob-demo."
  start python3 -m http.server --bind 127.0.0.1 --directory "$work/site" "$port" >/dev/null
  wait $!
}

run_messenger() {
  local port=${WEB_PORT:-8000} push=127.0.0.1:${PUSH_PORT:-8001} python secret
  python=${PYTHON:-$(tools/python.sh)}
  secret=$(sed -n 's/^ *secret: //p' "$folder/dunlin.yaml")
  make_site
  start_node --set "connectors.0.webhook.url=http://127.0.0.1:$port/webhook"
  start "$python" "$folder/push_service.py" "$push"
  start env API_URL="http://${API:-${DUNLIN_HTTP_ADDRESS:-127.0.0.1:8080}}" API_KEY=messenger-demo-key-for-the-example \
    PUSH_URL="http://$push/" WEBHOOK_SECRET="$secret" DATABASE_FILE="$work/messenger.db" \
    "$python" "$folder/server.py" "127.0.0.1:$port" "$work/site"
  wait $!
}

run_control() {
  start_node
  start env MQTT_PASSWORD=lamp1-demo "$PYTHON" "$folder/lamp.py" "$first" lamp1
  for brightness in 80 0; do
    MQTT_PASSWORD=ann-demo "$PYTHON" "$folder/app.py" "$last" ann lamp1 "$brightness"
  done
}

start_meters() {
  start env MQTT_PASSWORD=meter1-demo "$PYTHON" examples/reports/meter.py "$first" meter1
  start env MQTT_PASSWORD=meter2-demo "$PYTHON" examples/reports/meter.py "$last" meter2
}

run_reports() {
  start_rocketmq
  local endpoint=${ROCKETMQ:-127.0.0.1:8081} backend
  start_node --set "rocketmq.endpoint=$endpoint"
  "$PYTHON" -m grpc_tools.protoc -I proto --python_out="$work" envelope.proto
  start env PYTHONPATH="$work" "$PYTHON" "$folder/backend.py" "$endpoint" "$work/readings.db" > >(tee "$work/backend")
  backend=$!
  until grep -qs 'waiting for readings' "$work/backend"; do # a new consumer group skips older messages
    kill -0 "$backend" 2>/dev/null || fail "the backend did not start"
    sleep 0.2
  done
  start_meters
  wait "$backend"
}

run_commands() {
  start_node
  local backend
  start env API_KEY=irrigation-demo-key-for-the-example "$PYTHON" "$folder/irrigation.py" "${API:-${DUNLIN_HTTP_ADDRESS:-127.0.0.1:8080}}" valve1 \
    > >(tee "$work/backend")
  backend=$!
  until grep -qs 'waiting for' "$work/backend"; do
    kill -0 "$backend" 2>/dev/null || fail "the backend has failed"
    sleep 0.2
  done
  start env MQTT_PASSWORD=valve1-demo "$PYTHON" "$folder/valve.py" "$last" valve1
  wait "$backend"
}

run_webhook() {
  local port=${WEB_PORT:-8000} secret backend
  secret=$(sed -n 's/^ *secret: //p' "$folder/dunlin.yaml")
  start_postgresql
  start env DATABASE="$DATABASE" WEBHOOK_SECRET="$secret" "$PYTHON" "$folder/store_readings.py" "127.0.0.1:$port"
  backend=$!
  start_node --set "connectors.0.webhook.url=http://127.0.0.1:$port/readings"
  start_meters
  wait "$backend"
}

if [[ $example =~ chat|messenger ]]; then install_mqtt_js; else install_python; fi
[ "$example" != reports ] || install_rocketmq
[ "$example" != webhook ] || [ -n "${DATABASE-}" ] || tools/setup.sh postgresql
[ "${2-}" = --fetch ] || "run_$example"
