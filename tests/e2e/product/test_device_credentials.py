"""Roles, grace periods and the bulk import of device credentials."""

import contextlib
import json
import time

import pytest
from alibabacloud_onsmqtt20200420.client import Client
from alibabacloud_tea_openapi.models import Config

from kit import wire
from kit.deployment import POSTGRESQL, deployments
from kit.device_credentials import sign
from kit.node import free_ports, merge, wait_until
from kit.operator import dunlin, reload, rewrite
from kit.permissions import ADMIN, KEPT, KEY, SECRET, call, change, connack, signature_login
from kit.permissions import await_suspended, is_thrown_out, is_thrown_out_for_subscribing, will_to
from kit.product import act
from kit.releases import RELEASED, needs_released
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
LOCK, OTHER = "GID_a@@@lock", "GID_a@@@other"
WRONG_SECRET, NOT_AUTHORIZED = 0x86, 0x87
ROLES = [
    {"name": "anonymous", "client_id": "any", "topics": [{"filter": "#"}]},
    {"name": "own", "topics": [{"filter": "+/%c/#"}]},
    {"name": "wide", "topics": [{"filter": "home/#"}, {"filter": "private/#"}]},
]
CONFIG = {
    "http": {"keys": [{"name": "admin", "role": "admin", "secret": ADMIN}]},
    "access": {"roles": ROLES},
    "product": {"keys": [{"id": KEY, "secret": SECRET}], "topics": ["home"], "device_role": ""},
}


def start(deploy, config=None):
    nodes = deploy(merge(CONFIG, config or {}), start=False)
    for node in nodes:
        address = f"127.0.0.1:{free_ports(1)[0]}"
        node.config["product"] = node.config["product"] | {"address": address}
        node.sdk = Client(Config(KEY, SECRET, endpoint=address, protocol="http"))
        node.api.key = ADMIN
    deploy.start()
    return nodes


def put(node, client_id=LOCK, **fields):
    return call(node, "POST", "/devices", {"clientId": client_id, **fields})


def refusal(node, **fields):
    return node.api.call("POST", "/api/v1/devices", {"clientId": LOCK, **fields})[0]


def login_of(device):
    signature = sign(device["clientId"], device["secret"])
    return {"user": f"DeviceCredential|{device['key']}|i", "password": signature}


def connect(node, device, **more):
    return Wire.open(node.port, device["clientId"], 5, **login_of(device), **more)


def reason(node, device, **more):
    return connack(node, device["clientId"], **login_of(device), **more)


def await_change(nodes, client_id=LOCK):
    """Until every node has the credential as the first one has it."""
    path = f"/api/v1/devices/{client_id}"
    wait_until(lambda: len({node.api.get(path) for node in nodes}) == 1)


def may_publish(node, device, topic):
    client = connect(node, device)
    client.publish(topic, "x", 1)
    answer = client.recv()
    assert (answer.kind, answer.reason) in (("puback", 0), ("puback", 0x10), ("disconnect", 0x87))
    return answer.kind == "puback"


def import_file(node, text, *options):
    (node.folder / "devices.csv").write_text(text)
    return dunlin(node, "devices", "import", "devices.csv", *options)


def test_one_key_confines_the_credentials_of_the_sdk(deploy):
    nodes = start(deploy)
    near, far = nodes[0], nodes[-1]
    act(near, "register_device_credential", client_id=LOCK)
    await_change(nodes)
    lock = call(far, "GET", f"/devices/{LOCK}")
    assert may_publish(far, lock, f"home/p2p/{OTHER}")
    spy = connect(far, lock)
    assert spy.subscribe("home/#", 1) == 1
    for node in nodes:
        change(node, "product", device_role="own")
    await_suspended(far, LOCK, "home/#")

    assert may_publish(far, lock, f"home/{LOCK}/state")
    for topic in (f"home/p2p/{OTHER}", f"home/{OTHER}/state", f"private/{LOCK}/state"):
        assert not may_publish(far, lock, topic), topic
    assert reason(far, lock, will=will_to(f"home/{OTHER}/state")) == NOT_AUTHORIZED
    assert is_thrown_out_for_subscribing(connect(far, lock), "home/#")
    client = connect(near, lock)
    act(near, "send_message", mqtt_topic=f"home/p2p/{LOCK}", payload="open")
    assert client.take().payload == b"open"
    backend = Wire.open(far.port, "GID_a@@@app", 5, **signature_login("GID_a@@@app"))
    assert backend.subscribe("home/#", 1) == 1

    test = "access", "test", login_of(lock)["user"], LOCK, "publish"
    assert [dunlin(far, *test, f"home/{name}/a")[0] for name in (LOCK, OTHER)] == [0, 1]


