#!/usr/bin/env bash
# Installs what is missing, builds, and runs the first tier of the tests: ./test.sh [OPTION...] [PART...]
#   --all                         both tiers, as in continuous integration
#   --quick                       without the real RocketMQ
#   --container                   in a Debian container, with Podman or Docker; the default on systems not based on Debian
#   --long [NAME...]              instead: some tests for hours (tests/long.sh has their names). Do it before a release, and the one
#                                 with the name of what you have changed.
#   --sanitize [PART...]          instead: with the address and undefined-behaviour sanitizers. Do it before a release.
#   --sanitize-threads [PART...]  instead: the same for what has threads, with the thread sanitizer
# Name parts to run only those; docs/internals/testing.md describes them.
#   first tier    unit mqtt main-job
#   second tier   simulations lint load features clients packaging faults backends fuzz
#   long tests    no-database combinations more-backends fuzz-asan
#   sanitizers    unit node postgresql
# TEST_WORKERS end-to-end tests run at once (default: three more than there are cores, at most 8).
# The last line is "N passed, N failed"; the exit code is 1 when anything failed. Reports and logs: .run/logs.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")" || exit 1
. tools/container.sh
run_in_container_if_needed test.sh ${1+"$@"}
case " ${*-} " in *" -h "* | *" --help "*) [ "$1" = --long ] || exec sed -n '2,/^set /s/^# //p' test.sh ;; esac
[ "${1-}" != --long ] || exec tests/long.sh "${@:2}"
. tools/lib.sh
. tests/parts.sh

all=0 quick=0 sanitizer='' parts=() reports=() known=("${FIRST_TIER[@]}" "${SECOND_TIER[@]}")
for argument in "$@"; do
  case $argument in
    --all) all=1 ;;
    --quick) quick=1 ;;
    --sanitize) sanitizer+=asan ;;
    --sanitize-threads) sanitizer+=tsan ;;
    --long) fail "--long must be the first argument" ;;
    -*) fail "unknown argument '$argument' (see ./test.sh --help)" ;;
    *) parts+=("$argument") ;;
  esac
done
[[ $sanitizer != *san*san ]] || fail "give one of --sanitize and --sanitize-threads at a time"
[ -z "$sanitizer" ] || quick=1 all=1 known=(unit node postgresql) ORDER=(unit node postgresql)
for part in "${parts[@]}"; do
  [[ $part != *" "* && " ${ORDER[*]} " = *" $part "* ]] || fail "unknown part '$part' (${ORDER[*]})"
