"""The console's searches, forms and roles. The cluster serves HTTPS."""

import kit.console
import pytest
from kit.api import Api
from kit.browser import PHONE
from kit.certificates import Authority
from kit.client_history import command, get
from kit.console import (
    BASE,
    await_column,
    column,
    deploy_console,
    expect_refusal,
    go_to,
    log_in,
    on_one_node,
    show,
)
from kit.deployment import DISK, deployments
from kit.node import await_equal, free_ports, wait_until
from kit.receipts import ON
from kit.wire import Wire
from kit.workers import connect

pytestmark = pytest.mark.dunlin
page = kit.console.page
VIEWER, OPERATOR = "the-secret-of-those-who-only-look", "the-secret-of-the-night-shift"
KEYS = [
    *BASE["http"]["keys"],
    {"name": "guest", "role": "viewer", "secret": VIEWER},
    {"name": "night", "role": "operator", "secret": OPERATOR},
]
CONFIG = BASE | ON | {"http": {"keys": KEYS}}
CONFIG["topics"] = {"shared_groups": [{"group": "workers", "filters": ["jobs/+/new"]}]}


@pytest.fixture(scope="module")
def nodes(module_deploy):
    return deploy_console(module_deploy, CONFIG)


@pytest.fixture
def node(nodes):
    return nodes[0]


def search(page, field, words):
    page.write(field, words)
    page.press("Enter")


def add_user(node, name):
    assert node.api.call("POST", "/api/v1/users", {"name": name, "secret": "pw"})[0] == 201


def test_searches_ignore_spaces_and_case(nodes, page):
    near, far = nodes
    online = connect(far, "Charger-É1")
    connect(far, "CHARGER-É2").go_offline()
    if near is not far:
        await_equal(lambda: get(near, "clients", "CHARGER-É2")["node"], "")  # in the database
    add_user(near, "Charger-Owner")
    assert near.api.call("POST", "/api/v1/bans", {"clientId": "Charger-9"})[0] == 201
    for place, field, title, expected in (
        ("clients", "Client ID contains", "Client ID", ["Charger-É1", "CHARGER-É2"]),
        ("users", "Name contains", "User", ["Charger-Owner"]),
        ("bans", "Name, address", "Banned", ["Charger-9"]),
        ("audit", "Key, address", "Subject", ["Charger-9", "Charger-Owner"]),
    ):
        go_to(page, place)
        search(page, field, "nothing")
        page.wait("/No (client|user|bans|entries)/.test(document.body.innerText)", "empty list")
        search(page, field, " chARger- ")
        await_column(page, title, expected)
    for route in ("clients", "users", "bans"):
        assert get(near, route, contains="chARger")[route] == [], "the API's default"
    online.disconnect()


@on_one_node
def test_back_restores_the_search(node, page):
    clients = [connect(node, name, False) for name in ("door-1", "window-1")]
    page.click("Clients")
    search(page, "Client ID contains", "door")
    for go_back in (
        lambda: page.run("history.back()"),
        lambda: page.run("document.querySelector('.back a').click()"),
    ):
        await_column(page, "Client ID", ["door-1"])
        page.click("door-1")
        page.see("Session expiry")
        go_back()
        page.wait("document.querySelector('[type=search]')?.value === 'door'", "search")
    await_column(page, "Client ID", ["door-1"])
    for client in clients:
        client.disconnect()


def test_the_search_of_topics_finds_a_pool_without_members(node, page, tmp_path):
    await_equal(lambda: len(get(node, "shares")["shares"]), 1)
    page.click("Topics")
    for words, expected in (
        ("jobs/7", []),
        (" jobs/7/new ", ["workers"]),
        ("jobs/7/old", []),
        ("+/#", ["workers"]),
    ):
        search(page, "Topic or filter", words)
        await_column(page, "Name", expected)
    show(page, tmp_path, "topics")


def test_lists_refresh_by_themselves(nodes, page):
    near, far = nodes
    add_user(far, "bob")
    go_to(page, "access/bob")
    page.see("No sessions.")
    phone = Wire.open(far.port, "phone", 5, user="bob", password="pw")
    await_column(page, "Client ID", ["phone"])
    go_to(page, "commands?commandId=ring")
    page.see("No command matches.")
    command(near, "nobody", "ring")
    await_column(page, "Client ID", ["nobody"])
    phone.disconnect()


