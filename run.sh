#!/usr/bin/env bash
# Installs what is missing, builds Dunlin and runs a node here: ./run.sh [OPTION...] [-- dunlin's options]
#   --nodes N   runs a cluster of N nodes, each with its own ports, and with its data and its log below .run;
#               implies --postgresql, unless the configuration sets store.sessions
#   --postgresql  also starts a local PostgreSQL, and keeps the sessions there (store.sessions: postgresql)
#   --rocketmq  also starts a real local RocketMQ, creates the topics of the configured rules, and connects the rules to it
#   --rocketmq4 the same with RocketMQ 4, which has no proxy
#   --kafka     also starts a real local Kafka, and adds the connector kafka with a rule in each direction
#   --webhook   also starts an HTTP server that prints what it receives, and adds the connector webhook with a rule
#   --no-build  runs the program of the last build
#   --container runs all of it in Podman or Docker, which is the default on systems not based on Debian
#   for example: ./run.sh -- --set listeners.0.address=127.0.0.1:1884
# The configuration is ./dunlin.yaml; the script writes one with comments if there is none. Ctrl-C stops everything that it started.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")" || exit 1
. tools/container.sh
run_in_container_if_needed run.sh ${1+"$@"}
. tools/lib.sh
. tools/postgresql/run.sh
. tools/rocketmq4/run.sh
. tools/kafka/run.sh
. tools/webhook/run.sh

nodes=1 postgresql=0 rocketmq=0 rocketmq4=0 kafka=0 webhook=0 build=1 options=()
while [ $# -gt 0 ]; do
  case $1 in
    --nodes) nodes=${2:-}; shift ;;
    --postgresql) postgresql=1 ;;
    --rocketmq) rocketmq=1 ;;
    --rocketmq4) rocketmq4=1 ;;
    --kafka) kafka=1 ;;
    --webhook) webhook=1 ;;
    --no-build) build=0 ;;
    -h | --help) sed -n '2,13s/^# //p' run.sh; exit 0 ;;
    --) shift; options=("$@"); break ;;
    *) fail "unknown argument '$1' (--nodes N, --postgresql, --rocketmq, --rocketmq4, --kafka, --webhook, --no-build, --container, -- dunlin's options)" ;;
  esac
  shift
done
[[ $nodes =~ ^[1-9]$ ]] || fail "--nodes takes a number from 1 to 9"
((!rocketmq || !rocketmq4)) || fail "choose one of --rocketmq and --rocketmq4"

STATE=.run
CONFIG=dunlin.yaml
NODE=$STATE/dunlin
# The proxy's remoting port would be 8080, which is the node's HTTP port.
export RMQ_REMOTING_PORT=${RMQ_REMOTING_PORT:-8082}
pids=() rocketmq_started=0 result=0  # pids: of the nodes, by number, from 1 on

running() { # whether any node is
  local pid
  for pid in "${pids[@]}"; do kill -0 "$pid" 2>/dev/null && return 0; done
  return 1
}
stop_all() { # in order: the node drains into RocketMQ, then RocketMQ goes
  trap '' INT TERM HUP PIPE
  end_stage
  if running; then
    say "Stopping the node$(((nodes > 1)) && echo s) ..."
    kill -TERM "${pids[@]}" 2>/dev/null
    for _ in $(seq 300); do
      running || break
      sleep 0.1
    done
    if running; then
      say "The node did not stop within 30 s and was killed."
      kill -KILL "${pids[@]}" 2>/dev/null
    fi
    wait "${pids[@]}" 2>/dev/null
  fi
  pids=()
  ((postgresql)) && stop_postgresql
  stop_kafka
  stop_rocketmq4
  if ((rocketmq_started)); then
    say "Stopping RocketMQ ..."
    tools/rocketmq/stop.sh
  fi
}
stop_and_fail() { # message
  stop_all
  fail "$1"
}
interrupted() {
  stop_all
  say "Stopped."
  exit 0
}

one_at_a_time() {
  mkdir -p $STATE
  exec 9>>"$STATE/lock"
  # Closed (9>&-) for everything that may outlive this script, as Bazel's server does.
  flock -n 9 || fail "another ./run.sh runs in this folder (pid $(cat $STATE/pid 2>/dev/null)); stop it with Ctrl-C there"
  echo $$ >$STATE/pid
}