def test_a_node_with_keys_does_not_start_without_a_device_role(deploy):
    node = deploy.single(CONFIG)
    node.stop()
    rewrite(node, product={k: v for k, v in CONFIG["product"].items() if k != "device_role"})
    for command in ("check", "serve"):
        code, _, said = dunlin(node, command)
        assert code == 2 and 'write product: {device_role: ""}' in said
    for choice in ("own", ""):
        assert dunlin(node, "check", "--set", f"product.device_role={choice}")[::2] == (0, "")
    rewrite(node, product={"topics": ["home"]})
    code, _, said = dunlin(node, "check")
    assert code == 0 and "product.device_role: is missing" in said


def test_a_role_of_its_own_outlasts_new_secrets(deploy):
    nodes = start(deploy, {"product": {"device_role": "own"}})
    near, far = nodes[0], nodes[-1]
    assert dunlin(near, "devices", "add", LOCK, "--role", "wide")[0] == 0
    for action in ("refresh_device_credential", "register_device_credential"):
        before = call(near, "GET", f"/devices/{LOCK}")
        act(near, action, client_id=LOCK)
        assert reason(near, before) == WRONG_SECRET
    await_change(nodes)
    lock = call(far, "GET", f"/devices/{LOCK}")
    assert "role wide" in dunlin(far, "devices", "list")[1]
    assert may_publish(far, lock, "home/news")
    assert not may_publish(far, lock, "private/a") and not may_publish(far, lock, "home/p2p/x")

    client = connect(far, lock)
    assert dunlin(far, "devices", "role", LOCK, "")[0] == 0
    change(far, "access", roles=ROLES[:2])  # the connection must have forgotten its former role
    assert client.publish_acked(f"home/{LOCK}/state") < 0x80
    client.publish("home/news", "x", 1)
    assert is_thrown_out(client)


def test_a_missing_role_allows_nothing_and_loses_no_message(deploy):
    node = deploy.single(CONFIG)
    node.api.key = ADMIN
    assert refusal(node, role="nobody") == 400
    lock = put(node, role="own")
    client = connect(node, lock, **KEPT)
    client.subscribe(f"home/{LOCK}/in", 1)
    for access in ({"roles": ROLES[:1]}, {"enforce": False}, {"roles": []}):
        change(node, "access", **access)
        assert reason(node, lock, **KEPT) == NOT_AUTHORIZED
    assert is_thrown_out(client)
    Wire.open(node.port, "app").publish_acked(f"home/{LOCK}/in", "kept")
    change(node, "access", roles=ROLES, enforce=True)
    assert connect(node, lock, **KEPT).take().payload == b"kept"

    change(node, "product", device_role="own")
    omitted = {k: v for k, v in CONFIG["product"].items() if k != "device_role"}
    for product, text in (
        (omitted | {"device_role": "nobody"}, "no role"),
        (omitted, "is missing"),
        ({"topics": ["home"]}, "is missing"),
    ):
        rewrite(node, product=product)
        status, answer = reload(node)
        assert status != 200 and text in str(answer) and "product.device_role" in str(answer)
    change(node, "product", device_role="")


def test_a_role_that_is_too_narrow_withholds_messages(deploy):
    node = deploy.single(CONFIG)
    node.api.key = ADMIN
    lock = put(node)
    client = connect(node, lock, **KEPT)
    client.subscribe("home/news", 1)
    client.go_offline()
    Wire.open(node.port, "app").publish_acked("home/news", "kept")
    change(node, "product", device_role="own")
    client = connect(node, lock, **KEPT)
    client.ping()
    client.go_offline()
    change(node, "product", device_role="wide")
    assert connect(node, lock, **KEPT).take().payload == b"kept"


