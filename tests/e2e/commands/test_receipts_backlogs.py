"""A gateway with many open commands, and the other devices of its rule."""

import pytest

from kit.commands import Commands
from kit.node import await_equal, merge, wait_until
from kit.receipts import DOWN
from kit.rules import await_rule
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(300)]
CONFIG = {
    "commands": {"enabled": True, "subscribe_wait_ms": 0},
    "limits": {"receiver_stall_ms": "1h"},  # so a gateway may be as slow as a test likes
}
WITH_RULE = CONFIG | {"rules": [DOWN | {"in_flight_max": 1}]}


def send(node, client_id, names, key_of=None, padding=0):
    messages = []
    for name in names:
        properties = {"mqttSecondTopic": f"/p2p/{client_id}", "dunlinCommandId": str(name)}
        properties |= {"dunlinCommandKey": key_of(name)} if key_of else {}
        messages.append({"body": str(name).ljust(padding), "properties": properties})
    for at in range(0, len(messages), 500):
        part = {"messages": messages[at : at + 500]}
        assert node.api.call("POST", "/api/v1/queues/down/messages", part)[0] == 200


def connect(node, *client_ids):
    return [Wire.open(node.port, client_id, 5, keep_alive=0) for client_id in client_ids]


def await_wait(node):
    """Returns the rule's status once it waits for the gateway."""
    wait_until(lambda: '"gateway"' in node.api.rule("down")["lastError"], 90, node.api.rules)
    return await_rule(node, "down", state="running")


@pytest.mark.parametrize("key_of", [None, str], ids=["plain", "keyed"])
def test_a_rule_stores_10000_commands_for_a_slow_device_before_it_waits(deploy, key_of):
    node = deploy.single(WITH_RULE)
    gateway, door = connect(node, "gateway", "door")
    for names in (range(250), range(250, 10_000)):
        send(node, "gateway", names, key_of)
        send(node, "door", [names.stop])
        assert int(door.take(90).payload) == names.stop
    assert node.api.rule("down")["lastError"] == ""
    send(node, "gateway", range(10_000, 10_050), key_of)
    assert await_wait(node)["sent"] == 10_002
    assert [int(gateway.take().payload) for _ in range(150)] == list(range(150))
    await_rule(node, "down", sent=10_052)
    assert Commands(node.api, "gateway").get("10049")["state"] == "queued"


def test_keys_replace_commands_anywhere_in_a_backlog(deploy):
    node = deploy.single(WITH_RULE)
    (gateway,), records = connect(node, "gateway"), Commands(node.api, "gateway")
    records.put("first")
    send(node, "gateway", range(900), lambda n: str(n % 300))
    await_rule(node, "down", sent=900)
    assert records.put("other")["reason"] == "queue_full"
    assert records.put("900", key="0")["state"] == "queued"
    assert gateway.take().payload == b"first"
    assert [int(gateway.take().payload) for _ in range(300)] == list(range(601, 901))
    assert sum(r["state"] == "replaced" for r in records.records()) == 601


def test_a_key_replaces_what_another_node_has_added_to_a_backlog(deploy):
    nodes = deploy.pair(merge(CONFIG, {"commands": {"open_max": 200}}))
    at = [Commands(node.api, "gateway") for node in nodes]
    for n in range(110):
        at[n % 2].put(str(n), key=str(n), requires="nothing")
    for n in range(110, 120):
        at[n % 2].put(str(n), key="0", requires="nothing")
    assert [int(r["commandId"]) for r in at[0].records("open=true")] == [*range(1, 110), 119]


@pytest.mark.parametrize(
    "limit, stored",
    [({"open_max": 99}, [99]), ({"bytes_max": "4MiB"}, range(190, 240))],
    ids=["open_max", "half of bytes_max"],
)
def test_a_rule_waits_earlier_at_a_limit(deploy, limit, stored):
    node = deploy.single(merge(WITH_RULE, {"commands": limit}))
    gateway, door = connect(node, "gateway", "door")
    for first in range(0, 300, 50):
        send(node, "gateway", range(first, first + 50), padding=10_000)
    assert await_wait(node)["sent"] in stored
    Commands(node.api, "door").put("open")
    assert door.take().payload == b"open"
    assert [int(gateway.take().payload) for _ in range(300)] == list(range(300))


def test_a_raised_open_max_allows_as_many_awaited_replies(deploy):
    near, far = deploy.pair(merge(CONFIG, {"commands": {"open_max": 1000}}))
    (gateway,), records = connect(far, "gateway"), Commands(near.api, "gateway")
    names = [str(n) for n in range(120)]
    for name in names:
        records.put(name, responseTopic="replies")
    assert [gateway.take().payload.decode() for _ in names] == names
    for name in names:
        gateway.publish("replies", "done", props={"correlation_data": name.encode()})
    await_equal(lambda: {r["state"] for r in records.records()}, {"replied"})
