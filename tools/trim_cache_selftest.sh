#!/usr/bin/env bash
# Checks that trim_cache of tools/lib.sh keeps the files that were read last, up to the size that is given.
set -euo pipefail
. "$(dirname "$0")/lib.sh"
TMP=$(mktemp -d)
trap 'rm -rf "$TMP"' EXIT
mkdir "$TMP/a folder"
for day in 1 2 3 4; do
  head -c 1M /dev/zero >"$TMP/a folder/$day"
  touch -a -d "2020-01-0$day" "$TMP/a folder/$day"
done
touch -a "$TMP/a folder/2"  # the second was used again
left() { ls "$TMP/a folder" | xargs; }

trim_cache "$TMP" 1
[ "$(left)" = "1 2 3 4" ] || fail "1 GB is enough for four files of 1 MB, but these are left: $(left)"
trim_cache "$TMP" 0.002
[ "$(left)" = "2 4" ] || fail "the two that were read last should be left, not: $(left)"
head -c 17M /dev/zero >"$TMP/a folder/program"
trim_cache "$TMP" 0.018
[ "$(left)" = "2 4" ] || fail "a large file should go before older small ones, but these are left: $(left)"
