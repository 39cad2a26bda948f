#!/usr/bin/env bash
# Installs what is missing, builds, and runs the tests (on Debian 12, the linters too): ./test.sh [--quick] [--sanitize | --sanitize-threads | --long [NAME...]]
#   --quick             without the real RocketMQ
#   --long              instead: some tests for hours (tests/long.sh has their names). Do it before a release, and the one
#                       with the name of what you have changed.
#   --sanitize          instead: `bazel test` and the device side of the end-to-end tests with the address and
#                       undefined-behaviour sanitizers. This takes an hour on two cores, so do it before a release.
#   --sanitize-threads  instead: the same for what has threads, with the thread sanitizer
# TEST_WORKERS end-to-end tests run at once (default 6).
# The last line is "N passed, N failed"; the exit code is 1 when anything failed. Reports and logs: .run/logs.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")" || exit 1
. tools/lib.sh

[ "${1-}" != --long ] || exec tests/long.sh "${@:2}"
quick=0 sanitizer='' reports=()
for argument in "$@"; do
  case $argument in
    --quick) quick=1 ;;
    --sanitize) sanitizer=asan ;;
    --sanitize-threads) sanitizer=tsan ;;
    -h | --help) sed -n '2,/^set /s/^# //p' "$0"; exit 0 ;;
    *) fail "unknown argument '$argument' (--quick, --sanitize, --sanitize-threads, --long)" ;;
  esac
done
release=$(debian_release) || exit 1
asan=asan # the configuration in .bazelrc
[ "$release" = 12 ] || asan=asan13

downloads='' mark=E2E_RUN=$$-$RANDOM
finish() { # [why it ends early]
  trap '' INT TERM
  end_stage
  kill_marked "$mark" # an interrupted pool does not wait for its workers to stop their servers
  [ -z "$downloads" ] || kill -TERM -- "-$downloads" 2>/dev/null
  say "All of it took $(elapsed $SECONDS) (CPU time $(elapsed $(($(cpu_seconds) - cpu_at_start))))."
  python3 tools/count_tests.py "${reports[@]}" "$@"
  exit
}
cpu_at_start=$(cpu_seconds)
trap 'finish interrupted' INT TERM
stall=1200 # seconds without output that end a stage

report() { # file: the next stage writes it, and the end counts it; one that is missing then is a failure
  rm -f "$1"
  reports+=("$1")
}
bazel_test() { # name, options and targets...
  report "$STAGE_LOGS/$1.json"
  stage "bazel test: $1" $stall run_bazel test --keep_going --build_event_json_file="$STAGE_LOGS/$1.json" "${@:2}"
}

# Packages of Python, Node, Go, Rust and Java for the end-to-end tests. The network may need a second try.
fetch() {
  tests/e2e/venv.sh || return
  [ -n "$sanitizer" ] && return
  tests/e2e/clients/fetch.sh && tests/e2e/clients/generated/fetch.sh || return
  ! command -v micromamba >/dev/null || tests/k8s/programs.sh || return
  (. tools/kafka/env.sh && kafka_fetch) || return
  ((quick)) && return
  (. tools/rocketmq/env.sh && rmq_fetch tools/rocketmq/pom.xml "$RMQ_LIB" -Drocketmq.version="$RMQ_VERSION") &&
    tests/e2e/java/run.sh --fetch && tools/rocketmq4/fetch.sh
}
start_downloads() { # while the compiler runs
  set -m
  fetch >"$STAGE_LOGS/downloads-first-try.log" 2>&1 </dev/null &
  downloads=$!
  set +m
}
finish_downloads() {
  tail -n 1 -f --pid="$downloads" "$STAGE_LOGS/downloads-first-try.log"
  fetch || { sleep 20; fetch; }
}

end_to_end() { # name, options of pytest...
  env "$mark" E2E_STRICT=1 "$(tests/e2e/venv.sh)" -m pytest -c tests/e2e/pytest.ini --rootdir=tests -v -o console_output_style=count \
    --junitxml="$STAGE_LOGS/$1.xml" -p no:cacheprovider --durations=8 -o timeout=$((180 * ${E2E_SLOW:-1})) "${@:2}"
}
# The tests of MQTT again, with the sessions in PostgreSQL. That setting holds for a whole process.
conformance() {
  # This mode applies the bounds of delayed messages with a delay.
  E2E_SESSIONS=postgresql end_to_end conformance -m "not rocketmq and not alone" -k "not test_the_bounds_of_delayed_messages" \
    tests/e2e/test_{conformance_*,basic,mqtt5,session,routing,topics}.py
}
linters() { { [ "$release" != 12 ] || nice tools/lint.py; } && touch "$STAGE_LOGS/linters.passed"; }
beside() { "$1" >"$STAGE_LOGS/$1.log" 2>&1 || { echo "== $1"; tail -n 100 "$STAGE_LOGS/$1.log"; return 1; }; } # function
# Most tests wait, so there are more workers than cores. tests/e2e/kit/pool.py divides the tests.
workers=${TEST_WORKERS:-6}
pool() {
  local selection="not alone" failed=0 jobs=() job
  ((quick)) && selection+=" and not rocketmq"
  for job in linters conformance; do
    beside "$job" >"$STAGE_LOGS/$job.summary" &
    jobs+=($!)
  done
  # The last folder's conftest.py is the one that tests import.
  end_to_end end_to_end -n "$workers" -m "$selection" tests/crash tests/e2e || failed=1
  for job in "${jobs[@]}"; do wait "$job" || failed=1; done
  cat "$STAGE_LOGS"/{linters,conformance}.summary
  return "$failed"
}

