"""Users and devices that change while the node runs: at once, after a crash, and on every node."""

import base64
import hashlib
import json
import shutil
import socket
import subprocess
import threading
import time

import pytest

from kit import wire
from kit.deployment import both_clusters
from kit.device_credentials import device_login, log_in
from kit.node import wait_until
from kit.operator import reload, rewrite
from kit.slow import LATENCY
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
KEY = "the-key-of-an-administrator"
CONFIG = {
    "http": {"keys": [{"name": "admin", "role": "admin", "secret": KEY}]},
    "access": {
        "roles": [
            {"name": "anonymous", "client_id": "any", "topics": [{"filter": "#"}]},
            {"name": "default", "topics": [{"filter": "+/%u/#"}]},
            {"name": "backend", "client_id": "any", "topics": [{"filter": "#"}]},
        ],
    },
    "product": {"topics": ["home"]},
}


def call(node, method, path, body=None):
    node.api.key = KEY
    status, text = node.api.call(method, path, body)
    return status, json.loads(text)


def with_key_file(node, *arguments):
    key = node.folder / "key"
    key.write_text(KEY)
    command = [node.binary, *arguments, "--url", f"http://127.0.0.1:{node.http_port}"]
    return subprocess.run(
        [*command, "--key-file", str(key)], capture_output=True, text=True, timeout=30
    )


def test_a_device_logs_in_at_once_and_after_a_crash(make_node):
    node = make_node(CONFIG)
    status, device = call(node, "POST", "/api/v1/devices", {"clientId": "GID_a@@@1"})
    assert status == 201, device
    c, code = device_login(node, device)
    assert code == 0
    assert c.subscribe("home/#", 1) == 1
    node.kill9()
    node.start()
    assert device_login(node, device)[1] == 0
    assert device_login(node, {**device, "secret": "x"})[1] == 4
    assert device_login(node, {**device, "clientId": "GID_a@@@2"})[1] == 4
    # Another secret ends the connection that the first one has made.
    c, code = device_login(node, device)
    _, renewed = call(node, "POST", "/api/v1/devices", {"clientId": "GID_a@@@1"})
    assert renewed["key"] == device["key"] and renewed["secret"] != device["secret"]
    c.expect_closed()
    assert device_login(node, device)[1] == 4
    assert device_login(node, renewed)[1] == 0
    assert call(node, "DELETE", "/api/v1/devices/GID_a@@@1")[0] == 200
    assert device_login(node, renewed)[1] == 4
    assert renewed["secret"] not in node.log()


def test_users_have_a_role_or_topics(make_node):
    node = make_node(CONFIG)
    status, ann = call(node, "POST", "/api/v1/users", {"name": "ann", "secret": "s"})
    assert status == 201 and ann["secret"] == "s"
    c, code = log_in(node, "ann", "ann", "s")
    assert code == 0
    assert c.subscribe("home/ann/#", 1) == 1
    assert c.subscribe("home/#", 1) == 0x87
    assert log_in(node, "other", "ann", "s")[1] == 0x87
    assert log_in(node, "ann", "ann", "wrong")[1] == 0x86
    topics = [{"filter": "news/#", "allow": "subscribe"}]
    call(node, "POST", "/api/v1/users", {"name": "ann", "secret": "s", "topics": topics})
    c.expect_closed()  # its rights have changed
    c, code = log_in(node, "ann", "ann", "s")
    assert (code, c.subscribe("news/a", 1), c.subscribe("home/ann/a", 1)) == (0, 1, 0x87)
    assert call(node, "DELETE", "/api/v1/users/ann")[0] == 200
    assert [p.reason for p in c.expect_closed()] == [0x87]
    assert call(node, "GET", "/api/v1/users/ann")[0] == 404


def test_another_secret_leaves_the_rights_of_a_user_as_they_are(make_node):
    node = make_node(CONFIG)
    topics = [{"filter": "news/#", "allow": "subscribe", "deny": ""}]
    call(node, "POST", "/api/v1/users", {"name": "ann", "secret": "s", "topics": topics})
    with_key_file(node, "users", "add", "bob", "--role", "backend")
    for name in ("ann", "bob"):
        assert with_key_file(node, "users", "add", name).returncode == 0
    ann, bob = (call(node, "GET", f"/api/v1/users/{name}")[1] for name in ("ann", "bob"))
    assert ann["secret"] != "s" and ann["topics"] == topics and bob["role"] == "backend"
    done = with_key_file(node, "users", "add", "bob", "--role", "backnd")
    assert done.returncode == 1 and 'no role "backnd"' in done.stderr


