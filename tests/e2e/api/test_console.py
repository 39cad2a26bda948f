"""The console in a real browser. With PICTURES=1 it makes those of docs/operate/console.md."""

import json
import socket
import time

import kit.console
import pytest
from kit.browser import PHONE, WIDE, Browser
from kit.certificates import Authority
from kit.console import APP, CONFIG, SECRET, STAYS, STRANGER, await_column, column, show
from kit.deployment import POSTGRESQL, both_clusters
from kit.node import free_ports, merge, wait_until
from kit.wire import Wire

page = kit.console.page
on_one_node = kit.console.on_one_node
pytestmark = pytest.mark.dunlin


@pytest.fixture(scope="module")
def node(module_deploy):
    config = CONFIG
    if module_deploy.kind == POSTGRESQL:  # it has no embedded queue, and the kit sends probes
        roles = [*CONFIG["access"]["roles"], kit.console.ROLES[0]]
        config = merge(CONFIG, {"rules": [], "access": {"roles": roles, "anonymous": True}})
    return kit.console.deploy_console(module_deploy, config)[0]


def leave_with_full_queue(node, client_id):
    """A client that is away, for which the node had to drop seven messages."""
    lamp = Wire.open(node.port, client_id, 5, clean=False, props=STAYS, **APP)
    lamp.subscribe("home/lamps/#", 1)
    lamp.disconnect()
    app = Wire.open(node.port, "app", 5, **APP)
    for n in range(12):
        app.publish_acked("home/lamps/all", f"message {n}")


def test_why_a_lamp_missed_messages(node, page, tmp_path):
    leave_with_full_queue(node, "lamp-kitchen")
    page.see("lamp-kitchen")  # the first page names it
    show(page, tmp_path, "now")
    show(page, tmp_path, "now-phone", PHONE)
    page.click("Clients")
    page.write("Client ID contains", "lamp")
    page.press("Enter")
    page.click("lamp-kitchen")
    page.see("7 messages dropped")
    page.see("queue full")
    page.see("home/lamps/#")
    show(page, tmp_path, "client")


def test_a_trace_runs_while_one_looks(node, page):
    door = Wire.open(node.port, "door", 5, **APP)
    page.run("location.hash = '#/clients/door'")
    page.see("Session expiry")  # the button moves until the session has loaded
    page.click("Start trace")
    page.see("Stop")
    door.publish_acked("home/door", "open")
    page.see("PUBLISH")
    page.see("home/door")
    page.click("Overview")
    page.see("Last hour")
    wait_until(lambda: '"traces":[]' in node.api.get("/api/v1/traces")[1], 5, "no trace is left")


@on_one_node
def test_a_dead_letter_is_tried_again(node, page, tmp_path):
    node.api.queue_put("jobs", "turn on", {"mqttSecondTopic": "/p2p/heater"})
    wait_until(lambda: node.api.dead_letters("commands"), what="a dead letter")

    def troubles():
        return node.api.get("/api/v1/troubles")[1]

    wait_until(lambda: "rule commands has dead letters: 1" in troubles(), what=troubles)
    page.click("Rules")
    page.click("commands")
    page.see("turn on")
    show(page, tmp_path, "rule")
    heater = Wire.open(node.port, "heater", 5, **APP)
    page.click("Retry all")
    assert heater.take().payload == b"turn on"
    page.see("1 message retried")
    wait_until(lambda: "dead letters" not in troubles(), what="the trouble is over")


@on_one_node
def test_a_rule_of_the_api_is_paused(node, page):
    rule = {"type": "outbound", "topic": "meters", "queue": "readings"}
    assert node.api.call("PUT", "/api/v1/rules/billing", rule)[0] == 200
    for name in ("Rules", "billing", "Pause"):
        page.click(name)
    page.see("Resume")
    assert node.api.rule("billing")["state"] == "paused"
    page.click("Resume")
    page.see("running")


def test_the_mqtt_client_of_the_page(make_node, window, tmp_path):
    page = window
    other = make_node({"access": CONFIG["access"]}, start=False).add_websocket().start()
    page.open(f"http://127.0.0.1:{other.http_port}/console/#/mqtt")
    page.write("User name", "app")
    for field, words, answer in [
        ("Password", "no", "wrong user name or password"),
        ("Password", "pw", "connect: done"),
        ("Filter", "$SYS/#", "not authorized"),
        ("Filter", "home/#", "subscribe to home/#: done"),
        ("Topic", "home/é", "publish to home/é: done"),
        ("Message", STRANGER + "x" * 300, STRANGER),
    ]:
        page.write(field, words)
        page.press("Enter")
        page.see(answer)
    page.choose("QoS", "2")
    page.write("Topic", "kept")
    page.click("Retain")
    page.click("Publish")
    page.see("publish to kept: done")
    page.choose("Maximum QoS", "2")
    page.write("Filter", "kept")
    page.press("Enter")
    page.see("kept (retained)")
    assert column(page, "QoS")[0] == "2"
    show(page, tmp_path, "mqtt", PHONE)
    assert page.failed_requests == []