def test_a_role_can_be_tried_within_the_parent_topics(deploy):
    tried = {"access": {"enforce": False}, "product": {"device_role": "own"}}
    node = deploy.single(merge(CONFIG, tried))
    node.api.key = ADMIN
    lock = put(node)
    client = connect(node, lock, will=will_to("home/wills"))
    wait_until(lambda: "its will to home/wills" in node.log())
    assert client.subscribe("home/news", 1) == 1
    client.publish("home/news", "x")
    assert client.take().payload == b"x"
    wait_until(lambda: node.log().count("would_be_forbidden") == 2)
    assert not may_publish(node, lock, f"private/{LOCK}/a")


@pytest.mark.parametrize("role", ["", "wide"])
def test_the_permissions_of_a_client_id_apply(deploy, role):
    nodes = start(deploy)
    near, far = nodes[0], nodes[-1]
    lock = put(near, role=role)
    await_change(nodes)
    client = connect(far, lock)
    client.subscribe("home/door", 1)
    topics = [{"filter": "home/door", "deny": "all"}, {"filter": "private/#"}]
    call(near, "POST", "/identities", {"clientId": LOCK, "topics": topics})
    assert is_thrown_out(client)
    client = connect(far, lock)
    change(far, "product", topics=["home", "garden"])
    assert client.publish_acked("home/window") < 0x80
    assert is_thrown_out_for_subscribing(client, "home/door")
    assert not may_publish(far, lock, "home/door") and not may_publish(far, lock, "private/a")
    call(far, "DELETE", f"/identities/{LOCK}")
    assert may_publish(far, lock, "home/door")


def test_a_replaced_secret_lasts_until_the_new_one_is_used(deploy):
    nodes = start(deploy)
    near, far = nodes[0], nodes[-1]
    old = put(near)
    await_change(nodes)
    client = connect(far, old)
    code, out, _ = dunlin(near, "devices", "add", LOCK, "--grace", "1h", "--json")
    new = json.loads(out)
    assert code == 0 and new["key"] == old["key"] and old["secret"] not in out
    await_change(nodes)
    assert client.publish_acked("home/a") < 0x80
    # The device may have either secret, so a third one must not displace one.
    assert refusal(far, graceS=60) == refusal(far, graceS=60, key="DC.other") == 409

    for node in nodes:
        node.kill9()
        node.start()
    assert [reason(node, old) for node in nodes] == [0] * len(nodes)
    client = connect(far, new)
    wait_until(lambda: "previousUntilMs" not in call(far, "GET", f"/devices/{LOCK}"))
    await_change(nodes)
    assert [reason(node, old) for node in nodes] == [WRONG_SECRET] * len(nodes)
    assert client.publish_acked("home/a") < 0x80
    far.kill9()
    assert (reason(far.start(), old), reason(far, new)) == (WRONG_SECRET, 0)


def test_a_replaced_secret_ends_at_its_deadline_or_at_once(deploy):
    nodes = start(deploy)
    near, far = nodes[0], nodes[-1]
    first = put(near)
    await_change(nodes)
    client = connect(far, first)
    second = put(near, graceS=3600)
    second = put(near, secret=second["secret"], graceS=1)  # moves the deadline
    await_change(nodes)
    wait_until(lambda: time.time() * 1000 > second["previousUntilMs"])
    put(near, secret=second["secret"], graceS=3600)  # but not one that has passed
    assert [reason(node, first) for node in nodes] == [WRONG_SECRET] * len(nodes)
    assert client.publish_acked("home/a") < 0x80

    third = put(near, graceS=3600)
    fourth = put(near)
    assert is_thrown_out(client)
    await_change(nodes)
    assert [reason(far, d) for d in (second, third, fourth)] == [WRONG_SECRET, WRONG_SECRET, 0]


