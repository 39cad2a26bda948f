"""The limits on retained messages are those of the node, however many reactors it has."""

import pytest

from kit.wire import Wire

pytestmark = pytest.mark.dunlin


@pytest.mark.parametrize("topic", ["company/state/{}", "state/{}"], ids=["one shard", "all shards"])
@pytest.mark.parametrize(
    "key, limit", [("retained_messages_max", 32), ("retained_bytes_max", 3_250_000)]
)
def test_a_limit_applies_to_the_total_of_16_reactors(deploy, topic, key, limit):
    node = deploy.single({"node": {"reactors": 16}, "limits": {key: limit}})
    device = Wire.open(node.port, "device", 5)

    def is_refused(n, payload="x" * 100_000):
        device.publish(topic.format(n), payload, 1, retain=True)
        return device.expect("puback").reason == 0x97

    assert [n for n in range(40) if is_refused(n)] == list(range(32, 40))
    node.await_log(f"limit=limits.{key}")
    assert not is_refused(1), "a replacement"
    assert not is_refused(0, ""), "a removal"
    assert [n for n in range(40, 43) if is_refused(n)] == [41, 42]
