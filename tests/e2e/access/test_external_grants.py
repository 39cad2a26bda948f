"""Grants for users of a JWT or the authentication service (access.external_grants)."""

import base64
import json
import os
import re
from pathlib import Path

import kit.grants
import pytest
from kit.deployment import POSTGRESQL, both_clusters
from kit.grants import (
    MUTE,
    ROOM,
    ROOMS,
    becomes,
    expect_no_new_grants_beside,
    filters_of,
    grant,
    jwt,
    may_publish,
    phone,
    with_key,
    without_the_key,
)
from kit.identities import run
from kit.node import wait_until
from kit.operator import dunlin, reload, rewrite
from kit.outside_logins import log_in, token
from kit.permissions import (
    ADMIN,
    KEPT,
    add_identity,
    call,
    change,
    denied_wills,
    is_thrown_out,
    will_to,
)
from kit.rules import check

service = kit.grants.service
start = kit.grants.start
pytestmark = pytest.mark.dunlin
GUIDE = Path(__file__).resolve().parents[3] / "docs/security/external-grants.md"


def await_grants(node, name, *grants):
    wanted = {g["filter"] for g in grants}
    wait_until(lambda: filters_of(node, name) == wanted, what=f"the grants of {name}")


def test_grants_come_and_go_while_external_users_are_connected(start, service):
    api, broker = start(external_grants=True)
    clients = {"jwt": phone(broker, "jwt"), "role": phone(broker, "role", "pw")}
    service.answer = {"allow": True, "topics": [{"filter": "lobby/#"}]}
    clients["acl"] = phone(broker, "acl", "pw")
    bystander = phone(broker, "bystander")
    for name, client in clients.items():
        assert dunlin(api, "users", "grant", name, "rooms/7/#")[::2] == (0, "")
        run(api, "users", "grant", name, "lobby/#", "--deny", "publish")
        if api is not broker:  # on one node, the response says that it is in force
            becomes(client, "lobby/a", False)
        assert (may_publish(client, "rooms/7/a"), may_publish(client, "lobby/a")) == (True, False)
    assert (may_publish(bystander, "rooms/7/a"), may_publish(bystander, "lobby/a")) == (False, True)
    change(broker, "access", hash_passwords=True)  # a reload keeps them
    for name, client in clients.items():
        assert (may_publish(client, "rooms/7/a"), may_publish(client, "lobby/a")) == (True, False)
        run(api, "users", "revoke", name, "lobby/#", "--deny")
        becomes(client, "lobby/a", True)
        assert client.subscribe("rooms/7/a") == 0
        run(api, "users", "revoke", name, "rooms/7/#")
        assert is_thrown_out(client)  # it has lost a subscription


def test_every_external_login_gets_its_grants_and_they_admit_nobody(start, service):
    api, broker = start(external_grants=True)
    grant(api, "bob", ROOM, MUTE)
    await_grants(broker, "bob", ROOM, MUTE)

    def outcome(password, user="bob"):
        c, code = log_in(broker, user, password, client_id="bob")
        return code or [may_publish(c, topic) for topic in ("rooms/7/a", "lobby/a", "other")]

    granted = [True, False, False]
    assert outcome(jwt("bob")) == outcome(jwt("bob"), user=None) == granted
    assert outcome(jwt("bob", role="reader")) == granted
    service.answer = {"allow": True, "cacheS": 3600}
    assert [outcome("cached"), outcome("cached"), len(service.asked)] == [granted, granted, 1]
    service.answer = {"allow": True, "topics": []}
    assert outcome("pw") == granted
    service.status = 500
    assert outcome("pw") == granted
    service.status = 403
    assert outcome("wrong") == outcome(token(sub="bob", seconds=-1)) == 0x86
    broker.stop()
    broker.start()
    assert outcome(jwt("bob")) == granted


def test_a_denial_reaches_a_login_in_progress(start, service):
    api, broker = start(external_grants=True)
    answer = service.RequestHandlerClass.do_POST

    class Late(service.RequestHandlerClass):
        def do_POST(self):  # noqa: N802
            grant(api, "bob", MUTE)
            await_grants(broker, "bob", MUTE)
            answer(self)

    service.RequestHandlerClass = Late
    assert not may_publish(phone(broker, "bob", "pw"), "lobby/a")


