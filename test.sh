#!/usr/bin/env bash
# Installs what is missing, builds, and runs the tests (on Debian 12, the linters too): ./test.sh [--quick] [--sanitize | --sanitize-threads | --long [NAME...]]
#   --quick             without the real RocketMQ
#   --long              instead: some tests for hours (tests/long.sh has their names). Do it before a release, and the one
#                       with the name of what you have changed.
#   --sanitize          instead: `bazel test` and the device side of the end-to-end tests with the address and
#                       undefined-behaviour sanitizers. This takes an hour on two cores, so do it before a release.
#   --sanitize-threads  instead: the same for what has threads, with the thread sanitizer
# The last line is "N passed, N failed"; the exit code is 1 when anything failed. Reports and logs: .run/logs.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")" || exit 1
. tools/lib.sh

[ "${1-}" != --long ] || exec tests/long.sh "${@:2}"
quick=0 sanitizer= reports=()
for argument in "$@"; do
  case $argument in
    --quick) quick=1 ;;
    --sanitize) sanitizer=asan ;;
    --sanitize-threads) sanitizer=tsan ;;
    -h | --help) sed -n '2,10s/^# //p' "$0"; exit 0 ;;
    *) fail "unknown argument '$argument' (--quick, --sanitize, --sanitize-threads, --long)" ;;
  esac
done
release=$(debian_release) || exit 1
asan=asan # the configuration in .bazelrc
[ "$release" = 12 ] || asan=asan13

finish() { # [why it ends early]
  trap '' INT TERM
  end_stage
  say "All of it took $(elapsed $SECONDS)."
  python3 tools/count_tests.py "${reports[@]}" "$@"
  exit
}
trap 'finish interrupted' INT TERM

report() { # file: the next stage writes it, and the end counts it; one that is missing then is a failure
  rm -f "$1"
  reports+=("$1")
}
bazel_test() { # name, options and targets...
  report "$STAGE_LOGS/$1.json"
  stage "bazel test: $1" 4200 run_bazel test --keep_going --build_event_json_file="$STAGE_LOGS/$1.json" "${@:2}"
}

# Packages of Python, Node, Go, Rust and Java for the end-to-end tests. The network may need a second try.
fetch() {
  tests/e2e/venv.sh || return
  [ -n "$sanitizer" ] && return
  tests/e2e/clients/fetch.sh || return
  (. tools/kafka/env.sh && kafka_fetch) || return
  ((quick)) && return
  (. tools/rocketmq/env.sh && rmq_fetch tools/rocketmq/pom.xml "$RMQ_LIB" -Drocketmq.version="$RMQ_VERSION") &&
    tests/e2e/java/run.sh --fetch
}
fetch_patiently() { fetch || { sleep 5; fetch; } || { sleep 20; fetch; }; }

end_to_end() { # name, options of pytest...
  E2E_STRICT=1 "$(tests/e2e/venv.sh)" -m pytest tests/e2e -q --junitxml="$STAGE_LOGS/$1.xml" -p no:cacheprovider --durations=8 \
    -o timeout=$((60 * ${E2E_SLOW:-1})) "${@:2}"
}
programs="test_real_clients or test_guides or test_server_sdk or test_packages or test_conformance"
devices() { end_to_end devices -m "not rocketmq and not alone" -k "not ($programs or test_postgresql)"; }
postgresql() { end_to_end postgresql -k test_postgresql; }
# The tests of MQTT again, with the sessions in PostgreSQL.
mqtt="(test_conformance or test_basic.py or test_mqtt5.py or test_session.py or test_routing.py or test_topics.py)"
mqtt+=" and not test_the_bounds_of_delayed_messages" # which this mode applies with a delay
conformance() { E2E_SESSIONS=postgresql end_to_end conformance -m "not rocketmq and not alone" -k "$mqtt"; }
programs() { end_to_end programs -m "not rocketmq and not alone" -k "$programs"; }
rocketmq_rules() { end_to_end rocketmq_rules -m rocketmq -k test_rules_rocketmq; }
# With ports of its own, since it runs beside the one above.
rocketmq_rest() { E2E_RMQ_OFFSET=20400 end_to_end rocketmq_rest -m rocketmq -k "not test_rules_rocketmq"; }
# Its node is killed under load some ten times.
crashes() { "$(tests/e2e/venv.sh)" -m pytest tests/crash -q --junitxml="$STAGE_LOGS/crashes.xml" -p no:cacheprovider; }
linters() { { [ "$release" != 12 ] || tools/lint.py; } && touch "$STAGE_LOGS/linters.passed"; }

