#!/usr/bin/env bash
# Builds the last release (tests/released/last_release.txt) from its commit, once.
# It prints the folder that has the program `dunlin` and its `source`.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. tools/lib.sh
read -r _ commit <tests/released/last_release.txt
kept=$DUNLIN_CACHE/released/$commit
if [ ! -x "$kept/dunlin" ]; then
  mkdir -p "$kept/source"
  git archive "$commit" | tar -x -C "$kept/source"
  tools/setup.sh build </dev/null >&2
  (cd "$kept/source" && run_bazel build //broker:dunlin && cp bazel-bin/broker/dunlin .. && bazel clean --expunge) >&2
fi
echo "$kept"
