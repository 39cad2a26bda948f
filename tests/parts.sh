# The parts of ./test.sh, which sources this file: what each one needs, and what it runs.
# tests/e2e/kit/parts.py assigns the end-to-end tests, and tests/check_parts.py fails if a test is left over.
# shellcheck shell=bash disable=SC2034,SC2154

FIRST_TIER=(unit mqtt main-job)
SECOND_TIER=(simulations lint load features clients packaging faults backends fuzz)
LONG_PARTS=(no-database combinations more-backends fuzz-asan) # ./test.sh --long runs them
# The tests with Java servers come early: they mostly wait, so the later parts compile meanwhile.
ORDER=(mqtt main-job backends unit simulations lint load fuzz features clients packaging faults "${LONG_PARTS[@]}")
POOLED=(features clients packaging faults) # those that are selected share one pool of workers

declare -A PACKAGES=( # groups of tools/setup.sh, besides build and e2e
  [lint]="lint run"
  [load]="servers"
  [features]="servers"
  [clients]="servers clients"
  [packaging]="servers package"
  [faults]="servers"
  [backends]="servers"
  [no-database]="servers clients"
  [combinations]="servers clients package"
  [more-backends]="servers clients"
  [fuzz-asan]="sanitize"
)
# What the end-to-end tests of the second tier run.
PROGRAMS=(//broker:dunlin //load:dunlin-load
  //tests/{history:check,unsettled:drive,unit/broker/modes/postgresql/inbox:contract,unit/broker/commands:random_transitions})
SIMULATIONS=(//tests/{history,model,sim}/... //tests/unit/{broker/modes/takeover:move_test,cluster:membership_sim_test})
UNIT_TESTS=(//tests/... -//tests/{bench,fuzz,unit/load}/... "${SIMULATIONS[@]/#/-}")
NO_DATABASE_SIMULATIONS='RandomHistory.Memory*:RandomHistory.DiskNoFaults:RandomHistory.DiskOneFault:RandomHistory.DiskOverlapping'
MQTT_FILES=(tests/e2e/mqtt/test_{conformance_*,basic,mqtt5,session,routing,topics}.py)

fetch_rocketmq() {
  ((quick)) && return
  tests/e2e/java/run.sh --fetch &&
    (. tools/rocketmq/env.sh && rmq_fetch tools/rocketmq/pom.xml "$RMQ_LIB" -Drocketmq.version="$RMQ_VERSION")
}
fetch_kubernetes_programs() { ! command -v micromamba >/dev/null || tests/k8s/programs.sh; }
fetch_old_glibc() { ((EUID != 0)) || ! command -v micromamba >/dev/null || tests/e2e/old_glibc.sh; }
fetch_for() { # part: its packages of Python, Node, Go, Rust and Java
  case $1 in
    unit | simulations | load | fuzz | fuzz-asan) return 0 ;;
    mqtt | main-job) tests/e2e/venv.sh --minimal ;;
    *) tests/e2e/venv.sh ;;
  esac || return
  [[ ${PACKAGES[$1]-} != *servers* ]] || tests/e2e/collector.sh || return
  case $1 in
    main-job) fetch_rocketmq ;;
    lint) tools/linters/install.sh ;;
    clients)
      tools/site.sh --version && tests/e2e/clients/fetch.sh && tests/e2e/clients/generated/fetch.sh &&
        tests/e2e/java/run.sh --fetch && fetch_kubernetes_programs
      ;;
    packaging) fetch_kubernetes_programs ;;
    combinations)
      fetch_for clients && tests/e2e/clients/fetch.sh nodered && fetch_old_glibc &&
        { [ "$EUID $release" != "0 12" ] || tests/e2e/debian.sh; }
      ;;
    backends | no-database | more-backends) (. tools/kafka/env.sh && kafka_fetch) && fetch_rocketmq && { ((quick)) || tools/rocketmq4/fetch.sh; } ;;
    node) fetch_for clients && fetch_for backends ;; # of the sanitizers
  esac
}

# E2E_SESSIONS holds for a whole process. This mode applies the bounds of delayed messages with a delay.
mqtt_on_postgresql() { # part, options of pytest...
  E2E_SESSIONS=postgresql end_to_end "$1-postgresql" "part(name='$1')" -k "not test_the_bounds_of_delayed_messages" \
    "${@:2}" "${MQTT_FILES[@]}"
}

