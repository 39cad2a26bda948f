#!/usr/bin/env bash
# Runs a program of RocketMQ 4.9.7 against the server of start.sh.
#   client.sh mqadmin COMMAND ...
#   client.sh RemotingConsume --topic T --group G [--count N]      these two as in tests/e2e/java/run.sh
#   client.sh RemotingSend --topic T [--property k=v]... [BODY...]
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "${BASH_SOURCE[0]}")/env.sh"
[ $# -gt 0 ] || { sed -n '2,5s/^# //p' "$0" >&2; exit 2; }
"$RMQ4_HERE/fetch.sh"
export NAMESRV_ADDR=127.0.0.1:$RMQ4_NAMESRV_PORT
[ "$1" = mqadmin ] || exec "${RMQ4_JAVA[@]}" -Xmx128m "$1" --namesrv "$NAMESRV_ADDR" "${@:2}"
mkdir -p "$RMQ4_RUN/conf"
echo '<configuration/>' >"$RMQ4_RUN/conf/logback_tools.xml"
exec "${RMQ4_JAVA[@]}" -Xmx128m org.apache.rocketmq.tools.command.MQAdminStartup "${@:2}"
