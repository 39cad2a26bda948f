"""What a node with users and roles prevents without any further key."""

import base64
import hmac
import json

import pytest

from kit.node import wait_until
from kit.operator import dunlin
from kit.outside_logins import SECRET, base64url, token
from kit.permissions import (
    ADMIN,
    BACKEND,
    CONFIG,
    KEPT,
    call,
    change,
    connack,
    signature_login,
    user,
)
from kit.slow import SLOW
from kit.webhook import hook  # noqa: F401
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
DENIED = 0x87
ROLES = [
    {"name": "default", "topics": [{"filter": "home/%u/#"}, {"filter": "door"}]},
    {"name": "meter", "client_id": "any", "topics": [{"filter": "meters/#"}]},
    {"name": "pump", "topics": [{"filter": "valves/p2p/+"}]},
    BACKEND,
    BACKEND | {"name": "anonymous"},  # the kit probes a cluster with anonymous clients
]
USERS = [
    {"name": name, "password": "pw", "role": role}
    for name, role in {
        "ann": "default",
        "bob": "default",
        "meters": "meter",
        "pump": "pump",
        "back": "backend",
        "back2": "backend",
    }.items()
]


def start(deploy, config=None, **access):
    access = {"anonymous": True, "users": USERS, "roles": ROLES} | access
    nodes = deploy.pair(CONFIG | {"access": access} | (config or {}))
    for node in nodes:
        node.api.key = ADMIN
    return nodes


def jwt_section(tmp_path):
    keys = tmp_path / "keys.json"
    keys.write_text(json.dumps({"keys": [{"kty": "oct", "k": base64url(SECRET)}]}))
    return {"keys_file": str(keys), "issuer": "", "audience": ""}


def add_user(nodes, name, **more):
    call(nodes[0], "POST", "/users", {"name": name, "secret": "pw"} | more)
    wait_until(lambda: nodes[1].api.get(f"/api/v1/users/{name}")[0] == 200, what="the user")


def log_in(node, name, client_id, **more):
    return Wire.open(node.port, client_id, 5, user=name, password="pw", **more)


def test_a_wildcard_allows_no_point_to_point_message(deploy):
    near, far = start(deploy)
    ann = user(far, "ann")
    assert user(near, "meters").publish_acked("meters/p2p/ann") == DENIED
    old = Wire.open(near.port, "old", 4, user="meters", password="pw")
    old.publish("meters/p2p/ann", qos=1)
    assert old.expect_closed() == []
    rule = '{filter: "meters/p2p/#", allow: publish}'
    status = dunlin(near, "status")[1]
    assert "role meter" in status and rule in status
    assert "meters/p2p/#" in near.log()

    old = Wire.open(near.port, "old", 4, user="meters", password="pw")
    old.publish_acked("other/p2p/ann")  # any other denial is acknowledged
    product = Wire.open(near.port, "G@@@1", 5, **signature_login("G@@@1"))
    allowed = {"valves": user(near, "pump"), "any": user(near, "back"), "prod": product}
    for parent, sender in allowed.items():
        assert sender.publish_acked(f"{parent}/p2p/ann") == 0
        assert ann.take().topic == f"{parent}/p2p/ann"


def test_new_passwords_are_hashed_and_existing_secrets_keep_signing(deploy):
    near, far = nodes = start(deploy, hash_passwords=False)
    add_user(nodes, "old")
    for node in {near, far}:
        del node.config["access"]["hash_passwords"]
        change(node, "access")
    add_user(nodes, "new")
    assert not call(far, "GET", "/users/new")["secret"]
    user(far, "new").ping()

    call(near, "PUT", "/users/old/role", {"role": "meter"})
    call(near, "POST", "/users", {"name": "old", "secret": "pw"})
    call(near, "POST", "/import/users", {"users": [{"name": "old", "secret": "pw"}]})
    for name, code in (("old", 0), ("new", 0x86)):
        signature = base64.b64encode(hmac.digest(b"pw", name.encode(), "sha1")).decode()
        assert connack(near, name, user=name, password=signature) == code
    wait_until(lambda: "access.hash_passwords" in near.log(), what="the reason in the log")


def test_a_shorter_ban_does_not_replace_a_longer_one(deploy):
    near, _ = start(deploy)
    codes = [
        near.api.call("POST", "/api/v1/bans", {"userName": "bob", "durationS": seconds})[0]
        for seconds in (600, 1, 600, 0, 900)
    ]
    assert codes == [201, 409, 201, 201, 409]
    assert not call(near, "GET", "/bans")["bans"][0].get("untilMs")


def test_a_user_name_has_no_control_character(deploy):
    near, _ = start(deploy)
    for name in ("two\nlines", "bell\x07", "next\x85line"):
        identity = {"name": name, "clientId": "c", "secret": "pw", "signMode": "origin"}
        for path, body in (("users", {"name": name, "secret": "pw"}), ("identities", identity)):
            status, text = near.api.call("POST", "/api/v1/" + path, body)
            assert status == 400 and "control character" in text, text