def test_a_right_is_taken_away(node, page, tmp_path):
    rights = [{"filter": "home/#"}, {"filter": "doors/#", "allow": "publish"}]
    user = {"name": "installer", "secret": "pw", "anyClientId": True, "topics": rights}
    assert node.api.call("POST", "/api/v1/users", user)[0] == 201
    installer = Wire.open(node.port, "tablet", 5, user="installer", password="pw")
    assert installer.publish_acked("doors/front", "open") < 0x80
    page.click("Access")
    page.click("installer")
    show(page, tmp_path, "user")
    page.click("Revoke: publish to doors/#")
    page.see("from installer?")
    page.click("Revoke")
    page.see("installer may not publish to doors/# any more")
    not_authorized = 0x87
    assert installer.expect("disconnect").reason == not_authorized, "its user has changed"
    installer = Wire.open(node.port, "tablet", 5, user="installer", password="pw")
    assert installer.publish_acked("doors/front", "open") == not_authorized
    assert installer.publish_acked("home/hall", "open") < 0x80


def test_all_retained_messages_of_the_last_search_are_deleted(node, page):
    app = Wire.open(node.port, "keeper", 5, **APP)
    for n in range(1100):
        app.publish(f"shelf/{n}", "x", retain=True)
    app.publish_acked("shelf/last", "x", retain=True)
    page.click("Topics")
    for text in ("shelf/#", "shelf/+"):  # they find the same
        page.write("Topic or filter", text)
        page.press("Enter")
        page.see("shelf/0")

    def asks_about_the_last():
        page.click("Delete all matches")
        page.see("This deletes:\n1,101 retained messages")
        asked = page.text()
        page.click("Delete" if "match shelf/+" in asked else "Cancel")
        return "match shelf/+" in asked

    wait_until(asks_about_the_last, what="the button knows the last search")
    page.see("No retained message matches.")


def test_a_custom_identity_gets_no_denial_with_its_last_right(node, page):
    user = {"name": "meter", "secret": "pw", "signMode": "origin", "topics": [{"filter": "m/#"}]}
    assert node.api.call("POST", "/api/v1/users", user)[0] == 201
    for name in ("Access", "meter", "Revoke: publish and subscribe to m/#", "Revoke"):
        page.click(name)
    page.see("meter may not")
    assert "filter" not in node.api.get("/api/v1/users/meter")[1]


def test_a_grant_is_shown_and_revoked(node, page):
    user = {"name": "member", "grants": [{"filter": "rooms/+/#"}]}
    assert node.api.call("POST", "/api/v1/users", user)[0] == 201
    for name in ("Access", "member", "Revoke: publish and subscribe to rooms/+/#", "Revoke"):
        page.click(name)
    page.see("The grant for rooms/+/# is removed")
    assert "filter" not in node.api.get("/api/v1/users/member")[1]


def test_a_denial_is_lifted(node, page):
    rights = [{"filter": "home/#"}, {"filter": "home/safe", "deny": "all"}]
    user = {"name": "guest", "secret": "pw", "anyClientId": True, "topics": rights}
    assert node.api.call("POST", "/api/v1/users", user)[0] == 201
    page.click("Access")
    page.click("guest")
    page.click("Remove denial: publish and subscribe to home/safe")
    page.see("The other permissions of guest then apply there")
    page.click("Remove denial")
    page.see("home/safe is not denied to guest")
    guest = Wire.open(node.port, "phone", 5, user="guest", password="pw")
    assert guest.publish_acked("home/safe", "open") < 0x80


def test_text_of_strangers_stays_text(node, page):
    stranger = Wire.open(node.port, STRANGER, 5, **APP)
    stranger.publish_acked(STRANGER, STRANGER, retain=True)
    stranger.subscribe(STRANGER, 1)
    page.click("Clients")
    page.click(STRANGER)
    page.see("Connected. No messages were dropped")
    page.click("Topics")
    page.write("Topic or filter", STRANGER)
    page.press("Enter")
    page.see(f"Subscriptions that match {STRANGER}")
    assert page.run("document.images.length") == 1, "the console's own one"


@on_one_node
def test_it_works_by_keyboard(page):
    page.run("document.querySelector('.skip').focus()")
    page.press("Tab", 3)  # the name, Overview, Clients
    page.press("Enter")
    page.see("Client ID contains")
    assert page.run("document.activeElement.id") == "main"