export ASAN_OPTIONS=detect_leaks=1:detect_stack_use_after_return=1:abort_on_error=1 UBSAN_OPTIONS=print_stacktrace=1
[ -z "$sanitizer" ] || UBSAN_OPTIONS+=:suppressions=$PWD/tests/ubsan.supp
export TSAN_OPTIONS=halt_on_error=1:second_deadlock_stack=1:suppressions=$PWD/tests/tsan.supp

sanitized() { # asan or tsan, targets...
  bazel_test "unit-$1" --config="$1" -- "${@:2}"
  stage "the node, $1" $stall run_bazel build --config="$1" //broker:dunlin //load:dunlin-load //tests/{history:check,unsettled:drive,broker/modes/postgresql/inbox:contract,broker/commands:random_transitions} ||
    { reports+=("the node, $1"); return; }
  export DUNLIN_BIN=$(bazel_info --config="$1" bazel-bin)/broker/dunlin
  stage "every load scenario, $1" $stall tests/bench/smoke.sh "$DUNLIN_BIN" "$load_tool" || reports+=("every load scenario, $1")
  stage downloads $stall finish_downloads
  downloads=
  # Neither programs in other languages nor the tests that measure time on the machine.
  local selection=(-m "not rocketmq" --ignore=tests/e2e/test_{real_clients,guides,monitoring,slowloris,hostile,cluster_faults}.py)
  # The thread sanitizer crashes on librdkafka's C11 threads, which a connector also starts without a server.
  [ "$sanitizer" != tsan ] || selection+=(-k "not (kafka or test_rules_with_connectors)")
  report "$STAGE_LOGS/sanitized.xml"
  E2E_SLOW=4 stage "end to end, $1" $((4 * stall)) end_to_end sanitized -n 3 "${selection[@]}" tests/e2e
}

say "Testing Dunlin on $(nproc) cores; logs in $STAGE_LOGS"
[ "$release" = 12 ] || say "Skipped: the linters and the format check, whose findings are those of Debian 12's versions."
command -v micromamba >/dev/null || say "Without micromamba, the tests of the Helm chart are skipped unless helm and kubectl are installed."
mkdir -p "$STAGE_LOGS"
tools/setup.sh build test package </dev/null || finish set-up
trim_cache
start_downloads
if [ -n "$sanitizer" ]; then
  stage "the load tool" $stall run_bazel build //load:dunlin-load || finish "the load tool"
  load_tool=$(bazel_info bazel-bin)/load/dunlin-load
  case $sanitizer in
    # Not the load tool and the benchmarks; the tool loads a node that has the sanitizers.
    asan) sanitized $asan //tests/... -//tests/load/... -//tests/bench/... ;;
    # The tests of pure cores and the simulations have one thread. The RocketMQ client runs on gRPC, which is not instrumented.
    tsan) sanitized tsan //tests/{e2e,net,rules,runtime,storage}/... -//tests/rules/rocketmq/... ;;
  esac
  finish
fi
# Clang rejects a cached precompiled header after a library's upgrade, which Bazel does not notice.
libraries=$(dpkg-query -W 'lib*-dev' | cksum | cut -d' ' -f1)
bazel_test fuzzers-asan --config=dev-asan --copt=-DDUNLIN_LIBRARIES="$libraries" //tests/broker/mqtt/... //tests/fuzz/...
bazel_test unit //...
stage downloads $stall finish_downloads
downloads=
export DUNLIN_BIN=$(bazel_info bazel-bin)/broker/dunlin
for name in end_to_end conformance alone; do report "$STAGE_LOGS/$name.xml"; done
rm -f "$STAGE_LOGS/linters.passed"
STAGE_TAIL=200 stage "end to end, linters" $stall pool
[ -e "$STAGE_LOGS/linters.passed" ] || reports+=("linters")
stage "end to end, latency" $stall end_to_end alone -m alone tests/e2e
finish