install_and_build() {
  local groups=(build run)
  ((rocketmq || rocketmq4 || kafka)) && groups+=(rocketmq)
  ((webhook)) && ! command -v python3 >/dev/null && groups+=(python)
  ((build || ${#groups[@]} > 2)) && { tools/setup.sh "${groups[@]}" </dev/null 9>&- || exit 1; }
  if ((build)); then
    trim_cache
    [ -x $NODE ] || say "The first build compiles everything. README.md says how long that takes."
    stage build 3600 run_bazel build //broker:dunlin 9>&- || exit 1
    ln -sfn "$(bazel_info bazel-bin)/broker/dunlin" $NODE
  fi
  [ -x $NODE ] || fail "nothing is built yet: run ./run.sh without --no-build"
  ln -sfn dunlin $NODE-load # see broker/main.cpp
}

adapt_to_cluster() {
  local rules database
  if $NODE show-config --config $CONFIG "${options[@]}" 2>/dev/null | grep '^store\.sessions:.*# default$' >/dev/null; then
    postgresql=1
  fi
  database=$postgresql
  [ "$(setting 'store\.sessions' '')" != postgresql ] || database=1
  rules=$($NODE show-config --config $CONFIG "${options[@]}" 2>/dev/null |
    awk -v rocketmq=$((rocketmq || rocketmq4)) -v postgresql="$database" -f tools/cluster_rules.awk)
  [ -z "$rules" ] || options+=(--set "rules=$rules")
  ((database)) || options=(--set commands.enabled=false "${options[@]}")
}
configure() {
  if [ ! -e $CONFIG ]; then
    cp tools/dunlin.sample.yaml $CONFIG
    say "Wrote $CONFIG: it explains the keys."
  fi
  ((nodes == 1)) || adapt_to_cluster
  # A fault in the configuration ends here, before anything is started.
  local data=() # the check compares with the protections that the node's data directory records
  ((nodes == 1)) || data=(--set "node.data_dir=$STATE/n1/data")
  $NODE check --config $CONFIG "${options[@]}" "${data[@]}" >$STATE/check.txt 2>&1 || { cat $STATE/check.txt >&2; exit 2; }
}

setting() { # key default: the effective value, as the node will see it
  local value
  value=$($NODE show-config --config $CONFIG "${options[@]}" 2>/dev/null | sed -n "s/^$1[:=] *\"\{0,1\}\([^\"# ]*\).*/\1/p" | head -n 1)
  printf '%s' "${value:-$2}"
}

ours() { # name of a RocketMQ process: whether tools/rocketmq/start.sh has it running
  (. tools/rocketmq/env.sh && rmq_up "$1")
}
create_rocketmq_topics() { # and groups: those that `dunlin check` names, which leaves out the rules of other connectors
  local needed
  mapfile -t needed < <($NODE check --config "$CONFIG" "${options[@]}" 2>&1 |
    sed -n 's/ -a +message.type=/:/; s/.*needs: mqadmin .* -t /--topic\n/p; s/.*needs: mqadmin .* -g /--group\n/p')
  tools/rocketmq/topics.sh "${needed[@]}" --group try
}
start_rocketmq() {
  local port process ports
  ports=$(. tools/rocketmq/env.sh && echo "$RMQ_NAMESRV_PORT:namesrv $RMQ_BROKER_PORT:broker $RMQ_GRPC_PORT:broker $RMQ_REMOTING_PORT:broker")
  for process in $ports; do
    port=${process%:*} process=${process#*:}
    if port_open "$port" && ! ours "$process"; then
      stop_and_fail "port $port, which RocketMQ needs, is taken by $(port_owner "$port"): stop that, or RMQ_PORT_OFFSET=10000 ./run.sh --rocketmq"
    fi
  done
  ours broker || rocketmq_started=1
  stage "RocketMQ (the first time fetches 130 MB)" 1200 tools/rocketmq/start.sh 9>&- || { stop_all; exit 1; }
  options+=(--set "rocketmq.endpoint=127.0.0.1:$(. tools/rocketmq/env.sh && echo "$RMQ_GRPC_PORT")")
  stage "topics of the rules" 120 create_rocketmq_topics || { stop_all; exit 1; }
}

# Each node of a cluster has ports that are 10 above those of the node before, so that there is room for several listeners.
address_at() { # number of the node, address of the first one
  case $2 in
    */*) echo "$2.$1" ;; # a Unix socket
    *) echo "${2%:*}:$((${2##*:} + 10 * ($1 - 1)))" ;;
  esac
}
options_of() { # number of the node -> the array own: what it does not share with the others
  own=()
  ((nodes > 1)) || return 0
  local n address
  own=(--set "node.name=n$1" --set "node.data_dir=$STATE/n$1/data" --set "http.address=$(address_at "$1" "$http")"
    --set "cluster.listen=127.0.0.1:$((7945 + $1))")
  for n in $(seq "$nodes"); do own+=(--set "cluster.seeds.$((n - 1))=127.0.0.1:$((7945 + n))"); done
  address=$(setting 'http\.health_address' '')
  [ -z "$address" ] || own+=(--set "http.health_address=$(address_at "$1" "$address")")
  for ((n = 0; ; ++n)); do
    address=$(setting "listeners\.$n\.address" '')
    [ -n "$address" ] || break
    own+=(--set "listeners.$n.address=$(address_at "$1" "$address")")
  done
}

launch() { # number of the node
  local own command
  options_of "$1"
  # An own session: Ctrl-C reaches this script alone, which then stops everything in order.
  command=(env -u DUNLIN_CACHE -u DUNLIN_CACHE_GB -u DUNLIN_BAZEL_STARTUP setsid $NODE serve --config $CONFIG "${options[@]}" "${own[@]}")
  mkdir -p "$STATE/n$1"
  if ((nodes > 1)); then
    "${command[@]}" 2>>"$STATE/n$1/log" 9>&- &
  else
    "${command[@]}" 9>&- &
  fi
  pids[$1]=$!
  echo $! >"$STATE/n$1/pid"
}
await_ready() { # number of the node
  local deadline=$((SECONDS + 60)) at
  at=$(address_at "$1" "$http")
  until curl -fsS --insecure -o /dev/null --max-time 2 "$scheme://$at/readyz" 2>/dev/null; do
    if ! kill -0 "${pids[$1]}" 2>/dev/null; then
      wait "${pids[$1]}"
      result=$?
      ((nodes > 1)) && { say "Node n$1 has exited (exit code $result); the end of its log:"; tail -n 20 "$STATE/n$1/log"; }
      stop_all
      exit "$result"
    fi
    if ((SECONDS >= deadline)); then
      say "The node is not ready after 60 s ($scheme://$at/readyz); its log is $( ((nodes > 1)) && echo "$STATE/n$1/log" || echo above)."
      stop_all
      exit 1
    fi
    sleep 0.1
  done
}
start_nodes() { # at the same time, since a node may wait for the others before it is ready
  local n address
  for n in $(seq "$nodes"); do
    for address in "$(address_at "$n" "$mqtt")" "$(address_at "$n" "$http")"; do
      [[ $address == */* ]] || ! port_open "${address##*:}" ||
        stop_and_fail "$address is taken by $(port_owner "${address##*:}"); stop that, or choose another port in $CONFIG"
    done
  done
  rm -f $STATE/n*/log
  for n in $(seq "$nodes"); do launch "$n"; done
  for n in $(seq "$nodes"); do await_ready "$n"; done
}

# Starts each node again that ends, after a time in which one can see what the others do without it.
keep_cluster() {
  local n due=() ready
  while sleep 1 9>&- & wait $!; do
    for n in "${!pids[@]}"; do
      if [ -n "${due[n]-}" ] || kill -0 "${pids[$n]}"; then continue; fi
      wait "${pids[$n]}"
      say "Node n$n has exited (exit code $?). It starts again in 20 s."
      due[n]=$((SECONDS + 20))
    done
    ready=()
    for n in "${!due[@]}"; do
      ((SECONDS >= due[n])) || continue
      launch "$n"
      ready+=("$n")
      unset "due[n]"
    done
    for n in "${ready[@]}"; do
      await_ready "$n"
      say "Node n$n is ready again."
    done
  done
}

client_at() { # number of the node -> the options of Mosquitto's clients
  local address
  address=$(address_at "$1" "$mqtt")
  echo "-h ${address%:*} -p ${address##*:}"
}
cluster_hints() {
  local n
  printf '\n%s nodes run as one broker:\n\n' "$nodes"
  for n in $(seq "$nodes"); do
    echo "  n$n  MQTT $(address_at "$n" "$mqtt")  HTTP $scheme://$(address_at "$n" "$http")  log $STATE/n$n/log  data $STATE/n$n/data"
  done
  cat <<H

Try in another terminal:

  subscribe at one node, publish at another
    mosquitto_sub $(client_at 2) -t 'chat/#' -v
    mosquitto_pub $(client_at 1) -t chat/room1 -q 1 -m hello
  point-to-point to one client, wherever it is connected
    mosquitto_sub $(client_at 2) -i GID_demo@@@phone -t unused -v
    mosquitto_pub $(client_at 1) -t chat/p2p/GID_demo@@@phone -q 1 -m 'for you alone'
  kill a node and see what the others do; it starts again after 20 s
    kill -9 \$(cat $STATE/n$nodes/pid)
    $NODE cluster status --set http.address=$http
H
  ((postgresql)) || return 0
  cat <<H
  a persistent session outlives its node: subscribe, publish, kill that node, and resume at another one
    mosquitto_sub $(client_at "$nodes") -i meter -c -q 1 -t jobs -E
    mosquitto_pub $(client_at "$nodes") -t jobs -q 1 -m 'not lost'
    kill -9 \$(cat $STATE/n$nodes/pid)
    mosquitto_sub $(client_at 1) -i meter -c -q 1 -t jobs -C 1
H
}
node_hints() {
  cat <<H

Dunlin runs: MQTT at $mqtt, HTTP at $scheme://$http (metrics, health, rules). Try in another terminal:

  device to device
    mosquitto_sub $at -t 'chat/#' -v
    mosquitto_pub $at -t chat/room1 -q 1 -m hello
  point-to-point, without a matching subscription
    mosquitto_sub $at -i GID_demo@@@phone -t unused -v
    mosquitto_pub $at -t chat/p2p/GID_demo@@@phone -q 1 -m 'for you alone'
H
  [ "$(setting 'commands\.enabled' false)" = false ] || cat <<H
  a command for that client, which ends in a receipt
    $NODE commands send GID_demo@@@phone phone/ring now --wait 10s --set http.address=$http
H
}
hints() {
  local at java=${RMQ_PORT_OFFSET:+RMQ_PORT_OFFSET=$RMQ_PORT_OFFSET }
  local curl='curl -sS'
  [ "$scheme" = http ] || curl+=' --insecure'  # the certificate need not name this address
  at=$(client_at 1)
  if ((nodes > 1)); then cluster_hints; else node_hints; fi
  ((kafka)) && kafka_hints "$at"
  if ((rocketmq)); then
    cat <<H
  device to backend: the rule "report" takes sensors/# to RocketMQ's topic sensors_up
    mosquitto_pub $at -t sensors/room1/temperature -q 1 -m 21.5
    ${java}tests/e2e/java/run.sh GrpcConsume --topic sensors_up --group try --count 1
  backend to device: the rule "command" takes RocketMQ's topic sensors_down to sensors/...
    mosquitto_sub $at -t 'sensors/#' -v
    ${java}tests/e2e/java/run.sh GrpcSend --topic sensors_down --property mqttSecondTopic=/room1/set on
H
  elif ((rocketmq4)); then
    rocketmq4_hints "$at"
  elif ((nodes > 1)); then
    ((kafka)) || echo "  device to backend and back: ./run.sh --nodes $nodes --rocketmq, or --kafka"
  else
    cat <<H
  device to backend: the rule "report" takes sensors/# to the embedded queue sensors_up
    mosquitto_pub $at -t sensors/room1/temperature -q 1 -m 21.5
    $curl '$scheme://$http/api/v1/queues/sensors_up/messages?group=try&max=10&wait=5s'
  backend to device: the rule "command" takes the queue sensors_down to sensors/...
    mosquitto_sub $at -t 'sensors/#' -v
    $curl -X POST '$scheme://$http/api/v1/queues/sensors_down/messages' -d '{"messages": [{"body": "on", "properties": {"mqttSecondTopic": "/room1/set"}}]}'
H
  fi
  if ((webhook)); then webhook_hints "$at"; else echo "  device to a webhook, with nothing to install: ./run.sh --webhook"; fi
  [ -z "$(setting 'rules\.0\.id' '')" ] || printf '  what the rules do\n    %s %s/api/v1/rules\n' "$curl" "$scheme://$http"
  [ -z "${CONTAINER_SHELL-}" ] || printf '\nRun these commands in the container: %s\n' "$CONTAINER_SHELL"
  printf '\nThe console is at %s/console/. Ctrl-C stops everything.\n\n' "$scheme://$http"
}

trap interrupted INT TERM HUP PIPE  # the terminal may be closed, or a pipe that shows the output
one_at_a_time
install_and_build
configure
mqtt=$(setting 'listeners\.0\.address' 127.0.0.1:1883)
http=$(setting 'http\.address' 127.0.0.1:8080)
scheme=http$([ -z "$(setting 'http\.tls\.certificate' '')" ] || echo s)
((postgresql)) && start_postgresql
((rocketmq)) && start_rocketmq
((rocketmq4)) && { start_rocketmq4 || { stop_all; exit 1; }; }
((kafka)) && { start_kafka || { stop_all; exit 1; }; }
((webhook)) && { start_webhook || { stop_all; exit 1; }; }
start_nodes
hints
((nodes > 1)) && keep_cluster 2>/dev/null  # where bash reports each process that was killed
wait "${pids[1]}"
result=$?
pids=()
say "The node has exited (exit code $result)."
stop_all
exit "$result"
