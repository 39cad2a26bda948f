"""Commands from a real Kafka or RocketMQ, and their receipts back, with the trace context."""

import json

import pytest

import kit.collector
from kit.client_history import COMMANDS, await_steps, device
from kit.collector import context_in, new_context, summary
from kit.node import wait_until
from kit.rules import FAST

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(600)]
collector = kit.collector.collector


def config(collector, connector, up, down, group):
    receipts = {"id": "up", "type": "outbound", "queue": up, "topics": ["$SYS/receipts/#"]}
    commands = {"id": "down", "type": "inbound", "queue": down, "group": group, "topic": "home"}
    both = {"connector": connector["name"], **FAST}
    return {
        **COMMANDS,
        "history": {"enabled": True},
        "opentelemetry": {"endpoint": collector.url},
        "connectors": [connector],
        "rules": [receipts | both, commands | both | {"commands": True}],
    }


def round_trip(node, collector, send, receipts):
    """send() takes the properties of each message. receipts() gives (body, properties) of each."""
    lamp = device(node, "lamp")
    (trace, context), (lost_trace, lost_context) = new_context(), new_context()
    order = {
        "mqttSecondTopic": "/p2p/lamp",
        "dunlinCommandId": "order-1",
        "mqtt5ResponseTopic": "reply",
        **context,
    }
    send([order, order, {"mqttSecondTopic": "/p2p/nobody", **lost_context}])
    got = lamp.take(90)
    assert (got.topic, got.payload) == ("home/p2p/lamp", b"on")
    assert context_in(got.props["user"]) == context
    lamp.publish_acked("reply", b"done")

    def both_receipts():
        found = {p["clientId"]: (json.loads(body), context_in(p)) for body, p in receipts()}
        return len(found) == 2 and found

    found = wait_until(both_receipts, 90, "both receipts", every=0.5)
    assert {name: (r["state"], r["reason"], c) for name, (r, c) in found.items()} == {
        "lamp": ("replied", "", context),
        "nobody": ("dropped", "no_session", lost_context),
    }
    assert summary(collector.await_spans(trace, 1)) == [("command", "replied", "lamp")]
    assert summary(collector.await_spans(lost_trace, 1)) == [("command", "dropped", "nobody")]
    await_steps(node, "order-1", "published command lamp", "sent lamp", "replied lamp")
    lost = found["nobody"][0]["commandId"]
    await_steps(node, lost, "published command nobody", "dropped no_session nobody")

    unheard = {"mqttSecondTopic": "/unheard", "dunlinCommandId": "order-2", **lost_context}
    send([order | {"dunlinCommandRequires": "luck"}, unheard])

    def failures():
        now = [(json.loads(body), context_in(p)) for body, p in receipts()]
        return {(r.get("refusedCommandId"), r["reason"]): (r["state"], c) for r, c in now}

    reused = "the client has a command with this ID and other content"
    wanted = {
        ("order-1", reused): ("invalid", context),
        (None, "no_receiver"): ("dropped", lost_context),
    }
    wait_until(lambda: wanted.items() <= failures().items(), 90, failures, every=0.5)
    lamp.expect_nothing()


def test_commands_and_receipts_over_kafka(make_node, collector, kafka):
    up, down = kafka.topic(), kafka.topic()
    node = make_node(config(collector, kafka.connector(), up, down, f"g.{down}"))
    wait_until(lambda: kafka.has_positions(f"g.{down}"), 60, "committed start positions")

    def send(messages):
        for properties in messages:
            kafka.put(down, [b"on"], 0, **{k: v.encode() for k, v in properties.items()})

    def receipts():
        return [(r.value, {k: v.decode() for k, v in r.headers}) for r in kafka.records(up)]

    round_trip(node, collector, send, receipts)


def test_commands_and_receipts_over_rocketmq4(make_node, collector, rocketmq4):
    up, down, group = rocketmq4.topic(), rocketmq4.topic(), rocketmq4.group()
    connector = {"name": "remote", "rocketmq": rocketmq4.section()}
    node = make_node(config(collector, connector, up, down, group))
    rocketmq4.await_members(group, 1)

    def send(messages):
        for properties in messages:
            rocketmq4.put(down, [b"on"], **properties)

    def receipts():
        return [(m.body, m.properties) for m in rocketmq4.messages(up)]

    round_trip(node, collector, send, receipts)


def test_commands_and_receipts_over_rocketmq5(make_node, collector, rocketmq, uid):
    up, down = f"receipts_{uid}", f"commands_{uid}"
    rocketmq.topics(up, down, groups=[up, down])
    connector = {"name": "remote", "rocketmq": rocketmq.config()}

    def send(messages):
        rocketmq.java.send(down, [{"body": "on", "properties": p} for p in messages])

    def is_reading():
        send([{}])
        return node.api.rule("down")["taken"]

    def receipts():
        return [(m.body, m.properties) for m in consumer.wait(lambda got: len(got) >= 2, 60)]

    with rocketmq.java.consume(up, up) as consumer:
        node = make_node(config(collector, connector, up, down, down))
        wait_until(is_reading, 120, "the consumer group reads")
        round_trip(node, collector, send, receipts)
