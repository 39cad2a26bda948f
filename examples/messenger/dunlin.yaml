# A phone publishes to app/out/USER, and subscribes to app/in/USER. Only the backend knows the users and the rooms.
listeners:
  - {name: tcp, transport: tcp, address: "127.0.0.1:1883"}
  - {name: websocket, transport: websocket, address: "127.0.0.1:8083"}
http:
  keys:
    # Publishing and presence need only the role backend. Deleting a user needs admin.
    - {name: messenger, role: admin, secret: messenger-demo-key-for-the-example}
access:
  anonymous: false
  jwt: {keys_file: keys.json, issuer: messenger, audience: messenger}
  roles:
    - name: default
      topics:
        - {filter: "app/out/%u", allow: publish, retain: false, qos_max: 1}
        - {filter: "app/in/%u", allow: subscribe}
limits: {packet_bytes_max: 16KiB}
connectors:
  - name: backend
    webhook:
      url: http://127.0.0.1:8000/webhook
      secret: whsec_bWVzc2VuZ2VyLWRlbW8tc2VjcmV0LWZvci10aGUtd2ViaG9vay4u
rules:
  - {id: requests, type: outbound, connector: backend, topics: ["app/out/+"], order: device}
