"""The console's pages for queues, dead letters and rules with connectors, in a real browser."""

import json

import pytest

import kit.console
import kit.webhook
from kit.console import APP, SECRET, STRANGER, await_column, column, log_in, show
from kit.deployment import both_clusters
from kit.node import free_ports, wait_until
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
CONFIG = kit.console.CONFIG
node, page, hook = kit.console.node, kit.console.page, kit.webhook.hook


def test_a_queue_is_browsed_purged_and_deleted(node, page, tmp_path):
    texts = [f"order {n}" for n in range(3, 121)]
    node.api.queue_put("orders", STRANGER, {"topic": STRANGER, STRANGER: "x"})
    node.api.queue_put_many("orders", [b"\xff\x00AB", *texts], {"topic": "shop/1", "clientId": "c"})
    page.click("Rules")
    page.click("orders")
    page.see("1–50 of 120")
    page.see("No consumer: messages accumulate")
    assert column(page, "Payload") == [STRANGER, "binary", *texts[:48]]
    for name, words in (("View message 1", f"{STRANGER}\nx"), ("View message 2", "ff 00 41 42")):
        page.click(name)
        page.see(words)
        assert page.run("document.images.length") == 1, "the console's own one"
        show(page, tmp_path, "queued-message")
        page.click("Close")
    for name, shown in (
        ("Newest", texts[68:]),
        ("Previous page", [STRANGER, "binary", *texts[:48]]),
        ("Next page", texts[48:98]),
        ("Next page", texts[98:]),
    ):
        page.click(name)
        await_column(page, "Payload", shown)
    assert json.loads(node.api.get("/api/v1/queues/orders/groups")[1])["groups"] == []
    (first,) = node.api.queue_get("orders", "shop", 1)
    assert (first.body, first.attempt) == (STRANGER.encode(), 1)
    node.api.queue_ack("orders", "shop", [first])
    await_column(page, "Lag", ["119"])
    show(page, tmp_path, "queue")
    for name, losses, confirmation, words in (
        ("Purge queue", "120 messages, 119 of them not acknowledged", "Purge", "No messages."),
        ("Remove group shop", "the position of the consumer", "Remove", "Consumer groups\nnone"),
        ("Delete queue", "0 messages", "Delete", "There is no such queue."),
    ):
        page.click(name)
        page.see(f"This deletes:\n{losses}")
        page.click(confirmation)
        page.see(words)
    assert "orders" not in node.api.get("/api/v1/queues")[1]


def test_a_viewer_sees_a_queue_and_its_alert_but_not_its_messages(make_node, page):
    viewer = {"name": "guest", "role": "viewer", "secret": SECRET[::-1]}
    other = make_node({"http": {"keys": [*CONFIG["http"]["keys"], viewer]}})
    other.api.key = SECRET
    other.api.queue_put("%DLQ%shop", "private")
    log_in(page, other, viewer["secret"])
    page.click("%DLQ%shop")
    page.see("Messages need a key with the role operator.")
    page.see("Expired unread")
    assert "private" not in page.text() and "Purge" not in page.text()

    other.api.queue_put("orders", "x")
    page.click("Overview")
    page.see("Messages accumulate in 2 queues without a consumer")
    page.see("1 alert")
    other.api.queue_get("orders", "shop")
    other.api.call("DELETE", "/api/v1/queues/%25DLQ%25shop/messages")
    page.click("orders")
    page.see("Queue orders")
    page.click("Overview")
    page.see("No alerts")


def test_a_queue_whose_consumers_have_stopped_is_a_warning(page):
    stopped, done, busy = ({"lag": n, "idleS": s} for n, s in ((5, 600), (0, 600), (5, 1)))
    queues = [{"messages": 5, "groups": g} for g in ([stopped], [done], [stopped, busy])]
    page.run(f"import('./queues.js').then((m) => window.warns = {queues}.map(m.accumulates))")
    page.wait("window.warns !== undefined", "the module")
    assert page.run("window.warns") == [True, False, False]


def test_dead_letters_are_browsed_and_deleted(node, page):
    bodies = [f'{{"n":{n}}}' for n in range(60)]
    node.api.queue_put_many("jobs", bodies, {"mqttSecondTopic": "/p2p/nobody"})
    wait_until(lambda: node.api.rule("commands")["deadLettersKept"] == 60, what="dead letters")
    page.click("Rules")
    page.click("commands")
    page.see("Page 1")
    first = column(page, "Payload")
    page.click("Next page")
    page.see("Page 2")
    page.click("View dead letter 10")
    page.see('{\n  "n": ')
    page.click("Close")
    assert sorted(first + column(page, "Payload")) == sorted(bodies)
    page.write("Dead letter contains", ' "N":42 ')
    page.press("Enter")
    await_column(page, "Payload", ['{"n":42}'])
    page.click("Delete all")
    page.see("This deletes:\n60 dead letters")
    page.click("Delete")
    page.see("60 messages deleted.")
    assert node.api.dead_letters("commands") == []
    page.see("Dead letters\n0")
    assert page.run("document.querySelector('.verdict.bad') === null")


def test_a_viewer_sees_a_dead_letter_but_not_its_payload(make_node, page):
    viewer = {"name": "guest", "role": "viewer", "secret": SECRET[::-1]}
    other = make_node(CONFIG | {"http": {"keys": [*CONFIG["http"]["keys"], viewer]}})
    other.api.key = SECRET
    other.api.queue_put("jobs", "private", {"mqttSecondTopic": "/p2p/nobody"})
    wait_until(lambda: other.api.rule("commands")["deadLettersKept"] == 1, what="a dead letter")
    log_in(page, other, viewer["secret"])
    page.click("Rules")
    page.click("commands")
    await_column(page, "Payload", ["hidden"])
    page.click("View dead letter 1")
    assert "private" not in page.text() and "Delete all" not in page.text()


