#!/usr/bin/env bash
# Compares the CPU time per message of two builds: tests/bench/side_by_side.sh OLD_PROGRAM NEW_PROGRAM [SCENARIO...]
#
# Both nodes run at the same time on core 0, and their load generators on core 1, so that changes in the machine's speed affect
# both alike. Rates and latencies are meaningless here; compare.sh measures those. For a control, give the same program twice.
# Variables: SECS (2) per run, REPEATS (12), LOAD_BIN (built when not given). The exit code is 1 if a run fails.
set -euo pipefail
HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/brokers.sh"
. "$HERE/scenarios.sh"
[[ -x ${1-} && -x ${2-} ]] || { sed -n '2,/^set/s/^# \{0,1\}//p' "$0" >&2; exit 2; }
programs=("$(realpath "$1")" "$(realpath "$2")")
shift 2
[ $# -gt 0 ] || set -- fanin0 fanin1 fanout0 pairs1
for scenario in "$@"; do scenario_arguments "$scenario" >/dev/null; done
LOAD_BIN=${LOAD_BIN:-$(built //load:dunlin-load)}
TMP=$(mktemp -d)
stop_all() { for pid in $(jobs -p); do stop_process "$pid" || true; done; }
trap 'stop_all; rm -rf "$TMP"' EXIT
trap 'exit 130' INT TERM
ulimit -n "$(ulimit -Hn)"
port=$(free_ports)

run_pair() { # scenario, repeat
  local side load nodes=() loads=() order=($(($2 % 2)) $((1 - $2 % 2))) # the programs take turns to start first
  for side in "${order[@]}"; do
    DUNLIN_BIN=${programs[side]} start_broker dunlin $((port + side)) 0 "$TMP/$side"
    nodes[side]=$BROKER_PID
  done
  for side in "${order[@]}"; do
    # shellcheck disable=SC2046
    taskset -c 1 "$LOAD_BIN" $(scenario_arguments "$1") --target "127.0.0.1:$((port + side))" --pid "${nodes[side]}" \
      --seconds "${SECS:-2}" --json "$TMP/$2.$side.json" --quiet >"$TMP/$side.log" 2>&1 &
    loads+=($!)
  done
  for load in "${loads[@]}"; do wait "$load" || { cat "$TMP"/*.log >&2; exit 1; }; done
  stop_all
}

for scenario in "$@"; do
  for repeat in $(seq "${REPEATS:-12}"); do run_pair "$scenario" "$repeat"; done
  PYTHONPATH=$HERE python3 -B - "$scenario" "$TMP"/*.json <<'PY'
import json
import statistics
import sys
from pathlib import Path

from compare_report import interval

scenario, *paths = sys.argv[1:]
cpu = [json.loads(Path(path).read_text())["broker_cpu_us_per_message"] for path in sorted(paths)]
ratios = [new / old for old, new in zip(cpu[::2], cpu[1::2])]
print(f"{scenario}: CPU per message, new / old: {statistics.median(ratios):.3f}{interval(ratios)}")
PY
done
