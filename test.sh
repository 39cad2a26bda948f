#!/usr/bin/env bash
# Installs what is missing, builds, and runs the tests (on Debian 12, the linters too): ./test.sh [OPTION]
#   --quick                       without the real RocketMQ
#   --long [NAME...]              instead: some tests for hours (tests/long.sh has their names). Do it before a release, and the one
#                                 with the name of what you have changed.
#   --sanitize [PART...]          instead: with the address and undefined-behaviour sanitizers. Do it before a release.
#   --sanitize-threads [PART...]  instead: the same for what has threads, with the thread sanitizer
# The parts are unit, node and postgresql (default: all); docs/internals/testing.md describes them.
# TEST_WORKERS end-to-end tests run at once (default: three more than there are cores, at most 8).
# The last line is "N passed, N failed"; the exit code is 1 when anything failed. Reports and logs: .run/logs.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")" || exit 1
. tools/lib.sh

[ "${1-}" != --long ] || exec tests/long.sh "${@:2}"
quick=0 sanitizer='' parts=() reports=()
for argument in "$@"; do
  case $argument in
    --quick) quick=1 ;;
    --sanitize) sanitizer+=asan ;;
    --sanitize-threads) sanitizer+=tsan ;;
    unit | node | postgresql)
      [ -n "$sanitizer" ] || fail "the part '$argument' must follow --sanitize or --sanitize-threads"
      parts+=("$argument")
      ;;
    -h | --help) sed -n '2,/^set /s/^# //p' test.sh; exit 0 ;;
    *) fail "unknown argument '$argument' (see ./test.sh --help)" ;;
  esac
