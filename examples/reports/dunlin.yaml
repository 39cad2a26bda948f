# Meters may only publish readings. The rule packs them into envelopes for RocketMQ.
listeners:
  - {name: tcp, transport: tcp, address: "127.0.0.1:1883"}
access:
  anonymous: false
  users:
    - {name: meter1, password: meter1-demo}
    - {name: meter2, password: meter2-demo}
  roles:
    - name: default
      topics:
        - {filter: meters/reading, allow: publish, retain: false, qos_max: 1}
rocketmq: {endpoint: "127.0.0.1:8081"}
rules:
  # linger_ms is how long a node waits to fill a batch. With the default of 5 ms, a small fleet has batches of one.
  - {id: readings, type: outbound, topic: meters, queue: meter_readings, format: envelope, linger_ms: 2s}
