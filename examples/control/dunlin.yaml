# A lamp may use only its own topics. The user ann may control lamp1, and no other.
listeners:
  - {name: tcp, transport: tcp, address: "127.0.0.1:1883"}
access:
  anonymous: false
  users:
    - {name: lamp1, password: lamp1-demo, role: lamp}
    - {name: lamp2, password: lamp2-demo, role: lamp}
    - {name: ann, password: ann-demo, role: owner-of-lamp1}
  roles:
    - name: lamp
      topics:
        - {filter: "lamps/%u/set/+", allow: subscribe}
        - {filter: "lamps/%u/reply/+", allow: publish, retain: false}
        - {filter: "lamps/%u/state", allow: publish}
    - name: owner-of-lamp1
      topics:
        - {filter: "lamps/lamp1/set/%u", allow: publish, retain: false}
        - {filter: "lamps/lamp1/reply/%u", allow: subscribe}
        - {filter: "lamps/lamp1/state", allow: subscribe}
