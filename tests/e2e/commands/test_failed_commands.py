"""The receipts of messages from a queue that get no record."""

import json

import pytest

from kit.commands import Commands, search
from kit.node import await_equal, merge, wait_until
from kit.receipts import DONE, DOWN, ON, RECEIPTS, enqueue, reload
from kit.rules import FAST, await_rule
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]
CONFIG = ON | {"history": {"enabled": True}, "rules": [RECEIPTS, DOWN]}


def take_receipts(node, count, queue="r"):
    """Sorted by their IDs."""
    got = node.api.queue_drain(queue, "g", lambda got: len(got) >= count)
    found = [json.loads(m.body) | {"at": m.properties["mqttSecondTopic"]} for m in got]
    return sorted(found, key=lambda r: r.get("commandId") or r["refusedCommandId"])


def invalid_events(node):
    events = json.loads(node.api.get("/api/v1/clients/lamp/events?messages=true")[1])["events"]
    return sorted((e["messageId"], e["reason"]) for e in events if e["what"] == "invalid")


def test_an_invalid_command_has_a_receipt_and_reserves_no_id(deploy):
    node = deploy.single(merge(CONFIG, {"commands": {"expiry_max_s": 3600}}))
    device, lamp = Wire.open(node.port, "lamp"), Commands(node.api, "lamp")
    faults = {
        "1": ({"mqtt5MsgExpireInterval": "7200"}, "commands.expiry_max_s"),
        "2": ({"dunlinCommandRequires": "luck"}, "requires must be"),
        "3": ({"mqtt5MsgExpireInterval": "soon"}, "is not a number"),
        "4": ({"mqttRealTopic": "a/#"}, "mqttRealTopic"),
        "5": ({"dunlinUnreadable": "bad zlib"}, "bad zlib"),
        "6" * 321: ({}, "1 to 320 bytes"),
    }
    for name, (properties, _) in faults.items():
        enqueue(node, name, **properties)
    receipts = take_receipts(node, len(faults))
    for receipt, (name, (_, reason)) in zip(receipts, faults.items(), strict=True):
        fields = {"commandId": name, "clientId": "lamp", "state": "invalid", "final": True}
        assert fields.items() <= receipt.items() and reason in receipt["reason"]
    assert receipts[0]["at"] == "/receipts/invalid/home/p2p/lamp"
    await_equal(lambda: invalid_events(node), [(r["commandId"], r["reason"]) for r in receipts])
    await_rule(node, "down", deadLettersKept=len(faults), lag=0)
    assert node.api.metrics()["dunlin_commands_total", (("state", "invalid"),)] == len(faults)
    assert search(node.api) == []

    enqueue(node, "2", "corrected")
    assert device.take().payload == b"corrected" and lamp.outcome("2") == DONE
    reload(node, {"commands": {"expiry_max_s": 7200}})
    assert node.api.call("POST", "/api/v1/rules/down/dead-letters/retry")[0] == 200
    assert device.take().payload == b"1" and lamp.outcome("1") == DONE


def test_a_reused_id_is_not_taken_for_the_earlier_command(deploy):
    node = deploy.single(CONFIG)
    enqueue(node, "1", dunlinCommandRequires="nothing")
    lamp = Commands(node.api, "lamp")
    earlier = wait_until(lamp.records, what="the record")
    enqueue(node, "1", "other content")
    enqueue(node, "1", dunlinCommandRequires="luck")
    enqueue(node, "1", mqtt5MsgExpireInterval="soon")
    for receipt in take_receipts(node, 3):
        assert (receipt["refusedCommandId"], receipt["state"]) == ("1", "invalid")
        assert "commandId" not in receipt
        assert receipt["reason"].startswith("the client has a command with this ID")
    await_equal(lambda: [name for name, _ in invalid_events(node)], ["1"] * 3)
    await_rule(node, "down", deadLettersKept=3, lag=0)
    assert lamp.records() == earlier


