#!/usr/bin/env bash
# Runs the fuzzers for a long time and prints what they reached, as rows of a table:
#   tests/fuzz/long.sh SECONDS [TARGET...]        (default: every target)
#   JOBS=2        the number of fuzzers that run at the same time
#   COVERAGE=1    also builds the fuzzers for clang's source coverage, and prints which share of the tested files they reached
#   SEED=0        the seed of libFuzzer; 0 means a new one, which the row names
#   UNIT_TIMEOUT=20  the seconds that one input may take; give more if you stop the fuzzers now and then (SIGSTOP)
# ~/.cache/dunlin/fuzz keeps the inputs that were found, for the next run. Its folder bin has the programs that run, so that you can
# build meanwhile, and its file pids has their process identifiers.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.." || exit 1
. tools/lib.sh
llvm=22
fuzz=(--config=fuzz)

# The files that a target is about, as arguments of llvm-cov.
files_of() { # target
  case $1 in
    decode_*) ls broker/mqtt/decode*.cpp broker/mqtt/wire.hpp ;;
    topic_*) ls broker/mqtt/topic.cpp broker/mqtt/ascii.hpp ;;
    scram_*) ls broker/access/scram*.cpp broker/access/crypto*.cpp ;;
    token_*) ls broker/access/tokens.cpp ;;
    user_file_*) ls broker/cli/{csv,user_file,password_file}.cpp ;;
    request_*) ls base/json_limits.cpp broker/api/http/{message,proto_json,json_errors}.cpp broker/product/signed_call.cpp ;;
    jwt_*) ls broker/access/web_tokens.cpp ;;
    record_file_*) ls storage/record_file.cpp ;;
    record_*) ls broker/modes/disk/store/{checkpoint,pieces}.cpp broker/routing/store/{kept_records,records}.cpp broker/modes/postgresql/inbox/store/pack.cpp rules/record.cpp ;;
    backend_*) ls rules/mapping.cpp rules/rocketmq/inflate.cpp ;;
    condition_*) ls rules/{condition,condition_parse,json_payload}.cpp ;;
    remoting_*) ls rules/remoting/{frame,json,messages,results,routes}.cpp ;;
    identity_*) ls broker/access/password_hash.cpp base/ip_network.cpp broker/guard/address.cpp ;;
    amqp_*) ls broker/product/amqp/{codec,protocol}.cpp ;;
    catalog_*) ls broker/access/catalog/{catalog,accounts}.cpp ;;
    config_*) ls broker/config/*.cpp ;;
    proxy_*) ls net/proxy_protocol*.cpp ;;
    websocket_*) ls net/websocket*.cpp ;;
    cluster_*) ls cluster/{frame,membership}.cpp broker/core/{forwarded,session_copy}.cpp ;;
    connection_*) ls broker/session/*.cpp broker/session/{publisher,subscriber}/*.cpp broker/routing/*.cpp broker/core/*.cpp ;;
  esac 2>/dev/null
}

build() { # configuration options...
  run_bazel build --symlink_prefix=/ "$@" "${targets[@]/#///tests/fuzz:}"
}
covered() { # target -> lines of its files that the whole corpus reaches, in percent
  local profile="$logs/$1.profraw" bin="$coverage_bin/tests/fuzz/$1"
  LLVM_PROFILE_FILE="$profile" timeout 600 "$bin" -runs=0 -entropic=0 "$found/$1" "tests/fuzz/corpus/${1%_fuzz}" >"$logs/$1.coverage.log" 2>&1
  "llvm-profdata-$llvm" merge -sparse "$profile" -o "$logs/$1.profdata" || return 1
  # shellcheck disable=SC2046
  "llvm-cov-$llvm" report "$bin" -instr-profile="$logs/$1.profdata" $(files_of "$1" | sed 's|^|/proc/self/cwd/|') >"$logs/$1.lines" 2>/dev/null
  awk '$1 == "TOTAL" { print $10 }' "$logs/$1.lines"
}
# Runs one in the place of this shell's child, at the lowest priority; its log ends with "cpu USER SYSTEM", in seconds.
fuzz_one() { # target
  local TIMEFORMAT='cpu %U %S'
  time nice -n 19 tests/fuzz/fuzz.sh "$1" "$found/bin/$1" "$SECONDS_EACH" "$found" -seed="${SEED:-0}" \
    -timeout="${UNIT_TIMEOUT:-20}"
}
row() { # target
  local log="$logs/$1.log" result="no finding" lines="-"
  grep -q "ERROR\|violated" "$log" && result="**a finding: see $log**"
  [ -n "$coverage_bin" ] && lines=$(covered "$1")
  printf '| %s | %s | %s s | %s s | %s | %s | %s | %s |\n' "$1" "$(sed -n 's/^INFO: Seed: //p' "$log" | head -n 1)" \
    "$(sed -n 's/^Done .* in \([0-9]*\) second.*/\1/p' "$log")" "$(awk '/^cpu / { printf "%d", $2 + $3 }' "$log")" \
    "$(awk '/stat::number_of_executed_units/ { print $2 }' "$log")" \
    "$(grep -o 'cov: [0-9]*' "$log" | tail -n 1 | cut -c6-)" "${lines:--}" "$result"
}

main() {
  SECONDS_EACH=${1:?seconds}
  shift
  tools/setup.sh build fuzz </dev/null || exit 1
  export DUNLIN_BAZEL_STARTUP="--output_base=$DUNLIN_CACHE/out-fuzz --max_idle_secs=30"
  found="$DUNLIN_CACHE/fuzz" logs="$STAGE_LOGS/fuzz-long"
  mkdir -p "$found/bin" "$logs"
  if [ $# = 0 ]; then
    # shellcheck disable=SC2046
    set -- $(run_bazel query 'filter(_fuzz$, kind(cc_binary, //tests/fuzz/...))' 2>/dev/null)
  fi
  targets=("${@#//tests/fuzz:}")

  stage "fuzzers: build" 3600 build "${fuzz[@]}" || exit 1
  local bin target
  bin=$(bazel_info "${fuzz[@]}" bazel-bin)
  for target in "${targets[@]}"; do cp -f "$bin/tests/fuzz/$target" "$found/bin/" || exit 1; done
  say "-- $(git log -1 --format='commit %h'), $("clang-$llvm" --version | head -n 1), $(date '+%F %T'): ${#targets[@]} targets," \
    "${JOBS:-2} at a time, $(elapsed "$SECONDS_EACH") each"
  for target in "${targets[@]}"; do
    while (($(jobs -rp | wc -l) >= ${JOBS:-2})); do wait -n; done
    say "-- $target"
    fuzz_one "$target" >"$logs/$target.log" 2>&1 &
    sleep 0.2
    pgrep -f "$found/bin/$target -" >>"$found/pids"
  done
  wait
  rm -f "$found/pids"
  coverage_bin=
  if [ "${COVERAGE:-1}" = 1 ] && stage "fuzzers: build for coverage" 3600 build "${fuzz[@]}" --config=coverage-of-fuzz; then
    coverage_bin=$(bazel_info "${fuzz[@]}" --config=coverage-of-fuzz bazel-bin)
  fi
  say "| target | seed | time | CPU time | executions | edges | lines of its files | result |"
  say "|---|---|---|---|---|---|---|---|"
  for target in "${targets[@]}"; do row "$target"; done
}
main "$@"; exit  # one line: this file may change while it runs
