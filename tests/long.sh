#!/usr/bin/env bash
# Long rounds of what ./test.sh --all tests in a short form: ./test.sh --long [NAME...]
#   no-database  the end-to-end tests and random simulations of the cluster without a database
#   combinations each variant in its other deployment; the rest of the console, packages, clients, examples, procedures and dunlin-load
#   more-backends  the rest of the tests with a real RocketMQ or Kafka, and a hundredth of the fleet rehearsal
#   fuzz-asan    every fuzzer for a fixed number of inputs, and the codec's tests, with sanitizers
#   seeds        the unit tests and the random end-to-end tests, with a new seed
#   latency      the latency percentiles of other clients during attacks and node failures; needs an idle machine
#   separate     compiles every file by itself, which proves that it includes the project's headers that it uses
#   newest       the tests of the postgresql mode on the newest PostgreSQL of conda-forge; needs micromamba
#   model        random clients of one node and of a cluster, against a reference model of MQTT
#   node         a simulated node with three reactors
#   cluster      2,100 simulated runs of the memory and disk modes under the history checker
#   history      5,000 simulated runs of the postgresql mode under the history checker
#   unsettled    1,000 simulated histories of pipelining clients, in both deployments
#   admission    every cell of the simulated matrix of overloaded receivers and their publishers
#   contract     the simulation's fake database against PostgreSQL, 50,000 random calls
#   commands     100,000 commands through kills of nodes and database failovers, under the history checker
#   fleet        the bad day of 15,000 and of 150,000 devices on ten nodes; FLEET_OPTIONS selects sizes and phases
#   membership   200 simulated nodes on a network that loses messages
#   faults       three real nodes that are partitioned, paused and killed, for half an hour
#   crash        a node with its sessions on the disk, killed 200 times under load
#   damage       every file of a stopped and of a killed node flipped, truncated and deleted in turn, then three starts
#   rocketmq     RocketMQ and the node killed under load, down for 30 s
#   rocketmq-5.4 the parts main-job, backends and more-backends with RocketMQ 5.4.0
#   rocketmq-failover  RocketMQ's master fails under a controller, while its slave is behind
#   queue        the queue of RocketMQ, whose processes are killed one by one
#   connectors   the backend of each connector, and the node, killed under load and down for 30 s
#   kubernetes   installs, changes and loads Dunlin on a real Kubernetes; its first build takes 13 minutes of CPU time
#   patroni      Patroni fails the database over while three nodes are under load
#   isolation    a node that has lost PostgreSQL and its peers disconnects its clients
#   overload     2,000 impatient devices offer ten times their backend's capacity; what waiting devices see
#   soak         three hours of load on sessions in PostgreSQL: tables and latency stop growing (SOAK_SECONDS)
#   churn        half an hour of ever-new clients, users, rules and nodes in each deployment: the heap levels off (CHURN_SECONDS)
#   debian12     ./run.sh and ./test.sh --all without root, in a fresh root file system of Debian 12
#   debian13     the same for Debian 13
#   debian-testing  ./run.sh and the first tier on Debian testing, whose packages may be broken at times
#   released     the last release, built from its commit, opens what this one stores and runs beside it; its chart values and load tests work;
#                no client is worse off than with it
#   keycloak     logins with the tokens of a real Keycloak
#   bazel7       the build, the unit tests and tools/compile_commands.py with Bazel 7; needs micromamba
#   bazel8       the same with Bazel 8
#   bazel9       the same with Bazel 9
#   fuzz         every fuzzer for 10 minutes
# Without a name, all of them: about ten hours on two cores. The last line is "N passed, N failed"; logs are in .run/logs.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 1
. tools/lib.sh
all=(no-database combinations more-backends fuzz-asan seeds latency separate newest model node cluster history unsettled admission contract commands fleet membership faults crash damage rocketmq rocketmq-5.4 rocketmq-failover queue connectors kubernetes patroni isolation overload soak churn debian12 debian13 debian-testing released keycloak bazel7 bazel8 bazel9 fuzz)
[ $# -gt 0 ] || set -- "${all[@]}"
for name in "$@"; do
  [[ $name != *" "* && " ${all[*]} " = *" $name "* ]] || { sed -n '2,/^set /s/^# //p' "$0"; exit 2; }
done

seeds() { # count, command...: each time with other random numbers; the test prints those of a failure
  local n
  for n in $(seq "$1"); do
    DUNLIN_SEED=$((RANDOM * 32768 + RANDOM)) "${@:2}" --gtest_brief=1 || return
    echo "$n of $1"
  done
}
new_seed() {
  local files
  mapfile -t files < <(git grep -l kit.seed -- 'tests/crash/test_*' 'tests/e2e/*/test_*')
  run_bazel test --test_env=DUNLIN_SEED="$E2E_SEED" //tests/... &&
    DUNLIN_BIN=$bin/../broker/dunlin E2E_STRICT=1 "$(tests/e2e/venv.sh)" -m pytest -c tests/e2e/pytest.ini --rootdir=tests -q "${files[@]}"
}
beside_release() {
  local kept files
  kept=$(tests/released.sh) || return
  mapfile -t files < <(git grep -lE 'needs_released|RELEASED_(PROGRAM|CHART)' -- 'tests/e2e/*/test_*')
  RELEASED_PROGRAM=$kept/dunlin DUNLIN_BIN=$bin/../broker/dunlin "$(tests/e2e/venv.sh)" -m pytest -q "${files[@]}"
}
compare_with_release() {
  local kept
  kept=$(tests/released.sh) || return
  "$(tests/e2e/venv.sh)" tests/released/comparison/run.py "$kept/dunlin" "$bin/../broker/dunlin"
}
released() { # the comparison runs even if a test has failed
  local status=0
  beside_release || status=1
  compare_with_release && return "$status"
}
bazel7() {
  local home=$DUNLIN_CACHE/bazel-7.7.1
  [ -x "$home/bin/bazel" ] || micromamba create -y -p "$home" -c conda-forge bazel=7.7.1 || return
  test_with_bazel "$home" ""
}
bazel_with_config() { # version
  local home=$DUNLIN_CACHE/bazel-$1 package
  if [ ! -x "$home/bin/bazel" ]; then # by its file, which leaves out the tools for building Java
    micromamba create -y -p "$home" -c conda-forge libgrpc=1.78 libprotobuf=6.33.5 openjdk=21 &&
      package=$(micromamba search --json -c conda-forge "bazel=$1" |
        python3 -c 'import json, sys; print(json.load(sys.stdin)["result"]["pkgs"][0]["url"])') &&
      micromamba install -y -p "$home" "$package" || return
  fi
  test_with_bazel "$home" "common --config=bazel${1%%.*}"
}
test_with_bazel() { # conda environment, line for a bazelrc file
  local home=$1
  mkdir -p "$home/only" && ln -sf "$home/bin/bazel-real" "$home/only/bazel" # not its compilers and libraries
  echo "$2" >"$home/bazelrc"
  export JAVA_HOME=$home/lib/jvm PATH=$home/only:$PATH
  export DUNLIN_BAZEL_STARTUP="--batch --output_user_root=$home/share/bazel --output_base=$home/output --bazelrc=$home/bazelrc"
  rm -f "bazel-$(basename "$PWD")" # a link of Bazel 4, in which later versions would look for packages
  run_bazel test --symlink_prefix=/ //... && tools/compile_commands.py --symlink_prefix=/ &&
    grep -q '"file": "broker/session/client.cpp"' compile_commands.json
}
fleet() {
  local options
  read -ra options <<<"${FLEET_OPTIONS-}"
  "$(tests/e2e/venv.sh)" tests/fleet/rehearse.py "$bin/../broker/dunlin" "$bin/../load/dunlin-load" "${options[@]}"
}
availability() { # file
  DUNLIN_BIN=$bin/../broker/dunlin "$(tests/e2e/venv.sh)" -m pytest "tests/availability/$1" -q -s
}
limit_of() { # name -> seconds without output
  case $1 in
    soak) echo $((${SOAK_SECONDS:-10800} + 1800)) ;;
    debian*) echo 10800 ;;
    *) echo 5400 ;;
  esac
}
long_round() { # name
  case $1 in
    seeds) new_seed ;;
    latency) DUNLIN_BIN=$bin/../broker/dunlin E2E_STRICT=1 E2E_LATENCY=1 "$(tests/e2e/venv.sh)" -m pytest tests/e2e -m latency -v ;;
    separate) run_bazel build --config=dev --define=separate=all --symlink_prefix=/ --keep_going //... ;;
    newest) DUNLIN_BIN=$bin/../broker/dunlin E2E_STRICT=1 tests/newest_postgresql.sh -n 4 ;;
    model) seeds 200 "$bin/model/model_test" --gtest_filter='*AnotherSeed' ;;
    node) seeds 200 "$bin/sim/random_sim_test" ;;
    cluster) DUNLIN_SEED=$E2E_SEED SIM_SEEDS=300 "$bin/sim/random_history_sim_test" --gtest_filter='*.Disk*:*.Memory*' ;;
    history) DUNLIN_SEED=$E2E_SEED SIM_SEEDS=5000 "$bin/sim/random_history_sim_test" --gtest_filter='*.Postgresql' ;;
    unsettled) DUNLIN_SEED=$E2E_SEED SIM_SEEDS=1000 "$bin/sim/unsettled_sim_test" ;;
    admission) "$bin/sim/admission/matrix_test" ;;
    contract) DUNLIN_BIN=$bin/../broker/dunlin CONTRACT_CALLS=50000 "$(tests/e2e/venv.sh)" -m pytest tests/e2e/postgresql/test_postgresql_contract.py -q ;;
    commands) DUNLIN_BIN=$bin/../broker/dunlin COMMANDS=100000 "$(tests/e2e/venv.sh)" -m pytest tests/e2e/commands/test_receipts_faults.py -v -s ;;
    fleet) fleet ;;
    membership) DUNLIN_SEED=$E2E_SEED MEMBERSHIP_RUNS=1000 "$bin/unit/cluster/membership_sim_test" --gtest_filter='*200*' ;;
    faults) tests/e2e/cluster_night.sh 30 ;;
    crash) DUNLIN_BIN=$bin/../broker/dunlin CRASH_ROUNDS=200 "$(tests/e2e/venv.sh)" -m pytest tests/crash -q -k acknowledged ;;
    damage) DUNLIN_BIN=$bin/../broker/dunlin DAMAGE_EVERY_FILE=1 "$(tests/e2e/venv.sh)" -m pytest tests/crash/test_damage.py -q ;;
    rocketmq) tests/e2e/faults_30s.sh ;;
    rocketmq-5.4) RMQ_VERSION=5.4.0 ./test.sh main-job backends more-backends ;;
    rocketmq-failover) availability test_rocketmq_failover.py ;;
    queue) tests/e2e/rocketmq_queue.sh ;;
    connectors) DUNLIN_BIN=$bin/../broker/dunlin E2E_STRICT=1 E2E_OUTAGE_SECONDS=30 "$(tests/e2e/venv.sh)" -m pytest tests/e2e/rules/test_connectors_contract.py -q ;;
    kubernetes) tests/k8s/run.sh ;;
    patroni) tools/setup.sh patroni && availability test_patroni.py ;;
    isolation) availability test_isolation.py ;;
    overload) availability test_overload.py && availability test_publish_admission.py ;;
    soak) availability test_soak.py ;;
    churn) DUNLIN_BIN=$bin/../broker/dunlin E2E_STRICT=1 CHURN_SECONDS=${CHURN_SECONDS:-1800} "$(tests/e2e/venv.sh)" -m pytest tests/e2e/limits/test_{churn,cleanup}.py -v -s ;;
    debian12 | debian13) tests/fresh_system.sh "${1#debian}" ;;
    debian-testing) tests/fresh_system.sh testing ;;
    released) released ;;
    no-database | combinations | more-backends | fuzz-asan) ./test.sh "$1" ;;
    keycloak) tests/keycloak/run.sh "$bin/../broker/dunlin" ;;
    bazel7) bazel7 ;;
    bazel8) bazel_with_config 8.7.0 ;;
    bazel9) bazel_with_config 9.0.0 ;;
    fuzz) tests/fuzz/long.sh 600 ;;
  esac
}