def test_late_messages_have_receipts(deploy):
    rules = [RECEIPTS, DOWN | {"paused": True}]
    node = deploy.single(CONFIG | {"commands": {"enabled": True, "retention_s": 1}, "rules": rules})
    enqueue(node, "1")
    enqueue(node, "2", dunlinCommandRequires="luck")
    enqueue(node, "3", mqttSecondTopic="/all", mqtt5MsgExpireInterval="1")
    clock = Commands(node.api, "clock")
    clock.put("later", requires="nothing", expiryS=2)
    assert clock.outcome("later")[0] == take_receipts(node, 1)[0]["state"] == "expired"
    reload(node, {"rules": [RECEIPTS, DOWN]})
    *old, expired = take_receipts(node, 3)
    assert {r["refusedCommandId"]: r["state"] for r in old} == {"1": "invalid", "2": "invalid"}
    assert all("commands.retention_s" in r["reason"] and "commandId" not in r for r in old)
    assert (expired["commandId"], expired["state"]) == ("3", "expired")


@pytest.mark.parametrize("unroutable", ["ack", "dead_letter"])
def test_another_message_has_a_receipt_only_if_nobody_received_it(deploy, unroutable):
    plain = {"id": "plain", "type": "inbound", "queue": "plain", "topic": "home"}
    node = deploy.single(CONFIG | {"rules": [RECEIPTS, DOWN | {"unroutable": unroutable}, plain]})
    device, away = Wire.open(node.port, "lamp"), node.client("away", clean=False)
    device.subscribe("home/all", 1)
    away.subscribe("home/away", 1)
    away.go_offline()
    enqueue(node, "received", mqttSecondTopic="/all")
    enqueue(node, "queued", mqttSecondTopic="/away")
    enqueue(node, "retained", mqttSecondTopic="/state", mqttRetain="true")
    enqueue(node, None, "without an ID", mqttSecondTopic="/none")
    node.api.queue_put("plain", "x", {"mqttSecondTopic": "/none", "dunlinCommandId": "plain"})
    enqueue(node, "lost", mqttSecondTopic="/none")
    enqueue(node, "wrong", mqttSecondTopic="/a\n/+")
    assert device.take().payload == b"received"
    letters = 3 if unroutable == "dead_letter" else 1
    await_rule(node, "down", taken=6, lag=0, deadLettersKept=letters)
    await_rule(node, "plain", taken=1, lag=0)
    await_rule(node, "receipts", taken=2, sent=2)
    lost, wrong = take_receipts(node, 2)
    fields = {"commandId": "lost", "clientId": "", "state": "dropped", "reason": "no_receiver"}
    assert fields.items() <= lost.items() and lost["at"] == "/receipts/dropped/home/none"
    assert (wrong["commandId"], wrong["state"], wrong["topic"]) == ("wrong", "invalid", "home/a?/?")


@pytest.mark.parametrize("when_blocked", ["refuse", "drop"])
def test_a_full_spool_of_receipts_holds_up_no_command(deploy, when_blocked):
    small = RECEIPTS | {"id": "small", "queue": "s", "spool_bytes_max": 1 << 20}
    small |= {"when_blocked": when_blocked}
    node = deploy.single(ON | {"rules": [small | {"paused": True}, RECEIPTS, DOWN | FAST]})
    device, count = Wire.open(node.port, "lamp"), 300
    large = {"mqttSecondTopic": "/p2p/lamp", "dunlinCommandKey": "k" * 4000}
    node.api.queue_put_many("down", ["x"] * count, large)
    enqueue(node, "valid")
    assert device.take().payload == b"valid"
    await_rule(node, "down", deadLettersKept=count, lag=0)
    assert len({r["commandId"] for r in take_receipts(node, count + 1)}) == count + 1
    kept = node.api.rule("small")
    assert kept["lag"] + kept["dropped"] >= count
    assert (kept["dropped"] > 0) == (when_blocked == "drop")


def test_the_queue_keeps_a_message_until_its_receipt_is_stored(make_node, database):
    node = make_node(CONFIG | database.config())
    database.sql("ALTER TABLE dunlin.spool ADD CONSTRAINT broken CHECK (count < 0)")
    enqueue(node, "1", dunlinCommandRequires="luck")
    wait_until(lambda: "receipts" in node.api.rule("down")["lastError"], what="the failure")
    assert node.api.dead_letters("down") == []
    database.sql("ALTER TABLE dunlin.spool DROP CONSTRAINT broken")
    assert take_receipts(node, 1)[0]["state"] == "invalid"
    await_rule(node, "down", deadLettersKept=1, lag=0)