def test_a_user_who_is_removed_loses_a_will_that_waits(make_node):
    users = [{"name": "bob", "password": "s"}, {"name": "eve", "password": "s"}]
    node = make_node({**CONFIG, "access": {**CONFIG["access"], "users": users}})
    call(node, "POST", "/api/v1/users", {"name": "ann", "secret": "s"})
    watcher = Wire.open(node.port, "watcher")
    watcher.subscribe("will/#", 1)
    for name in ("ann", "bob", "eve"):
        will = {"topic": f"will/{name}", "props": {"will_delay": 3}}
        more = {"will": will, "props": {"session_expiry": 60}}
        Wire.open(node.port, name, 5, user=name, password="s", **more).close()
    wait_until(lambda: node.api.metrics()["dunlin_connections", ()] == 1, what="they are lost")
    call(node, "DELETE", "/api/v1/users/ann")
    rewrite(node, access={**CONFIG["access"], "users": users[1:]})
    assert reload(node)[0] == 200
    assert watcher.take().topic == "will/eve"
    watcher.expect_nothing()


def test_a_save_that_fails_leaves_the_last_one(make_node, tmp_path):
    node, file = make_node(CONFIG), tmp_path / "saved"
    file.touch(0o644)
    with_key_file(node, "users", "add", "ann")
    assert with_key_file(node, "catalog", "save", str(file)).returncode == 0
    saved = file.read_text()
    node.stop()
    assert with_key_file(node, "catalog", "save", str(file)).returncode == 1
    assert saved and file.read_text() == saved and file.stat().st_mode & 0o777 == 0o600


def test_a_device_gets_no_credential_that_it_could_not_use(make_node):
    node = make_node({"http": CONFIG["http"], "access": CONFIG["access"]})
    status, answer = call(node, "POST", "/api/v1/devices", {"clientId": "GID_a@@@1"})
    assert status == 409 and "product.topics" in answer["hint"]


def test_bad_requests_change_nothing(make_node):
    node = make_node(CONFIG)
    for body in (
        {},
        {"name": "a", "role": "x", "topics": [{"filter": "#"}]},
        {"name": "a", "topics": [{"filter": "a/#/b"}]},
        {"name": "a", "topics": [{"filter": "a/%u", "deny": "all"}]},
        {"name": "Signature|a|b"},
        {"name": "a", "hash": "$7$nonsense"},
    ):
        status, answer = call(node, "POST", "/api/v1/users", body)
        assert status == 400 and answer["error"], body
    assert call(node, "GET", "/api/v1/users")[1]["users"] == []
    assert call(node, "POST", "/api/v1/catalog/items", {"items": ["AAAA"]})[0] == 400


def test_without_roles_nobody_can_be_locked_out(make_node):
    node = make_node({"http": CONFIG["http"]})
    for path in ("users", "devices"):
        status, answer = call(
            node,
            "POST",
            f"/api/v1/{path}",
            {"name": "ann"} if path == "users" else {"clientId": "a"},
        )
        assert status == 409 and "access.roles" in answer["hint"]
    assert log_in(node, "c", "anybody", "x")[1] == 0


def test_files(make_node, tmp_path):
    node = make_node(CONFIG)
    salt = base64.b64encode(b"0123456789ab").decode()
    digest = hashlib.pbkdf2_hmac("sha512", b"pw", b"0123456789ab", 101)
    passwords = tmp_path / "passwords"
    passwords.write_text(f"bob:$7$101${salt}${base64.b64encode(digest).decode()}\n")
    done = with_key_file(
        node, "catalog", "import", "mosquitto", str(passwords), "--role", "backend"
    )
    assert done.returncode == 0, done.stderr
    assert log_in(node, "any", "bob", "pw")[1] == 0
    device = json.loads(with_key_file(node, "devices", "add", "lamp1", "--json").stdout)
    saved = tmp_path / "saved"
    assert with_key_file(node, "catalog", "save", str(saved)).returncode == 0
    assert saved.stat().st_mode & 0o077 == 0
    (tmp_path / "new").mkdir()
    other = make_node(CONFIG)
    done = with_key_file(other, "catalog", "load", str(saved))
    assert done.returncode == 0, done.stderr
    assert log_in(other, "any", "bob", "pw")[1] == 0
    assert device_login(other, device)[1] == 0
    assert with_key_file(other, "users", "list").stdout == "bob  role backend\n"
    assert with_key_file(other, "users", "remove", "bob").returncode == 0
    assert with_key_file(other, "users", "list").stdout == ""


@both_clusters
def test_every_node_of_a_cluster_has_them(deploy):
    n1, n2, n3 = deploy(CONFIG, count=3)
    _, device = call(n1, "POST", "/api/v1/devices", {"clientId": "d1"})
    assert device_login(n2, device)[1] == 0 and device_login(n3, device)[1] == 0
    n3.freeze()
    call(n1, "DELETE", "/api/v1/devices/d1")
    _, later = call(n2, "POST", "/api/v1/devices", {"clientId": "d2"})
    n3.thaw()
    wait_until(lambda: device_login(n3, later)[1] == 0, what="n3 has what it missed")
    wait_until(lambda: device_login(n3, device)[1] == 4, what="n3 knows that it was removed")