trap 'end_stage; exit 130' HUP INT TERM
export E2E_SEED=${E2E_SEED:-$((RANDOM * 32768 + RANDOM))}
say "E2E_SEED=$E2E_SEED"
groups=(build e2e servers dev)
case " $* " in *" newest "* | *" released "* | *" seeds "*) groups+=(clients) ;; esac
tools/setup.sh "${groups[@]}" </dev/null || fail "set-up"
stage build 3600 run_bazel build //broker:dunlin //load:dunlin-load //tests/{model:model_test,sim:random_sim_test,sim:random_history_sim_test,sim:unsettled_sim_test,sim/admission:matrix_test,history:check,unsettled:drive,unit/broker/modes/postgresql/inbox:contract,unit/broker/commands:random_transitions,unit/cluster:membership_sim_test} ||
  fail "the build"
bin=$(bazel_info bazel-bin)/tests
passed=0 failed=0
for name in "$@"; do
  if stage "long-$name" "$(limit_of "$name")" long_round "$name"; then ((++passed)); else ((++failed)); fi
  [ "$name" != fleet ] || grep -E '^(\||Growth|\w+: after)' "$STAGE_LOGS/long-fleet.log"
  [ "$name" != released ] || sed -n '/^Each cell is/,$p' "$STAGE_LOGS/long-released.log"
done
say "$passed passed, $failed failed"
((failed == 0))