def test_a_wrong_key_and_a_node_that_is_gone(make_node, tmp_path, chromium):
    node = make_node(CONFIG)
    with Browser(chromium, tmp_path / "profile", dark=True) as page:
        page.open(f"http://127.0.0.1:{node.http_port}/console/")
        page.write("Key", "wrong")
        page.press("Enter")
        page.see("the node has no key with this secret")
        show(page, tmp_path, "log-in")
        page.write("Key", SECRET)
        page.press("Enter")
        page.see("No alerts")
        node.stop()
        page.see("The node is not responding. Last updated at")


@both_clusters
def test_the_overview_of_a_cluster(deploy, window, tmp_path):
    page, (closed,) = window, free_ports(1)
    down = {"name": "down", "webhook": {"url": f"http://127.0.0.1:{closed}/"}}
    rules = [
        {"id": name, "type": "outbound", "connector": "down", "topics": ["a"]}
        for name in ("audit", "billing")
    ]
    nodes = deploy({"connectors": [down], "rules": rules}, count=3)
    for n, member in enumerate(nodes):
        member.client(f"device-{n}").publish_acked("a", "x")
    page.open(f"http://127.0.0.1:{nodes[0].http_port}/console/")
    page.see("2 rules are retrying")
    page.see("3 alerts" if deploy.database else "1 alert")  # it has no fsync and no standby
    page.see("Cluster totals (3 nodes)")
    page.see("Connections\n3\n")
    show(page, tmp_path, "cluster")
    assert column(page, "Node") == ["n1 (this node)", "n2", "n3"]
    assert page.run("document.getElementById('nodes').getBoundingClientRect().bottom") < WIDE[1]
    for name, words in (
        ("Clients", "Total: 3 sessions, 3 connections"),
        ("Rules", "down"),
        ("Access", "No bans."),
        ("Certificates", "No listener uses TLS."),
    ):
        page.click(name)
        page.see(words)
    assert page.failed_requests == []


@on_one_node
def test_a_chart_shows_the_value_under_the_pointer(page):
    page.wait("document.querySelector('.tile .line') !== null", "two samples", 40)
    first_time = page.run("document.querySelector('.x-axis span').innerText")
    x, y = page.run(
        "(({x, y}) => [x + 1, y + 10])(document.querySelector('.tile svg').getBoundingClientRect())"
    )
    page.call("Input.dispatchMouseEvent", type="mouseMoved", x=x, y=y)
    page.see(f"at {first_time}")


def test_clients_are_searched_sorted_and_paged(node, page, tmp_path):
    began_ms = time.time() * 1000
    fleet = [Wire.open(node.port, f"site-pump-{n}", 5, **APP) for n in range(60, 0, -1)]
    names = [f"site-pump-{n}" for n in range(1, 61)]
    fleet[3].subscribe("home/pumps")
    assert (
        began_ms - 1
        <= json.loads(node.api.get("/api/v1/clients/site-pump-1")[1])["connectedAtMs"]
        <= time.time() * 1000
    )
    page.click("Clients")
    page.write("Client ID contains", "pump")
    page.write("User", "app")
    page.write("IP address", "127.0.0.0/8")
    page.press("Enter")
    page.see("1–50 of 60 matches")
    assert column(page, "Client ID") == names[:50] and all(column(page, "Connected since"))
    show(page, tmp_path, "clients")
    page.click("Next page")
    await_column(page, "Client ID", names[50:])
    page.click("Sort by Subscriptions")
    page.click("Sort by Subscriptions")
    assert column(page, "Client ID")[0] == "site-pump-57"
    page.write("User", "somebody")
    page.press("Enter")
    page.see("No client matches.")
    page.write("IP address", "nonsense")
    page.press("Enter")
    page.see("Invalid search: address")
    assert len(page.failed_requests) == 1 and "400" in page.failed_requests.pop()
    for c in fleet:
        c.disconnect()


def test_retained_payloads_are_shown_and_deleted(node, page, tmp_path):
    app = Wire.open(node.port, "thermostat", 5, **APP)
    app.subscribe("rooms/+/target", 1)
    payloads = {
        "json": '{"id":12345678901234567890,"tags":["a, b",{}]}',
        "binary": b"\xff\x00AB",
        "long": "x" * 70_000,
        "text": STRANGER,
    }
    for name, payload in payloads.items():
        app.publish_acked(f"rooms/{name}", payload, retain=True)
    page.click("Topics")
    page.write("Topic or filter", "rooms/hall/target")
    page.press("Enter")
    await_column(page, "Topic filter", ["rooms/+/target"])
    page.write("Topic or filter", "rooms/#")
    page.press("Enter")
    for name, words in (
        ("binary", "000000  ff 00 41 42"),
        ("long", "The first 64 KiB of 68 KiB."),
        ("text", STRANGER),
    ):
        page.click(f"View rooms/{name}")
        page.see(words)
        assert page.run("document.images.length") == 1, "the console's own one"
        page.click("Close")
    page.click("View rooms/json")
    page.see('{\n  "id": 12345678901234567890,\n  "tags": [\n    "a, b",\n    {}\n  ]\n}')
    show(page, tmp_path, "payload")
    page.click("Hex")
    page.see("7b 22 69 64")
    page.click("Close")
    page.click("Delete the message of rooms/json")
    page.click("Delete")
    await_column(page, "Topic", ["rooms/binary", "rooms/long", "rooms/text"])
    assert [
        node.api.get(f"/api/v1/retained/message?topic=rooms/{t}")[0]
        for t in ("json", "%23", "text")
    ] == [404, 400, 200]


