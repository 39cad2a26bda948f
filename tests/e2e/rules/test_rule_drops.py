"""`when_blocked: drop`: what is counted and reported, and what is never dropped."""

import json
import threading

import pytest

from kit.commands import Commands
from kit.deployment import DISK, POSTGRESQL, deployments
from kit.mock_backends import MockBroker, MockWebhook
from kit.node import await_equal, wait_until
from kit.rules import FAST, await_rule, change_rule, check, command, fill_spool

pytestmark = pytest.mark.dunlin
LARGE = "x" * 300_000  # a spool of 1 MiB has room for three
UP = {"id": "up", "type": "outbound", "topic": "up", "queue": "up"}
FULL = UP | {"paused": True, "spool_bytes_max": "1MiB", "when_blocked": "drop"}
OF_RULE = (("rule", "up"),)


def publish(node, count, topic="up"):
    """Returns the reason codes."""
    device = node.client("device", 5)
    return [device.publish_acked(topic, LARGE) for _ in range(count)]


def copies(node):
    metrics = node.api.metrics()
    counts = {
        name: metrics[f"dunlin_messages_{name}_total", ()]
        for name in ("published", "delivered", "refused")
    }
    return counts | {
        "queued": metrics["dunlin_messages_queued", ()],
        "dropped": metrics["dunlin_messages_dropped_total", (("reason", "queue_full"),)],
    }


def test_drops_are_counted_and_reported_but_not_as_refusals(deploy):
    node = deploy.single({"rules": [FULL]})
    assert publish(node, 3) == [0] * 3
    assert not node.api.troubles() and "dropped" not in command(node, "rules")
    assert publish(node, 2) == [0] * 2

    await_rule(node, "up", taken=3, dropped=2, refused=0, dropping=True)
    expected = {"published": 5, "delivered": 3, "refused": 0, "queued": 0, "dropped": 2}
    await_equal(lambda: copies(node), expected)
    metrics = node.api.metrics()
    assert metrics["dunlin_rule_dropped_total", OF_RULE] == 2
    assert metrics["dunlin_rule_refusing", OF_RULE] == 0
    status = command(node, "status")
    assert "rule up drops messages: its spool is full" in status and "rejects" not in status
    head, row = command(node, "rules").splitlines()
    assert row[head.index("dropped") :].split()[0] == "2"
    node.await_log("rule_dropping rule=up")
    assert node.log().count("rule_dropping") == 1 and "rule_refusing" not in node.log()


@deployments(DISK)
def test_a_change_of_the_key_does_not_wait_for_a_backend_that_hangs(deploy):
    released = threading.Event()
    with MockWebhook() as hook:
        hook.answer = lambda payloads: 200 if released.wait(60) else 503
        rule = {"id": "up", "type": "outbound", "connector": "remote", "topics": ["up"]}
        rule |= {"spool_bytes_max": "1MiB"}
        node = deploy.single({"connectors": [hook.connector()], "rules": [rule]})
        try:
            filled = fill_spool(node, "up")
            wait_until(lambda: hook.requests, what="a request")
            change_rule(node, "up", when_blocked="drop")
            assert publish(node, 1) == [0]
            change_rule(node, "up", when_blocked="refuse")
            filled += fill_spool(node, "up")
        finally:
            released.set()
        await_rule(node, "up", sent=filled, dropped=1, refused=2)


@deployments(POSTGRESQL)
def test_a_rule_drops_when_the_shared_space_is_short(deploy):
    rule = UP | {"paused": True, "when_blocked": "drop"}
    node = deploy.single(deploy.database.config(bytes_max=4 << 20) | {"rules": [rule]})
    assert publish(node, 11) == [0] * 11  # three quarters of bytes_max

    def drops():
        assert node.client("meter", 5).publish_acked("up", "x") == 0
        return node.api.rule("up")["dropped"] > 0

    wait_until(drops, what="a drop", every=0.2)
    rule = node.api.rule("up")
    assert rule["refused"] == 0 and "store.postgresql.bytes_max" in rule["lastError"]


@deployments(DISK)
def test_a_drop_makes_no_dead_letter_in_an_inbound_rule(deploy):
    inbound = {"id": "in", "type": "inbound", "topic": "up", "queue": "down"}
    # Of the outbound rules, only a bridge takes the messages of a backend.
    bridge = {key: value for key, value in FULL.items() if key not in ("topic", "queue")}
    bridge |= {"connector": "remote", "topics": ["up/#"]}
    with MockBroker() as remote:
        node = deploy.single({"connectors": [remote.connector()], "rules": [bridge, inbound]})
        assert publish(node, 3) == [0] * 3
        node.api.queue_put("down", LARGE)
        await_rule(node, "up", dropped=1)
        await_rule(node, "in", sent=1, lag=0, refused=0, deadLetters=0)


@deployments(DISK)
def test_receipts_are_not_dropped(deploy):
    rule = {key: value for key, value in FULL.items() if key != "topic"}
    rule |= {"topics": ["up", "$SYS/receipts/#"]}
    node = deploy.single({"commands": {"enabled": True}, "rules": [rule]})
    device = node.client("lamp")
    device.publish_acked("up", "x" * 1_000_000)
    Commands(node.api, "lamp").put("1", responseTopic="reply")
    device.take()
    device.publish("reply", "x" * 65_000)
    assert wait_until(lambda: node.api.rule("up")["refused"], what="a receipt without room")

    change_rule(node, "up", paused=False)
    await_rule(node, "up", sent=2, dropped=0)


@deployments(DISK)
def test_retried_dead_letters_are_not_dropped(deploy):
    with MockWebhook() as hook:
        hook.answer = lambda payloads: 400
        rule = {"id": "up", "type": "outbound", "connector": "remote", "topics": ["up"]}
        rule |= FAST | {"spool_bytes_max": "1MiB", "when_blocked": "drop"}
        node = deploy.single({"connectors": [hook.connector()], "rules": [rule]})
        assert publish(node, 1) == [0]
        await_rule(node, "up", deadLettersKept=1, lag=0)
        change_rule(node, "up", paused=True)
        assert publish(node, 3) == [0] * 3
        assert node.api.call("POST", "/api/v1/rules/up/dead-letters/retry")[0] == 503
        await_rule(node, "up", deadLettersKept=1, dropped=0)


@pytest.mark.parametrize(
    "keys", [{"type": "inbound", "topic": "t"}, {"type": "status", "group": "g"}]
)
def test_only_an_outbound_rule_takes_the_key(dunlin_bin, tmp_path, keys):
    rule = {"id": "r", "queue": "q", "when_blocked": "refuse"} | keys
    done = check(dunlin_bin, tmp_path, {"access": {"anonymous": True}, "rules": [rule]})
    assert done.returncode != 0 and "when_blocked: has no meaning" in done.stderr


def test_a_stored_rule_has_the_key_only_if_it_was_given(deploy):
    key = "the-key-of-an-administrator"
    node = deploy.single({"http": {"keys": [{"name": "admin", "role": "admin", "secret": key}]}})

    def definition():
        return json.loads(command(node, "rules", "show", "up"))

    command(node, "rules", "create", "up", "type=outbound", "topic=up", "queue=up")
    assert definition() == UP
    command(node, "rules", "change", "up", "when_blocked=drop")
    await_equal(definition, UP | {"whenBlocked": "drop"})
    refusal = command(node, "rules", "change", "up", "acknowledge=delivered", code=1)
    assert "when_blocked: drop cannot be combined" in refusal
    command(node, "rules", "change", "up", "when_blocked=")
    await_equal(definition, UP)
