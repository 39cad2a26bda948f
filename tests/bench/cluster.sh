#!/usr/bin/env bash
# What a cluster costs: the processor time of the nodes for each delivered message, beside that of one node in the same run.
#
#   tests/bench/cluster.sh [--scenarios "fanin0 fanin1 pairs1 rate10k"] [--nodes "2 3 5"] [--repeats 5] [--seconds 3]
#
# The rows of the table:
#   one        a node without a cluster
#   stays      the same clients at one node of a cluster of the largest size; the time of this node alone
#   crosses    publishers at one node, subscribers at another, of two (fan-in only); the time of both
#   spread N   the clients spread evenly over N nodes; the time of all
# Each node has one reactor. All processes share the machine's cores, so only the ratios mean something; each is the median over
# the repeats of the ratio to `one` in the same round. Programs: DUNLIN_BIN, LOAD_BIN (built when not given).
set -uo pipefail
HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/brokers.sh"
. "$HERE/scenarios.sh"
SCENARIOS="fanin0 fanin1 pairs1 rate10k" NODES="3 5" REPEATS=5 SECS=3
while [ $# -gt 0 ]; do
  case $1 in
    --scenarios) SCENARIOS=${2//,/ }; shift 2 ;;
    --nodes) NODES=${2//,/ }; shift 2 ;;
    --repeats) REPEATS=$2; shift 2 ;;
    --seconds) SECS=$2; shift 2 ;;
    -h | --help) sed -n '2,/^set/s/^# \{0,1\}//p' "$0"; exit 0 ;;
    *) echo "unknown option $1 (--help)" >&2; exit 1 ;;
  esac
done
DUNLIN_BIN=${DUNLIN_BIN:-$(built //broker:dunlin)} || exit 1
LOAD_BIN=${LOAD_BIN:-$(built //load:dunlin-load)} || exit 1
TMP=$(mktemp -d)
PIDS=() PORTS=()
stop_nodes() {
  for pid in "${PIDS[@]}"; do kill -9 "$pid" 2>/dev/null; wait "$pid" 2>/dev/null; done
  PIDS=() PORTS=()
}
trap 'stop_nodes; rm -rf "$TMP"' EXIT
trap 'exit 130' INT TERM

start_nodes() { # COUNT; 0: one node without a cluster
  local i port command first
  first=$(free_ports) || return 1
  for i in $(seq "$(($1 > 0 ? $1 : 1))"); do
    port=$(free_ports) || return 1
    rm -rf "$TMP/n$i"; mkdir -p "$TMP/n$i"
    mapfile -t command < <(dunlin_command "$port" "$TMP/n$i" 1)
    [ "$1" -eq 0 ] || command+=(--set store.sessions=disk --set "node.name=n$i" --set "cluster.listen=127.0.0.$i:$first" --set "cluster.seeds.0=127.0.0.1:$first")
    "${command[@]}" >"$TMP/n$i/log" 2>&1 &
    PIDS+=($!)
    PORTS+=("$port")
    wait_port "$port" $! || { cat "$TMP/n$i/log" >&2; return 1; }
  done
}

measure() { # ROW SCENARIO TARGETS [more arguments of dunlin-load]: one line "row scenario us p99"
  local row=$1 scenario=$2 targets=$3 pid arguments=() counted=("${PIDS[@]}")
  shift 3
  [ "$row" != stays ] || counted=("${PIDS[0]}")
  for pid in "${counted[@]}"; do arguments+=(--pid "$pid"); done
  # shellcheck disable=SC2046
  "$LOAD_BIN" $(scenario_arguments "$scenario") --target "$targets" "$@" "${arguments[@]}" --seconds "$SECS" --warmup 0.5 --quiet \
    --json "$TMP/result" >"$TMP/load.log" 2>&1 || { cat "$TMP/load.log" >&2; return 1; }
  python3 -c '
import json, sys
r = json.load(open(sys.argv[1]))
print(*sys.argv[2:], r["broker_cpu_us_per_message"], r["delivery_ms"]["p99"])' "$TMP/result" "$row" "$scenario" >>"$TMP/all"
}
targets() { local IFS=,; echo "${PORTS[*]/#/127.0.0.1:}"; }

largest=$(printf '%s\n' $NODES | sort -n | tail -n 1)
for round in $(seq "$REPEATS"); do
  for scenario in $SCENARIOS; do
    echo "round $round of $REPEATS: $scenario" >&2
    start_nodes 0 && measure one "$scenario" "$(targets)"
    stop_nodes
    start_nodes "$largest" && measure stays "$scenario" "127.0.0.1:${PORTS[0]}"
    stop_nodes
    if [[ $scenario != pairs* ]]; then
      start_nodes 2 && measure crosses "$scenario" "127.0.0.1:${PORTS[0]}" --subscriber-target "127.0.0.1:${PORTS[1]}"
      stop_nodes
    fi
    for n in $NODES; do
      start_nodes "$n" && measure "spread $n" "$scenario" "$(targets)"
      stop_nodes
    done
  done
done
python3 - "$TMP/all" <<'P'
import collections, statistics, sys
runs = collections.defaultdict(list)
for line in open(sys.argv[1]):
    *row, scenario, cpu, p99 = line.split()
    runs[scenario, " ".join(row)].append((float(cpu), float(p99)))
print("| scenario | clients | CPU a message, us | of one node | p99, ms |\n|---|---|---|---|---|")
for (scenario, row), got in runs.items():
    one = runs[scenario, "one"]
    ratio = statistics.median(a[0] / b[0] for a, b in zip(got, one))
    print(f"| {scenario} | {row} | {statistics.median(g[0] for g in got):.3f} | {ratio:.2f} | {statistics.median(g[1] for g in got):.2f} |")
P