def test_rules_with_connectors(make_node, make_mosquitto, hook, page, tmp_path):
    (closed,) = free_ports(1)
    kafka = {"name": "stream", "kafka": {"bootstrap_servers": f"127.0.0.1:{closed}"}}
    connectors = [hook.connector, kafka, make_mosquitto().connector()]
    other = make_node({**CONFIG, "rules": [], "connectors": connectors})
    other.api.key = SECRET
    log_in(page, other)
    for connector, kind, topic, effect, ends in (
        ("stream", "outbound", "sensors/1", "Queue\nreadings", ("sensors/#", "stream: readings")),
        ("stream", "inbound", "-", "Topic\ncommands", ("stream: commands", "commands")),
        ("remote", "outbound", "sensors/1", "site/sensors/1", ("sensors/#", "remote: site/")),
        ("remote", "inbound", "site/commands/a", "\ncommands/a", ("remote: site/", "commands/#")),
        ("hook", "status", "-", "a message cannot test it", ("clients *", "hook")),
        ("hook", "outbound", "sensors/1", "Connector\nhook", ("sensors/#", "hook")),
    ):
        name = f"{connector}-{kind}"
        page.click("Rules")
        page.click("New rule")
        page.choose("Connector", connector)
        page.choose("Type", kind)
        page.write("Rule ID", name)
        page.write("Test topic", topic)
        page.click("Test rule")
        page.see(effect)
        if name == "remote-inbound":
            show(page, tmp_path, "bridge-editor")
            page.click("Test connector")
            page.see("The connector remote works.")
        page.click("Save")
        page.see(f"Source\n{ends[0]}")
        page.see(f"Destination\n{ends[1]}")
        page.click("Pause")
        page.see("Resume")
        assert other.api.rule(name)["state"] == "paused"
        page.click("Edit")
        page.see("Edit rule")
        page.write("Other keys", '{"in_flight_max": 3}')
        if kind == "outbound":
            page.choose("When blocked", "drop")
        page.click("Save")
        page.see("Resume")
        stored = json.loads(other.api.get(f"/api/v1/rules/{name}/definition")[1])
        assert stored["connector"] == connector and 3 in stored.values()
        assert stored.get("whenBlocked") == ("drop" if kind == "outbound" else None)
    page.click("Resume")
    page.see("running")
    Wire.open(other.port, "meter", 5, **APP).publish_acked("sensors/1", "21")
    assert kit.webhook.accepted(hook, "hook-outbound", 1)[0]["payload"] == "21"
    page.click("Test connector")
    page.see("The connector hook works.")
    page.click("Rules")
    page.see("remote: site/commands/#")
    show(page, tmp_path, "rules")
    page.click("Connectors")
    await_column(page, "Kind", ["webhook", "kafka", "mqtt"])
    assert column(page, "Servers")[:2] == ["hidden", f"127.0.0.1:{closed}"]
    assert sorted(column(page, "Rules")[0].split()) == ["hook-outbound", "hook-status"]
    page.click("Test remote")
    page.see("The connector remote works.")
    show(page, tmp_path, "connectors")


def test_a_condition_is_edited_tested_and_counted(make_node, hook, page):
    other = make_node({**CONFIG, "rules": [], "connectors": [hook.connector]})
    other.api.key = SECRET
    log_in(page, other)
    page.click("New rule")
    page.choose("Connector", "hook")
    page.write("Rule ID", "alarms")
    page.write("Test topic", "sensors/1")
    pattern = '{"state":\n ["alarm"]}'
    for condition, payload, words in (
        ('{"state": []}', "{}", "state is an empty list"),
        (pattern, '{"state": "<img>"}', 'filters this message: state is the string "<img>"'),
        (pattern, '{"state": "alarm"}', "The rule matches."),
    ):
        page.write("Condition", condition)
        page.write("Test payload", payload)
        page.click("Test rule")
        page.see(words)
    assert "400" in page.failed_requests.pop()
    page.click("Save")
    page.see('Condition\n{"state": ["alarm"]}')
    meter = Wire.open(other.port, "meter", 5, **APP)
    for payload in ("21", "{}", '{"state": "alarm"}'):
        meter.publish_acked("sensors/1", payload)
    page.see("Filtered\n2 messages, 1 of them not JSON or too large")
    page.see("Accepted\n1 message")

    page.click("Edit")
    page.write("Other keys", '{"in_flight_max": 3}')
    page.click("Save")
    page.see("Pause")
    assert other.api.rule("alarms")["condition"] == pattern


@both_clusters
def test_a_rule_has_the_figures_of_the_cluster(deploy, hook, page):
    hook.status_for = lambda items: 422
    config = {"connectors": [hook.connector], "rules": [kit.webhook.rule()]}
    first, second = deploy(config)
    second.client("meter").publish_acked("a/1", "x")
    page.open(f"http://127.0.0.1:{first.http_port}/console/#/rules/up")
    page.see("Accepted\n1 message")
    page.see("Dead letters\n1")
    assert "Retry all" in page.text() or "Other nodes hold 1 dead letter." in page.text()


def test_pages_of_missing_things_cause_no_failed_request(node, page):
    """The fixture `page` checks the browser's log, which includes the login."""
    Wire.open(node.port, "visitor", 5, **APP).disconnect()
    for place, words in (
        ("clients/visitor", "This client has no session"),
        ("rules/gone", "There is no such rule."),
        ("queues/gone", "There is no such queue."),
        ("edit-rule/gone", "There is no such rule."),
        ("access/gone", "There is no such user."),
    ):
        page.run(f"location.hash = '#/{place}'")
        page.see(words)
    page.click("Log out")
    page.see("The secret of a key")
