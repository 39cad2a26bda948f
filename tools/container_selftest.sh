#!/usr/bin/env bash
# Tests tools/container.sh with substitutes for Podman and Docker. TEST_BASH names another Bash for it, such as 3.2.
set -euo pipefail
. tools/lib.sh
unset SETUP_DEBIAN CONTAINER_ENGINE CONTAINER_PORTS
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export PATH=$work:$PATH SETUP_OS_RELEASE=$work/os-release
cat >"$work/podman" <<'S'
#!/bin/sh
case " ${FAILING-} " in *" ${0##*/}-$1 "*) exit 125 ;; esac
[ "$1" != build ] || printf '{%s}' "$@"
[ "$1" = run ] || exit 0
printf '[%s]' "${0##*/}" "$@"
exit 7
S
chmod +x "$work/podman"
ln -s podman "$work/docker"

expect() { # regular expression for the output and the exit code, script, its arguments...
  # shellcheck disable=SC2016
  said=$("${TEST_BASH:-bash}" -uc '. tools/container.sh; run_in_container_if_needed "$@"; echo native' - "${@:2}" 2>&1) || said+=" exit $?"
  [[ $said =~ $1 ]] || fail "${*:2}: expected '$1' in: $said"
}
published() { grep -oP '(?<=\[--publish\]\[)[^]]*(?=:)' <<<"$said" | paste -sd' '; }

printf 'ID=ubuntu\nID_LIKE=debian\n' >"$SETUP_OS_RELEASE"
expect '^native$' run.sh
expect '^native$' run.sh -- --container
expect '\[run.sh]\[--nodes]\[2]\[--kafka]\[--]\[a b] exit 7$' run.sh --nodes 2 --container --kafka -- 'a b'
[ "$(published)" = "$(echo 127.0.0.1:{9092,1883,8080,8083,1893,8090,8093})" ]
[[ $said != *privileged* ]]
CONTAINER_PORTS=1884 expect 'exit 7$' run.sh --container
[ "$(published)" = 127.0.0.1:1884 ]
expect '\{SETUP_GROUPS=}\{--tag}\{localhost/dunlin-scripts}' run.sh --container --nodes 1 -- --kafka
expect '\{SETUP_GROUPS=postgresql rocketmq}.*\[localhost/dunlin-scripts:postgresql-rocketmq]' run.sh --container --kafka --rocketmq --nodes 3
expect '\{SETUP_GROUPS=e2e}' test.sh --container
expect '\{SETUP_GROUPS=test package}' test.sh --container --all

echo ID=fedora >"$SETUP_OS_RELEASE"
expect '\[podman].*\[test.sh] exit 7$' test.sh
[[ $said != *privileged* && $said != *publish* ]]
expect 'exit 7$' test.sh --quick unit
[[ $said != *privileged* ]]
expect '\[--privileged].*\[test.sh]\[--all]' test.sh --all
expect '^native$' test.sh --help
SETUP_DEBIAN=12 expect '^native$' run.sh

rm "$SETUP_OS_RELEASE" # as on macOS
CONTAINER_ENGINE=docker expect '\[docker]' run.sh
FAILING=podman-info expect '\[docker]' run.sh
FAILING='podman-info docker-info' expect 'Podman or Docker.* exit 1$' run.sh
FAILING=podman-build expect 'exit 1$' run.sh
