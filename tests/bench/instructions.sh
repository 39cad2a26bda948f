#!/usr/bin/env bash
# instructions.sh: counts the instructions that the node executes for each delivered message, and tells whether a change needs more.
#
#   tests/bench/instructions.sh [--against DUNLIN] [--roles] [--postgresql] [--scenarios "fanin0 fanin1 fanout0 pairs1"] [--tolerance 3]
#                               [--all-on] [--repeats 1] [--out DIR]
#
# The node runs with one reactor under valgrind (callgrind), so other programs on the machine hardly change a figure. The script
# measures a run of COUNT (100000) deliveries and a short run with the same clients, and divides the difference by the number of
# further deliveries. Only instructions in user space count, not those of the kernel.
# Batch sizes depend on timing. With --repeats the programs take turns, and the result is the median.
# --against names an older program. The script measures both, and its exit code is 1 when a scenario needs over TOLERANCE percent
# more. With --roles the newer program checks three ACL rules (access.roles) and the older one none; without --against both are the same
# program, so the change is what ACL checks cost. DIR keeps the profiles for callgrind_annotate. Programs: DUNLIN_BIN, LOAD_BIN (built when not given).
# With --all-on the newer program has commands, history and OpenTelemetry on, and no message selected; --against is as for --roles.
# With --postgresql the newer program has its sessions in PostgreSQL, with one that subscribes to other topics than the load.
# Only the reactor counts then, because opening a database connection costs as much as 30,000 messages.
set -uo pipefail
HERE=$(cd "$(dirname "$0")" && pwd)
. "$HERE/brokers.sh"
. "$HERE/scenarios.sh"
SCENARIOS="fanin0 fanin1 fanout0 pairs1" AGAINST='' ROLES='' ALL_ON='' DATABASE='' TOLERANCE=3 REPEATS=1 COUNT=${COUNT:-100000} OUT='' PORT=${PORT:-21830}
while [ $# -gt 0 ]; do
  case $1 in
    --against) AGAINST=$2; shift 2 ;;
    --roles) ROLES='{roles: [{name: anonymous, client_id: any, topics: [{filter: "news/#"}, {filter: "+/%c/#"}, {filter: "#"}]}]}'; shift ;;
    --all-on) ALL_ON=1; shift ;;
    --postgresql) DATABASE=/var/tmp/dunlin-instructions.$$; shift ;;
    --scenarios) SCENARIOS=${2//,/ }; shift 2 ;;
    --tolerance) TOLERANCE=$2; shift 2 ;;
    --repeats) REPEATS=$2; shift 2 ;;
    --out) OUT=$2; shift 2 ;;
    -h | --help) sed -n '2,/^set/s/^# \{0,1\}//p' "$0"; exit 0 ;;
    *) echo "unknown option $1 (--help)" >&2; exit 1 ;;
  esac
