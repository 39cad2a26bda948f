# Sourced by the scripts beside it: a small real RocketMQ 4.9.7 on 127.0.0.1, for development and tests.
#   RMQ4_NAMESRV_PORT  9876
#   RMQ4_BROKER_PORT   10911; the broker also takes this - 2 and this + 1
#   RMQ4_BROKER        broker-a. With another name and port, a second broker joins the same name server
#   RMQ4_RUN           configuration, store, logs and pid files; default: below RMQ_CACHE of ../rocketmq/env.sh
#   RMQ4_BROKER_CONF   further lines for broker.conf
#   RMQ4_ACL           the content of plain_acl.yml, which enables ACL
#   RMQ4_JAVA_OPTIONS  further options of the servers' JVMs, such as those of TLS
# shellcheck shell=bash disable=SC2034
RMQ4_HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=/dev/null
. "$RMQ4_HERE/../rocketmq/env.sh"
RMQ4_NAMESRV_PORT=${RMQ4_NAMESRV_PORT:-9876}
RMQ4_BROKER_PORT=${RMQ4_BROKER_PORT:-10911}
RMQ4_BROKER=${RMQ4_BROKER:-broker-a}
RMQ4_RUN=${RMQ4_RUN:-$RMQ_CACHE/run4-$RMQ4_BROKER_PORT}
RMQ4_LIB=$RMQ_CACHE/lib4-$(cksum <"$RMQ4_HERE/pom.xml" | cut -d' ' -f1)
RMQ4_CLIENTS=("$RMQ4_HERE"/../../tests/e2e/java/{Common,RemotingConsume,RemotingSend}.java)
RMQ4_CLASSES=$RMQ4_LIB-classes-$(cat "${RMQ4_CLIENTS[@]}" | cksum | cut -d' ' -f1)
RMQ4_JAVA=(java "${RMQ_JAVA_ACCESS[@]}" -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -Djava.net.preferIPv4Stack=true
  -Duser.home="$RMQ4_RUN" -Drocketmq.home.dir="$RMQ4_RUN" -cp "$RMQ4_CLASSES:$RMQ4_LIB/*")

rmq4_up() { # namesrv or broker: whether the recorded process runs; its pid may belong to something else by now
  local pid
  pid=$(cat "$RMQ4_RUN/$1.pid" 2>/dev/null) && [ -n "$pid" ] &&
    grep -qsaF -- "$RMQ4_RUN/conf/$1.conf" "/proc/$pid/cmdline"
}
