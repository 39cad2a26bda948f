"""Every route that changes the catalog or the bans responds only after the commit, and none
responds from a catalog that is not loaded."""

import contextlib
import copy
import json
import shutil
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import pytest
from kit.certificates import Authority
from kit.client_certificates import connect, serial_of
from kit.identities import run
from kit.node import free_ports, port_open, wait_until
from kit.operator import dunlin
from kit.permissions import ADMIN, CONFIG, KEY, call, connack, token

pytestmark = pytest.mark.dunlin
# The routes other than GET that change neither the catalog nor the bans. A new route belongs either
# here or into changes().
OTHER_ROUTES = {
    "POST /reload",
    "POST /drain",
    "DELETE /cluster/nodes/{name}",
    "POST /cluster/nodes/{name}/empty",
    "POST /rules/test",
    "POST /rules/{id}/skip",
    "POST /rules/{id}/dead-letters/retry",
    "DELETE /rules/{id}/dead-letters",
    "POST /connectors/{name}/test",
    "DELETE /queues/{topic}",
    "DELETE /queues/{topic}/messages",
    "DELETE /queues/{topic}/groups/{group}",
    "POST /queues/{topic}/messages",
    "POST /queues/{topic}/ack",
    "POST /queues/{topic}/nack",
    "POST /traces",
    "DELETE /traces/{id}",
    "DELETE /clients/{id}",
    "DELETE /clients/{id}/session",
    "PUT /clients/{id}/commands/{commandId}",
    "DELETE /clients/{id}/commands/{commandId}",
    "DELETE /retained",
    "DELETE /shares/{name}",
    "POST /messages",
    "POST /messages/batch",
    "POST /presence",
    "POST /tokens",
    "POST /tokens/check",
}
HASH = "$7$101$" + "A" * 16 + "$" + "A" * 86 + "=="
RULE = {"type": "outbound", "topic": "sensors", "queue": "up"}


class Change(NamedTuple):
    """A request, and a read whose response shows it: the text that it has afterwards, or
    after "no " the text that it has lost."""

    path: str
    body: object
    read: str
    shows: str
    read_body: object = None


def is_there(node, change):
    method = "POST" if change.read_body else "GET"
    status, text = node.api.call(method, "/api/v1" + change.read, change.read_body)
    if change.shows.startswith("no "):
        return status == 200 and change.shows[3:] not in text
    return change.shows in f"status {status} {text}"


