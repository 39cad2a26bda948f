"""Rules for topics with a leading slash, and for $ topics that the node does not reserve."""

import pytest

from kit import wire
from kit.mock_backends import MockBroker, MockWebhook
from kit.node import await_equal, wait_until
from kit.postgresql_nodes import member
from kit.releases import RELEASED, needs_released
from kit.rules import await_rule, check

pytestmark = pytest.mark.dunlin
RESERVED = ("$SYS", "$share", "$delayed", "$withheld")
INBOUND = {"id": "down", "type": "inbound", "queue": "down"}
OUTBOUND = {"id": "up", "type": "outbound", "queue": "up"}


@pytest.fixture
def hook():
    with MockWebhook() as server:
        yield server


def test_outbound_rules_take_them(deploy):
    node = deploy.single(
        {
            "rules": [
                OUTBOUND | {"topics": ["/sys/#", "$sys/+/up", "+/wild"]},
                OUTBOUND | {"id": "parent", "topic": "$thing"},
            ]
        }
    )
    device = node.client("device")
    taken = ["$sys/p1/up", "$thing/up/p1", "/sys/p1/post"]
    for topic in ["$other/wild", *taken]:
        device.publish_acked(topic, "report")
    got = node.api.queue_drain("up", "g", lambda all: len(all) >= len(taken))
    assert sorted(m.properties["topic"] for m in got) == taken
    await_rule(node, "up", taken=2)


def test_an_inbound_rule_publishes_only_within_its_topics(deploy):
    rules = [
        INBOUND | {"topics": ["/sys/+/set", "$thing/down/#", "+/wild"]},
        INBOUND | {"id": "parent", "queue": "below", "topic": "$sys"},
    ]
    node = deploy.single({"rules": rules})
    device = node.client("device")
    for each in ("#", "$thing/#", "$sys/#", "$SYS/wild"):
        device.subscribe(each, 1)
    outside = ["/sys/p1/other", "$thing/wild", "$SYS/wild", "/sys/+/set", ""]
    for topic in [*outside, "/sys/p1/set", "$thing/down/p1"]:
        node.api.queue_put("down", "on", {"topic": topic} if topic else {})
    node.api.queue_put("below", "on", {"mqttSecondTopic": "/p1"})
    assert {device.take().topic for _ in range(3)} == {"/sys/p1/set", "$thing/down/p1", "$sys/p1"}
    await_equal(lambda: node.api.rule("down").get("deadLettersKept"), len(outside))
    trial = {"queue": "down", "properties": {"topic": "/sys/p1/other"}}
    assert "not one of the rule's topics" in node.api.call("POST", "/api/v1/rules/test", trial)[1]


def test_commands_and_the_api_reach_them(deploy):
    rule = INBOUND | {"topics": ["$thing/p2p/+"], "commands": True}
    node = deploy.single({"commands": {"enabled": True}, "rules": [rule]})
    device = node.client("p1")
    node.api.queue_put("down", "on", {"topic": "$thing/p2p/p1", "dunlinCommandId": "c"})
    assert device.take().topic == "$thing/p2p/p1"
    device.subscribe("$thing/down", 1)
    message = {"topic": "$thing/down", "payload": "x"}
    assert node.api.call("POST", "/api/v1/messages", message)[0] < 300
    assert device.take().topic == "$thing/down"


def test_a_bridge_publishes_only_the_dollar_topics_that_it_names(deploy):
    rule = {"id": "down", "type": "inbound", "connector": "remote", "remote_prefix": "site/"}
    with MockBroker() as remote:
        rules = [rule | {"topics": ["$thing/down/#", "+/wild"]}]
        node = deploy.single({"connectors": [remote.connector()], "rules": rules})
        device = node.client("device")
        device.subscribe("$thing/#")
        wait_until(lambda: remote.subscribes, what="the subscriptions")
        for topic in ("$thing/wild", "$thing/down/p1"):
            remote.connections[0].sendall(wire.publish(f"site/{topic}", "on", 5))
        assert device.take().topic == "$thing/down/p1"


@pytest.mark.parametrize(
    ("rules", "words"),
    [
        *(([INBOUND | {"topic": t}], "rules.0.topic") for t in RESERVED),
        ([INBOUND | {"topics": ["$SYS/receipts/#"]}], "rules.0.topics.0"),
        ([OUTBOUND | {"topics": ["$share/g/a"]}], "rules.0.topics.0"),
        ([INBOUND | {"topics": ["/a/#"], "topic": "a"}], "cannot be combined"),
        ([INBOUND | {"topics": ["/a/#"]}, OUTBOUND | {"topics": ["#"], "queue": "down"}], "loop"),
    ],
)
def test_reserved_topics_and_loops_are_refused(dunlin_bin, tmp_path, rules, words):
    done = check(dunlin_bin, tmp_path, {"rules": rules})
    assert done.returncode == 2 and words in done.stderr


@needs_released
def test_such_a_rule_is_not_stored_beside_the_last_release(database, make_node, hook):
    key = {"name": "admin", "role": "admin", "secret": "the-key-of-an-administrator"}
    config = database.config() | {"connectors": [hook.connector()], "http": {"keys": [key]}}
    old = member(make_node, "old", config, RELEASED).await_ready()
    new = member(make_node, "new", config).await_ready()
    new.api.key = key["secret"]
    up = {"id": "up", "type": "outbound", "connector": "remote"}

    def put(rule):
        return new.api.call("PUT", f"/api/v1/rules/{rule['id']}", rule)[0]

    assert put(INBOUND | {"topics": ["/sys/#"]}) == put(up | {"topic": "$thing"}) == 409
    assert put(up | {"topics": ["/sys/#"]}) == 200
    old.stop()
    await_equal(lambda: put(up | {"topic": "$thing"}), 200)
