"""Which node takes the messages of a shared subscription, and how many commits that costs."""

import select
from collections import Counter

import pytest

from kit.node import wait_until
from kit.postgresql_nodes import member
from kit.postgresql_tables import count_calls
from kit.releases import RELEASED, needs_released
from kit.sessions import clean, offline, stored

pytestmark = pytest.mark.dunlin
GROUP = "$share/g/t"


def join(node, name, **more):
    worker = stored(node, name, **more)
    assert worker.subscribe(GROUP, 1) == 1
    return worker


def deal(publisher, workers, count, size=10):
    """Publishes one message at a time. Returns how many each worker has got."""
    sockets, got = [w.socket for w in workers], Counter()
    for n in range(count):
        payload = str(n).ljust(size)
        publisher.publish("t", payload, 1)
        ready = select.select(sockets, [], [], 30)[0]
        assert ready, f"message {n} is missing"
        at = sockets.index(ready[0])
        assert workers[at].take().payload.decode() == payload
        assert publisher.expect("puback").reason == 0
        got[at] += 1
    return [got[at] for at in range(len(workers))]


@pytest.mark.parametrize("size", [10, 5000])
def test_a_lone_message_costs_at_most_four_commits(database, make_cluster, size):
    nodes = make_cluster(3, database.config()).nodes
    workers = [join(node, f"w{n}") for n, node in enumerate(nodes)]
    commits = count_calls(database, ["finish", "confirm"], "[.](append|take|poll)[(]")
    takes = count_calls(database, ["take"])
    deal(clean(nodes[0], "p"), workers, 60, size)
    assert 2 * 60 <= commits() <= 4 * 60
    assert 60 <= takes() <= 1.5 * 60  # a periodic poll can find a message first


def test_connected_members_take_turns_however_they_are_spread(database, make_cluster):
    first, second = make_cluster(2, database.config()).nodes
    for n in range(5):
        offline(first, f"away{n}", GROUP)
    workers = [join(first, "alone")] + [join(second, f"w{n}") for n in range(4)]
    got = deal(clean(first, "p"), workers, 100)
    assert min(got) >= 10 and max(got) <= 35, got


def test_a_node_without_room_leaves_its_turn_to_the_others(database, make_cluster):
    first, second = make_cluster(2, database.config()).nodes
    full, publisher = clean(second, "full", props={"receive_maximum": 1}), clean(first, "p")
    full.subscribe(GROUP, 1)
    offline(first, "away", GROUP)
    publisher.publish_acked("t", "held")
    full.expect("publish")
    worker = join(first, "w")
    assert deal(publisher, [worker], 10) == [10]


def test_the_turn_of_a_dead_node_passes_to_the_others(database, make_cluster):
    first, second = make_cluster(2, database.config()).nodes
    worker, _lost, publisher = join(first, "w"), join(second, "lost"), clean(first, "p")
    second.kill9()
    assert deal(publisher, [worker], 6) == [6]


@needs_released
def test_members_at_the_last_release_get_their_turns(database, make_node):
    old = member(make_node, "old", database.config(), RELEASED).await_ready()
    new = member(make_node, "new", database.config()).await_ready()
    workers = [join(old, "w0"), join(new, "w1")]
    wait_until(lambda: "node_alive" in new.log(), what="the link")
    assert min(deal(clean(new, "p"), workers, 60)) >= 20
    assert sum(deal(clean(old, "q"), workers, 20)) == 20
