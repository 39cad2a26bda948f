"""Rules that make commands or forward receipts, and what they do at the limits."""

import json

import pytest

from kit.commands import Commands
from kit.node import await_equal, merge, wait_until
from kit.receipts import DOWN, ON, RECEIPTS, enqueue, reload
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]


@pytest.fixture
def own_node(deploy):
    return lambda config=None: deploy.single(merge(ON, config or {}))


def gauge(node, name):
    return node.api.metrics()[name, ()]


def receipts(node, count, queue="r"):
    def by_id(messages):
        return {r["commandId"]: r for r in (json.loads(m.body) for m in messages)}

    return by_id(node.api.queue_drain(queue, "g", lambda got: len(by_id(got)) >= count, 90))


def test_bytes_max_stops_only_submissions_and_retention_makes_room(own_node):
    node = own_node({"commands": {"bytes_max": 1024, "retention_s": 1}, "rules": [RECEIPTS]})
    lamp, large = Commands(node.api, "lamp"), {"payload": "x" * 1024, "requires": "nothing"}
    lamp.put("1", **large)
    assert "commands.bytes_max" in lamp.put("2", 429)["error"]
    lamp.put("1", 200, **large)
    wait_until(lambda: gauge(node, "dunlin_commands_bytes") > 1024, what="the gauge")
    device = Wire.open(node.port, "lamp")
    device.take()
    assert receipts(node, 1)["1"]["state"] == "acknowledged"
    wait_until(lambda: gauge(node, "dunlin_commands_bytes") == 0, what="the deletion")
    assert lamp.records() == []
    await_equal(lambda: gauge(node, "dunlin_receipts_pending"), 0)
    assert node.api.metrics()["dunlin_commands_total", (("state", "acknowledged"),)] == 1
    lamp.put("1")
    assert device.take().payload == b"1"


def test_a_full_spool_delays_only_its_own_receipts(own_node):
    small = RECEIPTS | {"id": "small", "queue": "s", "spool_bytes_max": 1 << 20}
    others = [RECEIPTS, RECEIPTS | {"id": "all", "queue": "all", "topics": ["#"]}]
    node = own_node({"commands": {"retention_s": 1}, "rules": [small | {"paused": True}, *others]})
    lamp, device = Commands(node.api, "lamp"), Wire.open(node.port, "lamp")
    for n in range(20):
        lamp.put(str(n), responseTopic="reply")
        device.take()
        device.publish("reply", "x" * 65_000)
    first = receipts(node, 20)
    wait_until(
        lambda: 0 < len(lamp.records()) < 10, what="only records with owed receipts are left"
    )
    assert gauge(node, "dunlin_receipts_pending") > 0
    reload(node, {"rules": [small, *others]})
    assert receipts(node, 20, "s") == first
    wait_until(lambda: not lamp.records(), what="the deletion")
    assert node.api.rule("all")["taken"] == 20, "# matches only the replies"


def test_an_inbound_rule_makes_commands(own_node):
    node = own_node({"rules": [RECEIPTS, DOWN]})
    device = Wire.open(node.port, "lamp", 5)
    device.subscribe("home/all", 1)
    more = {"mqtt5ResponseTopic": "r", "mqtt5CorrelationData": "eHk=", "mqttRealTopic": "shown"}
    more |= {"qoslevel": "0", "mqtt5MsgExpireInterval": "600"}
    enqueue(node, "1", **more)
    got = device.take()
    assert (got.topic, got.qos, got.props["correlation_data"]) == ("shown", 1, b"xy")
    device.publish("r", "done", props={"correlation_data": b"xy"})
    enqueue(node, "1", **more)
    enqueue(node, "plain", mqttSecondTopic="/all")
    assert "user" not in device.take().props
    enqueue(node, None, "without an ID")
    ((_, made),) = device.take().props["user"]
    states = {name: r["state"] for name, r in receipts(node, 2).items()}
    assert states == {"1": "replied", made: "acknowledged"}
    assert node.api.dead_letters("down") == []


def test_an_inbound_expiry_of_0_is_not_the_default(own_node):
    node = own_node({"rules": [RECEIPTS, DOWN]})
    enqueue(node, "1", mqtt5MsgExpireInterval="0")
    record = receipts(node, 1)["1"]
    assert record["expiresMs"] <= record["createdMs"] + 1000


def test_the_commands_of_a_backlog_share_their_commits(own_node):
    node = own_node({"rules": [RECEIPTS, DOWN]})
    node.api.queue_put_many("down", ["x"] * 200, {"mqttSecondTopic": "/p2p/lamp"})
    assert len({r["createdMs"] for r in receipts(node, 200).values()}) < 100


