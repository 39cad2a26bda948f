"""Users whom other places know: signed web tokens, and the HTTP authentication service."""

import json
import socket
import subprocess

import pytest

from kit import wire
from kit.node import free_ports, wait_until
from kit.operator import reload, rewrite
from kit.outside_logins import ROLES, SECRET, Service, base64url, log_in, token, with_service
from kit.wire import Wire

pytestmark = pytest.mark.dunlin


def test_the_keys_of_web_tokens_are_found_beside_the_configuration(make_node):
    node = make_node({})
    keys = {"keys": [{"kty": "oct", "k": base64url(SECRET)}]}
    (node.folder / "keys.json").write_text(json.dumps(keys))
    file = node.folder / "tokens.yaml"
    file.write_text("access: {jwt: {keys_file: keys.json, issuer: id, audience: mqtt}}\n")
    subprocess.run([node.binary, "check", "--config", file], cwd=node.folder.parent, check=True)


def test_web_tokens(make_node, tmp_path):
    keys = tmp_path / "keys.json"
    keys.write_text(json.dumps({"keys": [{"kty": "oct", "k": base64url(SECRET)}]}))
    jwt = {"keys_file": str(keys), "issuer": "", "audience": ""}
    node = make_node({"access": {"anonymous": False, "roles": ROLES, "jwt": jwt}})
    c, code = log_in(node, "ann", token())
    assert (code, c.subscribe("home/ann/#", 1), c.subscribe("home/#", 1)) == (0, 1, 0x87)
    c, code = log_in(node, "ann", token(role="backend"))
    assert (code, c.subscribe("home/#", 1)) == (0, 1)
    assert log_in(node, "ann", token(), 4)[1] == 0
    good = token()
    for wrong in (
        token(seconds=-1),
        token(role={"name": "guest"}),
        token(algorithm="none"),
        token(algorithm="none").rsplit(".", 1)[0] + ".",
        token(secret=b"x" * 40),
        good[:-1],
        good[:40],
        "eyJ",
        "",
    ):
        assert log_in(node, "ann", wrong)[1] == 0x86, wrong
    assert log_in(node, "bob", good)[1] == 0x86
    assert log_in(node, "ann", token(role="gone"))[1] == 0x87
    assert good.split(".")[2] not in node.log()


def test_the_login_service(make_node):
    service, node = with_service(make_node, timeout_ms=2000)
    service.answer = {"allow": True, "cacheS": 60}
    c, code = log_in(node, "ann", "pw")
    assert (code, c.subscribe("home/ann/#", 1), c.subscribe("home/#", 1)) == (0, 1, 0x87)
    asked = service.asked[0]
    assert (asked["clientId"], asked["userName"], asked["password"]) == ("c1", "ann", "pw")
    assert asked["address"].startswith("127.0.0.1:") and asked["listener"] == "tcp"
    assert log_in(node, "ann", "pw")[1] == 0 and len(service.asked) == 1
    service.answer = {"allow": True, "topics": [{"filter": "news/#"}]}
    c, code = log_in(node, "bob", "pw", client_id="bob")
    assert (code, c.subscribe("news/a", 1), c.subscribe("home/bob/a", 1)) == (0, 1, 0x87)
    service.answer = {"allow": True, "topics": []}
    c, code = log_in(node, "dan", "pw", client_id="dan")
    assert (code, c.subscribe("home/dan/a", 1)) == (0, 0x87)
    assert "authentication service" not in node.api.get("/api/v1/troubles")[1]
    service.answer = {"allow": False}
    assert log_in(node, "eve", "pw")[1] == 0x86
    # A service that fails is no wrong password, and known devices get in.
    for answer, status, delay in (
        (b"nonsense", 200, 0),
        ({}, 200, 0),
        ({"allow": True}, 500, 0),
        ({"allow": True}, 200, 6),
    ):
        service.answer, service.status, service.delay = answer, status, delay
        assert log_in(node, "carl", "pw")[1] == 0x88
        assert log_in(node, "carl", "pw", 4)[1] == 3
        assert log_in(node, "bob", "pw", client_id="bob")[1] == 0
    requests = len(service.asked)
    assert log_in(node, "carl", "pw")[1] == 0x88  # after so many faults the node does not ask
    assert len(service.asked) == requests
    assert "authentication service" in node.api.get("/api/v1/troubles")[1]
    assert node.api.metrics()["dunlin_login_service_fails", ()] == 1
    assert "pw" not in [word.strip('",') for word in node.log().split()]
    service.shutdown()


@pytest.mark.parametrize(
    "rights",
    [
        {"topics": [{"filter": "#", "allow": "read"}]},
        {"topics": [{"filter": "secret/#", "permission": "deny"}]},
        {"topics": [{"filter": "#"}, {"filter": "%u/pin", "deny": "all"}]},
        {"topics": [{"filter": "a/#/b"}]},
        {"topics": [{"filter": "#"}], "role": "default"},
        {"role": ["reader"]},
    ],
)
def test_rights_that_the_node_does_not_understand_let_nobody_in(make_node, rights):
    service, node = with_service(make_node)
    assert log_in(node, "ann", "pw", client_id="ann")[1] == 0
    service.answer = {"allow": True, **rights}
    for _ in range(6):  # not even with the permissions of her previous login
        assert log_in(node, "ann", "pw", client_id="ann")[1] == 0x88
    node.await_log("login_service_failed")
    service.answer = {"allow": True}
    assert log_in(node, "bob", "pw", client_id="bob")[1] == 0
    service.shutdown()


