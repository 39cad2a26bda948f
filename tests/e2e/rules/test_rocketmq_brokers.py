"""Two RocketMQ brokers, each with a proxy in its own process (mode `local`): rules use both."""

import time

import pytest
from kit.node import wait_until
from kit.rocketmq import OFFSET, RocketMQ
from kit.wire import Wire

pytestmark = [pytest.mark.rocketmq, pytest.mark.dunlin, pytest.mark.timeout(600)]


@pytest.fixture
def brokers(local_rocketmq):
    with RocketMQ(OFFSET + 100, mode="local", joins=local_rocketmq).running() as second:
        yield local_rocketmq, second


def test_messages_of_all_brokers_arrive(brokers, make_node, uid):
    down, up = f"down_{uid}", f"up_{uid}"
    groups = "--group", "DUNLIN_command", "--group", "E2E"
    brokers[0].tool("topics.sh", "--topic", down, "--topic", up, *groups)  # on both brokers
    # in_flight_max 4: the rule would ask one broker at a time if nobody told it that there are two.
    node = make_node(
        {
            "rocketmq": brokers[0].config(),
            "rules": [
                {
                    "id": "command",
                    "type": "inbound",
                    "queue": down,
                    "topic": "commands",
                    "in_flight_max": 4,
                },
                {"id": "report", "type": "outbound", "queue": up, "topic": "sensors"},
            ],
        }
    )
    device = Wire.open(node.port, f"{uid}s", 4)
    device.subscribe("commands/#", 1)
    # The official client spreads them over the queues of both brokers.
    sent = {f"{uid}:{n}".encode() for n in range(24)}
    brokers[0].java.send(
        down, [{"body": body.decode(), "properties": {"mqttSecondTopic": "/x"}} for body in sent]
    )
    begin = time.monotonic()
    assert {device.take(20).payload for _ in sent} == sent
    assert time.monotonic() - begin < 15, (
        "the messages of one broker have waited for a long poll at the other"
    )
    rule = wait_until(
        lambda: (r := node.api.rule("command"))["lag"] == 0 and r, 20, "all are acknowledged"
    )
    assert rule["state"] == "running" and not rule.get("lastError"), rule

    for n in range(8):
        device.publish_acked("sensors/x", f"{uid}:{n}")
    with brokers[0].java.consume(up, "E2E") as consumer:
        got = consumer.wait(lambda ms: len(ms) >= 8, 60)
    assert {m.body for m in got} == {f"{uid}:{n}".encode() for n in range(8)}

    # A lost broker ages the rule, also after it has left the route.
    brokers[1].stop()

    def reported():
        brokers[0].put(down, [b"ends a long poll"])
        return "has lost brokers: broker-b" in node.log()

    wait_until(reported, 180, "the warning", every=0.5)
    wait_until(lambda: node.api.rule("command")["oldestMs"] > 3000)
