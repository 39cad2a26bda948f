#!/usr/bin/env bash
# Runs one fuzzer: tests/fuzz/fuzz.sh NAME BINARY [SECONDS [FOLDER [options of libFuzzer...]]]
# It begins with the corpus of the source tree. libFuzzer keeps new inputs in FOLDER and uses them again the next time;
# an input that fails is written there too. `bazel test //...` calls this script for each fuzzer, with FUZZ_RUNS
# in place of SECONDS, so that every machine tries the same inputs.
set -euo pipefail
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
target=$1 binary=$2 folder=${4:-$TEST_UNDECLARED_OUTPUTS_DIR}
if [ $# -gt 2 ]; then limit=-max_total_time=$3; else limit=-runs=$FUZZ_RUNS; fi
shift $(($# < 4 ? $# : 4))
name=${target%_fuzz}
mkdir -p "$folder/$target"
if [ -e "$here/dictionaries/$name.dict" ]; then
  set -- -dict="$here/dictionaries/$name.dict" "$@"
elif [ "$name" = config ]; then  # every key and every word that is a value in the configuration
  grep -ohE '[A-Za-z_0-9]+ = [0-9]+;' "$here/../../proto/config.proto" | sed 's/ = .*//' | tr A-Z a-z | sort -u |
    sed 's/.*/"&"/' >"$folder/config.dict"
  set -- -dict="$folder/config.dict" "$@"
fi
if [ "$name" = connection ]; then  # an input has thousands of features: counting them would take longer than running it
  set -- -entropic=0 "$@"
fi
exec "$binary" "$limit" -seed="${DUNLIN_SEED:-1}" -timeout=20 -rss_limit_mb=1024 -print_final_stats=1 -close_fd_mask=1 \
  -artifact_prefix="$folder/$target-" "$@" "$folder/$target" "$here/corpus/$name"