def test_a_node_that_was_away_for_a_month_does_not_bring_users_back(make_cluster):
    n1, n2 = make_cluster(2, CONFIG, no_database=True).nodes
    _, device = call(n2, "POST", "/api/v1/devices", {"clientId": "d1"})
    wait_until(lambda: device_login(n1, device)[1] == 0, what="n1 has it")
    n2.stop()
    (note,) = n2.folder.rglob("catalog/last_run")
    note.write_text(str(int(note.read_text()) - 31 * 86_400_000))
    command = [n2.binary, "serve", "--config", n2.config_path]
    refused = subprocess.run(command, cwd=n2.folder, capture_output=True, text=True, timeout=30)
    assert refused.returncode == 2 and "over 30 days" in refused.stderr
    shutil.rmtree(note.parent)
    n2.start()
    assert device_login(n2, device)[1] == 0


@both_clusters
def test_a_node_with_other_roles_is_named(deploy):
    n1, n2 = deploy(CONFIG)
    roles, n2.api.key = CONFIG["access"]["roles"], KEY
    rewrite(n2, access={"roles": roles[:2]})
    assert reload(n2)[0] == 200
    wait_until(lambda: "different roles" in str(call(n1, "GET", "/api/v1/troubles")),
               what="a trouble")
    wait_until(
        lambda: "different roles" in with_key_file(n1, "cluster", "status").stdout, what="n1's view"
    )
    rewrite(n2, access={"roles": roles[::-1]})
    assert reload(n2)[0] == 200
    wait_until(lambda: not n1.api.troubles(), what="no trouble")


OWN = {"name": "ann", "secret": "s", "topics": [{"filter": "home/#"}]}


def test_a_group_that_a_role_names_is_closed_to_rights_from_elsewhere(make_node):
    roles = [{"name": "default", "topics": [{"filter": "$share/reports/#", "allow": "subscribe"}]}]
    node = make_node({**CONFIG, "access": {"roles": roles}})
    call(node, "POST", "/api/v1/users", OWN)
    ann, _ = log_in(node, "ann", "ann", "s")
    assert ann.subscribe("$share/open/home/#", 1) == 1
    assert ann.subscribe("$share/reports/home/#", 1) == 0x87
    device, _ = device_login(node, call(node, "POST", "/api/v1/devices", {"clientId": "d"})[1])
    with pytest.raises((AssertionError, wire.Closed)):
        device.subscribe("$share/reports/home/#", 1)


def test_own_rights_hold_when_the_trial_of_roles_ends(make_node):
    node = make_node({**CONFIG, "access": {**CONFIG["access"], "enforce": False}})
    call(node, "POST", "/api/v1/users", OWN)
    ann, _ = log_in(node, "ann", "ann", "s")
    assert ann.subscribe("#", 1) == 1
    rewrite(node, access=CONFIG["access"])
    assert reload(node)[0] == 200
    assert [p.reason for p in ann.expect_closed()] == [0x87]


def test_a_removed_user_leaves_no_will(make_node):
    node = make_node(CONFIG)
    call(node, "POST", "/api/v1/users", OWN)
    watcher = Wire.open(node.port, "watcher", 5)
    watcher.subscribe("home/#", 1)
    will = {"topic": "home/door", "payload": b"open"}
    ann = Wire.open(node.port, "ann", 5, user="ann", password="s", will=will)
    call(node, "DELETE", "/api/v1/users/ann")
    ann.expect_closed()
    watcher.expect_nothing()


def test_each_refusal_names_its_topic_if_the_client_takes_so_much(make_node):
    node = make_node(CONFIG)
    call(node, "POST", "/api/v1/users", OWN)
    ann = Wire.open(
        node.port, "ann", 5, user="ann", password="s", props={"maximum_packet_size": 300}
    )
    topics = ["a/1", "home/1", "b" * 200, "c" * 300]
    ann.send(b"".join(wire.publish(t, b"", 5, 1, n + 1) for n, t in enumerate(topics)))
    told = [ann.expect("puback").props.get("reason_string", "") for _ in topics]
    assert [t in text for t, text in zip(topics, told, strict=True)] == [True, False, True, False]


def flood(port, stopping, count):
    """Wrong logins from the address of the good devices, as fast as they go."""
    packet = wire.connect("x", 4, user="eve", password="x" * 40)
    while not stopping.is_set():
        some = [socket.create_connection(("127.0.0.1", port)) for _ in range(50)]
        for s in some:
            s.send(packet)
        for s in some:
            count.append(s.recv(4)[-1:])
            s.close()


@pytest.mark.latency
def test_wrong_logins_do_not_hold_up_others(make_node):
    node = make_node(CONFIG)
    devices = [call(node, "POST", "/api/v1/devices", {"clientId": f"d{i}"})[1] for i in range(50)]
    call(node, "POST", "/api/v1/users", {"name": "eve"})
    stopping, refused = threading.Event(), []
    flooding = threading.Thread(target=flood, args=(node.port, stopping, refused), daemon=True)
    flooding.start()
    times = []
    for device in devices:
        began = time.monotonic()
        assert device_login(node, device)[1] == 0
        times.append(time.monotonic() - began)
    wait_until(lambda: len(refused) > 100, what="refused logins")
    stopping.set()
    flooding.join()
    assert set(refused) == {b"\4"}
    if LATENCY:
        assert sorted(times)[len(times) // 2] < 0.5, times