done
command -v valgrind >/dev/null || { echo "valgrind is not installed (apt-get install valgrind)" >&2; exit 1; }
LOAD_BIN=${LOAD_BIN:-$(built //load:dunlin-load)} || exit 1
NOW_BIN=${DUNLIN_BIN:-$(built //broker:dunlin)} || exit 1
[ -z "$ROLES$ALL_ON" ] || AGAINST=${AGAINST:-$NOW_BIN}
[ -z "$AGAINST" ] || [ -x "$AGAINST" ] || { echo "--against $AGAINST: no such program" >&2; exit 1; }
TMP=$(mktemp -d)
OUT=${OUT:-$TMP/out}
mkdir -p "$OUT"
database() { "$HERE/../../tools/postgresql/cluster.sh" "$1" "$DATABASE" "${@:2}"; }
remove_database() { [ -z "$DATABASE" ] || { database stop; rm -rf "$DATABASE"; }; }
trap 'stop_broker; remove_database; [ "$OUT" = "$TMP/out" ] || rm -rf "$TMP"' EXIT
trap 'exit 130' INT TERM
ulimit -n 4096
START_MAX_S=120 STOP_MAX_S=60
CORES=0-$(($(nproc) - 1))

run() { # SIDE NAME ARGUMENT...: one load on a fresh node; leaves callgrind.SIDE.NAME and load.SIDE.NAME
  local side=$1 name=$2
  shift 2
  start_broker dunlin "$PORT" "$CORES" "$TMP/node" || return 1
  [ -z "${DUNLIN_STORE-}" ] || mosquitto_sub -p "$PORT" -i stored -c -q 1 -t 'other/+/#' -E || return 1
  timeout 300 "$LOAD_BIN" "$@" --target "127.0.0.1:$PORT" --setup-max 120 --drain-max 200 --quiet \
    --json "$OUT/load.$side.$name" >"$TMP/load.log" 2>&1 || cat "$TMP/load.log" >&2
  stop_broker
  mv "$TMP/callgrind" "$OUT/callgrind.$side.$name"
}
measure() { # SIDE PROGRAM
  printf '#!/bin/sh\nexec valgrind -q --tool=callgrind --callgrind-out-file=%s/callgrind %s %s "$@"\n' "$TMP" \
    "${DATABASE:+--toggle-collect="'dunlin::net::reactor::turn(*'"}" "$2" >"$TMP/dunlin"
  chmod +x "$TMP/dunlin"
  DUNLIN_BIN=$TMP/dunlin
  local scenario few many
  for scenario in $SCENARIOS; do
    case $scenario in fanout*) few=2 many=$((COUNT / 1000)) ;; *) few=1000 many=$COUNT ;; esac
    echo "$1 $scenario" >&2
    # shellcheck disable=SC2046
    run "$1" "$scenario.few" $(scenario_arguments "$scenario") --count "$few" || return 1
    # shellcheck disable=SC2046
    run "$1" "$scenario" $(scenario_arguments "$scenario") --count "$many" || return 1
  done
}
measure_newer() { # SIDE
  [ -z "$ROLES" ] || local -x DUNLIN_ACCESS=$ROLES
  [ -z "$ALL_ON" ] || local -x DUNLIN_COMMANDS='{enabled: true}' DUNLIN_HISTORY='{enabled: true}' \
    DUNLIN_OPENTELEMETRY="{endpoint: \"http://127.0.0.1:$((PORT + 4))\"}" # gets no request
  [ -z "$DATABASE" ] || local -x DUNLIN_STORE="{sessions: postgresql, postgresql: {url: \"$url\"}}"
  measure "$1" "$NOW_BIN"
}
for s in $SCENARIOS; do scenario_arguments "$s" >/dev/null || exit 1; done
if [ -n "$DATABASE" ]; then
  database start $((PORT + 1)) && url=$(database database dunlin) || exit 1
fi
for repeat in '' $(seq 2 "$REPEATS"); do
  if [ -n "$AGAINST" ]; then measure "before$repeat" "$AGAINST" || exit 1; fi
  measure_newer "now$repeat" || exit 1
done
python3 - "$OUT" "$TOLERANCE" "$SCENARIOS" "$REPEATS" <<'PY'
import json, os, re, statistics, sys
out, tolerance, scenarios = sys.argv[1], float(sys.argv[2]), sys.argv[3].split()
repeats = ["", *range(2, int(sys.argv[4]) + 1)]

def instructions(side, name):
    text = open(f"{out}/callgrind.{side}.{name}").read()
    return int(re.search(r"^(?:totals|summary): (\d+)", text, re.M).group(1))

def each(side, scenario):
    runs = {n: json.load(open(f"{out}/load.{side}.{n}")) for n in (scenario, f"{scenario}.few")}
    for name, run in runs.items():
        if run["missing"] or run["exit_code"]:
            sys.exit(f"{side}, {name}: not clean: {run.get('error', run['missing'])}")
    few, many = runs[f"{scenario}.few"]["expected"], runs[scenario]["expected"]
    return (instructions(side, scenario) - instructions(side, f"{scenario}.few")) / (many - few)

def median(side, scenario):
    return statistics.median(each(f"{side}{repeat}", scenario) for repeat in repeats)

before = os.path.exists(f"{out}/callgrind.before.{scenarios[0]}")
print("| scenario | instructions a message |" + (" before | change |" if before else ""))
print("|---|---|" + ("---|---|" if before else ""))
dearer = False
for s in scenarios:
    now = median("now", s)
    if before:
        old = median("before", s)
        change = 100 * (now / old - 1)
        dearer = dearer or change > tolerance
        print(f"| {s} | {now:,.0f} | {old:,.0f} | {change:+.1f} %{' **DEARER**' if change > tolerance else ''} |")
    else:
        print(f"| {s} | {now:,.0f} |")
sys.exit(dearer)
PY
RC=$?
[ "$OUT" = "$TMP/out" ] || echo "profiles: $OUT/callgrind.*" >&2
exit $RC
