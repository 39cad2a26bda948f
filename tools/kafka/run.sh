# For ./run.sh --kafka, which sources this file.
# shellcheck shell=bash

kafka_started=0

add_entry() { # list, key that every entry has, KEY=VALUE...: appends an entry to a list of the configuration
  local n=0 pair
  while [ -n "$(setting "$1\.$n\.$2" '')" ]; do ((++n)); done
  for pair in "${@:3}"; do options+=(--set "$1.$n.$pair"); done
}

start_kafka() {
  local port=${KAFKA_PORT:-9092}
  # shellcheck source=/dev/null
  if ! (. tools/kafka/env.sh && kafka_up); then
    if port_open "$port"; then
      say "Port $port, which Kafka needs, is taken by $(port_owner "$port"): stop that, or KAFKA_PORT=19092 ./run.sh --kafka"
      return 1
    fi
    kafka_started=1
  fi
  stage "Kafka (the first time fetches 55 MB)" 1200 tools/kafka/start.sh telemetry commands 9>&- || return
  add_entry connectors name name=kafka "kafka.bootstrap_servers=127.0.0.1:$port"
  add_entry rules id id=to_kafka type=outbound connector=kafka topic=meters queue=telemetry
  add_entry rules id id=from_kafka type=inbound connector=kafka topic=devices queue=commands
}

stop_kafka() {
  ((kafka_started)) || return 0
  say "Stopping Kafka ..."
  tools/kafka/stop.sh
}

kafka_hints() { # the options of Mosquitto's clients
  local tool="${KAFKA_PORT:+KAFKA_PORT=$KAFKA_PORT }tools/kafka/tool.sh"
  cat <<H
  device to Kafka: the rule "to_kafka" takes meters/# to the topic telemetry
    mosquitto_pub $1 -t meters/7 -q 1 -m 21.5
    $tool consume --topic telemetry --from-beginning --max-messages 1
  Kafka to device: the rule "from_kafka" publishes the topic commands to devices
    mosquitto_sub $1 -t 'devices/#' -v
    echo on | $tool produce --topic commands
H
}
