"""Nodes with the URL of another database do not form a second cluster beside their seeds."""

import os

import pytest

from kit.node import await_equal, wait_until
from kit.pods import Pods, await_unready, readiness

pytestmark = pytest.mark.dunlin

RELEASED = os.environ.get("RELEASED_PROGRAM")
needs_release = pytest.mark.skipif(not RELEASED, reason="RELEASED_PROGRAM is not set")


def refusals(node):
    return node.api.metrics()["dunlin_cluster_refusals", ()]


@pytest.fixture
def other_database(database, make_node, postgresql_cleanup):
    """Is not empty."""
    other = database.server.database()
    postgresql_cleanup.callback(other.drop)
    make_node(other.config()).stop()
    return other


@pytest.mark.parametrize(
    "binary", [None, pytest.param(RELEASED, marks=needs_release)], ids=["current", "release"]
)
def test_two_nodes_stay_unready_until_their_seed_is_gone(
    database, other_database, make_node, binary
):
    pods = Pods(make_node, database.config(), slots=3)
    (right,) = pods.start(0, binary=binary, cluster={"seeds": []})
    wrong = [pods.launch(slot, **other_database.config()) for slot in (1, 2)]
    for node in wrong:
        node.await_log("node_alive")
    # Longer than a node waits for absent seeds.
    wait_until(lambda: any(node.api.ready() for node in wrong) or all(map(asked_twice, wrong)))
    for node in wrong:
        await_unready(node, f"the seed at {pods.seeds[0]} does not use the same database")
        assert refusals(node) == 1
    assert right.api.ready()

    right.stop()
    for node in wrong:
        assert refusals(node.await_ready()) == 0


def asked_twice(node):
    return node.log().count("node_refused") >= 2


def test_nodes_that_have_not_joined_hold_up_nobody(database, other_database, make_node):
    pods = Pods(make_node, database.config(), slots=3)
    (right,) = pods.start(0)
    wrong = pods.launch(1, **other_database.config())
    await_unready(wrong, pods.seeds[0])
    (added,) = pods.start(2)
    for node in (right, added):
        await_equal(lambda n=node: refusals(n), 1)
        assert node.api.ready(), readiness(node)


def test_a_ready_node_stays_ready_beside_another_cluster(database, other_database, make_node):
    pods = Pods(make_node, database.config(), slots=2)
    (right,) = pods.start(0)
    pods.start(1, cluster={"seeds": []}, **other_database.config())
    await_equal(lambda: refusals(right), 1)
    assert right.api.ready()
