# Three nodes with the configuration of one example, PostgreSQL and RocketMQ: EXAMPLE=chat docker compose -f examples/compose.yaml up
# For trying things out: the passwords are public, PostgreSQL has no standby, and RocketMQ has no volume.
# The tests validate this file with Compose. It has not been run with a container engine.
name: dunlin-examples

x-node: &node
  build: {context: .., dockerfile: Containerfile}
  volumes: ["./${EXAMPLE:-chat}/dunlin.yaml:/etc/dunlin/dunlin.yaml:ro"]
  stop_grace_period: 45s
  depends_on:
    postgresql: {condition: service_healthy}

x-node-environment: &node-environment
  DUNLIN_NODE_DATA_DIR: /var/lib/dunlin
  DUNLIN_NODE_REACTORS: "1"
  DUNLIN_LISTENERS_TCP_ADDRESS: 0.0.0.0:1883
  DUNLIN_LISTENERS_WEBSOCKET_TRANSPORT: websocket
  DUNLIN_LISTENERS_WEBSOCKET_ADDRESS: 0.0.0.0:8083
  DUNLIN_CLUSTER_LISTEN: 0.0.0.0:7946       # the nodes find each other in the database
  DUNLIN_CLUSTER_SECRET: cluster-demo-secret-for-the-examples
  DUNLIN_STORE_SESSIONS: postgresql
  DUNLIN_STORE_POSTGRESQL_URL: postgresql://dunlin:postgresql-demo@postgresql/dunlin
  DUNLIN_ROCKETMQ_ENDPOINT: rocketmq-proxy:8081

x-rocketmq: &rocketmq
  image: apache/rocketmq:5.5.0
  volumes: ["../k8s/components/rocketmq:/etc/rocketmq:ro"]
  restart: on-failure

services:
  n1:
    <<: *node
    environment: {<<: *node-environment, DUNLIN_NODE_NAME: n1, DUNLIN_HTTP_ADDRESS: "0.0.0.0:8080"}
    ports: ["127.0.0.1:1883:1883", "127.0.0.1:8083:8083", "127.0.0.1:8080:8080"]
  n2:
    <<: *node
    environment: {<<: *node-environment, DUNLIN_NODE_NAME: n2}
    ports: ["127.0.0.1:1884:1883", "127.0.0.1:8084:8083"]
  n3:
    <<: *node
    environment: {<<: *node-environment, DUNLIN_NODE_NAME: n3}
    ports: ["127.0.0.1:1885:1883", "127.0.0.1:8085:8083"]

  postgresql:
    image: postgres:17    # a later major version cannot open the files of an existing volume
    environment: {POSTGRES_USER: dunlin, POSTGRES_PASSWORD: postgresql-demo}
    volumes: ["postgresql:/var/lib/postgresql/data"]
    healthcheck:
      test: [CMD, pg_isready, --host=127.0.0.1, --username=dunlin]
      interval: 2s
      retries: 30

  rocketmq-names:
    <<: *rocketmq
    command: [sh, mqnamesrv]
    environment: {JAVA_OPT_EXT: -Xms256m -Xmx256m -Xmn128m}
  rocketmq-broker:
    <<: *rocketmq
    command: [sh, mqbroker, -n, "rocketmq-names:9876", -c, /etc/rocketmq/broker.conf]
    environment: {JAVA_OPT_EXT: "-Xms1g -Xmx1g -Xmn512m -XX:MaxDirectMemorySize=1g"}
    depends_on: [rocketmq-names]
  rocketmq-topics:      # mqadmin exits with 0 even if it fails, so this reads its output
    <<: *rocketmq
    command:
      - sh
      - -c
      - |
        until sh mqadmin updateTopic -n rocketmq-names:9876 -c DefaultCluster -t meter_readings | grep success; do sleep 2; done
        sh mqadmin updateSubGroup -n rocketmq-names:9876 -c DefaultCluster -g meter_backend | grep success
    depends_on: [rocketmq-broker]
  rocketmq-proxy:
    <<: *rocketmq
    command: [sh, mqproxy, -n, "rocketmq-names:9876", -pc, /etc/rocketmq/rmq-proxy.json]
    environment: {JAVA_OPT_EXT: -Xms512m -Xmx512m -Xmn256m}
    ports: ["127.0.0.1:8081:8081"]
    depends_on:
      rocketmq-topics: {condition: service_completed_successfully}

volumes:
  postgresql:
