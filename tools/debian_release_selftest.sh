#!/usr/bin/env bash
# Tests debian_release of tools/lib.sh.
set -euo pipefail
. tools/lib.sh
unset SETUP_DEBIAN
file=$(mktemp)
trap 'rm -f "$file"' EXIT

release_of() { # ID VERSION_ID
  printf 'ID=%s\nVERSION_ID="%s"\n' "$1" "$2" >"$file"
  (SETUP_OS_RELEASE=$file debian_release) 2>&1
}
refused() { # command...
  local said
  if said=$("$@" 2>&1); then fail "accepted: $*"; fi
  [[ $said == *Containerfile* ]] || fail "no pointer to the Containerfile: $said"
}

[ "$(release_of debian 12)" = 12 ]
[ "$(release_of debian 13)" = 13 ]
[ "$(SETUP_DEBIAN=13 release_of ubuntu 24.04)" = 13 ]
refused release_of debian 11
refused release_of ubuntu 24.04
SETUP_OS_RELEASE=$file.absent refused debian_release
