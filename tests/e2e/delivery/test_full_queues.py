"""What a full queue keeps of a burst, on a disk node and in the postgresql mode."""

import pytest
from kit.bursts import burst, numbered
from kit.node import MANY_REACTORS, wait_until
from kit.postgresql_nodes import get
from kit.sessions import clean, offline, owners, stored

pytestmark = pytest.mark.dunlin


@pytest.fixture
def node_with(deploy):
    """node_with(**limits) has the offline session `away`, which subscribes to `queued`."""

    def start(**limits):
        node, database = deploy.single(MANY_REACTORS | {"limits": limits}), deploy.database
        offline(node, "away", "queued")
        wait_until(lambda: not get(node, "clients/away/online")["online"], what="offline")
        wait_until(lambda: not database or owners(database) == "0", what="released")
        return node

    return start


def test_drop_oldest_drops_nothing_that_fits_into_the_window(node_with):
    node = node_with(queue_messages_max=10, queue_full="drop_oldest")
    client = stored(node, "s")
    client.subscribe("t", 1)
    burst(clean(node, "p"), numbered("t", 25))
    for n in range(25):
        assert int(client.take().payload) == n


def test_retained_messages_do_not_displace_each_other(node_with):
    node = node_with(queue_messages_max=10, queue_full="drop_oldest", inflight_max=5)
    burst(clean(node, "p"), [(f"t/{n}", str(n)) for n in range(100)], retain=True)
    client = stored(node, "s")
    client.subscribe("t/#", 1)
    assert {int(client.take().payload) for _ in range(100)} == set(range(100))


@pytest.mark.parametrize("policy, kept", [("drop_new", 0), ("drop_oldest", 39)])
def test_a_burst_is_held_to_the_size_limit(node_with, policy, kept):
    node = node_with(queue_bytes_max=10_000, queue_full=policy)
    burst(clean(node, "p"), [("queued", str(n).ljust(1000)) for n in range(40)])
    dropped = "dunlin_messages_dropped_total", (("reason", "queue_full"),)
    wait_until(lambda: node.api.metrics().get(dropped, 0) >= 27, what="most are dropped")
    client = stored(node, "away")
    assert any(int(client.take().payload) == kept for _ in range(13))