def test_messages_after_a_command_do_not_overflow_a_small_queue(own_node):
    limits = {"queue_messages_max": 16, "inflight_max": 1}
    node = own_node({"limits": limits, "rules": [DOWN | {"in_flight_max": 1}]})
    device = Wire.open(node.port, "lamp", 5)
    device.subscribe("home/all", 1)
    bodies = [str(n) for n in range(40)]
    enqueue(node, "1")
    device.take()
    node.api.queue_put_many("down", bodies, {"mqttSecondTopic": "/all", "qoslevel": "1"})
    assert sorted(device.take().payload.decode() for _ in bodies) == sorted(bodies)
    assert node.api.rule("down")["refused"] == 0


def test_a_damaged_record_does_not_stop_an_inbound_rule(make_node, database):
    node = make_node(ON | database.config() | {"rules": [DOWN]})
    Commands(node.api, "broken").put("1", requires="nothing")
    database.sql("UPDATE dunlin.command SET record = '\\xff', version = 0")
    device = Wire.open(node.port, "lamp")
    enqueue(node, "2", mqttSecondTopic="/p2p/broken")
    enqueue(node, "3")
    assert device.take().payload == b"3"
    (letter,) = wait_until(lambda: node.api.dead_letters("down"), what="a dead letter")
    assert "damaged" in letter["reason"]


def test_an_inbound_rule_waits_at_the_limit_and_keeps_the_order(own_node):
    rules = [RECEIPTS, DOWN | {"in_flight_max": 1}]
    node = own_node({"commands": {"bytes_max": 1024}, "rules": rules})
    lamp = Commands(node.api, "lamp")
    lamp.put("large", payload="x" * 1024, requires="nothing")
    keyed = {"dunlinCommandKey": "k", "dunlinCommandRequires": "nothing"}
    enqueue(node, "old", **keyed)
    wait_until(lambda: "bytes_max" in node.api.rule("down")["lastError"], what="the rule waits")
    enqueue(node, "new", **keyed)
    enqueue(node, "late", mqtt5MsgExpireInterval="1", **keyed)
    lamp.get("large", wait="1100ms")
    reload(node, {"commands": {"bytes_max": 1 << 20}})
    states = {name: r["state"] for name, r in receipts(node, 2).items()}
    assert states == {"old": "replaced", "late": "expired"} and lamp.get("new")["state"] == "queued"

    reload(node, {"commands": {"bytes_max": 1024, "retention_s": 1}})
    enqueue(node, "forgotten", **keyed)
    letters = wait_until(lambda: node.api.dead_letters("down"), what="a dead letter")
    assert "retention_s" in letters[0]["reason"]


def test_a_bridge_forwards_receipts(make_node, make_mosquitto):
    remote = make_mosquitto()
    rule = {"id": "r", "type": "outbound", "connector": "remote", "topics": ["receipts/dropped/#"]}
    rule |= {"local_prefix": "$SYS/", "remote_prefix": "site/"}
    node = make_node(ON | {"connectors": [remote.connector()], "rules": [rule]})
    backend = Wire.open(remote.port, "backend")
    backend.subscribe("site/#", 1)
    record = Commands(node.api, "lamp").put("1")
    got = backend.take(60)
    assert (got.topic, json.loads(got.payload)) == ("site/receipts/dropped/lamp/set", record)


def test_an_inbound_rule_waits_only_for_a_connected_device_that_makes_progress(own_node):
    config = {"commands": {"open_max": 5, "subscribe_wait_ms": 0}}
    config |= {"limits": {"receiver_stall_ms": "1h"}, "rules": [DOWN | {"in_flight_max": 1}]}
    node, bodies = own_node(config), [str(n) for n in range(60)]

    def burst(client_id):
        to = {"mqttSecondTopic": f"/p2p/{client_id}", "dunlinCommandRequires": "nothing"}
        node.api.queue_put_many("down", bodies, to)

    def dropped(client_id):
        return sum(r["reason"] == "queue_full" for r in Commands(node.api, client_id).records())

    device, mute = Wire.open(node.port, "lamp"), Wire.open(node.port, "mute")
    for client_id in ("offline", "lamp", "mute"):
        burst(client_id)
    assert [device.take().payload.decode() for _ in bodies] == bodies
    mute.expect("publish")
    assert [dropped(client_id) for client_id in ("offline", "lamp", "mute")] == [55, 0, 0]
    assert node.api.rule("down")["state"] == "running"
    reload(node, {"limits": {"receiver_stall_ms": 100}})
    await_equal(lambda: dropped("mute"), 55)
