"""The console does only what it was asked to, and states what is true. The cluster serves HTTPS."""

import time

import kit.console
import kit.webhook
import pytest
from kit.browser import AIM, FIND
from kit.client_history import command, get
from kit.console import BASE, STAYS, await_column, deploy_console, go_to, log_in, on_one_node
from kit.node import await_equal, wait_until
from kit.receipts import ON
from kit.wire import Wire
from kit.workers import connect

pytestmark = pytest.mark.dunlin
page, hook = kit.console.page, kit.webhook.hook
GROUPS = {"topics": {"shared_groups": [{"group": "workers", "filters": ["jobs/#"]}]}}


@pytest.fixture(scope="module")
def nodes(module_deploy):
    return deploy_console(module_deploy, BASE | ON | GROUPS)


@pytest.fixture
def node(nodes):
    return nodes[0]


def submit(page, field, words):
    page.write(field, words)
    page.press("Enter")


@on_one_node
def test_a_double_click_lifts_one_ban(node, page):
    for name in ("ban-1", "ban-2", "ban-3"):
        ban = {"clientId": name, "durationS": 600, "reason": "flood"}
        assert node.api.call("POST", "/api/v1/bans", ban)[0] == 201
    go_to(page, "bans")
    page.click("Lift the ban of ban-1")
    await_column(page, "Banned", ["ban-2", "ban-3"])
    x, y = page.run(f"({AIM})(({FIND})('Lift the ban of ban-2'))")
    for kind in ("mousePressed", "mouseReleased"):
        page.call("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=2)
    page.click("Lift the ban of ban-3")
    page.see("The ban of ban-3 is lifted.")
    assert [b["clientId"] for b in get(node, "bans")["bans"]] == ["ban-2"]
    entries = get(node, "audit", contains="ban-1")["changes"]
    assert [(e["subject"], e["detail"]) for e in entries] == [
        ("ban-1", ""),
        ("ban-1", "for 10m: flood"),
    ]


def test_the_mqtt_client_asks_before_it_takes_the_id_of_a_device(make_node, window):
    node, page = make_node(ON, start=False).add_websocket().start(), window
    lamp = connect(node, "lamp")
    lamp.subscribe("set", 1)
    lamp.go_offline()
    connect(node, "app", False).publish_acked("set", "on")
    command(node, "lamp", "ring")
    page.open(f"{node.api.base}/console/#/mqtt")
    submit(page, "Client ID", "lamp")
    page.see("1 queued or unacknowledged message\n1 open command")
    page.click("Cancel")
    submit(page, "Client ID", "tester")
    page.see("connect: done")
    assert get(node, "clients", "lamp")["queuedMessages"] == 1
    assert get(node, "clients", "lamp", "commands", "ring")["state"] == "queued"
    for field, words, answer in (
        ("Filter", "news", "subscribe to news: done"),
        ("Subscribed filter", "news", "unsubscribe from news: done"),
        ("Subscribed filter", "news", "there was no such subscription"),
        ("Filter", "a/#/b", " (0x8"),
    ):
        submit(page, field, words)
        page.see(answer)


def test_a_grant_works_after_the_last_own_permission_is_revoked(node, page):
    def may_publish(topic):
        return get(node, "access", userName="ann", action="publish", topic=topic)["allowed"]

    user = {"name": "ann", "topics": [{"filter": "#", "deny": "all"}, {"filter": "own/#"}]}
    assert node.api.call("POST", "/api/v1/users", user)[0] == 201
    go_to(page, "access/ann")
    page.click("Add grant")
    submit(page, "Topic filter", "rooms/#")
    page.see("for # stays, and a denial wins.")
    page.click("Remove denial: publish and subscribe to #")
    page.click("Remove denial")
    await_column(page, "Topic filter", ["own/#", "rooms/#"])
    page.click("Revoke: publish and subscribe to own/#")
    page.click("Revoke")
    await_column(page, "Topic filter", ["rooms/#"])
    assert [may_publish(t) for t in ("rooms/1", "own/1", "home/1")] == [True, False, False]
    page.click("Revoke: publish and subscribe to rooms/#")
    page.see("A client that loses a subscription is disconnected")


def test_a_new_user_names_the_sessions_of_its_namesake(node, page):
    assert node.api.call("POST", "/api/v1/users", {"name": "bob", "secret": "old"})[0] == 201
    phone = Wire.open(node.port, "phone", 5, user="bob", password="old", clean=False, props=STAYS)
    phone.go_offline()
    assert node.api.call("DELETE", "/api/v1/users/bob")[0] == 200
    go_to(page, "users")
    page.click("Add user")
    page.write("Name", "bob")
    submit(page, "Password", "new")
    page.see("This deletes:\n1 session")
    assert get(node, "users", prefix="bob")["users"] == []
    page.click("Add anyway")
    page.see("The removed user of this name is purged.")


def test_commands_are_listed_by_time_and_by_client(node, page):
    names = [f"pump-{n}" for n in range(6)]
    for name in names:
        command(node, name, "start", requires="nothing")
        created_ms = get(node, "clients", name, "commands", "start")["createdMs"]
        wait_until(lambda ms=created_ms: time.time() * 1000 > ms + 1, what="a later time")
    newest = get(node, "commands", commandId="start", newest="true", max=2)["commands"]
    assert [c["clientId"] for c in newest] == ["pump-5", "pump-4"]
    go_to(page, "commands")
    await_column(page, "Client ID", names[::-1])
    pump = connect(node, "pump-2")
    pump.subscribe("set", 1)
    pump.expect("publish")
    submit(page, "Client ID", "pump-2")
    await_column(page, "Client ID", ["pump-2"])
    page.click("Cancel start")
    page.click("Cancel command")
    await_column(page, "State", ["Sent, withdrawn"])
    assert page.run("document.querySelectorAll('td button').length") == 0


def test_topics_and_shares_that_begin_with_a_dollar_are_found(node, page):
    go_to(page, "topics")
    submit(page, "Topic or filter", "$share/other/jobs/#")
    page.see("No shared subscription matches.")
    submit(page, "Topic or filter", "$share/workers/jobs/#")
    await_column(page, "Name", ["workers"])
    topics = ["$vendor/a", "plain"]
    user = {"name": "vendor", "secret": "pw", "topics": [{"filter": t} for t in topics]}
    assert node.api.call("POST", "/api/v1/users", user)[0] == 201
    vendor = Wire.open(node.port, "vendor", 5, user="vendor", password="pw")
    assert all(vendor.publish_acked(t, "x", retain=True) < 0x80 for t in topics)
    await_equal(lambda: len(get(node, "retained")["messages"]), 2)
    page.click("Topics")
    await_column(page, "Topic", topics)
    assert get(node, "retained", max=1)["next"] == "plain"


@on_one_node
def test_the_list_of_clients_refreshes(node, page):
    go_to(page, "clients?contains=late")
    page.see("No client matches.")
    late = connect(node, "late", False)
    await_column(page, "Client ID", ["late"])
    late.disconnect()


def test_a_trace_ends_with_its_page(nodes, page):
    def running():
        return [t for node in nodes for t in get(node, "traces")["traces"] if not t["over"]]

    go_to(page, "clients/door")
    page.see("This client has no session")
    page.click("Start trace")
    page.see("Stop trace")
    page.open("about:blank")
    await_equal(running, [])
    unread = {"clientId": "door", "durationS": 600, "idleS": 1}
    assert nodes[0].api.call("POST", "/api/v1/traces", unread)[0] == 201
    await_equal(running, [])


@on_one_node
def test_a_slow_change_shows_that_it_is_waiting(node, page):
    assert node.api.call("POST", "/api/v1/bans", {"clientId": "slow"})[0] == 201
    go_to(page, "bans?contains=slow")
    await_column(page, "Banned", ["slow"])
    node.freeze()
    try:
        page.click("Lift the ban of slow")
        page.see("Waiting for the node to confirm")
    finally:
        node.thaw()
    page.see("is lifted.")
    assert "Waiting for the node" not in page.text()


def test_the_page_of_a_rule_tells_what_became_of_its_messages(make_node, hook, window):
    config = {"connectors": [hook.connector], "rules": [kit.webhook.rule(id="file", topics=["b"])]}
    node, page = make_node(BASE | config), window
    node.api.key = kit.console.SECRET
    hook.status_for = lambda items: 422
    assert node.api.call("PUT", "/api/v1/rules/up", kit.webhook.rule())[0] == 200
    meter = connect(node, "meter", False)
    meter.publish_acked("a/1", "bad")
    wait_until(lambda: node.api.dead_letters("up"), what="a dead letter")
    log_in(page, node)
    page.click("file")
    page.see("This rule is defined in the configuration file.")
    go_to(page, "rules/up")
    page.click("Retry all")
    page.see("1 message queued for another attempt. Since then, 1 message has failed.")

    hook.status_for = lambda items: 503
    meter.publish_acked("a/1", "waits")
    assert node.api.call("DELETE", "/api/v1/rules/up")[0] == 200
    go_to(page, "edit-rule")
    submit(page, "Rule ID", "up")
    page.see("A removed rule with the ID up has left 1 message.")
    page.click("Cancel")
    go_to(page, "rules/up")
    page.see("removed, still retrying")
    await_column(page, "Payload", ["waits", "bad"])
    assert "Pause" not in page.text()
    page.click("Discard all")
    page.see("This deletes:\n1 message")
    page.click("Discard")
    page.see("1 message discarded.")
    assert page.failed_requests == []
