# For ./run.sh --rocketmq4, which sources this file.
# shellcheck shell=bash

rocketmq4_started=0

create_rocketmq4_topics() { # and groups: those that `dunlin check` names, and the group of the hints
  local command kind name
  while read -r command kind name; do
    # mqadmin exits with 0 even if it fails.
    tools/rocketmq4/client.sh mqadmin "$command" -c DefaultCluster "$kind" "$name" </dev/null | grep success || return
  done < <(
    $NODE check --config "$CONFIG" "${options[@]}" 2>&1 | sed -n 's/.*needs: mqadmin \([A-Za-z]*\) .* -c DefaultCluster /\1 /p'
    echo updateSubGroup -g try
  )
}

start_rocketmq4() {
  local port process
  for process in "${RMQ4_NAMESRV_PORT:-9876}:namesrv" "${RMQ4_BROKER_PORT:-10911}:broker"; do
    port=${process%:*} process=${process#*:}
    # shellcheck source=/dev/null
    (. tools/rocketmq4/env.sh && rmq4_up "$process") && continue
    if port_open "$port"; then
      say "Port $port, which RocketMQ needs, is taken by $(port_owner "$port"): stop that, or RMQ4_NAMESRV_PORT=19876 RMQ4_BROKER_PORT=20911 ./run.sh --rocketmq4"
      return 1
    fi
    rocketmq4_started=1
  done
  stage "RocketMQ 4 (the first time fetches its jars)" 1200 tools/rocketmq4/start.sh 9>&- || return
  options+=(--set "rocketmq.name_servers.0=127.0.0.1:${RMQ4_NAMESRV_PORT:-9876}")
  stage "topics of the rules" 300 create_rocketmq4_topics 9>&-
}

stop_rocketmq4() {
  ((rocketmq4_started)) || return 0
  say "Stopping RocketMQ 4 ..."
  tools/rocketmq4/stop.sh
}

rocketmq4_hints() { # the options of Mosquitto's clients
  local client="${RMQ4_NAMESRV_PORT:+RMQ4_NAMESRV_PORT=$RMQ4_NAMESRV_PORT }tools/rocketmq4/client.sh"
  cat <<H
  device to backend: the rule "report" takes sensors/# to RocketMQ's topic sensors_up
    mosquitto_pub $1 -t sensors/room1/temperature -q 1 -m 21.5
    $client RemotingConsume --topic sensors_up --group try --count 1
  backend to device: the rule "command" takes RocketMQ's topic sensors_down to sensors/...
    mosquitto_sub $1 -t 'sensors/#' -v
    $client RemotingSend --topic sensors_down --property mqttSecondTopic=/room1/set on
H
}
