#!/usr/bin/env bash
# Starts a local Apache Kafka and waits until it is ready: tools/kafka/start.sh [TOPIC...]
# The topics are created with 4 partitions each. A running broker is left alone, and a stopped one keeps its data.
# Needs Java 25 and Maven 3.10; env.sh lists the settings.
set -euo pipefail
# shellcheck source=tools/kafka/env.sh
. "$(dirname "${BASH_SOURCE[0]}")/env.sh"
config=$KAFKA_RUN/server.properties log=$KAFKA_RUN/kafka.log

write_config() {
  local listeners=PLAINTEXT://127.0.0.1:$KAFKA_PORT controller=127.0.0.1:$((KAFKA_PORT + 1))
  [ -z "$KAFKA_KEYSTORE" ] || listeners+=,SASL_SSL://127.0.0.1:$((KAFKA_PORT + 2))
  cat <<C
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@$controller
controller.listener.names=CONTROLLER
listeners=$listeners,CONTROLLER://$controller
advertised.listeners=$listeners
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,CONTROLLER:PLAINTEXT
inter.broker.listener.name=PLAINTEXT
log.dirs=$KAFKA_RUN/data
auto.create.topics.enable=false
num.network.threads=2
num.io.threads=2
background.threads=2
offsets.topic.num.partitions=1
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
share.coordinator.state.topic.replication.factor=1
share.coordinator.state.topic.min.isr=1
group.initial.rebalance.delay.ms=0
group.min.session.timeout.ms=1000
# After a crash the broker waits this long for its former registration to expire.
broker.session.timeout.ms=4000
broker.heartbeat.interval.ms=500
# The default of 128 MiB would take half of the heap.
log.cleaner.dedupe.buffer.size=4194304
C
  [ -n "$KAFKA_KEYSTORE" ] || return 0
  local prefix=listener.name.sasl_ssl security=org.apache.kafka.common.security
  cat <<C
ssl.keystore.type=PEM
ssl.keystore.location=$KAFKA_KEYSTORE
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256
$prefix.plain.sasl.jaas.config=$security.plain.PlainLoginModule required user_dunlin="dunlin-secret";
$prefix.scram-sha-256.sasl.jaas.config=$security.scram.ScramLoginModule required;
C
}

kafka_fetch
if ! kafka_up; then
  mkdir -p "$KAFKA_RUN"
  write_config >"$config"
  if [ ! -e "$KAFKA_RUN/data/meta.properties" ]; then
    kafka_tool kafka.tools.StorageTool format --config "$config" --cluster-id ZHVubGluLXRlc3Qta2Fma2 \
      --add-scram 'SCRAM-SHA-256=[name=dunlin,password=dunlin-secret]' >"$log" 2>&1 ||
      kafka_fail "the storage could not be formatted: $(tail -20 "$log")"
  fi
  : >"$log"
  setsid nohup "${KAFKA_JAVA[@]}" -Xmx"$KAFKA_HEAP" -Dorg.slf4j.simpleLogger.showDateTime=true kafka.Kafka "$config" >>"$log" 2>&1 </dev/null &
  echo $! >"$KAFKA_RUN/pid"
fi
SECONDS=0
until grep -q 'Kafka Server started' "$log"; do
  kill -0 "$(cat "$KAFKA_RUN/pid")" 2>/dev/null || kafka_fail "the broker has exited: $(tail -20 "$log")"
  ((SECONDS < KAFKA_WAIT_S)) || kafka_fail "not ready after $KAFKA_WAIT_S s; its log is $log"
  sleep 0.2
done
for topic in "$@"; do
  kafka_tool org.apache.kafka.tools.TopicCommand --bootstrap-server "127.0.0.1:$KAFKA_PORT" --create --if-not-exists \
    --topic "$topic" --partitions 4 >/dev/null
done
echo "kafka: version $KAFKA_VERSION is ready at 127.0.0.1:$KAFKA_PORT; its log is $log"