def test_an_offline_user_loses_a_revoked_subscription_and_its_messages(start):
    api, broker = start(external_grants=True)
    grant(broker, "bob", ROOM)
    bob = phone(broker, "bob", **KEPT)
    assert (bob.subscribe("rooms/7/a", 1), bob.subscribe("lobby/a", 1)) == (1, 1)
    bob.go_offline()
    run(broker, "users", "revoke", "bob", "rooms/7/#")
    sender = api.client("sender")
    for topic in ("rooms/7/a", "lobby/a"):
        sender.publish_acked(topic, "x")
    assert phone(broker, "bob", **KEPT).take().topic == "lobby/a"


@pytest.mark.parametrize("login", [{}, {"topics": [{"filter": "lobby/#"}]}], ids=["role", "acl"])
def test_a_stored_will_depends_on_the_grants_when_it_is_due(start, service, login):
    node, _ = start(external_grants=True)
    service.answer = {"allow": True, **login}
    topics = {"muted": "lobby/1", "revoked": "rooms/7/1", "plain": "lobby/2", "kept": "rooms/7/2"}
    for name, topic in topics.items():
        grant(node, name, ROOM)
        phone(node, name, "pw", will=will_to(topic, 3000), **KEPT).close()
        offline = f"/users/{name}/online"
        wait_until(lambda path=offline: not call(node, "GET", path)["online"], what="offline")
    grant(node, "muted", MUTE)
    for name in ("revoked", "plain"):
        run(node, "users", "revoke", name, "rooms/7/#")
    grant(node, "kept", {"filter": "rooms/8"})
    watcher = node.client("watcher")
    watcher.subscribe("#", 1)
    for name in topics:  # a clean start ends the session, and its will is due
        phone(node, name, "pw").disconnect()
    wait_until(lambda: len(denied_wills(node)) == 2, what="two denied wills")
    assert {watcher.take().topic, watcher.take().topic} == {"lobby/2", "rooms/7/2"}


def test_a_name_belongs_to_the_catalog_or_to_external_logins(start):
    api, broker = start(external_grants=True)
    grant(api, "bob", ROOM, MUTE)
    add_identity(api, "bob", "lobby/#")  # a custom identity changes nothing
    grant(api, "bob", {"filter": "rooms/8"})
    call(api, "DELETE", "/users/bob")
    await_grants(broker, "bob", ROOM, MUTE, {"filter": "rooms/8"})
    external = [phone(broker, "bob"), phone(broker, "bob", "pw", client_id="web@@@bob")]

    call(api, "POST", "/users", {"name": "bob", "secret": "own"})
    assert all(map(is_thrown_out, external))
    assert log_in(broker, None, jwt("bob"), client_id="bob")[1] == 0x86
    wait_until(lambda: re.search(r"connect_refused.*catalog has a user \W*bob", broker.log()))
    assert log_in(broker, "bob", "pw", client_id="bob")[1] == 0x86
    broker.await_log("so access.http was not asked")
    assert not may_publish(phone(broker, "bob", "own"), "rooms/7/a")

    run(api, "users", "remove", "bob")
    wait_until(lambda: broker.api.get("/api/v1/users/bob")[0] == 404, what="the removal")
    await_grants(broker, "bob", MUTE)
    assert log_in(broker, None, jwt("bob"), client_id="bob")[1] == 0x88
    broker.await_log("former_user_purged user=bob")
    bob = phone(broker, "bob")
    assert not may_publish(bob, "rooms/7/a") and not may_publish(bob, "lobby/a")
    assert with_key(api, ADMIN, "DELETE", "/users/bob")[0] == 404
    grant(api, "bob", ROOM)
    run(api, "users", "remove", "bob")  # also without a catalog user
    assert filters_of(api, "bob") == {"lobby/#"}


def test_the_key_applies_at_once_and_is_on_by_default(start, service):
    api, broker = start(external_grants=False)
    service.answer = {"allow": True, "topics": [{"filter": "lobby/#"}]}
    clients = [phone(broker, "bob"), phone(broker, "bob", "pw", client_id="web@@@bob")]
    status, answer = with_key(api, ADMIN, "POST", "/users/bob/grants", MUTE)
    assert status == 404 and "access.external_grants" in answer["hint"]

    def expect(room, lobby):
        for client in clients:
            becomes(client, "rooms/7/a", room)
            becomes(client, "lobby/a", lobby)

    for node in (api, broker):
        change(node, "access", external_grants=True)
    grant(api, "bob", ROOM, MUTE)
    expect(room=True, lobby=False)
    rewrite(broker, access=without_the_key(broker))
    assert reload(broker)[0] == 200
    expect(room=True, lobby=False)
    change(broker, "access", external_grants=False)
    expect(room=False, lobby=True)
    change(broker, "access", external_grants=True)
    expect(room=True, lobby=False)


