"""Without a cap, only the store bounds the queue of a persistent session or a group."""

import json
import os
import re

import pytest
from kit import wire
from kit.bursts import burst
from kit.deployment import POSTGRESQL, deployments
from kit.node import await_equal, wait_until
from kit.operator import dunlin
from kit.receipts import reload
from kit.sessions import clean, offline, owners, stored

pytestmark = pytest.mark.dunlin

CAPACITY = 100_000
MESSAGES = int(os.environ.get("BACKLOG_MESSAGES", CAPACITY + 20_000))
DECLARED = {"topics": {"shared_groups": [{"group": "pool", "filters": ["up/#"]}]}}
FILTERS = {"session": "up/#", "group": "$share/pool/up/#"}
receivers = pytest.mark.parametrize("receiver", FILTERS)


def send(node, numbers, size=100, topic="up/x"):
    burst(clean(node, "fleet"), ((topic, str(n).ljust(size)) for n in numbers))


def leave(deploy, node, client_id, topic_filter):
    offline(node, client_id, topic_filter)
    wait_until(lambda: not deploy.database or owners(deploy.database) == "0", what="released")


def take(client, count):
    """The numbers of the next messages, which it acknowledges. It may return a few more."""
    numbers = []
    while len(numbers) < count:
        packets = [client.recv()]
        while client.early or client.buffer:
            packets.append(client.recv())
        client.send(b"".join(wire.ack("puback", p.pid, 5) for p in packets))
        numbers += [int(p.payload) for p in packets]
    return numbers


def total(nodes, name, **labels):
    return sum(n.api.metrics().get((name, tuple(labels.items())), 0) for n in set(nodes))


def dropped(*nodes):
    return total(nodes, "dunlin_messages_dropped_total", reason="queue_full")


def with_store_of(deploy, size, more=None):
    limit = {"bytes_max": size}
    return deploy.single(
        {"store": {"postgresql": limit} if deploy.database else limit} | (more or {})
    )


@receivers
def test_a_backend_gets_all_that_came_while_it_was_away(deploy, receiver):
    near, far = deploy.pair(DECLARED if receiver == "group" else {})
    if receiver == "session":
        leave(deploy, far, "backend", FILTERS[receiver])
    before_crash = MESSAGES - 10_000
    send(near, range(before_crash))
    near.kill9()
    near.start()
    send(near, range(before_crash, MESSAGES))

    backend = stored(far, "backend")
    if receiver == "group":
        backend.subscribe(FILTERS[receiver], 1)
    got = take(backend, 1)
    # The fleet goes on, and does not wait for the backlog.
    send(near, range(MESSAGES, MESSAGES + 1000))
    assert total((near, far), "dunlin_publishers_held_total") == 0
    got += take(backend, MESSAGES + 1000 - len(got))
    assert got == list(range(MESSAGES + 1000))


@deployments(POSTGRESQL)
def test_a_crash_leaves_most_of_a_long_queue_unsent(deploy):
    """Expiry and appends to a full queue would have to pass all that may have been sent."""
    near, far = deploy.pair()
    leave(deploy, far, "backend", "up/#")
    send(near, range(70_000))
    backend = stored(far, "backend")
    backend.recv()
    far.kill9()
    far.start()
    unsent = "SELECT next - sent FROM dunlin.session WHERE stored AND node IS NULL"
    await_equal(lambda: deploy.database.sql(unsent), str(70_000 - 65_535))
    assert take(stored(near, "backend"), 70_000) == list(range(70_000))


def test_the_longest_queues_stop_first(deploy):
    store_bytes, size = 16 << 20, 10_000
    node = with_store_of(deploy, store_bytes)
    for n in range(4):
        leave(deploy, node, f"abandoned{n}", f"up/{n}")
    leave(deploy, node, "lamp", "lamp")

    kept = []
    for n in range(4):
        before = dropped(node)
        for first in range(0, 1500, 20):
            send(node, range(first, first + 20), size, f"up/{n}")
        kept.append(1500 - (dropped(node) - before))
    assert 0.4 * store_bytes < kept[0] * size < 0.65 * store_bytes
    assert kept == sorted(kept, reverse=True)

    node.stop()
    node.start()
    send(node, range(100), topic="lamp")
    assert take(stored(node, "lamp"), 100) == list(range(100))
    assert take(stored(node, "abandoned0"), 500)[:500] == list(range(500))


