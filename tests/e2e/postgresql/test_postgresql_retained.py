"""Nodes forward each change of a retained message, and read the rest from the database."""

import time

import pytest

from kit.guard import total
from kit.node import await_equal, free_ports
from kit.postgresql_nodes import await_live_peers, member
from kit.postgresql_tables import retained_topics, retained_writes_fail
from kit.proxy import Proxy
from kit.sessions import clean, wipe

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]
COMPARISON_INTERVAL_S = 10


@pytest.fixture
def proxied(database, make_node):
    """Two nodes, and the proxies through which other nodes reach them."""
    proxies = [Proxy(port) for port in free_ports(2)]
    nodes = []
    for n, proxy in enumerate(proxies):
        ports = {"listen": f"127.0.0.1:{proxy.target}", "advertise": f"127.0.0.1:{proxy.port}"}
        nodes.append(member(make_node, f"n{n}", database.config(), **ports).await_ready())
    await_live_peers(nodes, [1, 1])
    yield nodes, proxies
    for proxy in proxies:
        proxy.close()


def test_neither_updates_nor_a_join_copy_the_stored_messages(proxied, database, make_node):
    def bytes_sent():
        return sum(total(node, "dunlin_peer_bytes_sent_total") for node in nodes)

    nodes, proxies = proxied
    publisher, count, size = clean(nodes[0], "p"), 50, 100_000  # more than one page of a load
    for n in range(count):
        publisher.publish_acked(f"home/sensor/{n}", "x" * size, retain=True)
    await_equal(lambda: total(nodes[1], "dunlin_retained_messages"), count)
    before = bytes_sent()

    end = time.monotonic() + COMPARISON_INTERVAL_S + 1
    while time.monotonic() < end:  # an update is nearly always in flight
        proxies[1].cut()
        publisher.publish("home/sensor/0", "update", retain=True)
        time.sleep(0.05)
        proxies[1].heal()
    nodes.append(member(make_node, "joining", database.config()).await_ready())

    assert len(retained_topics(nodes[-1], "home")) == count
    assert bytes_sent() - before < count * size / 5
    assert not any("refused_by_node" in node.log() for node in nodes)


def test_the_database_repairs_a_missed_update_and_removal(proxied):
    (near, far), proxies = proxied
    publisher = clean(near, "p")
    publisher.publish_acked("state/old", "x", retain=True)
    await_equal(lambda: retained_topics(far, "state"), ["state/old"])
    for proxy in proxies:
        proxy.cut()
    publisher.publish("state/old", "", retain=True)
    publisher.publish("state/new", "x", retain=True)
    await_equal(lambda: retained_topics(far, "state"), ["state/new"])


def test_an_uncommitted_message_reaches_a_joining_node_and_outlives_its_sender(database, make_node):
    sender = member(make_node, "sender", database.config()).await_ready()
    with retained_writes_fail(database):
        publisher = clean(sender, "p")
        publisher.publish("state/copied", "x", retain=True)
        await_equal(lambda: retained_topics(sender, "state"), ["state/copied"])
        receiver = member(make_node, "receiver", database.config()).await_ready()
        await_equal(lambda: retained_topics(receiver, "state"), ["state/copied"])
        publisher.publish("state/forwarded", "x", retain=True)
        both = ["state/copied", "state/forwarded"]
        await_equal(lambda: retained_topics(receiver, "state"), both)
        wipe(sender)
    await_equal(lambda: database.sql("SELECT count(*) FROM dunlin.retained"), "2")
    assert retained_topics(sender.start(), "state") == both
