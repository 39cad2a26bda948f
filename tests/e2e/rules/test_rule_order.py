"""`order: device` holds across a device's topics, with any number of reactors."""

import pytest

from kit import wire
from kit.mock_backends import MockWebhook
from kit.rules import FAST, await_rule
from kit.wire import Wire

pytestmark = pytest.mark.dunlin


def test_the_messages_and_the_will_of_a_device_keep_their_order(deploy):
    rule = FAST | {"type": "outbound", "connector": "remote", "topics": ["data/#", "events/#"]}
    with MockWebhook() as hook, MockWebhook() as other:
        rules = [rule | {"id": "up", "order": "device"}, rule | {"id": "any", "connector": "other"}]
        connectors = [hook.connector(), other.connector() | {"name": "other"}]
        node = deploy.single({"node": {"reactors": 16}, "connectors": connectors, "rules": rules})
        subscriber = node.client("subscriber")
        subscriber.subscribe("#", 1)
        for d in range(10):
            device = Wire.open(node.port, str(d), will={"topic": "events/will", "payload": "20"})
            topics = [f"data/{d}", f"events/{d}"] * 10
            packets = (wire.publish(t, str(n), 4, n % 3 % 2, n + 1) for n, t in enumerate(topics))
            device.send(b"".join(packets) + wire.connect("again"))  # a protocol error
            device.expect_closed()
        for name in ("up", "any"):
            await_rule(node, name, taken=210, sent=210)
        for d in range(10):
            got = [int(m["payload"]) for m in hook.accepted if m["clientId"] == str(d)]
            assert got == list(range(21))
        for _ in range(210):
            subscriber.take()
        subscriber.expect_no_more_from(node.client("marker"), "marker")
