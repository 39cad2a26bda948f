# Starting and stopping the brokers that the scripts here measure. Sourced, never run.
#
#   . tests/bench/brokers.sh; start_broker mosquitto 21883 0 /tmp/x && echo "$BROKER_PID"; stop_broker
#
# Every broker listens on 127.0.0.1 only, has no limits that a saturating load would meet, and runs
# on the cores that are named. Programs: DUNLIN_BIN, LIMIT_BIN (both are built when not given), MOSQUITTO, FLASHMQ_BIN.

BENCH_ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
BROKER_PID=''
BROKER_TLS='' # a folder of make_certificate: the next broker listens with TLS
. "$BENCH_ROOT/tests/bench/peers.sh"
DUNLIN_SETTINGS=() # more --set KEY=VALUE for Dunlin; the later one counts
MOSQUITTO=${MOSQUITTO:-$(PATH=$PATH:/usr/sbin command -v mosquitto)}

built() { # LABEL -> the path of its program, built now
  (
    cd "$BENCH_ROOT" || exit 1
    # shellcheck disable=SC2086
    bazel ${DUNLIN_BAZEL_STARTUP:-} build --curses=no --color=no --noshow_progress "$1" >&2 &&
      echo "$(bazel ${DUNLIN_BAZEL_STARTUP:-} info bazel-bin 2>/dev/null)/$(echo "${1#//}" | tr : /)"
  )
}
port_is_open() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }
# Scripts that run at the same time take turns by a counter in a file, so none gets ports that another has not opened yet.
free_ports() { # -> the first of five ports that nobody uses
  local counter=/tmp/dunlin-test-ports.$UID turn first port
  {
    flock 9
    turn=$(tr -cd 0-9 <&9)
    for _ in $(seq 150); do
      turn=$(((turn + 1) % 150)) first=$((32000 + 5 * turn))
      for port in $(seq "$first" $((first + 4))); do port_is_open "$port" && continue 2; done
      echo "$turn" >"$counter"
      echo "$first"
      return
    done
    return 1
  } 9<>"$counter"
}
wait_port() { # PORT PID: until it listens, at most START_MAX_S (10), or the process is gone
  local i
  for i in $(seq $((20 * ${START_MAX_S:-10}))); do
    port_is_open "$1" && return 0
    kill -0 "$2" 2>/dev/null || return 1
    sleep 0.05
  done
  return 1
}
stop_process() { # PID
  [ -n "$1" ] || return 0
  kill -CONT "$1" 2>/dev/null
  kill "$1" 2>/dev/null
  local i
  for i in $(seq $((10 * ${STOP_MAX_S:-5}))); do kill -0 "$1" 2>/dev/null || break; sleep 0.1; done
  kill -9 "$1" 2>/dev/null
  wait "$1" 2>/dev/null
  return 0
}