def test_a_viewer_reads_no_payloads(deploy, hook):  # noqa: F811
    viewer = {"name": "viewer", "role": "viewer", "secret": "the-key-of-somebody-who-looks"}
    hook.status_for = lambda items: 400
    config = {
        "http": {"keys": [*CONFIG["http"]["keys"], viewer]},
        "connectors": [hook.connector],
        "rules": [{"id": "out", "type": "outbound", "connector": "hook", "topics": ["door"]}],
    }
    near, _ = start(deploy, config)
    ann = user(near, "ann")
    trace = call(near, "POST", "/traces", {"clientId": "ann", "payloadBytes": 100})["id"]
    ann.publish_acked("door", "pin-1234")
    for path in ("/rules/out/dead-letters", f"/traces/{trace}/events"):
        near.api.key = ADMIN
        wait_until(lambda path=path: "pin-1234" in str(call(near, "GET", path)), what="the payload")
        near.api.key = viewer["secret"]
        seen = str(call(near, "GET", path))
        assert "door" in seen and "pin-1234" not in seen


@pytest.mark.parametrize("state", ["offline", "connected", "clean"])
def test_a_login_cannot_take_the_session_of_another_role(deploy, state):
    near, far = nodes = start(deploy)
    add_user(nodes, "billing", role="backend")
    backend = log_in(near, "billing", "b1", **({} if state == "clean" else KEPT))
    backend.subscribe("meters/#", 1)
    if state == "offline":
        backend.go_offline()
    for node in nodes:
        for how in ({}, KEPT):
            assert connack(node, "b1", user="meters", password="pw", **how) == DENIED
        assert connack(node, "b1") == DENIED
    assert user(far, "meters").publish_acked("meters/1", "kept") == 0
    if state == "offline":
        backend = log_in(far, "billing", "b1", **KEPT)
    assert backend.take().payload == b"kept"


def test_who_may_take_the_session_of_another_user(deploy, tmp_path):
    near, far = nodes = start(deploy, jwt=jwt_section(tmp_path))

    def leave(client, subscribes=True):
        if subscribes:
            assert client.subscribe("meters/#", 1) == 1
        client.go_offline()

    leave(log_in(near, "back", "same-role", **KEPT))
    log_in(far, "back2", "same-role", **KEPT).ping()

    leave(log_in(near, "back", "empty", **KEPT), subscribes=False)
    wait_until(lambda: connack(far, "empty", user="meters", password="pw") == 0, what="the ID")

    leave(log_in(near, "meters", "ann", **KEPT))  # a fleet moves from a shared user to its own
    user(far, "ann", **KEPT).ping()

    leave(Wire.open(near.port, "unknown", 5, password=token(sub="eve", role="backend"), **KEPT))
    wait_until(lambda: connack(far, "unknown", user="meters", password="pw") == 0, what="the ID")

    add_user(nodes, "demoted", role="backend")
    leave(log_in(near, "demoted", "present-role", **KEPT))
    call(near, "PUT", "/users/demoted/role", {"role": "meter"})
    log_in(near, "meters", "present-role").ping()


def test_a_token_cannot_name_a_catalog_user(deploy, tmp_path):
    _, far = nodes = start(deploy, jwt=jwt_section(tmp_path))
    add_user(nodes, "lock")
    assert connack(far, "lock", password=token(sub="lock")) == 0x86
    assert connack(far, "eve", password=token(sub="eve")) == 0


def test_a_delayed_message_depends_on_its_author_but_not_on_a_credential(deploy, tmp_path):
    node = deploy.single(
        CONFIG | {"access": {"users": USERS, "roles": ROLES, "jwt": jwt_section(tmp_path)}}
    )
    node.api.key = ADMIN
    in_catalog = ["removed", "namesake", "demoted", "new-password"]
    for name in in_catalog:
        call(node, "POST", "/users", {"name": name, "secret": "pw"})
    door = user(node, "back", **KEPT)
    door.subscribe("door", 1)
    door.go_offline()
    authors = {name: user(node, name) for name in [*in_catalog, "ann", "bob"]}
    authors["jwt"] = Wire.open(node.port, "jwt", 5, password=token(sub="jwt", seconds=3 * SLOW))
    for name, author in authors.items():
        assert author.publish_acked(f"$delayed/{int(5 * SLOW)}/door", name) == 0
    call(node, "DELETE", "/users/removed")
    call(node, "DELETE", "/users/namesake")
    call(node, "POST", "/users", {"name": "namesake"})
    call(node, "PUT", "/users/demoted/role", {"role": "pump"})
    call(node, "PUT", "/users/new-password/password", {})
    change(node, "access", users=[USERS[1] | {"role": "pump"}, *USERS[2:]])  # without ann
    node.stop()
    door = user(node.start(), "back", **KEPT)
    assert {door.take().payload for _ in range(3)} == {b"new-password", b"ann", b"jwt"}
    door.expect_nothing()
    assert "delayed_message_denied" in node.log()
