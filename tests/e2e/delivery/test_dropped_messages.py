"""What publishers and operators are told of queues that drop messages, or soon will."""

import json

import pytest
from kit.bursts import burst, numbered
from kit.console import KEYS, await_column, log_in
from kit.deployment import DISK, NO_DATABASE, deployments
from kit.node import await_equal, wait_until
from kit.operator import dunlin
from kit.rules import FAST, await_rule
from kit.sessions import clean, offline, owners, stored
from kit.wire import Wire

pytestmark = pytest.mark.dunlin

QUOTA_EXCEEDED = 0x97
LARGE = 50_000


def small_store(deploy):
    limit = {"bytes_max": "8MiB"}
    return {"store": {"postgresql": limit} if deploy.database else limit}


def fill(publisher, topic):
    """Publishes until a message is refused, and returns how many were not."""
    for count in range(200):
        if code := publisher.publish_acked(topic, str(count).ljust(LARGE)):
            assert code == QUOTA_EXCEEDED
            return count
    pytest.fail("no message was refused")


@pytest.mark.parametrize(
    "topic_filter, topic",
    [("t/#", "t/1"), ("$share/pool/t/#", "t/1"), ("unused", "t/p2p/GID_a@@@backend")],
)
def test_every_message_with_a_success_code_arrives(deploy, topic_filter, topic):
    near, far = deploy.pair(small_store(deploy))
    offline(far, "GID_a@@@backend", topic_filter)
    device = stored(near, "device")
    count = fill(device, topic)
    device.publish(topic, "x" * LARGE, 2, pid=7)
    refusal = device.expect("pubrec")
    assert refusal.reason == QUOTA_EXCEEDED
    assert "session or group dropped the message" in refusal.props["reason_string"]

    # The refusal has freed the identifier, also on the disk.
    if not deploy.database:
        near.kill9()
        near.start()
    backend = stored(far, "GID_a@@@backend")
    assert [int(backend.take().payload) for _ in range(count)] == list(range(count))
    device = stored(near, "device")
    wait_until(lambda: device.publish_acked(topic, "new", 2, pid=7) == 0, what="room")
    assert backend.take().payload == b"new"


def test_any_other_receiver_means_success(deploy):
    rule = {"id": "r", "type": "outbound", "topics": ["t/rule"], "connector": "down"}
    down = {"name": "down", "mqtt": {"server": "127.0.0.1:1", "client_id": "site"}}
    near, far = deploy.pair(small_store(deploy) | {"connectors": [down], "rules": [rule]})
    offline(far, "abandoned", "t/#")
    offline(far, "lamp", "t/stored")
    watchers = [clean(near, "a"), clean(far, "b"), stored(far, "c")]
    for watcher, topic, qos in zip(watchers, ["t/near", "t/far", "t/qos0"], [1, 1, 0], strict=True):
        watcher.subscribe(topic, qos)
    device, payload = clean(near, "device"), "x" * LARGE
    fill(device, "t/1")

    topics = ["t/stored", "t/1", "t/near", "t/far", "t/qos0", "t/rule", "t/1"]
    for topic in topics:
        device.publish(topic, payload, 1)
    assert [device.expect("puback").reason for _ in topics] == [
        QUOTA_EXCEEDED if topic == "t/1" else 0 for topic in topics
    ]
    assert device.publish_acked("t/1", payload, retain=True) == 0
    old = Wire.open(near.port, "old", 4)
    old.publish_acked("t/1", payload)
    old.ping()


@pytest.mark.parametrize("of_group", [False, True])
def test_a_cap_drops_with_success(deploy, of_group):
    cap = {"queue_messages_max": 100}
    keys = {"topics": {"shared_groups": [{"group": "g", **cap}]}} if of_group else {"limits": cap}
    node = deploy.single(small_store(deploy) | keys)
    offline(node, "backend", "$share/g/t" if of_group else "t")
    device = clean(node, "device")
    assert {device.publish_acked("t", "x" * LARGE) for _ in range(110)} == {0}
    assert node.api.metrics()["dunlin_messages_dropped_total", (("reason", "queue_full"),)] > 0