at_once() { # functions..., three at a time: one test waits where another computes
  local name failed=$STAGE_LOGS/at_once.failed # a file, because Bash may forget the status of a job that has ended
  rm -f "$failed"
  for name in "$@"; do
    while (($(jobs -rp | wc -l) >= 3)); do sleep 1; done
    { $name >"$STAGE_LOGS/$name.log" 2>&1 || { echo "== $name"; tail -n 100 "$STAGE_LOGS/$name.log"; touch "$failed"; }; } &
  done
  wait
  [ ! -e "$failed" ]
}

export ASAN_OPTIONS=detect_leaks=1:detect_stack_use_after_return=1:abort_on_error=1 UBSAN_OPTIONS=print_stacktrace=1
[ -z "$sanitizer" ] || UBSAN_OPTIONS+=:suppressions=$PWD/tests/ubsan.supp
export TSAN_OPTIONS=halt_on_error=1:second_deadlock_stack=1:suppressions=$PWD/tests/tsan.supp
# What reads the bytes of clients that have not logged in: always tested with sanitizers, too.
parsers=(//tests/broker/mqtt/... //tests/fuzz:{decode_v31,decode_v311,decode_v5,topic,scram,proxy,websocket}_fuzz_test)

sanitized() { # asan or tsan, targets...
  bazel_test "unit-$1" --config="$1" -- "${@:2}"
  stage "the node, $1" 1800 run_bazel build --config="$1" //broker:dunlin //load:dunlin-load //tests/{history:check,broker/modes/postgresql/inbox:contract} ||
    { reports+=("the node, $1"); return; }
  export DUNLIN_BIN=$(bazel_info --config="$1" bazel-bin)/broker/dunlin
  stage "every load scenario, $1" 600 tests/bench/smoke.sh "$DUNLIN_BIN" "$load_tool" || reports+=("every load scenario, $1")
  local name rounds=(sanitized_{devices,cluster,postgresql})
  for name in "${rounds[@]}"; do report "$STAGE_LOGS/$name.xml"; done
  E2E_SLOW=4 stage "end to end, $1" 3600 at_once "${rounds[@]}"
}
# Neither programs in other languages nor the tests that measure time on the machine.
sanitized_round() { # name, selection
  local selection=$2
  # The thread sanitizer crashes on librdkafka's C11 threads.
  [ "$sanitizer" != tsan ] || selection="($2) and not (kafka or test_rules_with_connectors)"
  end_to_end "$1" -m "not rocketmq" -k "$selection" \
    --ignore=tests/e2e/test_{real_clients,guides,monitoring,slowloris,hostile,cluster_faults}.py
}
sanitized_devices() { sanitized_round sanitized_devices "not (test_cluster or test_connectors or test_postgresql)"; }
sanitized_cluster() { sanitized_round sanitized_cluster "test_cluster or test_connectors"; }
sanitized_postgresql() { sanitized_round sanitized_postgresql test_postgresql; }

say "Testing Dunlin on $(nproc) cores; logs in $STAGE_LOGS"
[ "$release" = 12 ] || say "Skipped: the linters and the format check, whose findings are those of Debian 12's versions."
mkdir -p "$STAGE_LOGS"
tools/setup.sh build test package </dev/null || finish set-up
trim_cache
if [ -n "$sanitizer" ]; then
  stage "packages of Python" 600 fetch_patiently
  stage "the load tool" 1800 run_bazel build //load:dunlin-load || finish "the load tool"
  load_tool=$(bazel_info bazel-bin)/load/dunlin-load
  case $sanitizer in
    # Not the load tool and the benchmarks; the tool loads a node that has the sanitizers.
    asan) sanitized $asan //tests/... -//tests/load/... -//tests/bench/... ;;
    # The tests of pure cores and the simulations have one thread. The RocketMQ client runs on gRPC, which is not instrumented.
    tsan) sanitized tsan //tests/{e2e,net,rules,runtime,storage}/... -//tests/rules/rocketmq/... ;;
  esac
  finish
fi
bazel_test parsers-asan --config=$asan -- "${parsers[@]}"
bazel_test unit //...
stage "packages of other languages" 1200 fetch_patiently
export DUNLIN_BIN=$(bazel_info bazel-bin)/broker/dunlin
rounds=(devices rocketmq_rules rocketmq_rest programs postgresql conformance crashes) # the longest first
((quick)) && rounds=(devices programs postgresql conformance crashes)
for name in "${rounds[@]}"; do report "$STAGE_LOGS/$name.xml"; done
rm -f "$STAGE_LOGS/linters.passed"
STAGE_TAIL=200 stage "end to end, linters" 2700 at_once linters "${rounds[@]}"
[ -e "$STAGE_LOGS/linters.passed" ] || reports+=("linters")
report "$STAGE_LOGS/alone.xml"
stage "end to end, what measures waiting" 600 end_to_end alone -m alone
finish