done
if ((${#parts[@]} == 0)); then
  if ((all)); then parts=("${known[@]}"); else parts=("${FIRST_TIER[@]}"); fi
fi
[ "$quick ${parts[*]}" != "1 main-job" ] || fail "the part main-job needs RocketMQ: omit --quick"
selected() { [[ " ${parts[*]} " = *" $1 "* && "$quick $1" != "1 main-job" ]]; } # part
release=$(debian_release) || exit 1
# Most tests wait, so there are more workers than cores. tests/e2e/kit/pool.py divides the tests.
workers=${TEST_WORKERS:-$(($(nproc) < 5 ? $(nproc) + 3 : 8))}
[[ $workers =~ ^[1-9][0-9]*$ ]] || fail "TEST_WORKERS must be a positive integer, not '$workers'"

not_run=" ${known[*]} " built='' downloads='' compiler='' mark=E2E_RUN=$$-$RANDOM
finish() { # [why it ends early]
  trap '' HUP INT TERM
  end_stage
  kill_marked "$mark" # an interrupted pool does not wait for its workers to stop their servers
  [ -z "$downloads" ] || kill -TERM -- "-$downloads" 2>/dev/null
  stop_compiling
  python3 tools/slowest_tests.py "${reports[@]}"
  printf '%s\n' "${STAGE_TIMES[@]}" >"$STAGE_LOGS/stages.txt"
  STAGE_LOGS=$STAGE_LOGS python3 tools/durations.py
  say "All of it took $(elapsed $SECONDS) (CPU time $(elapsed $(($(cpu_seconds) - cpu_at_start))))."
  local summary result
  summary=$(python3 tools/count_tests.py "${reports[@]}" "$@")
  result=$?
  head -n -1 <<<"$summary"
  if [ -z "$sanitizer" ]; then
    [ "$not_run" = " " ] || say "Not run:$not_run(./test.sh --all, or ./test.sh PART)"
    ((!quick)) || say "Not run: the tests with a real RocketMQ (omit --quick)"
    say "Not run: the long tests and the sanitizers (./test.sh --long, --sanitize, --sanitize-threads)"
  fi
  tail -n 1 <<<"$summary"
  exit "$result"
}
# Compiles in the background, and leaves a core to the tests. The part that needs a target reports its errors.
compile_ahead() { # targets...
  local cores=$(($(nproc) - 1)) fitting
  fitting=$(($(compilers_in_memory) - 1)) # the servers take as much as one
  ((cores > 0 && fitting > 0)) || return 0
  set -m
  run_bazel build --build_tests_only --jobs=$((cores < fitting ? cores : fitting)) -- "$@" >"$STAGE_LOGS/compile-ahead.log" 2>&1 </dev/null &
  compiler=$!
  set +m
}
stop_compiling() {
  [ -z "$compiler" ] || { kill -TERM -- "-$compiler" && wait "$compiler"; } 2>/dev/null
  compiler=
}
cpu_at_start=$(cpu_seconds)
trap 'finish interrupted' HUP INT TERM
stall=1200 # seconds without output that end a stage

report() { # file: the next stage writes it, and the end counts it; one that is missing then is a failure
  rm -f "$1"
  reports+=("$1")
}
all_passed() { python3 tools/count_tests.py "$@" >/dev/null; } # reports...
count_failure() { # name of a failed stage. If it has ended early, its report may show no failure.
  if all_passed "${reports[-1]}"; then reports+=("$1"); fi
}
check() { stage "$1" $stall "${@:2}" || reports+=("$1"); } # name, command...: a stage without a report
build() { # name, options and targets...: sets DUNLIN_BIN
  [ "$built" != "${*:2}" ] || return 0
  stage "build: $1" $stall run_bazel build "${@:2}" || finish "build: $1"
  built=${*:2}
  DUNLIN_BIN=$(bazel_info ${sanitizer:+"${sanitizer_options[@]}"} bazel-bin)/broker/dunlin
}
bazel_test() { # name, options and targets...
  report "$STAGE_LOGS/$1.json"
  stage "bazel test: $1" $stall run_bazel test --keep_going --build_event_json_file="$STAGE_LOGS/$1.json" "${@:2}" ||
    count_failure "bazel test: $1"
}

fetch() {
  local part
  for part in "${parts[@]}"; do fetch_for "$part" || return; done
}
start_downloads() { # while the compiler runs
  set -m
  fetch >"$STAGE_LOGS/downloads-first-try.log" 2>&1 </dev/null &
  downloads=$!
  set +m
}
retry_downloads() { # the network may need a second try
  tail -n 1 -f --pid="$downloads" "$STAGE_LOGS/downloads-first-try.log"
  fetch || { sleep 20; fetch; }
}
finish_downloads() {
  [ -z "$downloads" ] || check downloads retry_downloads
  downloads=
}

end_to_end() { # name, marker expression, options of pytest...
  local selection=$2 slow=${E2E_SLOW:-1}
  ((!quick)) || selection="($selection) and not rocketmq"
  finish_downloads
  report "$STAGE_LOGS/$1.xml"
  STAGE_TAIL=200 stage "$1" $((stall * slow)) env "$mark" E2E_STRICT=1 DUNLIN_BIN="$DUNLIN_BIN" "$(tests/e2e/venv.sh --minimal)" \
    -m pytest -c tests/e2e/pytest.ini --rootdir=tests -v -o console_output_style=count --junitxml="$STAGE_LOGS/$1.xml" \
    -p no:cacheprovider --durations=8 -o timeout=$((180 * slow)) -m "$selection" "${@:3}" || count_failure "$1"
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
  E2E_SLOW=4 end_to_end "$name" "not alone" -n $(((workers + 1) / 2)) "${files[@]}"
  E2E_SLOW=4 end_to_end "$name-alone" alone "${files[@]}"
}
sanitized() { # part
  if [ "$1" = unit ]; then
    local targets=(//tests/... -//tests/{unit/load,bench}/...)
    # The other tests have one thread. The RocketMQ client runs on gRPC, which is not instrumented.
    [ "$sanitizer" != tsan ] ||
      targets=(//tests/e2e/... //tests/unit/{broker/{core,guard,node,modes/disk/store},net,rules,runtime,storage}/...
        -//tests/unit/rules/rocketmq/...)
    bazel_test "unit-$sanitizer" "${sanitizer_options[@]}" -- "${targets[@]}" //tests/bench:smoke_test
    return
  fi
  build "programs-$sanitizer" "${sanitizer_options[@]}" "${PROGRAMS[@]}"
  case $1 in
    node) # without the client libraries, and the tests that measure time on the machine
      sanitized_end_to_end node tests/e2e --ignore=tests/e2e/postgresql \
        --ignore=tests/e2e/{mqtt/test_real_clients,manual/test_guides,operate/test_monitoring}.py \
        --ignore=tests/e2e/{limits/test_{slowloris,hostile},cluster/test_cluster_faults}.py
      ;;
    postgresql) sanitized_end_to_end postgresql tests/e2e/postgresql ;;
  esac
}

say "Testing Dunlin on $(nproc) cores; logs in $STAGE_LOGS"
if selected packaging && ! command -v micromamba >/dev/null; then
  say "Without micromamba, the tests of the Helm chart are skipped unless helm and kubectl are installed."
fi
mkdir -p "$STAGE_LOGS"
groups="build e2e ${sanitizer:+test package}"
for part in "${parts[@]}"; do groups+=" ${PACKAGES[$part]-}"; done
# shellcheck disable=SC2086
tools/setup.sh $groups </dev/null || finish set-up
trim_cache
# Clang rejects a cached precompiled header after a library's upgrade, which Bazel does not notice.
sanitizer_options=(--config=asan --copt=-DDUNLIN_LIBRARIES="$(dpkg-query -W 'lib*-dev' | cksum | cut -d' ' -f1)")
[ "$sanitizer" != tsan ] || sanitizer_options=(--config=tsan)
start_downloads
for part in "${ORDER[@]}"; do
  selected "$part" || continue
  if [ -n "$sanitizer" ]; then sanitized "$part"; else run_part "$part"; fi
  not_run=${not_run/ $part / }
  # If plain MQTT fails, most other tests would only wait for their timeouts.
  [ "$part" != mqtt ] || all_passed "$STAGE_LOGS"/mqtt-{disk,postgresql}.xml || finish
done
finish_downloads
[ -z "$sanitizer" ] || finish
[ "$not_run" != " " ] || check unassigned-tests tests/check_parts.py "${reports[@]}"
finish
