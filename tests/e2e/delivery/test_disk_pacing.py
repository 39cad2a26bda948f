"""How often a node syncs its disk: idle clients share a sync, and busy clients do not wait."""

import time

import pytest
from kit.sessions import offline, stored
from kit.slow import WAIT_S
from kit.wire import Wire

pytestmark = pytest.mark.dunlin

RULE = {"id": "up", "type": "outbound", "topic": "up", "queue": "up", "paused": True}
# A topic and its retain flag for each way to the disk.
WAYS = [("inbox", False), ("chat/p2p/away", False), ("state", True), ("up/x", False)]


def start(make_node, interval_ms, clients):
    store = {"sessions": "disk", "batch_interval_ms": interval_ms}
    node = make_node({"store": store, "rules": [RULE]})
    offline(node, "away", "inbox")
    return node, [Wire.open(node.port, f"d{n}", keep_alive=0) for n in range(clients)]


def syncs(node):
    return node.api.metrics()["dunlin_disk_sync_seconds_count", ()]


def test_idle_clients_share_syncs_and_lose_nothing_in_a_crash(make_node):
    count = 100
    node, clients = start(make_node, 100, count * len(WAYS))
    time.sleep(1.1)
    for way, (topic, retain) in enumerate(WAYS):
        group = clients[way * count :][:count]
        began, before = time.monotonic(), syncs(node)
        for client in group:
            client.publish(topic, "x", 1, retain=retain)
            time.sleep(0.004)
        for client in group:
            client.expect("puback")
        # The first clients and the tokens; then the intervals.
        assert 0 < syncs(node) - before <= 25 + 20 * (time.monotonic() - began), topic
    node.kill9()
    assert node.start().api.rule("up")["lag"] == count
    away = stored(node, "away")
    assert all(away.take().payload == b"x" for _ in range(2 * count))


@pytest.mark.parametrize("topic", ["inbox", "up/x"])
def test_publishers_that_await_each_puback_do_not_wait_for_the_interval(make_node, topic):
    _, clients = start(make_node, 1000, 16)
    began = time.monotonic()
    for _ in range(2 * int(WAIT_S)):  # a paced round would take a second
        for client in clients:
            client.publish(topic, "x", 1)
        for client in clients:
            client.expect("puback")
        assert time.monotonic() - began < WAIT_S