@on_one_node
def test_a_rule_is_created_tested_edited_and_removed(node, page, tmp_path):
    page.click("Rules")
    page.click("New rule")
    page.write("Rule ID", "commands")
    page.click("Save")
    page.see("A rule with the ID commands already exists.")
    page.write("Rule ID", "archive")
    for topic, words in (("other", "does not match"), ("sensors/1", "The rule matches.")):
        page.write("Test topic", topic)
        page.write("Test payload", "21.5")
        page.click("Test rule")
        page.see(words)
    page.choose("Order", "device")
    show(page, tmp_path, "editor")
    page.click("Save")
    page.click("Edit")
    page.write("Other keys", "{")
    page.click("Save")
    page.see("Invalid JSON")
    page.write("Other keys", "{}")
    page.write("Topic filters", "archive/#")
    page.write("Queue or topic", "unread")
    page.click("Save")
    page.see("Accepted")
    assert '"order":"device"' in node.api.get("/api/v1/rules/archive/definition")[1]
    Wire.open(node.port, "archivist", 5, **APP).publish_acked("archive/1", "x")
    page.click("Remove rule")
    page.click("Remove")
    page.see("No consumer: messages accumulate")
    wait_until(lambda: "archive" not in node.api.rules(), what="the removal")


@on_one_node
def test_listeners_certificates_and_configuration(make_node, page, tmp_path):
    ca = Authority(tmp_path, serial=1)
    viewer = {"name": "guest", "role": "viewer", "secret": SECRET[::-1]}
    other = make_node(
        {"http": {"keys": [*CONFIG["http"]["keys"], viewer]}, "access": CONFIG["access"]},
        start=False,
    )
    other.add_tls(
        ca.server(days=10), client_certificate="required", user_name_from="cn", registry=True
    ).start()
    other.api.key = SECRET
    code = json.loads(other.api.get("/api/v1/authorities/registration-code")[1])["code"]
    registration = {
        "name": "plant",
        "certificate": ca.certificate.read_text(),
        "verification": ca.issue("proof", code).certificate.read_text(),
    }
    assert other.api.call("POST", "/api/v1/authorities", registration)[0] == 201
    plain = socket.create_connection(("127.0.0.1", other.tls_port), 20)
    lamp = Wire.open(
        None,
        "lamp",
        5,
        sock=ca.client_context(ca.issue("lamp", "lamp")).wrap_socket(
            plain, server_hostname="localhost"
        ),
    )

    def log_in(secret):
        page.write("Key", secret)
        page.press("Enter")
        page.see("Last hour")

    page.open(f"http://127.0.0.1:{other.http_port}/console/")
    log_in(SECRET)
    page.click("Listeners")
    await_column(page, "Connections", ["0", "1"])
    page.see("(in 9 d 23 h)")
    show(page, tmp_path, "listeners")
    page.click("Certificates")
    page.click("Lock lamp")
    page.click("Lock")
    lamp.expect_closed()
    await_column(page, "State", ["active", "locked"])
    show(page, tmp_path, "certificates")
    page.choose("Show", "Expiring within 30 days")
    page.see("Total: 1")
    for name in ("Unlock lamp", "Suspend plant", "Suspend"):
        page.click(name)
    await_column(page, "State", ["suspended", "active"])
    page.click("Resume plant")
    await_column(page, "State", ["active", "active"])
    page.click("Configuration")
    page.see("listeners.1.tls.registry")
    show(page, tmp_path, "configuration")
    assert SECRET not in page.text() and "default" not in column(page, "Source")
    page.write("Search all keys", "drain_s")
    await_column(page, "Key", ["node.drain_s", "node.drain_spread_s"])

    page.click("Overview")
    page.see("Last hour")  # otherwise its requests could follow the logout
    page.click("Log out")
    log_in(viewer["secret"])
    assert "Configuration" not in page.text()
    page.click("Certificates")
    page.see("need a key with the role admin")