def test_a_refusal_removes_the_cached_admission_and_is_no_outage(make_node):
    service, node = with_service(make_node)
    refusals = [
        (200, {"allow": False}),
        (200, {"allow": False, "reason": "revoked"}),
        (200, {"allow": False, "role": 7, "topics": [{"filter": "a/#/b"}]}),
        (401, {"allow": False}),
        (401, b""),
        (403, {"allow": False}),
        (403, b"<h1>Forbidden</h1>"),
        (403, {"allow": True}),
        (404, {"allow": False}),
    ]
    users = [f"user{n}" for n in range(len(refusals))]
    service.answer = {"allow": True, "requestId": "unknown fields are ignored"}
    assert [log_in(node, user, "pw")[1] for user in users] == [0] * len(users)
    for user, (service.status, service.answer) in zip(users, refusals):
        assert log_in(node, user, "pw")[1] == 0x86, (service.status, service.answer)
    assert node.api.metrics()["dunlin_login_service_fails", ()] == 0
    service.status, service.answer = 200, {"allow": True}
    assert log_in(node, "newcomer", "pw")[1] == 0
    service.status = 500
    for user in users:  # 0x86 while the refusal is cached
        assert log_in(node, user, "pw")[1] in (0x86, 0x88)
    service.shutdown()


def test_a_known_device_gets_in_behind_many_that_wait_for_a_hanging_service(make_node):
    service, node = with_service(make_node, timeout_ms=1000)
    assert log_in(node, "ann", "pw")[1] == 0
    service.delay = 2
    crowd = [Wire(node.port, 5) for _ in range(640)]  # 20 rounds of 32 questions
    for n, c in enumerate(crowd):
        c.send(wire.connect(f"c{n}", 5, user=f"u{n}", password="pw"))
    assert log_in(node, "ann", "pw")[1] == 0
    assert len(service.asked) < 200
    service.shutdown()


def test_a_right_that_goes_during_a_login_is_gone_after_it(make_node):
    service, node = with_service(make_node)
    service.answer, service.delay = {"allow": True, "role": "backend"}, 1.5
    c = Wire(node.port, 5)
    c.send(wire.connect("c1", 5, user="ann", password="pw"))
    wait_until(lambda: service.asked, what="the service is asked")
    rewrite(node, access={**node.config["access"], "roles": ROLES[:1]})
    assert reload(node)[0] == 200
    assert c.expect_closed()[-1].reason == 0x87
    service.shutdown()


def test_a_custom_identity_does_not_hide_a_user_of_the_service(make_node):
    service, node = with_service(make_node)
    node.api.key = "the-key-of-an-administrator"
    admin = {"name": "admin", "role": "admin", "secret": node.api.key}
    rewrite(node, http={**node.config["http"], "keys": [admin]})
    assert reload(node)[0] == 200
    identity = {"name": "ann", "secret": "another", "signMode": "origin"}
    assert node.api.call("POST", "/api/v1/users", identity)[0] == 201
    assert log_in(node, "ann", "pw")[1] == 0
    service.shutdown()


def test_a_token_cannot_name_a_user_of_the_configuration(make_node, tmp_path):
    keys = tmp_path / "keys.json"
    keys.write_text(json.dumps({"keys": [{"kty": "oct", "k": base64url(SECRET)}]}))
    users = [{"name": "ann", "password": "pw"}]
    jwt = {"keys_file": str(keys), "issuer": "", "audience": ""}
    node = make_node({"access": {"roles": ROLES, "users": users, "jwt": jwt}})
    assert [log_in(node, name, token())[1] for name in ("ann", "", None)] == [0x86] * 3
    assert [log_in(node, name, token(sub="bob"))[1] for name in ("bob", "", None)] == [0] * 3


def test_a_cached_admission_holds_only_for_its_listener_and_address(make_node):
    service, (other_port,) = Service(), free_ports(1)
    http = {"url": f"http://127.0.0.1:{service.server_port}/mqtt"}
    node = make_node({"access": {"anonymous": False, "roles": ROLES, "http": http}}, start=False)
    node.config["listeners"].append({"name": "other", "address": f"127.0.0.1:{other_port}"})
    node.start()

    def reason_from(source, port):
        c = Wire(version=5, sock=socket.create_connection(("127.0.0.1", port), 10, (source, 0)))
        c.send(wire.connect("c1", 5, user="ann", password="pw"))
        return c.expect("connack").reason

    service.answer = {"allow": True, "cacheS": 600}
    assert reason_from("127.0.0.1", node.port) == 0
    service.answer = {"allow": False}
    assert reason_from("127.0.0.2", node.port) == 0x86
    assert reason_from("127.0.0.1", other_port) == 0x86
    service.answer, service.status = b"", 500
    assert reason_from("127.0.0.3", node.port) == 0x88
    assert reason_from("127.0.0.1", node.port) == 0 and len(service.asked) == 4
    service.shutdown()
