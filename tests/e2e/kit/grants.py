"""Users' grants, from the API, a token or a login service."""

import copy
import json

import pytest

from kit.identities import run
from kit.node import wait_until
from kit.operator import dunlin
from kit.outside_logins import SECRET, Service, base64url, token
from kit.permissions import ADMIN, CONFIG, call
from kit.wire import Wire

ROOMS, BACKEND, PLAIN = (f"the-key-of-the-{name}-service" for name in ("rooms", "backend", "plain"))
KEYS = [
    *CONFIG["http"]["keys"],
    {"name": "rooms", "role": "grants", "secret": ROOMS, "grants": ["rooms/#", "+/open/#"]},
    {"name": "backend", "role": "backend", "secret": BACKEND, "retained": ["state/+/public/#"]},
    {"name": "plain", "role": "backend", "secret": PLAIN},
]
ROLES = [
    {"name": "default", "topics": [{"filter": "lobby/#"}]},
    {"name": "reader", "topics": [{"filter": "news/#", "allow": "subscribe"}]},
    {"name": "anonymous", "client_id": "any", "topics": [{"filter": "#"}]},  # the kit's probes
]
ROOM, MUTE = {"filter": "rooms/7/#"}, {"filter": "lobby/#", "deny": "publish"}


def with_key(node, key, method, path, body=None):
    api = copy.copy(node.api)
    api.key = key
    status, text = api.call(method, "/api/v1" + path, body)
    return status, json.loads(text)


def filters_of(node, name):
    return {g["filter"] for g in call(node, "GET", f"/users/{name}/grants")["grants"]}


@pytest.fixture
def service():
    started = Service()
    yield started
    started.shutdown()


@pytest.fixture
def start(deploy, service, tmp_path):
    """-> the node for the API and the node for clients."""
    keys = tmp_path / "keys.json"
    keys.write_text(json.dumps({"keys": [{"kty": "oct", "k": base64url(SECRET)}]}))

    def started(**more):
        access = {
            "roles": ROLES,
            "users": [{"name": "configured", "password": "pw"}],
            "jwt": {"keys_file": str(keys), "issuer": "", "audience": ""},
            "http": {"url": f"http://127.0.0.1:{service.server_port}/", "timeout_ms": 60000},
        }
        both = deploy.pair({"http": {"keys": KEYS}, "access": access | more})
        for node in both:
            node.api.key = ADMIN
        return both

    return started


def jwt(name, **claims):
    return token(sub=name, seconds=3600, **claims)


def phone(node, name, password=None, client_id=None, **more):
    return Wire.open(
        node.port, client_id or name, 5, user=name, password=password or jwt(name), **more
    )


def grant(node, name, *grants):
    for one in grants:
        call(node, "POST", f"/users/{name}/grants", one)


def may_publish(client, topic):
    return client.publish_acked(topic) != 0x87


def becomes(client, topic, allowed):
    wait_until(lambda: may_publish(client, topic) == allowed, what=f"{topic} is {allowed}")


def without_the_key(node):
    return {key: value for key, value in node.config["access"].items() if key != "external_grants"}


def expect_no_new_grants_beside(node, other, saved):
    """`other` ignores external grants, of which bob has ROOM and MUTE."""
    name = other.config["node"]["name"]

    def hints():
        return dunlin(node, "cluster", "status")[1]

    wait_until(lambda: f"{name} ignores the grants and denials" in hints(), what=hints)
    status, answer = with_key(node, ADMIN, "POST", "/users/eve/grants", MUTE)
    assert status == 409 and name in answer["error"]
    assert "access.external_grants" in dunlin(node, "catalog", "load", saved)[2]
    call(node, "POST", "/users", {"name": "carl"})
    grant(node, "carl", ROOM)
    run(node, "users", "revoke", "bob", "rooms/7/#")
    assert filters_of(node, "bob") == {"lobby/#"}
