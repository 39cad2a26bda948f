#!/usr/bin/env bash
# Checks that stage of tools/lib.sh ends a command that stalls, but not one that is only slow,
# and that kill_marked reaches a server in another session.
set -uo pipefail
STAGE_LOGS=$TEST_TMPDIR
. "$(dirname "$0")/lib.sh"

slow() { for n in $(seq 40); do echo "[$n / 40]" && sleep 0.2; done; }
output=$(SECONDS_BETWEEN_PROGRESS=2 stage slow 5 slow) || fail "a stage that made progress was ended: $output"
[[ $output = *" / 40]"*"done in "*"(CPU time "* ]] || fail "no progress or times in: $output"

output=$(stage stalled 1 sleep 600)
[[ $? = 124 && $output = *"stalled: no output for 1s"* ]] || fail "a stalled stage went on: $output"

server=$(MARK=$$ setsid bash -c 'echo $$; exec sleep 600 >&-' &)
for _ in $(seq 100); do
  kill_marked "MARK=$$"
  [ -e "/proc/$server/exe" ] || exit 0
  sleep 0.1
done
fail "a marked process has survived"
