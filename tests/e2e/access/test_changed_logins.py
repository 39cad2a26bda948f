"""A changed password or role ends a connection. Its will waits for the client."""

import copy

import pytest

from kit.certificates import Authority
from kit.client_certificates import connect
from kit.permissions import (
    ADMIN,
    CONFIG,
    KEPT,
    KEY,
    OWN,
    call,
    change,
    device_login,
    is_thrown_out,
    signature_login,
    token,
    user,
    will_to,
    with_token,
)
from kit.slow import SLOW
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
GRACE_S = 2 * int(SLOW)
ROLES = [
    *CONFIG["access"]["roles"],
    {"name": "wider", "topics": [OWN, {"filter": "more/#"}]},
    {"name": "reader", "topics": [OWN | {"allow": "subscribe"}]},
    {"name": "any", "client_id": "any", "topics": [OWN, {"filter": "ids/%c"}]},
]


def start(deploy, ca=None):
    config = copy.deepcopy(CONFIG) | {"limits": {"will_grace_s": GRACE_S}}
    config["access"]["roles"] = ROLES
    node = deploy.single(config, start=False)
    if ca:
        tls = {"client_certificate": "required", "user_name_from": "cn"}
        node.add_tls(ca.server(), ca=str(ca.certificate), **tls)
    node.start().api.key = ADMIN
    watcher = user(node, "back")
    watcher.subscribe("#", 1)
    return node, watcher


def expect_wills(watcher, *topics):
    assert sorted(watcher.take().topic for _ in topics) == sorted(topics)
    watcher.expect_nothing(1.5)  # the database looks for due wills once a second


def test_a_change_in_the_catalog_publishes_the_will_and_a_removal_does_not(deploy, tmp_path):
    ca = Authority(tmp_path)
    node, watcher = start(deploy, ca)
    names = "password role revoked reader removed purged namesake returns".split()
    for name in names:
        call(node, "POST", "/users", {"name": name, "secret": "pw"})
    clients = {n: user(node, n, will=will_to(f"home/{n}")) for n in names}
    pair = ca.issue("lamp", "lamp")
    clients["lamp"] = connect(node, ca, pair, "lamp", will=will_to("home/lamp"))[0]
    for name in ("d1", "d2"):
        call(node, "POST", "/devices", {"clientId": name, "key": name, "secret": "pw"})
        login = device_login(name, name, "pw")
        clients[name] = Wire.open(node.port, name, 5, will=will_to(f"prod/{name}"), **login)
    call(node, "POST", "/users/revoked/grants", {"filter": "room"})
    clients["revoked"].subscribe("room", 1)

    call(node, "DELETE", "/users/revoked/grants?filter=room")
    call(node, "PUT", "/users/role/role", {"role": "wider"})
    call(node, "PUT", "/users/reader/role", {"role": "reader"})
    call(node, "POST", "/users", {"name": "lamp", "secret": "pw", "role": "wider"})
    call(node, "POST", "/devices", {"clientId": "d1", "key": "d1", "secret": "new"})
    call(node, "DELETE", "/devices/d2")
    call(node, "DELETE", "/users/removed")
    watcher.ping()  # no will has come at once
    for name in ("password", "returns"):
        call(node, "POST", "/users", {"name": name, "secret": "new"})
    returned = Wire.open(node.port, "returns", 5, user="returns", password="new")
    call(node, "POST", "/users", {"name": "purged", "secret": "new"})
    call(node, "POST", "/users/purged/purge")
    call(node, "POST", "/users", {"name": "namesake", "secret": "new"})
    call(node, "DELETE", "/users/namesake")
    call(node, "POST", "/users", {"name": "namesake", "secret": "new"})
    assert all(is_thrown_out(c) for c in clients.values())
    expect_wills(watcher, "home/password", "home/role", "home/revoked", "home/lamp", "prod/d1")
    returned.ping()


def test_a_reload_publishes_the_will_unless_the_login_is_withdrawn(deploy):
    node, watcher = start(deploy)
    ann, bob, back = CONFIG["access"]["users"]
    eve = {"name": "eve", "password": "pw", "role": "any"}
    change(node, "access", users=[ann, bob, back, eve])
    as_eve = {"user": "eve", "password": "pw"}
    clients = [
        user(node, "ann", will=will_to("home/ann"), **KEPT),
        user(node, "bob", will=will_to("home/bob")),
        Wire.open(node.port, "e1", 5, will=will_to("home/eve"), **as_eve),
        Wire.open(node.port, "e2", 5, will=will_to("ids/e2"), **as_eve),
        Wire.open(node.port, "s", 5, will=will_to("prod/signed"), **signature_login("s")),
        with_token(node, "t", token("prod/#"), will=will_to("prod/token")),
    ]
    roles = [*ROLES[:-1], ROLES[-1] | {"client_id": "own"}]
    change(node, "product", keys=[{"id": KEY, "secret": "AnotherSecret0123456789"}])
    change(node, "access", users=[ann | {"password": "new"}, back, eve], roles=roles)
    assert all(is_thrown_out(c) for c in clients)
    expect_wills(watcher, "home/ann", "home/eve", "prod/signed")
