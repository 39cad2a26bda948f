# shellcheck shell=bash
# NATS and rumqttd for brokers.sh, which sources this file. They are built at first use, with Go and with Cargo.

NATS_VERSION=2.15.3 RUMQTTD_VERSION=0.20.0
PEERS=${DUNLIN_CACHE:-~/.cache/dunlin}/peers
NATS_BIN=$PEERS/nats-$NATS_VERSION/nats-server RUMQTTD_BIN=$PEERS/rumqttd-$RUMQTTD_VERSION/target/release/rumqttd

# As the dependency of an empty project. "cargo install" would use its lock file, which names a crate that current compilers reject.
build_rumqttd() ( # folder
  rm -rf "$1" && cargo new --vcs none --name peer "$1" && cd "$1" &&
    cargo add "rumqttd@=$RUMQTTD_VERSION" && cargo build --release --package rumqttd
)
install_peer() { # NAME
  case $1 in
    nats) [ -x "$NATS_BIN" ] || GOBIN=${NATS_BIN%/*} go install "github.com/nats-io/nats-server/v2@v$NATS_VERSION" ;;
    rumqttd) [ -x "$RUMQTTD_BIN" ] || build_rumqttd "${RUMQTTD_BIN%/target/*}" ;;
  esac
}
nats_conf() { # PORT DIR
  local tls="tls { cert_file: \"$BROKER_TLS/cert.pem\", key_file: \"$BROKER_TLS/key.pem\", timeout: 30 }"
  cat <<EOF
server_name: bench
listen: "127.0.0.1:-1"
max_pending: 1GB
write_deadline: "20s"
jetstream { store_dir: "$2/data", limits { default_max_consumers: -1 } }
mqtt {
  listen: "127.0.0.1:$1"
  # The sum over a client's subscriptions must stay below 65,536. A backend of the fleet has 500, and other clients up to five.
  max_ack_pending: $([ -n "$BROKER_TLS" ] && echo 100 || echo 13000)
  consumer_memory_storage: true
  ${BROKER_TLS:+$tls}
}
EOF
}
rumqttd_conf() { # PORT
  local tls="tls = { certpath = \"$BROKER_TLS/cert.pem\", keypath = \"$BROKER_TLS/key.pem\" }"
  cat <<EOF
id = 0
[router]
max_connections = 20010
max_outgoing_packet_count = 1000
max_segment_size = 104857600
max_segment_count = 10
[v4.1]
name = "bench"
listen = "127.0.0.1:$1"
next_connection_delay_ms = 0
connections = { connection_timeout_ms = 60000, max_payload_size = 2000000, max_inflight_count = 30000, dynamic_filters = true }
${BROKER_TLS:+$tls}
EOF
}