def test_the_key_needs_roles(dunlin_bin, tmp_path):
    done = check(dunlin_bin, tmp_path, {"access": {"external_grants": True}})
    assert done.returncode == 2 and "requires access.roles" in done.stderr


def test_commands_keys_and_limits(start, deploy, tmp_path):
    node, _ = start(external_grants=True)
    grant(node, "bob", MUTE)
    path = "/users/bob/grants"
    assert with_key(node, ROOMS, "POST", path, ROOM)[0] == 201
    assert with_key(node, ROOMS, "POST", path, {"filter": "plant/#"})[0] == 403
    assert with_key(node, ROOMS, "DELETE", f"{path}?filter=lobby/%23&deny=true")[0] == 403
    assert len(with_key(node, ROOMS, "GET", path)[1]["grants"]) == 1
    for name, status in (("configured", 409), ("%FF", 400), ("a%00", 400)):
        assert with_key(node, ADMIN, "POST", f"/users/{name}/grants", ROOM)[0] == status, name
    assert run(node, "users", "show", "bob").splitlines() == [
        "name       bob",
        "login      external",
        "grant      deny publish  lobby/#",
        "grant      allow all  rooms/7/#",
    ]
    assert len(json.loads(run(node, "users", "show", "bob", "--json"))["grants"]) == 2
    assert dunlin(node, "users", "show", "eve")[0] == 1
    assert run(node, "users", "list") == ""
    for role in ([], ["--role", "reader"]):
        code, _, notes = dunlin(node, "access", "test", "bob", "bob", "publish", "rooms/7/a", *role)
        assert code == 0 and "external grants" in notes and "opposite" not in notes
    assert dunlin(node, "access", "test", "bob", "bob", "publish", "lobby/a")[0] == 1

    saved = tmp_path / "catalog"
    run(node, "catalog", "save", saved)
    other, _ = (start(external_grants=True) if deploy.kind != POSTGRESQL else (node, None))
    run(other, "catalog", "load", saved)
    assert not may_publish(phone(other, "bob"), "lobby/a")
    items = map(base64.b64decode, json.loads(saved.read_text())["items"])
    (item,) = (item for item in items if b"lobby/#" in item)
    damaged = item.replace(b"lobby/#", b"#/lobby")
    page = {"items": [base64.b64encode(damaged).decode()]}
    status, answer = with_key(other, ADMIN, "POST", "/catalog/items", page)
    assert status == 400 and "not a topic filter" in answer["error"]


def test_the_guide_moves_grants_without_a_lockout(start, tmp_path, monkeypatch):
    api, broker = start(external_grants=False)
    call(api, "POST", "/users", {"name": "-bob", "grants": [ROOM, MUTE]})
    call(api, "POST", "/users", {"name": "carl"})
    for words in (["users", "grant", "carl", "rooms/8"], ["access", "test", "carl", "", "connect"]):
        code, out, notes = dunlin(api, *words)
        assert code == 0 and "token" not in out and "(JWT) are not affected" in notes
    bob = phone(broker, "-bob")
    assert may_publish(bob, "lobby/a")

    def enable(_prompt):
        wait_until(lambda: run(broker, "users", "list") == "", what="the removals")
        for node in (api, broker):
            change(node, "access", external_grants=True)
        phone(broker, "carl").disconnect()

    (tmp_path / "dunlin").symlink_to(api.binary)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.chdir(api.folder)
    run(api, "users", "export", "entries.jsonl", "--without-secrets")
    exec(re.search("```python\n(.*?)```", GUIDE.read_text(), re.S)[1], {"input": enable})
    becomes(bob, "lobby/a", False)
    assert may_publish(bob, "rooms/7/a")
    becomes(phone(broker, "carl"), "rooms/8", True)


@both_clusters
def test_a_node_without_the_key_is_named_and_stops_new_grants(start, tmp_path):
    node, other = start(external_grants=True)
    grant(node, "bob", ROOM, MUTE)
    run(node, "catalog", "save", tmp_path / "catalog")
    change(other, "access", external_grants=False)  # `node` has already seen it with the key
    expect_no_new_grants_beside(node, other, tmp_path / "catalog")
    change(other, "access", external_grants=True)
    grant(node, "eve", MUTE)
    becomes(phone(other, "bob"), "lobby/a", False)
