# A valve may publish only its replies. It needs no subscription to receive commands.
listeners:
  - {name: tcp, transport: tcp, address: "127.0.0.1:1883"}
commands:
  enabled: true
http:
  keys:
    - {name: irrigation, role: backend, secret: irrigation-demo-key-for-the-example}
access:
  anonymous: false
  users:
    - {name: valve1, password: valve1-demo, role: valve}
  roles:
    - name: valve
      topics:
        - {filter: "valves/%u/reply", allow: publish, retain: false}
