#!/usr/bin/env bash
# Runs one of Kafka's command line tools against the local broker: tools/kafka/tool.sh topics|consume|produce|groups ARGUMENTS...
#   for example: tools/kafka/tool.sh consume --topic telemetry --from-beginning
set -euo pipefail
# shellcheck source=tools/kafka/env.sh
. "$(dirname "${BASH_SOURCE[0]}")/env.sh"
case ${1:-} in
  topics) class=TopicCommand ;;
  consume) class=consumer.ConsoleConsumer ;;
  produce) class=ConsoleProducer ;;
  groups) class=consumer.group.ConsumerGroupCommand ;;
  *) sed -n '2,3s/^# //p' "$0" >&2; exit 2 ;;
esac
kafka_fetch
kafka_tool "org.apache.kafka.tools.$class" --bootstrap-server "127.0.0.1:$KAFKA_PORT" "${@:2}"