def test_names_of_dots_and_pasted_names(nodes, page):
    near, far = nodes
    page.click("Access")
    page.click("Add user")
    page.write("Name", " .. ")
    page.write("Password", " pw ")
    page.click("Add")
    page.see("Added ..")
    wait_until(lambda: get(far, "users", prefix="..")["users"], what="the user on both nodes")
    client = Wire.open(far.port, ".", 5, user="..", password=" pw ")
    page.click("..")
    page.click("Add grant")
    page.write("Topic filter", " rooms/# ")
    page.click("Add")
    await_column(page, "Topic filter", ["home/#", "rooms/#"])
    assert get(near, "audit", contains="rooms/#")["changes"][0]["path"] == "/api/v1/users/../grants"
    page.click(".")
    page.see("Session expiry")
    page.click("Disconnect")
    page.click("Disconnect")
    client.expect_closed()
    go_to(page, "rules/..")
    page.see("There is no such rule.")

    spaced = connect(far, "lamp ")  # its own page uses its real name
    go_to(page, "clients/lamp%20")
    page.click("Ban client")
    page.click("Ban")
    spaced.expect_closed()


@on_one_node
def test_the_error_of_an_editor_is_on_the_screen(page):
    page.resize(PHONE)
    go_to(page, "edit-rule")
    page.write("Other keys", "{")
    search(page, "Rule ID", " pasted ")
    page.see("Invalid JSON")
    box = "document.querySelector('main .bad').getBoundingClientRect()"
    assert page.run(f"{box}.top >= 0 && {box}.bottom <= innerHeight")
    page.write("Other keys", "{}")
    page.click("Save")
    page.wait("location.hash === '#/rules/pasted'", "saved rule")


@on_one_node
def test_a_double_click_starts_one_trace(node, page):
    door = connect(node, "traced", False)
    go_to(page, "clients/traced")
    page.see("Session expiry")
    page.click("Start trace", times=2)
    page.see("Stop trace")
    door.publish_acked("door", "open")
    page.see("PUBLISH")
    assert len(get(node, "traces")["traces"]) == 1


@on_one_node
def test_a_key_outside_latin_1_is_just_a_wrong_key(node, window):
    page = window
    page.open(f"{node.api.base}/console/")
    search(page, "Key", "неверный")
    page.see("the node has no key with this secret")
    expect_refusal(page, 401)
    search(page, "Key", OPERATOR)
    page.see("Your key has the role operator. Managing users, rules and certificates needs")


def test_a_viewer_learns_why_buttons_are_missing(node, window, tmp_path):
    page, lock = window, connect(node, "lock", False)
    lock.subscribe("set", 1)
    command(node, "lock", "open", responseTopic="lock/reply")
    lock.take()
    lock.publish_acked("lock/reply", "private")
    await_equal(lambda: get(node, "clients", "lock", "commands", "open")["state"], "replied")
    command(node, "lock", "close")
    log_in(page, node, VIEWER)
    go_to(page, "clients/lock")
    page.see("Your key has the role viewer. Changes and payloads need the role operator or admin")
    page.see("Session expiry")
    page.see("Replied")
    page.see("Sent")
    show(page, tmp_path, "viewer")
    assert page.run("document.querySelectorAll('main button').length") == 0
    assert "private" not in page.text()
    assert page.failed_requests == []
    lock.disconnect()


def test_without_roles_no_user_can_be_added(make_node, window, tmp_path):
    pair = Authority(tmp_path).server()
    node = make_node({"http": BASE["http"]}, start=False)
    node.add_tls(pair, client_certificate="required", user_name_from="cn", registry=True).start()
    log_in(window, node)
    window.click("Access")
    window.see("add access.roles to the configuration file")
    assert "Add user" not in window.text()


@pytest.mark.parametrize("scheme", ["http", "https"])
def test_the_mqtt_client_follows_its_listener(make_node, window, tmp_path, scheme):
    page, (port,), authority = window, free_ports(1), Authority(tmp_path)
    node = make_node(start=False)
    listener = {"name": "web", "transport": "websocket", "address": f"127.0.0.1:{port}"}
    if scheme == "https":
        pair = authority.server()
        tls = {"certificate": str(pair.certificate), "key": str(pair.key)}
        node.config["http"]["tls"] = tls
        listener |= {"transport": "websocket_tls", "tls": tls}
        node.api = Api(node.http_port, authority.client_context())
    node.config["listeners"].append(listener | {"path": "/devices"})
    node.start()
    page.open(f"{node.api.base}/console/#/mqtt")
    search(page, "Client ID", "tester")
    page.see("connect: done")
    search(page, "Filter", "long")
    page.see("subscribe to long: done")
    Wire.open(node.port, "sender", 5).publish_acked("long", "x" * 5000 + "the end")
    page.click("View message 1")
    page.see("xthe end")
    page.click("Close")
    assert column(page, "Message") == ["x" * 200 + "…"]
    show(page, tmp_path, "mqtt")
    page.click("Disconnect")
    page.see("Disconnected.")
    wait_until(lambda: node.api.get("/api/v1/clients/tester")[0] == 404, what="no session")


@deployments(DISK)
def test_a_frozen_node_is_noticed(deploy, window):
    node = deploy.single(BASE)
    log_in(window, node)
    window.see("There are no rules.")
    node.freeze()
    try:
        window.see("The node has not responded yet. Last updated at")
    finally:
        node.thaw()