def changes(node, other, folder):
    """Prepares one change for each route. No two of them have the same item."""
    gone = "status 404"
    code = call(node, "GET", "/authorities/registration-code")["code"]

    def authority(serial):
        ca = Authority(folder, f"ca{serial}", serial)
        proof = ca.issue("proof", code).certificate.read_text()
        return {"name": "ca", "certificate": ca.certificate.read_text(), "verification": proof}

    found = {}
    for route, parameter, body in (
        ("users", "name", lambda name: {"name": name}),
        ("devices", "id", lambda name: {"clientId": name}),
        ("identities", "id", lambda name: {"clientId": name, "topics": [{"filter": "prod/#"}]}),
        ("resources", "id", lambda name: {"id": name}),
    ):
        call(node, "POST", f"/{route}", body("old"))
        found[f"POST /{route}"] = Change(f"/{route}", body("new"), f"/{route}/new", "status 200")
        old = f"/{route}/old"
        found[f"DELETE /{route}/{{{parameter}}}"] = Change(old, None, old, gone)
    call(node, "POST", "/users", {"name": "forgets", "hash": HASH})
    for name in ("purged", "gains", "loses", "moves"):
        call(node, "POST", "/users", {"name": name, "grants": [{"filter": "old"}]})
    for name in ("removed", "paused", "resumed"):
        call(node, "PUT", f"/rules/{name}", {**RULE, "topic": name, "paused": name == "resumed"})
    for serial in (1, 2, 3, 4):
        call(node, "POST", "/authorities", authority(serial))
    call(node, "POST", "/authorities/03/suspend")
    call(node, "POST", "/certificates/04/0b/lock?unregistered=true")
    call(node, "POST", "/bans", {"userName": "old"})
    call(other, "POST", "/users", {"name": "restored"})
    revoked = {"key": KEY, "token": token("prod/#")}
    users = {"users": [{"name": "imported", "secret": "pw"}]}
    page = call(other, "GET", "/catalog/items")
    return found | {
        "POST /users/{name}/grants": Change(
            "/users/gains/grants", {"filter": "new"}, "/users/gains", '"filter":"new"'
        ),
        "DELETE /users/{name}/grants": Change(
            "/users/loses/grants?filter=old", None, "/users/loses", '"grants":[]'
        ),
        "PUT /users/{name}/password": Change(
            "/users/forgets/password", {"secret": "new"}, "/users/forgets", f"no {HASH}"
        ),
        "PUT /users/{name}/role": Change(
            "/users/moves/role", {"role": "default"}, "/users/moves", '"role":"default"'
        ),
        "POST /users/{name}/purge": Change("/users/purged/purge", None, "/users/purged", gone),
        "POST /import/users": Change("/import/users", users, "/users/imported", "status 200"),
        "POST /import/devices": Change(
            "/import/devices",
            {"devices": [{"clientId": "imported", "key": "k", "secret": "s"}]},
            "/devices/imported",
            "status 200",
        ),
        "POST /catalog/items": Change("/catalog/items", page, "/users/restored", "status 200"),
        "POST /tokens/revoke": Change(
            "/tokens/revoke", revoked, "/tokens/check", '"revoked"', revoked
        ),
        "PUT /rules/{id}": Change("/rules/new", RULE, "/rules/new/definition", "status 200"),
        "DELETE /rules/{id}": Change("/rules/removed", None, "/rules/removed/definition", gone),
        "POST /rules/{id}/pause": Change(
            "/rules/paused/pause", None, "/rules/paused/definition", '"paused":true'
        ),
        "POST /rules/{id}/resume": Change(
            "/rules/resumed/resume", None, "/rules/resumed/definition", '"paused":false'
        ),
        "POST /authorities": Change("/authorities", authority(5), "/authorities/05", "status 200"),
        "DELETE /authorities/{ca}": Change("/authorities/01", None, "/authorities/01", gone),
        "POST /authorities/{ca}/suspend": Change(
            "/authorities/02/suspend", None, "/authorities/02", '"suspended":true'
        ),
        "POST /authorities/{ca}/resume": Change(
            "/authorities/03/resume", None, "/authorities/03", '"suspended":false'
        ),
        "POST /certificates/{ca}/{serial}/lock": Change(
            "/certificates/04/0a/lock?unregistered=true", None, "/certificates/04/0a", "status 200"
        ),
        "POST /certificates/{ca}/{serial}/unlock": Change(
            "/certificates/04/0b/unlock", None, "/certificates/04/0b", gone
        ),
        "DELETE /certificates/{ca}/{serial}": registration(node, folder, code),
        "POST /bans": Change("/bans", {"userName": "new"}, "/bans", '"userName":"new"'),
        "DELETE /bans/{kind}/{value}": Change("/bans/userName/old", None, "/bans", 'no "old"'),
    }


def registration(node, folder, code):
    ca = Authority(folder, "of-devices", 6)
    run(node, "ca", "register", "devices", ca.certificate, ca.issue("proof", code).certificate)
    pair = ca.issue("lamp", "lamp")
    assert connect(node, node.ca, pair, "lamp")[1] == 0
    path = f"/certificates/06/{serial_of(pair)}"
    wait_until(lambda: node.api.get("/api/v1" + path)[0] == 200, what="its registration")
    call(node, "POST", "/catalog/items", {})  # waits for the commit of the registration
    return Change(path, None, path, "status 404")


def start(make_node, folder, store):
    node = make_node(copy.deepcopy(CONFIG) | store, start=False)
    node.api.key, node.ca = ADMIN, Authority(folder, f"server{free_ports(1)[0]}")
    tls = {"client_certificate": "required", "user_name_from": "cn", "registry": True}
    return node.add_tls(node.ca.server(), **tls).start()


def send(node, route, change, timeout=60):
    """-> the status, or None without a response"""
    with contextlib.suppress(TimeoutError):
        return node.api.call(route.split()[0], "/api/v1" + change.path, change.body, timeout)[0]
    return None


