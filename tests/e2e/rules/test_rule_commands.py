"""dunlin rules, and purging and deleting embedded queues."""

import json

import pytest

from kit.clients import Paho
from kit.node import free_ports
from kit.rules import await_rule, command

pytestmark = pytest.mark.dunlin
KEY = {"name": "admin", "secret": "0123456789abcdef0123", "role": "admin"}


@pytest.fixture
def node(make_node):
    (closed,) = free_ports(1)
    made = make_node(
        {
            "http": {"keys": [KEY]},
            "rules": [{"id": "fixed", "type": "outbound", "topic": "f", "queue": "f"}],
            "connectors": [
                {"name": "hook", "webhook": {"url": f"http://127.0.0.1:{closed}/hidden"}},
                {"name": "mq", "rocketmq": {"endpoint": f"127.0.0.1:{closed}"}},
            ],
        }
    )
    made.api.key = KEY["secret"]
    return made


def test_a_rule_is_created_tested_changed_paused_and_removed(node):
    keys = ["type=outbound", "topics=a/+", "topics=b/#", "queue=one", "linger_ms=1"]
    assert "no rule matches" in command(node, "rules", "test", "--topic", "a/1")
    assert "queue one" in command(node, "rules", "test", "--topic", "a/1", *keys)
    assert command(node, "rules", "create", "up", *keys) == "created\n"
    assert "exists" in command(node, "rules", "create", "up", *keys, code=1)
    assert "rule up" in command(node, "subscribers", "b/1/2")
    command(node, "rules", "change", "up", "queue=two", "linger_ms=")
    assert json.loads(command(node, "rules", "show", "up")) == {
        "id": "up",
        "type": "outbound",
        "queue": "two",
        "topics": ["a/+", "b/#"],
    }
    command(node, "rules", "pause", "up")
    with Paho(node.port, "d", 5) as c:
        c.publish("b/1", "x", 1)
    await_rule(node, "up", state="paused", lag=1)
    assert "paused" in command(node, "rules") and "paused" in command(
        node, "rules", "list", "--this-node"
    )
    command(node, "rules", "resume", "up")
    assert [m.body for m in node.api.queue_get("two", "g", wait=20)] == [b"x"]
    command(node, "rules", "remove", "up")
    assert "no rule" in command(node, "rules", "show", "up", code=1)


def test_errors_say_what_is_wrong(node):
    assert "KEY=VALUE" in command(node, "rules", "create", "up", "outbound", code=2)
    assert "queue" in command(
        node, "rules", "create", "up", "type=outbound", "topic=a", "queu=x", code=1
    )
    assert "in the configuration" in command(node, "rules", "change", "fixed", "queue=x", code=1)
    assert "no connector" in command(node, "rules", "test-connector", "none", code=1)
    for connector in ("hook", "mq"):
        said = command(node, "rules", "test-connector", connector, code=1)
        assert "127.0.0.1" in said and "hidden" not in said


def test_a_queue_is_purged_and_deleted_for_good(node):
    node.api.queue_put_many("jobs", ["1", "2", "3"])
    old = node.api.queue_get("jobs", "painters", 1)
    assert command(node, "queue", "purge", "jobs") == "deleted 3 messages\n"
    node.api.queue_put("jobs", "4")
    assert [m.body for m in node.api.queue_get("jobs", "painters")] == [b"4"]
    assert json.loads(command(node, "queue", "delete", "jobs", "--json")) == {"count": 1}
    node.kill9()
    node.start()
    assert "jobs" not in command(node, "queue", "list")
    assert "no queue" in command(node, "queue", "purge", "jobs", code=1)
    node.api.queue_put("jobs", "5")
    node.api.call(
        "POST", "/api/v1/queues/jobs/ack", {"group": "painters", "receipts": [old[0].receipt]}
    )
    assert [m.body for m in node.api.queue_get("jobs", "painters")] == [b"5"]
