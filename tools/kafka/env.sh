# shellcheck shell=bash
# Sourced by the scripts beside it: a single-node Apache Kafka (KRaft) on 127.0.0.1, for development and tests.
#   KAFKA_VERSION  4.4.0
#   KAFKA_PORT     9092, the plaintext listener; the controller uses this + 1
#   KAFKA_CACHE    the jars; default ${XDG_CACHE_HOME:-~/.cache}/dunlin/kafka
#   KAFKA_RUN      configuration, data, log and pid file; default $KAFKA_CACHE/run-$KAFKA_PORT
#   KAFKA_HEAP     256m
#   KAFKA_WAIT_S   180: longest wait for the broker to be ready, seconds
#   KAFKA_KEYSTORE a PEM file with a private key and its certificate: adds a SASL_SSL listener on KAFKA_PORT + 2, with
#                  PLAIN and SCRAM-SHA-256 for the user dunlin, password dunlin-secret
KAFKA_HERE=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
KAFKA_VERSION=${KAFKA_VERSION:-4.4.0}
KAFKA_PORT=${KAFKA_PORT:-9092}
KAFKA_CACHE=${KAFKA_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/dunlin/kafka}
KAFKA_RUN=${KAFKA_RUN:-$KAFKA_CACHE/run-$KAFKA_PORT}
KAFKA_HEAP=${KAFKA_HEAP:-256m}
KAFKA_WAIT_S=${KAFKA_WAIT_S:-180}
KAFKA_KEYSTORE=${KAFKA_KEYSTORE:-}
KAFKA_LIB=$KAFKA_CACHE/lib-$KAFKA_VERSION
KAFKA_JAVA=(java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -Djava.net.preferIPv4Stack=true -cp "$KAFKA_LIB/*")

kafka_fail() {
  echo "kafka: $*" >&2
  exit 1
}

# Whether the process that start.sh recorded is running; its pid may have been reused.
kafka_up() {
  [ -s "$KAFKA_RUN/pid" ] && grep -qzxF -- "$KAFKA_RUN/server.properties" "/proc/$(cat "$KAFKA_RUN/pid")/cmdline" 2>/dev/null
}

# Downloads the jars with Maven, once.
kafka_fetch() {
  [ -e "$KAFKA_LIB/.complete" ] && return 0
  command -v mvn >/dev/null || kafka_fail "mvn is missing: tools/setup.sh rocketmq"
  mkdir -p "$KAFKA_CACHE"
  (
    flock 8
    [ -e "$KAFKA_LIB/.complete" ] && exit 0
    echo "kafka: fetching jars into $KAFKA_LIB (once, about 55 MB)" >&2
    rm -rf "$KAFKA_LIB" &&
      timeout 900 mvn -q -B -f "$KAFKA_HERE/pom.xml" -Dkafka.version="$KAFKA_VERSION" -DincludeScope=runtime \
        -DoutputDirectory="$KAFKA_LIB" dependency:copy-dependencies >&2 &&
      touch "$KAFKA_LIB/.complete"
  ) 8>"$KAFKA_LIB.lock" || kafka_fail "the jars could not be fetched"
}

kafka_tool() { # class, arguments
  "${KAFKA_JAVA[@]}" -Xmx128m -Dorg.slf4j.simpleLogger.defaultLogLevel=error "$@"
}
