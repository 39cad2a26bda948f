# A message from ann to bob goes to chat/bob/ann. The ACL makes the last level trustworthy: nobody else may publish there.
listeners:
  - {name: tcp, transport: tcp, address: "127.0.0.1:1883"}
  - {name: websocket, transport: websocket, address: "127.0.0.1:8083"}
access:
  anonymous: false
  users:
    - {name: ann, password: ann-demo}
    - {name: bob, password: bob-demo}
    - {name: eve, password: eve-demo}
  roles:
    - name: default
      topics:
        - {filter: "chat/+/%u", allow: publish, retain: false, qos_max: 1}
        - {filter: "chat/%u/+", allow: subscribe}