def check_that_all_survive_a_crash(node, all_changes, wipe):
    assert [route for route, c in all_changes.items() if is_there(node, c)] == []
    for route, change in all_changes.items():
        assert send(node, route, change) in (200, 201), route
    node.kill9()
    if wipe:
        shutil.rmtree(node.data_dir)
    node.start()
    assert [route for route, c in all_changes.items() if not is_there(node, c)] == []


def test_each_writing_route_is_known_and_survives_a_crash(make_node, tmp_path):
    node, other = (start(make_node, tmp_path, {"store": {"sessions": "disk"}}) for _ in range(2))
    all_changes = changes(node, other, tmp_path)
    routes = call(node, "GET", "")["routes"]
    writing = {f"{r['method']} {r['path'][7:]}" for r in routes if r["method"] != "GET"}
    assert writing - OTHER_ROUTES == set(all_changes)
    check_that_all_survive_a_crash(node, all_changes, wipe=False)


def assert_is_not_loaded(node, method, path, body):
    data = None if body is None else json.dumps(body).encode()
    headers = {"Authorization": f"Bearer {ADMIN}", "Content-Type": "application/json"}
    request = urllib.request.Request(f"{node.api.base}/api/v1{path}", data, headers, method=method)
    with pytest.raises(urllib.error.HTTPError) as refusal:
        urllib.request.urlopen(request, timeout=30)
    assert (refusal.value.code, refusal.value.headers["Retry-After"]) == (503, "1"), path


def test_no_route_succeeds_without_the_database(database, make_node, tmp_path):
    other = start(make_node, tmp_path, {"store": {"sessions": "disk"}})
    with contextlib.closing(database.link()) as link:
        node = start(make_node, tmp_path, link.config())
        all_changes = changes(node, other, tmp_path)
        link.cut()
        with ThreadPoolExecutor(len(all_changes)) as pool:
            for attempt in ("first", "repeated"):
                sent = {r: pool.submit(send, node, r, c, 1.5) for r, c in all_changes.items()}
                answered = {r: f.result() for r, f in sent.items() if (f.result() or 500) < 500}
                assert answered == {}, attempt
        node.kill9()
        link.reset()
        node.launch_only()
        wait_until(lambda: port_open(node.http_port), what="the API of the starting node")
        for route, c in all_changes.items():
            assert_is_not_loaded(node, route.split()[0], c.path, c.body)
            assert_is_not_loaded(node, "POST" if c.read_body else "GET", c.read, c.read_body)
        backup = node.folder / "backup"
        backup.write_text("the last backup")
        assert dunlin(node, "catalog", "save", str(backup))[0] == 1
        assert backup.read_text() == "the last backup"
        node.kill9()
    node.config |= database.config()
    check_that_all_survive_a_crash(node.start(), all_changes, wipe=True)


def test_an_abandoned_request_does_not_undo_a_later_one(database, make_node):
    with contextlib.closing(database.link()) as link:
        node = make_node(copy.deepcopy(CONFIG) | link.config())
        node.api.key = ADMIN
        link.cut()
        for _ in range(20):
            with pytest.raises(TimeoutError):
                node.api.call("POST", "/api/v1/users", {"name": "carl"}, 0.02)
        call(node, "GET", "/users")  # the node has read the requests before this one
        link.heal()
        confirmed = call(node, "POST", "/users", {"name": "carl"})
        wait_until(lambda: len(call(node, "GET", "/audit")["changes"]) == 21, what="all responses")
        assert connack(node, "carl", user="carl", password=confirmed["secret"]) == 0
        node.stop()


def test_users_of_a_mosquitto_file_reach_the_database(database, make_node):
    node = make_node(copy.deepcopy(CONFIG) | database.config())
    node.api.key = ADMIN
    file = node.folder / "passwords"
    file.write_text(f"carl:{HASH}\nann:{HASH}\ncarl:{HASH}\n")
    code, _, warnings = dunlin(node, "catalog", "import", "mosquitto", str(file))
    assert code == 0 and "passwords:1: skipped" in warnings and 'passwords:2: "ann"' in warnings
    node.kill9()
    shutil.rmtree(node.data_dir)
    assert call(node.start(), "GET", "/users/carl")["hash"] == HASH