done
[[ $sanitizer != *san*san ]] || fail "give one of --sanitize and --sanitize-threads at a time"
[ -z "$sanitizer" ] || quick=1
release=$(debian_release) || exit 1
((${#parts[@]})) || parts=(unit node postgresql)
# Most tests wait, so there are more workers than cores. tests/e2e/kit/pool.py divides the tests.
workers=${TEST_WORKERS:-$(($(nproc) < 5 ? $(nproc) + 3 : 8))}
[[ $workers =~ ^[1-9][0-9]*$ ]] || fail "TEST_WORKERS must be a positive integer, not '$workers'"

downloads='' mark=E2E_RUN=$$-$RANDOM
finish() { # [why it ends early]
  trap '' HUP INT TERM
  end_stage
  kill_marked "$mark" # an interrupted pool does not wait for its workers to stop their servers
  [ -z "$downloads" ] || kill -TERM -- "-$downloads" 2>/dev/null
  say "All of it took $(elapsed $SECONDS) (CPU time $(elapsed $(($(cpu_seconds) - cpu_at_start))))."
  python3 tools/count_tests.py "${reports[@]}" "$@"
  exit
}
cpu_at_start=$(cpu_seconds)
trap 'finish interrupted' HUP INT TERM
stall=1200 # seconds without output that end a stage

report() { # file: the next stage writes it, and the end counts it; one that is missing then is a failure
  rm -f "$1"
  reports+=("$1")
}
bazel_test() { # name, options and targets...
  report "$STAGE_LOGS/$1.json"
  stage "bazel test: $1" $stall run_bazel test --keep_going --build_event_json_file="$STAGE_LOGS/$1.json" "${@:2}"
  # Exit code 3: tests have failed, which the report shows. It does not show a package that cannot be loaded.
  [[ $? = [03] ]] || reports+=("bazel test: $1")
}

# Packages of Python, Node, Go, Rust and Java for the end-to-end tests. The network may need a second try.
fetch() {
  tests/e2e/venv.sh && tools/site.sh --version || return
  ((EUID != 0 || release != 12)) || [ -n "$sanitizer" ] || tests/e2e/debian.sh || return
  tests/e2e/clients/fetch.sh && tests/e2e/clients/generated/fetch.sh || return
  ! command -v micromamba >/dev/null || tests/k8s/programs.sh || return
  (. tools/kafka/env.sh && kafka_fetch) || return
  tests/e2e/java/run.sh --fetch || return
  ((quick)) && return
  (. tools/rocketmq/env.sh && rmq_fetch tools/rocketmq/pom.xml "$RMQ_LIB" -Drocketmq.version="$RMQ_VERSION") &&
    tools/rocketmq4/fetch.sh
}
start_downloads() { # while the compiler runs
  set -m
  fetch >"$STAGE_LOGS/downloads-first-try.log" 2>&1 </dev/null &
  downloads=$!
  set +m
}
retry_downloads() {
  tail -n 1 -f --pid="$downloads" "$STAGE_LOGS/downloads-first-try.log"
  fetch || { sleep 20; fetch; }
}
finish_downloads() {
  [ -z "$downloads" ] || stage downloads $stall retry_downloads || reports+=(downloads)
  downloads=
}

end_to_end() { # name, options of pytest...
  env "$mark" E2E_STRICT=1 "$(tests/e2e/venv.sh)" -m pytest -c tests/e2e/pytest.ini --rootdir=tests -v -o console_output_style=count \
    --junitxml="$STAGE_LOGS/$1.xml" -p no:cacheprovider --durations=8 -o timeout=$((180 * ${E2E_SLOW:-1})) "${@:2}"
}
pytest_stage() { # arguments of stage. Above exit code 1, pytest has ended early, and its report may show no failure.
  stage "$@"
  (($? <= 1)) || reports+=("$1")
}
# The tests of MQTT again, with the sessions in PostgreSQL. That setting holds for a whole process.
conformance() {
  # This mode applies the bounds of delayed messages with a delay.
  E2E_SESSIONS=postgresql end_to_end conformance -n "$workers" -m "not rocketmq and not alone" -k "not test_the_bounds_of_delayed_messages" \
    tests/e2e/test_{conformance_*,basic,mqtt5,session,routing,topics}.py
}
pool() {
  local selection="not alone"
  ((quick)) && selection+=" and not rocketmq"
  # The last folder's conftest.py is the one that tests import.
  end_to_end end_to_end -n "$workers" -m "$selection" tests/crash tests/e2e
}

# Bazel caches a test's result by its variables, so the path must change with the content, and not with the checkout.
suppressions() { # file in tests/
  local copy
  copy=$DUNLIN_CACHE/suppressions/$(cksum <"tests/$1" | cut -d' ' -f1)-$1
  install -CD -m 644 "tests/$1" "$copy" && echo "suppressions=$copy"
}
export ASAN_OPTIONS UBSAN_OPTIONS TSAN_OPTIONS
ASAN_OPTIONS=detect_leaks=1:detect_stack_use_after_return=1:abort_on_error=1
UBSAN_OPTIONS=print_stacktrace=1:abort_on_error=1:$(suppressions ubsan.supp)
# With a shorter history, the earlier access may have no stack, and then no suppression matches it.
TSAN_OPTIONS=halt_on_error=1:history_size=7:second_deadlock_stack=1:$(suppressions tsan.supp)

sanitized_end_to_end() { # part, options of pytest...
  local name=$1-$sanitizer files=("${@:2}")
  # The thread sanitizer crashes on librdkafka's C11 threads, which a connector also starts without a server.
  [ "$sanitizer" != tsan ] || files+=(-k "not (kafka or test_rules_with_connectors)")
  finish_downloads
  report "$STAGE_LOGS/$name.xml"
  report "$STAGE_LOGS/$name-alone.xml"
  E2E_SLOW=4 pytest_stage "$name" $((4 * stall)) end_to_end "$name" -n $(((workers + 1) / 2)) -m "not rocketmq and not alone" "${files[@]}"
  E2E_SLOW=4 pytest_stage "$name-alone" $((4 * stall)) end_to_end "$name-alone" -m alone "${files[@]}"
}
sanitized() { # part
  if [ "$1" = unit ]; then
    local targets=(//tests/... -//tests/{load,bench}/...)
    # The other tests have one thread. The RocketMQ client runs on gRPC, which is not instrumented.
    [ "$sanitizer" != tsan ] ||
      targets=(//tests/{broker/{core,guard,node,modes/disk/store},e2e,net,rules,runtime,storage}/... -//tests/rules/rocketmq/...)
    bazel_test "unit-$sanitizer" "${sanitizer_options[@]}" -- "${targets[@]}" //tests/bench:smoke_test
    return
  fi
  stage "programs-$sanitizer" $stall run_bazel build "${sanitizer_options[@]}" //broker:dunlin //load:dunlin-load \
    //tests/{history:check,unsettled:drive,broker/modes/postgresql/inbox:contract,broker/commands:random_transitions} ||
    finish "programs-$sanitizer"
  export DUNLIN_BIN=$(bazel_info "${sanitizer_options[@]}" bazel-bin)/broker/dunlin
  case $1 in
    node) # without the client libraries, and the tests that measure time on the machine
      sanitized_end_to_end node tests/e2e --ignore-glob='*/test_postgresql*' \
        --ignore=tests/e2e/test_{real_clients,guides,monitoring,slowloris,hostile,cluster_faults}.py
      ;;
    postgresql) sanitized_end_to_end postgresql tests/e2e/test_postgresql*.py ;;
  esac
}

say "Testing Dunlin on $(nproc) cores; logs in $STAGE_LOGS"
[ "$release" = 12 ] || say "Skipped: the linters and the format check, whose findings are those of Debian 12's versions."
command -v micromamba >/dev/null || say "Without micromamba, the tests of the Helm chart are skipped unless helm and kubectl are installed."
mkdir -p "$STAGE_LOGS"
tools/setup.sh build test package </dev/null || finish set-up
trim_cache
start_downloads
# Clang rejects a cached precompiled header after a library's upgrade, which Bazel does not notice.
sanitizer_options=(--config=asan --copt=-DDUNLIN_LIBRARIES="$(dpkg-query -W 'lib*-dev' | cksum | cut -d' ' -f1)")
[ "$sanitizer" != tsan ] || sanitizer_options=(--config=tsan)
if [ -n "$sanitizer" ]; then
  for part in "${parts[@]}"; do sanitized "$part"; done
  finish
fi
bazel_test fuzzers-asan "${sanitizer_options[@]}" //tests/broker/mqtt/... //tests/fuzz/...
bazel_test unit //...
finish_downloads
export DUNLIN_BIN=$(bazel_info bazel-bin)/broker/dunlin
[ -x "$DUNLIN_BIN" ] || finish "the build of the broker"
for name in end_to_end conformance alone; do report "$STAGE_LOGS/$name.xml"; done
[ "$release" != 12 ] || stage linters $stall tools/lint.py || reports+=(linters)
STAGE_TAIL=200 pytest_stage "end to end" $stall pool
pytest_stage "end to end, MQTT on PostgreSQL" $stall conformance
pytest_stage "end to end, latency" $stall end_to_end alone -m alone tests/e2e
finish