def test_a_cap_also_stops_a_queue_that_is_long_already(deploy):
    node = with_store_of(deploy, 16 << 20)
    leave(deploy, node, "backend", "up/#")
    for first in range(0, 600, 20):
        send(node, range(first, first + 20), 10_000)
    assert dropped(node) == 0
    reload(node, {"limits": {"queue_messages_max": 100}})
    send(node, range(10))
    wait_until(lambda: dropped(node) == 10, what="ten drops")


def backlog_of(node, name, is_expected):
    def find():
        listed = json.loads(node.api.get("/api/v1/backlogs")[1])["backlogs"]
        return next((b for b in listed if b["name"] == name and is_expected(b)), None)

    return wait_until(find, what=f"the backlog of {name}")


def warnings(node):
    series = (dict(labels) for name, labels in node.api.metrics() if name.endswith("log_warning"))
    return {(s["receiver"], s["warning"]) for s in series}


@receivers
def test_a_warning_precedes_the_loss(deploy, receiver):
    size, name = 10_000, FILTERS[receiver] if receiver == "group" else "backend"
    node = with_store_of(deploy, 16 << 20, DECLARED if receiver == "group" else {})
    if receiver == "session":
        leave(deploy, node, name, FILTERS[receiver])

    def fill(numbers):
        for first in numbers[::20]:
            send(node, range(first, min(first + 20, numbers.stop)), size)

    fill(range(200))
    early = backlog_of(node, name, lambda b: b["messages"] == 200 and b["oldestS"] >= 1)
    assert early["kind"] == receiver
    assert ("expiresInS" in early) == (receiver == "session")
    assert 200 * size < early["bytes"] < 220 * size

    # What it has promised fits.
    promised = 200 + int(early["roomMessages"] * 0.9)
    fill(range(200, promised))
    late = backlog_of(node, name, lambda b: b["messages"] == promised and "fullInS" in b)
    assert late["warning"] == "filling"
    assert dropped(node) == 0
    assert warnings(node) == {(name, "filling")}
    status = dunlin(node, "status")[1]
    assert f"the queue of {name} is filling up" in status
    assert re.search(rf"\n{re.escape(name)} +{promised} ", status)


def test_a_larger_message_in_a_short_queue_raises_no_warning(deploy):
    node = with_store_of(deploy, 4 << 30)  # the default depends on the free space of the volume
    leave(deploy, node, "backend", "up/#")
    send(node, range(600))
    backlog_of(node, "backend", lambda b: b["messages"] == 600)
    send(node, [600], size=10_000)
    backlog = backlog_of(node, "backend", lambda b: b["messages"] == 601 and "fullInS" in b)
    assert backlog["fullInS"] > 3600
    assert not warnings(node)


def test_a_full_queue_is_a_problem_until_it_is_drained(deploy):
    node = deploy.single({"limits": {"queue_messages_max": 600}})
    leave(deploy, node, "backend", "up/#")
    send(node, range(610))
    full = backlog_of(node, "backend", lambda b: b.get("dropped") == 10)
    assert (full["warning"], full["roomMessages"]) == ("full", 0)
    assert "the queue of backend is full" in dunlin(node, "status")[1]
    take(stored(node, "backend"), 600)
    wait_until(lambda: not warnings(node), what="no warning")


def test_the_age_of_a_backlog_survives_a_restart(deploy):
    node = deploy.single({})
    leave(deploy, node, "backend", "up/#")
    send(node, range(600))
    age = backlog_of(node, "backend", lambda b: b["oldestS"] >= 4)["oldestS"]
    node.kill9()
    node.start()
    assert backlog_of(node, "backend", lambda b: b["messages"] == 600)["oldestS"] >= age
