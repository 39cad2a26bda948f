#!/usr/bin/env bash
# Starts what is not running: start.sh [namesrv] [broker]   (default: both). Variables: env.sh.
set -euo pipefail
# shellcheck source=/dev/null
. "$(dirname "${BASH_SOURCE[0]}")/env.sh"
[ $# -gt 0 ] || set -- namesrv broker
"$RMQ4_HERE/fetch.sh"
mkdir -p "$RMQ4_RUN/conf"
cd "$RMQ4_RUN/conf"

echo "listenPort=$RMQ4_NAMESRV_PORT" >namesrv.conf
cat >broker.conf <<CONF
brokerName=$RMQ4_BROKER
brokerIP1=127.0.0.1
brokerIP2=127.0.0.1
listenPort=$RMQ4_BROKER_PORT
namesrvAddr=127.0.0.1:$RMQ4_NAMESRV_PORT
autoCreateTopicEnable=false
autoCreateSubscriptionGroup=false
storePathRootDir=$RMQ4_RUN/store
mappedFileSizeCommitLog=67108864
mappedFileSizeConsumeQueue=600000
maxHashSlotNum=100000
maxIndexNum=400000
diskMaxUsedSpaceRatio=95
waitTimeMillsInSendQueue=5000
osPageCacheBusyTimeOutMills=5000
aclEnable=$([ -n "${RMQ4_ACL:-}" ] && echo true || echo false)
${RMQ4_BROKER_CONF:-}
CONF
[ -z "${RMQ4_ACL:-}" ] || rmq4_up broker || echo "$RMQ4_ACL" >plain_acl.yml

declare -A class=([namesrv]=namesrv.NamesrvStartup [broker]=broker.BrokerStartup) heap=([namesrv]=96m [broker]=384m)
read -ra options <<<"${RMQ4_JAVA_OPTIONS:-}"
for name in "$@"; do
  rmq4_up "$name" && continue
  out=$RMQ4_RUN/$name.out
  echo '<configuration/>' >"logback_$name.xml"
  : >"$out"
  LD_PRELOAD=$RMQ_SHIM setsid "${RMQ4_JAVA[@]}" "-Xmx${heap[$name]}" "${options[@]}" \
    --add-opens=java.base/{java.nio,sun.nio.ch,jdk.internal.ref}=ALL-UNNAMED \
    -Drocketmq.broker.diskSpace{WarningLevel,CleanForcibly}Ratio=0.99 \
    "org.apache.rocketmq.${class[$name]}" -c "$RMQ4_RUN/conf/$name.conf" >"$out" 2>&1 </dev/null &
  echo $! >"$RMQ4_RUN/$name.pid"
  deadline=$((SECONDS + 2 * RMQ_WAIT_S))
  until grep -q 'boot success' "$out"; do
    if ((SECONDS >= deadline)) || ! kill -0 $! 2>/dev/null; then
      tail -n 20 "$out" >&2
      rmq_fail "RocketMQ 4's $name has not started"
    fi
    sleep 0.2
  done
done
echo "rocketmq: name server 127.0.0.1:$RMQ4_NAMESRV_PORT, $RMQ4_BROKER 127.0.0.1:$RMQ4_BROKER_PORT"
