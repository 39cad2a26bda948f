#!/usr/bin/env bash
# Tests debian_release of tools/lib.sh.
set -euo pipefail
. tools/lib.sh
unset SETUP_DEBIAN
file=$(mktemp)
trap 'rm -f "$file"' EXIT

release_of() { # ID VERSION_ID [ID_LIKE]
  printf 'ID=%s\nVERSION_ID="%s"\nID_LIKE="%s"\n' "$1" "$2" "${3-}" >"$file"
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
[ "$(release_of debian 11)" = untested ]
[ "$(release_of ubuntu 24.04 debian)" = untested ]
[ "$(release_of linuxmint 22 ubuntu)" = untested ]
refused release_of fedora 42
refused release_of rocky 9 'rhel fedora'
SETUP_OS_RELEASE=$file.absent refused debian_release
