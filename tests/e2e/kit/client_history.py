"""Makes and reads the events of clients and messages."""

import json
from urllib.parse import quote, urlencode

from kit import wire
from kit.node import await_equal, merge
from kit.wire import Wire

HISTORY = {"history": {"enabled": True, "topics": ["home/#"]}}
COMMANDS = {"commands": {"enabled": True}}


def with_history(deploy, config=None):
    """The node of the devices and that of the backend, which may be the same."""
    return deploy.pair(merge(HISTORY, config or {}))


def get(node, *path, **query):
    where = "/".join(quote(part, safe="") for part in path)
    status, text = node.api.get(f"/api/v1/{where}?{urlencode(query)}")
    assert status == 200, text
    return json.loads(text)


def events(node, client, **query):
    return get(node, "clients", client, "events", **query)["events"]


def await_steps(node, message, *expected):
    """Each step is "what reason client"."""

    def steps():
        found = get(node, "messages", message, "events")["events"]
        return [" ".join(filter(None, (e["what"], e["reason"], e["clientId"]))) for e in found]

    await_equal(steps, list(expected))


def losses(node, client):
    found = {}
    for e in events(node, client):
        if e["what"] == "messages_dropped":
            found[e["reason"]] = found.get(e["reason"], 0) + e["count"]
        if e["what"] == "session_ended":
            found["session " + e["reason"]] = int(e["detail"].split()[0])
    return found


def post(node, topic, headers=(), **more):
    body = {"topic": topic, "payload": "secret", **more}
    status, text = node.api.call("POST", "/api/v1/messages", body, headers=headers)
    assert status == 200, text
    return json.loads(text)["messageId"]


def command(node, client, name, headers=(), **more):
    body = {"topic": "set", "payload": "secret", **more}
    path = f"/api/v1/clients/{client}/commands/{quote(name, safe='')}"
    status, text = node.api.call("PUT", path, body, headers=headers)
    assert status in (200, 201), text


def device(node, name, **props):
    return Wire.open(node.port, name, 5, clean=False, props={"session_expiry": 3600, **props})


def leave(node, name, qos=1, **props):
    client = device(node, name, **props)
    client.subscribe(f"home/{name}", qos)
    client.send(b"\xe0\x00")
    client.expect_closed()


def restart(*nodes):
    for node in set(nodes):
        node.stop()
        node.start()


def counter(node, name):
    return node.api.metrics()[name, ()]


def flood(client, topics):
    for at in range(0, len(topics), 50):
        part = topics[at : at + 50]
        client.send(b"".join(wire.publish(t, b"x", 5, 1, n + 1) for n, t in enumerate(part)))
        for _ in part:
            client.expect("puback")
