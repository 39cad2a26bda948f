"""Tokens and the authentication service cannot take the name of a certificate."""

import json

import pytest

from kit.certificates import Authority
from kit.client_certificates import connect
from kit.operator import dunlin, rewrite
from kit.outside_logins import SECRET, Service, base64url, token
from kit.permissions import ADMIN, CONFIG, KEPT, change, connack, is_thrown_out, user
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
DENIED = 0x87


@pytest.fixture
def start(deploy, tmp_path):
    """start(prefix) returns a node that takes certificates of node.ca, tokens and node.service."""
    keys, service, ca = tmp_path / "keys.json", Service(), Authority(tmp_path)
    keys.write_text(json.dumps({"keys": [{"kty": "oct", "k": base64url(SECRET)}]}))

    def start_node(prefix, **http):
        access = CONFIG["access"] | {
            "users": [*CONFIG["access"]["users"], {"name": "app:root", "password": "own"}],
            "jwt": {"keys_file": str(keys), "issuer": "", "audience": ""},
            "http": {"url": f"http://127.0.0.1:{service.server_port}/", **http},
            "external_prefix": prefix,
        }
        node = deploy.single({"http": CONFIG["http"], "access": access}, start=False)
        tls = {"client_certificate": "required", "user_name_from": "cn"}
        node.add_tls(ca.server(), ca=str(ca.certificate), **tls).start()
        node.api.key, node.service, node.ca = ADMIN, service, ca
        return node

    yield start_node
    service.shutdown()


def with_certificate(node, name):
    return connect(node, node.ca, node.ca.issue("device", name), name, **KEPT)


def test_the_file_must_say_whether_they_share_their_names(start):
    node = start("")
    node.stop()
    access = node.config["access"]
    for other in ("jwt", "http"):
        kept = {k: v for k, v in access.items() if k not in (other, "external_prefix")}
        rewrite(node, access=kept)
        for command in ("check", "serve"):
            code, _, said = dunlin(node, command)
            assert code == 2 and 'write access: {external_prefix: ""}' in said
    for prefix, code in (("", 0), ("app.", 0), ("a/b", 2), ("$a", 2), ("a@@@", 2)):
        assert dunlin(node, "check", "--set", f"access.external_prefix={prefix}")[0] == code


def test_a_prefix_keeps_them_apart(start):
    node = start("app:")
    lamp = with_certificate(node, "lamp")[0]
    lamp.subscribe("home/lamp/set", 1)
    lamp.go_offline()
    user(node, "back").publish_acked("home/lamp/set", "on")
    for password in (token(sub="lamp"), "for the service"):
        login = {"user": "lamp", "password": password}
        assert connack(node, "lamp", **login, **KEPT) == DENIED
        app = Wire.open(node.port, "app:lamp", 5, **login)
        assert [app.subscribe(f"home/{n}/set", 1) for n in ("lamp", "app:lamp")] == [DENIED, 1]
    assert {asked["userName"] for asked in node.service.asked} == {"lamp"}
    assert with_certificate(node, "lamp")[0].take().payload == b"on"

    assert with_certificate(node, "app:lamp")[1] == DENIED
    for password in (token(sub="root"), "for the service"):
        assert connack(node, "app:root", user="root", password=password) == 0x86


def test_the_placeholder_of_an_acl_has_the_prefix(start):
    node = start("app:", format="emqx")
    acl = [
        {"permission": "deny", "action": "all", "topic": "home/${username}/pin"},
        {"permission": "allow", "action": "all", "topic": "home/${username}/#"},
    ]
    node.service.answer = {"result": "allow", "acl": acl}
    for password in (token(sub="lamp", acl=acl), "for the service"):
        app = Wire.open(node.port, "app:lamp", 5, user="lamp", password=password)
        topics = ("home/app:lamp/on", "home/app:lamp/pin", "home/lamp/on")
        assert [app.subscribe(t, 1) for t in topics] == [1, DENIED, DENIED]


def test_a_new_prefix_ends_the_connections_that_contradict_it(start):
    node = start("")
    app = Wire.open(node.port, "phone@@@lamp", 5, user="lamp", password=token(sub="lamp"))
    assert app.subscribe("home/lamp/set", 1) == 1
    lamp, prefixed = (with_certificate(node, name)[0] for name in ("lamp", "app:eve"))
    change(node, "access", external_prefix="app:")
    assert is_thrown_out(app) and is_thrown_out(prefixed)
    lamp.ping()