# One build for all selected parts, because Bazel may be busy with compile_ahead later.
build_programs() {
  local part targets=(//broker:dunlin)
  for part in "${POOLED[@]}" backends no-database combinations more-backends; do
    if selected "$part"; then targets=("${PROGRAMS[@]}"); fi
  done
  if selected backends || selected more-backends; then targets+=(//tests/e2e:rocketmq_queue_e2e); fi
  build programs "${targets[@]}"
}

# If both parts are selected, they share their RocketMQ.
java_tests_have_run=0
run_java_tests() {
  ((java_tests_have_run++)) && return
  local later=()
  build_programs
  if selected unit; then later+=("${UNIT_TESTS[@]}"); fi
  if selected simulations; then later+=("${SIMULATIONS[@]}"); fi
  if selected load; then later+=(//tests/{bench,unit/load}/...); fi
  if selected fuzz; then later+=(//tests/fuzz/...); fi
  ((${#later[@]} == 0)) || compile_ahead "${later[@]}"
  if selected backends; then
    end_to_end backends "$(selection_of main-job backends)" tests/e2e
  else
    end_to_end main-job "part(name='main-job')" tests/e2e/rules/test_main_job.py
  fi
  stop_compiling
}

selection_of() { # parts... -> the marker expression for the selected ones
  local part selection=
  for part in "$@"; do
    if selected "$part"; then selection+="${selection:+ or }part(name='$part')"; fi
  done
  echo "$selection"
}

pool_has_run=0
run_pool() {
  ((pool_has_run++)) && return
  build_programs
  # The last folder's conftest.py is the one that tests import.
  end_to_end pool "($(selection_of "${POOLED[@]}")) and not alone" -n "$workers" tests/crash tests/e2e
}

run_part() { # part
  case $1 in
    unit)
      build_programs # the node's files take the longest, so they go first
      bazel_test unit --build_tests_only -- "${UNIT_TESTS[@]}"
      ;;
    mqtt)
      build_programs
      end_to_end mqtt-disk "part(name='mqtt')" -n "$workers" "${MQTT_FILES[@]}"
      mqtt_on_postgresql mqtt -n "$workers"
      ;;
    main-job | backends) run_java_tests ;;
    lint)
      bazel_test scripts -- //... -//tests/... # also builds the generated headers, for clang-tidy
      finish_downloads
      check unassigned-files tests/check_parts.py
      check linters tools/lint.py
      check linters-selftest tools/linters/selftest.py
      ;;
    simulations)
      bazel_test simulations --config=short --build_tests_only --test_tag_filters=-no-database "${SIMULATIONS[@]}"
      bazel_test all-seeds --test_arg="--gtest_filter=-$NO_DATABASE_SIMULATIONS" \
        //tests/model/... //tests/sim:{random_history,unsettled}_sim_test //tests/sim/admission:matrix_test
      ;;
    load) bazel_test load //tests/{bench,unit/load}/... ;;
    features | packaging) run_pool ;;
    clients)
      run_pool
      mqtt_on_postgresql clients
      ;;
    faults)
      run_pool
      end_to_end faults-alone "part(name='faults') and alone" tests/e2e
      ;;
    fuzz) bazel_test fuzz //tests/fuzz/... ;;
    no-database)
      bazel_test simulations-on-disks --build_tests_only --test_tag_filters=no-database //tests/sim/...
      bazel_test simulations-no-database --test_arg="--gtest_filter=$NO_DATABASE_SIMULATIONS" //tests/sim:random_history_sim_test
      build_programs
      end_to_end "$1" "part(name='$1') and not alone" -n "$workers" tests/crash tests/e2e
      end_to_end "$1-alone" "part(name='$1') and alone" tests/e2e
      ;;
    combinations) # kit/samples.py gives it no test that is marked alone
      build_programs
      end_to_end "$1" "part(name='$1')" -n "$workers" tests/crash tests/e2e
      ;;
    more-backends)
      build_programs
      end_to_end "$1" "part(name='$1')" tests/e2e
      ;;
    fuzz-asan) # bazel-bin keeps pointing to the optimized build
      bazel_test fuzz-asan "${sanitizer_options[@]}" --nobuild_tests_only --symlink_prefix=/ //tests/unit/broker/mqtt/... //tests/fuzz/...
      ;;
  esac
}