def test_a_bridge_counts_a_dropped_message_and_continues(deploy, make_node):
    remote = deploy.single(small_store(deploy))
    offline(remote, "abandoned", "up/old")
    fill(clean(remote, "device"), "up/old")
    backend = clean(remote, "backend")
    backend.subscribe("up/new", 1)
    connector = {"name": "far", "mqtt": {"server": f"127.0.0.1:{remote.port}", "client_id": "site"}}
    rule = {"id": "up", "type": "outbound", "connector": "far", "topics": ["up/#"], **FAST}
    site = make_node({"connectors": [connector], "rules": [rule]})
    burst(clean(site, "device"), [("up/old", "x" * LARGE), ("up/new", "passes")])
    assert backend.take().payload == b"passes"
    await_rule(site, "up", sent=1, dropped=1, deadLetters=0)


def backlogs(node):
    return json.loads(node.api.get("/api/v1/backlogs")[1])


def warnings(node):
    return {b["name"]: b["warning"] for b in backlogs(node)["backlogs"] if b["warning"]}


def leave(node, client_id, topic_filter, expiry_s):
    client = Wire.open(node.port, client_id, 5, clean=False, props={"session_expiry": expiry_s})
    client.subscribe(topic_filter, 1)
    client.disconnect()


def test_short_full_queues_make_one_alert(deploy):
    node = deploy.single({"limits": {"queue_messages_max": 5}})
    for n in range(25):
        offline(node, f"phone{n}", "news")
    wait_until(lambda: not deploy.database or owners(deploy.database) == "0", what="released")
    burst(clean(node, "editor"), numbered("news", 5))
    await_equal(lambda: backlogs(node)["messagesAtRisk"], 125)
    assert not warnings(node)
    assert node.api.metrics()["dunlin_queues_at_risk", ()] == 25
    assert "(queues: 25, messages: 125)" in dunlin(node, "status")[1]


@pytest.mark.timeout(120)
def test_larger_queues_hide_no_deadline(deploy):
    """The pool has a queue of its own in both deployments, because the configuration names it."""
    pool = {"group": "pool", "member_messages_max": 10}
    node = deploy.single({"topics": {"shared_groups": [pool]}})
    device = clean(node, "device")
    for n in range(12):
        offline(node, f"camera{n}", "video")
    burst(device, [("video", "x" * 100_000)] * 12)
    leave(node, "early", "$share/pool/jobs", 20)
    leave(node, "late", "$share/pool/jobs", 36)
    leave(node, "backend", "reports", 36)
    leave(node, "phone", "jobs", 36)
    burst(device, numbered("jobs", 3))
    burst(device, numbered("reports", 5001))

    expected = {"backend": "expiring", "$share/pool/jobs": "expiring"}
    wait_until(lambda: warnings(node) == expected, 36, what=lambda: backlogs(node))
    listed = backlogs(node)
    assert all(b["expiresInS"] <= 18 for b in listed["backlogs"][:2])
    await_equal(lambda: backlogs(node)["queuesAtRisk"], 1)


def test_the_deadline_is_that_of_the_next_message_if_it_is_earlier(deploy):
    node = deploy.single()
    offline(node, "backend", "t")
    device = clean(node, "device")
    device.publish_acked("t", "x", props={"message_expiry": 100})
    burst(device, numbered("t", 600))
    (backlog,) = wait_until(lambda: backlogs(node)["backlogs"], what="the backlog")
    assert 0 < backlog["expiresInS"] <= 101


@deployments(DISK)
def test_the_memory_mode_lists_its_backlogs(deploy):
    node = deploy.single({"store": {"sessions": "memory"}})
    offline(node, "backend", "t")
    burst(clean(node, "device"), numbered("t", 600))
    await_equal(lambda: [b["messages"] for b in backlogs(node)["backlogs"]], [600])
    assert not backlogs(node)["onlyThisNode"]
    stored(node, "backend").disconnect(0, {"session_expiry": 0})
    await_equal(lambda: backlogs(node)["backlogs"], [])


@deployments(NO_DATABASE)
def test_the_console_says_whose_backlogs_it_shows_and_who_is_offline(deploy, browser):
    node, _ = deploy.pair(KEYS)
    offline(node, "backend", "t")
    burst(clean(node, "device"), numbered("t", 600))
    log_in(browser, node)
    browser.click("Overview")
    browser.see("Longest backlogs of this node")
    browser.see("offline")
    await_column(browser, "Receiver", ["backend"])