@deployments(POSTGRESQL)
def test_a_replaced_secret_ends_although_the_database_was_away(deploy):
    with contextlib.closing(deploy.database.link()) as link:
        node = deploy.single(merge(CONFIG, link.config()))
        node.api.key = ADMIN
        old, new = put(node), put(node, graceS=3600)
        link.cut()
        client = Wire(node.port, 5)
        client.send(wire.connect(LOCK, 5, **login_of(new)))
        node.await_log("database_unavailable")
        client.close()
        link.reset()
        link.heal()
        wait_until(lambda: reason(node, old) == WRONG_SECRET)
        node.stop()


def test_a_file_adds_rotates_and_assigns_roles(deploy):
    nodes = start(deploy)
    near, far = nodes[0], nodes[-1]
    count = 4100  # more than a batch

    def fleet(secret):
        ids = [f"GID_a@@@{n}" for n in range(count)]
        return [{"clientId": i, "key": f"DC.{n}", "secret": secret + i} for n, i in enumerate(ids)]

    def imported(text, *options):
        code, out, errors = import_file(near, text, *options)
        assert code == 0, errors
        await_change(nodes, last["clientId"])
        return out.strip()

    old, new = fleet("old"), fleet("new")
    last = old[-1]
    table = "Client ID;DeviceAccessKeyId;DeviceAccessKeySecret\n"
    table += "".join(";".join(d.values()) + "\n" for d in old)
    assert imported(table, "--dry-run") == f"dry run: {count} added, 0 changed, 0 unchanged"
    assert imported(table) == f"{count} added, 0 changed, 0 unchanged"
    client = connect(far, last)
    assert imported(table) == f"0 added, 0 changed, {count} unchanged"
    lines = "".join(json.dumps(d) + "\n" for d in new)
    assert imported(lines, "--grace", "7d") == f"0 added, {count} changed, 0 unchanged"
    one = f"client_id\n{last['clientId']}\n"
    assert imported(one, "--role", "own") == "0 added, 1 changed, 0 unchanged"
    assert imported(lines) == f"0 added, 0 changed, {count} unchanged"
    assert client.publish_acked(f"home/{last['clientId']}/a") < 0x80
    assert not may_publish(far, last, "home/news") and may_publish(far, new[0], "home/news")
    assert f"{count - 4000} devices: GID_a@@@4000" in near.api.get("/api/v1/audit")[1]
    assert "oldGID" not in near.api.get("/api/v1/audit")[1] + near.log()

    client = connect(far, new[-1])
    imported(table)
    assert is_thrown_out(client)


def test_a_file_with_an_error_changes_nothing(deploy):
    node = deploy.single(CONFIG)
    node.api.key = ADMIN
    good = "client_id,key,secret,role\n" + "".join(f"d{n},k,s3cret,\n" for n in range(4001))
    for line, error in {
        "x,k,s3cret,nobody": 'devices.csv:4003: there is no role "nobody"',
        "d0,k,s3cret,": 'devices.csv:4003: device "d0" is also on line 2',
        "x,k|,s3cret,": "devices.csv:4003: a key must not",
        ",k,s3cret,": "devices.csv:4003: the client ID is empty",
        "x,k,,": 'device "x": it has no credential',
    }.items():
        code, _, errors = import_file(node, good + line)
        assert code != 0 and error in errors and "s3cret" not in errors
    assert "client_id,key,secret" in import_file(node, "name,password\nann,pw\n")[2]
    assert call(node, "GET", "/devices")["devices"] == []


@needs_released
@deployments(POSTGRESQL)
def test_nodes_of_both_releases_store_and_apply_a_role(deploy):
    """The last release stores a role only if the other nodes list the feature device_roles."""
    new, old = deploy(CONFIG, start=False)
    old.binary, new.api.key, old.api.key = RELEASED, ADMIN, ADMIN
    deploy.start()
    for client_id, here, there in (LOCK, new, old), (OTHER, old, new):
        device = put(here, client_id, role="own")
        await_change([here, there], client_id)
        assert may_publish(there, device, f"home/{client_id}/state")
        assert not may_publish(there, device, "home/another/state")
