"""The permissions that a token or the authentication service gives confine the login."""

import json

import pytest

from kit.operator import dunlin
from kit.outside_logins import SECRET, Service, base64url, log_in, token
from kit.permissions import ADMIN, CONFIG, KEPT, change, connack, is_thrown_out, will_to
from kit.slow import SLOW
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
DENIED = 0x87
OWN = {"all": ["home/${username}/#", "extra/#"]}
HOME = [{"name": "default", "client_id": "any", "topics": [{"filter": "home/#"}]}]
ONLY_OWN_ID = [{"name": "default", "topics": [{"filter": "home/#"}]}]


@pytest.fixture
def start(deploy, tmp_path):
    """start(jwt, **access) returns a node that takes tokens, and asks node.service about others."""
    keys, service = tmp_path / "keys.json", Service()
    keys.write_text(json.dumps({"keys": [{"kty": "oct", "k": base64url(SECRET)}]}))

    def start_node(jwt=None, **access):
        access["jwt"] = {"keys_file": str(keys), "issuer": "", "audience": ""} | (jwt or {})
        access["http"] = {"url": f"http://127.0.0.1:{service.server_port}/"}
        node = deploy.single({"http": CONFIG["http"], "access": access})
        node.api.key, node.service = ADMIN, service
        return node

    yield start_node
    service.shutdown()


def with_token(node, name, acl=None, seconds=600, client_id=None, **more):
    password = token(sub=name, acl=acl, seconds=seconds)
    return Wire.open(node.port, client_id or name, 5, user=name, password=password, **more)


def with_topics(node, name, topics, client_id=None):
    node.service.answer = {"allow": True, "topics": [{"filter": f} for f in topics]}
    return Wire.open(node.port, client_id or name, 5, user=name, password="pw")


def may_use(client, *topics):
    """Publishing comes first, so that the client does not get its own messages."""
    published = [client.publish_acked(t) < 0x80 for t in topics]
    assert [client.subscribe(f"{t}/in", 1) == 1 for t in topics] == published
    return published


def test_a_login_is_confined_without_roles_and_through_reloads(start):
    node = start()
    lamps = {
        "a": with_token(node, "a", OWN, client_id="any-1"),
        "b": with_topics(node, "b", ["home/b/#", "extra/#"], client_id="any-2"),
    }
    assert may_use(with_topics(node, "c", []), "home/c") == [False]
    assert may_use(with_token(node, "free"), "home/lock") == [True]
    for access in ({}, {"roles": ONLY_OWN_ID, "enforce": False}, {"roles": []}):
        change(node, "access", **access)
        for name, lamp in lamps.items():
            assert may_use(lamp, f"home/{name}", "extra", "home/lock") == [True, True, False]

    change(node, "access", roles=ONLY_OWN_ID, enforce=True)
    assert all(is_thrown_out(lamp) for lamp in lamps.values())


def test_a_claim_narrows_the_role_and_never_widens_it(start):
    node = start(roles=HOME)
    lamp = with_token(node, "lamp", OWN)
    assert may_use(lamp, "home/lamp", "home/lock", "extra") == [True, False, False]
    node.await_log("the claim acl of its token does not allow it")
    change(node, "access", roles=[HOME[0] | {"topics": [{"filter": "#"}]}])
    assert may_use(lamp, "home/lamp", "home/lock", "extra") == [True, False, True]

    conditional = [{"permission": "allow", "action": "all", "topic": "#", "qos": [1]}]
    assert log_in(node, "ann", token(acl=conditional))[1] == DENIED

    change(node, "access", roles=ONLY_OWN_ID, enforce=False)
    tried = with_token(node, "new", OWN, client_id="not-its-own")
    assert may_use(tried, "home/new", "home/lock", "extra") == [True, False, True]
    node.await_log("would_be_forbidden client_id=not-its-own user=new role=default act=connect")


def test_sessions_wills_and_delayed_messages_are_confined(start):
    node = start()
    backend = with_token(node, "backend")
    for name in ("lamp", "lock"):
        earlier = with_token(node, name, **KEPT)
        assert [earlier.subscribe(f"home/{n}/in", 1) for n in ("lock", "lamp")] == [1, 1]
        earlier.go_offline()
    for name in ("lock", "lamp"):
        assert backend.publish_acked(f"home/{name}/in", name) == 0
    with_token(node, "lamp", OWN, client_id="lock", **KEPT).expect_nothing()
    password = token(sub="lamp", acl=OWN)
    will = will_to("home/lock/set")
    assert connack(node, "lamp", user="lamp", password=password, will=will) == DENIED

    backend.subscribe("home/+/set", 1)
    lamp = with_token(node, "lamp", OWN, will=will_to("home/lamp/set"), **KEPT)
    assert lamp.take().payload == b"lamp"
    assert lamp.publish_acked("$delayed/1/home/lock/set", "open") == DENIED
    assert lamp.publish_acked("$delayed/1/home/lamp/set", "later") < 0x80
    lamp.close()
    assert {backend.take().payload for _ in range(2)} == {b"gone", b"later"}


def test_permissions_end_with_their_token(start):
    node = start({"disconnect_on_expiry": False})
    plain = with_token(node, "plain", seconds=3 * SLOW)
    lamp = with_token(node, "lamp", OWN, seconds=3 * SLOW, **KEPT)
    lamp.subscribe("home/lamp/in", 1)
    assert is_thrown_out(lamp)
    assert plain.publish_acked("home/lamp/in", "missed") == 0
    assert with_token(node, "lamp", OWN, **KEPT).take().payload == b"missed"


def test_a_claim_in_another_format_is_ignored_and_reported(start):
    node = start(roles=HOME)
    assert "acl_claim" not in dunlin(node, "status")[1]
    assert may_use(with_token(node, "ann", ["admin"]), "home/lock", "extra") == [True, False]
    assert "access.jwt.acl_claim" in dunlin(node, "status")[1]

    assert "access.jwt.acl_claim: null" in dunlin(node, "show-config")[1]
    change(node, "access", jwt=node.config["access"]["jwt"] | {"acl_claim": ""})
    node.await_log("key=access.jwt.acl_claim")
    assert may_use(with_token(node, "lamp", OWN), "home/lock") == [True]
