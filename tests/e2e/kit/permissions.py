"""A node with every kind of login, and the ways to change its permissions."""

import base64
import hmac
import json
import time

from kit import wire
from kit.node import await_equal
from kit.operator import reload, rewrite
from kit.wire import Wire

KEY, SECRET, ADMIN = "LTAI5tTest", "TestSecret0123456789", "the-key-of-an-administrator"
OWN = {"filter": "+/%u/#"}
BACKEND = {"name": "backend", "client_id": "any", "topics": [{"filter": "#"}]}
CONFIG = {
    "http": {"keys": [{"name": "admin", "role": "admin", "secret": ADMIN}]},
    "access": {
        "anonymous": False,
        "users": [
            {"name": "ann", "password": "pw"},
            {"name": "bob", "password": "pw"},
            {"name": "back", "password": "pw", "role": "backend"},
        ],
        "roles": [{"name": "default", "topics": [OWN, {"filter": "news/#"}]}, BACKEND],
    },
    "product": {
        "keys": [{"id": KEY, "secret": SECRET}],
        "topics": ["prod", "prod2"],
        "device_role": "",
    },
}
# The kit probes a cluster with anonymous clients.
OPEN = {"anonymous": True, "roles": [*CONFIG["access"]["roles"], {**BACKEND, "name": "anonymous"}]}
KEPT = {"clean": False, "props": {"session_expiry": 3600}}


def change(node, section, **keys):
    rewrite(node, **{section: {**node.config[section], **keys}})
    assert reload(node)[0] == 200


def call(node, method, path, body=None):
    status, text = node.api.call(method, "/api/v1" + path, body)
    assert status < 300, text
    return json.loads(text)


def user(node, name, **more):
    return Wire.open(node.port, name, 5, user=name, password="pw", **more)


def token(*filters, seconds=3600):
    """As anybody who has the key can make one."""
    fields = [str(int(time.time() + seconds)), "RW", str(time.monotonic_ns()), *filters]
    payload = "\0".join(fields).encode()
    mac = hmac.digest(hmac.digest(SECRET.encode(), b"token", "sha256"), payload, "sha256")
    return base64.b64encode(mac + payload).decode()


def token_login(text):
    return {"user": f"Token|{KEY}|i", "password": "RW|" + text}


def signature_login(client_id):
    signature = base64.b64encode(hmac.digest(SECRET.encode(), client_id.encode(), "sha1"))
    return {"user": f"Signature|{KEY}|i", "password": signature.decode()}


def device_login(client_id, key, secret):
    signature = base64.b64encode(hmac.digest(secret.encode(), client_id.encode(), "sha1"))
    return {"user": f"DeviceCredential|{key}|i", "password": signature.decode()}


def with_token(node, client_id, text, **more):
    return Wire.open(node.port, client_id, 5, **token_login(text), **more)


def upload(client, text):
    message = json.dumps({"token": text, "type": "RW"})
    assert client.publish_acked("$SYS/uploadToken", message) == 0


def connack(node, client_id, **login):
    c = Wire(node.port, 5)
    c.send(wire.connect(client_id, 5, **login))
    return c.expect("connack").reason


def await_suspended(node, client_id, *filters):
    """Exactly these subscriptions of the session are suspended."""

    def suspended():
        listed = [f["filter"] for f in call(node, "GET", f"/clients/{client_id}")["filters"]]
        return sorted(f.split("/", 2)[2] for f in listed if f.startswith("$withheld/"))

    await_equal(suspended, sorted(filters))


def is_thrown_out(client):
    return client.expect_closed()[-1].reason == 0x87


def is_thrown_out_for_subscribing(client, topic_filter):
    client.send(wire.subscribe(1, [(topic_filter, 0)], 5))
    return is_thrown_out(client)


def add_identity(node, name, topic_filter):
    identity = {"name": name, "secret": "pw", "signMode": "origin", "anyClientId": True}
    call(node, "POST", "/users", {**identity, "topics": [{"filter": topic_filter}]})


def will_to(topic, delay=0):
    return {"topic": topic, "payload": b"gone", "qos": 1, "props": {"will_delay": delay}}


def denied_wills(node):
    return [line for line in node.log().splitlines() if "will_denied" in line]


def access(*topics, users=("u1", "u2")):
    """All users have the same rights, and may use any client ID."""
    return {
        "users": [{"name": name, "password": "pw", "role": "user"} for name in users],
        "roles": [
            {"name": "user", "client_id": "any", "topics": [{"filter": topic} for topic in topics]}
        ],
    }
