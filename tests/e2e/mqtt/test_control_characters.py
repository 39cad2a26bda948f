"""No MQTT receiver gets a character for which its library may disconnect."""

import json

import pytest

from kit import wire
from kit.commands import Commands
from kit.mock_backends import MockBroker, MockWebhook
from kit.node import wait_until
from kit.operator import reload, rewrite
from kit.rules import FAST, command
from kit.sessions import offline, stored

pytestmark = pytest.mark.dunlin
TOPIC_NAME_INVALID = 0x90
CHARACTERS = "\x01\t\r\x1f\x7f\x80\x9f\ufdd0\ufdef\ufffe\uffff\U0010ffff"
OTHERS = "meters/电表 7/größe~\xa0\ufdcf\ufdf0\ufffd\U0001f50c"
MIXED = {"content_type": "a\tb", "response_topic": "re", "user": [("k", "v\n"), ("unit", "°C")]}
KEPT = {"response_topic": "re", "user": [("unit", "°C")]}


def counted(nodes, place):
    key = "dunlin_control_characters_total", (("in", place),)
    return sum(node.api.metrics()[key] for node in set(nodes))


def receivers_on(node):
    clients = [node.client(f"receiver{n}", 5) for n in range(2)]
    clients[0].subscribe("meters/#", 1)
    clients[1].subscribe("$share/g/meters/#", 1)
    offline(node, "backend", "meters/#")
    return clients


def post(node, message):
    return node.api.call("POST", "/api/v1/messages", message)


def test_such_a_topic_reaches_no_client_and_ends_no_connection(deploy):
    near, far = nodes = deploy.pair()
    receivers = receivers_on(far)
    meter, old = near.client("meter", 5), near.client("old", 4)
    for c in CHARACTERS:
        assert meter.publish_acked(f"meters/7{c}", "x") == TOPIC_NAME_INVALID, repr(c)
    for topic in ("meters/7\r", "m/p2p/receiver0\r", "m\r/p2p/backend", "$delayed/1/meters/\r"):
        meter.publish(topic, "x")
        for qos in (1, 2):
            assert meter.publish_acked(topic, "x", qos, retain=True) == TOPIC_NAME_INVALID
            old.publish_acked(topic, "x", qos)
    will = {"topic": "meters/gone\r", "payload": b"x", "qos": 1, "retain": True}
    near.client("dying", 5, will=will).reset()
    wait_until(lambda: counted(nodes, "topic") == len(CHARACTERS) + 4 * 5 + 1)
    assert post(near, {"topic": "meters/7\r", "payload": "x"})[0] == 400

    assert meter.publish_acked(OTHERS, "line\r\n") == 0
    for client in (*receivers, stored(far, "backend")):
        got = client.take()
        assert (got.topic, got.payload) == (OTHERS, b"line\r\n")
    late = far.client("late", 5)
    late.subscribe("meters/#", 1)
    late.expect_nothing()
    assert "client meter published U+0001 in a topic" in command(near, "status")


def test_such_a_topic_leaves_no_qos_2_identifier_in_use(deploy):
    node = deploy.single()
    offline(node, "backend", "meters/#")
    node.client("old", 4, clean=False).publish_acked("meters/7\r", "x", 2, pid=7)
    node.kill9()
    node.start().client("old", 4, clean=False).publish_acked("meters/7", "good", 2, pid=7)
    assert stored(node, "backend").take().payload == b"good"


def test_such_a_property_is_omitted_at_every_entrance(deploy):
    near, far = nodes = deploy.pair({"commands": {"enabled": True}})
    receivers = receivers_on(far)
    meter = near.client("meter", 5)
    assert meter.publish_acked("meters/retained", "x", props=MIXED, retain=True) == 0
    assert meter.publish_acked("meters/exact", "x", 2, props=MIXED) == 0
    assert meter.publish_acked("$delayed/1/meters/delayed", "x", props=MIXED) == 0
    will = {"topic": "meters/will", "payload": b"x", "qos": 1, "props": MIXED}
    near.client("dying", 5, will=will).reset()
    message = {"topic": "meters/api", "payload": "x", "qos": 1, "responseTopic": "re"}
    status, text = post(near, message | {"contentType": "a\tb", "properties": dict(MIXED["user"])})
    assert status == 200 and json.loads(text)["received"]

    def properties(packet):
        return {name: packet.props[name] for name in MIXED if name in packet.props}

    for client in (*receivers, stored(far, "backend")):
        assert [properties(client.take()) for _ in range(5)] == [KEPT] * 5
    late = far.client("late", 5)
    late.subscribe("meters/#", 1)
    assert properties(late.take()) == KEPT
    assert meter.publish_acked("m/p2p/late", "x", props=MIXED) == 0
    assert properties(late.take()) == KEPT
    assert counted(nodes, "property") == 6
    assert "client meter published U+0009 in a property" in command(near, "status")

    Commands(near.api, "late").put("1", topic="meters/open", properties=dict(MIXED["user"]))
    assert late.take().props["user"] == [("unit", "°C"), ("dunlinCommandId", "1")]


def test_a_rule_gets_both_but_a_bridge_does_not(deploy):
    with MockWebhook() as hook, MockBroker() as remote:
        connectors = [hook.connector(), remote.connector() | {"name": "bridge"}]
        rule = {"type": "outbound", "topics": ["meters/#"], **FAST}
        rules = [rule | {"id": c["name"], "connector": c["name"]} for c in connectors]
        meter = deploy.single({"connectors": connectors, "rules": rules}).client("meter", 5)
        for prefix in ("", "$delayed/1/"):
            assert meter.publish_acked(prefix + "meters/7\r", "topic") == 0
            assert meter.publish_acked(prefix + "meters/7", "property", props=MIXED) == 0
        wait_until(lambda: len(hook.accepted) == 4 and len(remote.accepted) == 2)
        for m in hook.accepted:
            assert ("7\\r" if m["payload"] == "topic" else "v\\n") in json.dumps(m)
        assert [(p.topic, p.props) for p in remote.accepted] == [("meters/7", KEPT)] * 2

        first = wire.publish("meters/7", "1", 5, 1, 1, props=MIXED)
        meter.send(first + wire.publish("meters/7", "2", 5, 1, 2))
        wait_until(lambda: len(remote.accepted) == 4)
        assert remote.payloads()[2:] == ["1", "2"]


def test_a_key_forwards_them_and_what_was_retained_can_be_deleted(deploy):
    node = deploy.single({"mqtt": {"forward_control_characters": True}})
    backend, meter = node.client("backend", 5), node.client("meter", 5)
    backend.subscribe("meters/#", 1)
    assert meter.publish_acked("meters/7\r", "x", props=MIXED, retain=True) == 0
    got = backend.take()
    assert (got.topic, got.props) == ("meters/7\r", MIXED)

    rewrite(node, mqtt={})
    assert reload(node)[0] == 200
    assert "meters/7\\r" in command(node, "retained", "list", "#", "--json")
    command(node, "retained", "delete", "meters/7\r")
    wait_until(lambda: "meters" not in command(node, "retained", "list", "#", "--json"))
    backend.expect_nothing()