mosquitto_conf() { # PORT [FOLDER: persistence]
  cat <<EOF
listener $1 127.0.0.1
${BROKER_TLS:+certfile $BROKER_TLS/cert.pem}
${BROKER_TLS:+keyfile $BROKER_TLS/key.pem}
allow_anonymous true
persistence $([ $# -gt 1 ] && echo true || echo false)
${2:+persistence_location $2/}
max_queued_messages 0
max_queued_bytes 0
max_inflight_messages 0
set_tcp_nodelay true
sys_interval 0
log_dest stderr
log_type error
connection_messages false
$([ "$(id -u)" = 0 ] && echo user root)
EOF
}
flashmq_conf() { # PORT DIR
  cat <<EOF
thread_count 1
allow_anonymous true
rlimit_nofile $(ulimit -Hn)
log_file $2/flashmq.log
log_level warning
max_qos_msg_pending_per_client 65535
max_qos_bytes_pending_per_client 1073741824
client_max_write_buffer_size 67108864
listen {
  protocol mqtt
  inet_protocol ip4
  inet4_bind_address 127.0.0.1
  port $1
  tcp_nodelay true
  ${BROKER_TLS:+fullchain $BROKER_TLS/cert.pem}
  ${BROKER_TLS:+privkey $BROKER_TLS/key.pem}
}
EOF
}
make_certificate() { # DIR: cert.pem and key.pem for localhost and 127.0.0.1, which vouch for themselves
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout "$1/key.pem" -out "$1/cert.pem" -days 2 \
    -subj /CN=localhost -addext "subjectAltName=DNS:localhost,IP:127.0.0.1" 2>"$1/openssl.log" || { cat "$1/openssl.log" >&2; return 1; }
}
add_listener() { # INDEX TRANSPORT ADDRESS [DIR of its certificate]: to DUNLIN_SETTINGS
  DUNLIN_SETTINGS+=(--set "listeners.$1.name=$2" --set "listeners.$1.transport=$2" --set "listeners.$1.address=$3")
  [ $# -lt 4 ] || DUNLIN_SETTINGS+=(--set "listeners.$1.tls.certificate=$4/cert.pem" --set "listeners.$1.tls.key=$4/key.pem")
}
dunlin_command() { # PORT DIR REACTORS: one word a line
  printf '%s\n' "$DUNLIN_BIN" serve --set "node.reactors=$3" --set "node.data_dir=$2/data" \
    --set listeners.0.name=tcp --set listeners.0.transport=tcp --set "listeners.0.address=127.0.0.1:$1" \
    --set http.enabled=false --set log.level=warn "${DUNLIN_SETTINGS[@]}"
}

broker_title() { # NAME
  case $1 in
    dunlin) echo "Dunlin" ;;
    dunlin_free) echo "Dunlin, 1 reactor, both cores" ;;
    dunlin2) echo "Dunlin, 2 reactors" ;;
    dunlin_before) echo "Dunlin before" ;;
    dunlin_memory) echo "Dunlin, sessions in memory" ;;
    limit) echo "limit" ;;
    nats) echo "NATS $NATS_VERSION" ;;
    rumqttd) echo "rumqttd $RUMQTTD_VERSION" ;;
    mosquitto*) echo "Mosquitto $("$MOSQUITTO" -h 2>/dev/null | sed -n 's/^mosquitto version //p')" ;;
    flashmq) echo "FlashMQ $("$FLASHMQ_BIN" --version | sed -n 's/^FlashMQ Version \([0-9.]*\).*/\1/p')" ;;
  esac
}
start_broker() { # NAME PORT CORES DIR: sets BROKER_PID
  local name=$1 port=$2 cores=$3 dir=$4 command=()
  mkdir -p "$dir"
  port_is_open "$port" && { echo "port $port is taken" >&2; return 1; }
  case $name in
    dunlin*)
      rm -rf "$dir/data"
      local reactors=1
      [ "$name" != dunlin2 ] || reactors=2
      mapfile -t command < <(dunlin_command "$port" "$dir" "$reactors")
      [ "$name" != dunlin_before ] || command[0]=$BEFORE_BIN
      [ "$name" != dunlin_memory ] || command+=(--set store.sessions=memory)
      [ -z "$BROKER_TLS" ] || command+=(--set listeners.0.transport=tls
        --set "listeners.0.tls.certificate=$BROKER_TLS/cert.pem" --set "listeners.0.tls.key=$BROKER_TLS/key.pem")
      ;;
    limit) command=("$LIMIT_BIN" "$port") ;;
    mosquitto) mosquitto_conf "$port" >"$dir/mosquitto.conf"; command=("$MOSQUITTO" -c "$dir/mosquitto.conf") ;;
    flashmq) flashmq_conf "$port" "$dir" >"$dir/flashmq.conf"; command=("$FLASHMQ_BIN" --config-file "$dir/flashmq.conf") ;;
    nats) rm -rf "$dir/data"; nats_conf "$port" "$dir" >"$dir/nats.conf"; command=("$NATS_BIN" -c "$dir/nats.conf") ;;
    rumqttd) rumqttd_conf "$port" >"$dir/rumqttd.toml"; command=("$RUMQTTD_BIN" -q -c "$dir/rumqttd.toml") ;;
    *) echo "unknown broker $name" >&2; return 1 ;;
  esac
  taskset -c "$cores" "${command[@]}" >"$dir/$name.log" 2>&1 </dev/null &
  BROKER_PID=$!
  wait_port "$port" "$BROKER_PID" && return 0
  echo "$name did not start:" >&2
  tail -n 20 "$dir/$name.log" >&2
  stop_broker
  return 1
}
stop_broker() { stop_process "$BROKER_PID"; BROKER_PID=''; }
