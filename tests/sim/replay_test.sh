#!/usr/bin/env bash
# A seed gives the same history in another process, whichever seeds ran before it.
set -euo pipefail
program=$1
mkdir "$TEST_TMPDIR"/{together,alone}
run() { SIM_HISTORY=$TEST_TMPDIR/$1 DUNLIN_SEED=$2 SIM_SEEDS=$3 "$program" --gtest_filter='RandomHistory.*' --gtest_brief=1; }
run together 1 3
for seed in 1 2 3; do run alone $seed 1; done
[ -s "$TEST_TMPDIR/alone/DiskOverlapping.3" ]
diff -rq "$TEST_TMPDIR"/{together,alone}
