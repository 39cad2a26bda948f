"""The scenario `failover` of dunlin-load passes a cluster that keeps its sessions, and no other."""

import pytest

from kit.load_tool import LoadTool
from kit.node import wait_until

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(150)]
SMALL = "failover", "--pairs", 6, "--rate", 120, "--warmup", 0, "--seconds", 8


def await_messages(node):
    """Until the clients publish, which they begin a moment after the tool says so."""
    observer = node.client("observer")
    observer.subscribe("load/+/in")
    for _ in range(24):
        observer.take()
    observer.disconnect()


@pytest.mark.parametrize("fault, qos", [("kill9", 2), ("freeze", 1)])
def test_a_lost_node_loses_nothing(database, make_cluster, fault, qos):
    nodes = make_cluster(3, database.config()).nodes
    with LoadTool(nodes, *SMALL, "--qos", qos, "--abandon", 3, "--keep-alive", 4) as load:
        load.await_publishing()
        await_messages(nodes[1])
        getattr(nodes[0], fault)()
        result = load.result()
    if nodes[0].running():
        nodes[0].kill9()
    failover = result["failover"]
    assert result["exit_code"] == 0, result
    assert result["expected"] == result["sent"] > 800
    # The node had four publishers, one client that stays away, and the subscriber of the wills.
    assert failover["resumed"] >= 5 and failover["abandoned"] >= 1
    if fault == "freeze":
        assert failover["longest_outage_seconds"] > 3  # the others waited for its lease to end
    stored = "SELECT count(*) FROM dunlin.session"
    wait_until(lambda: int(database.sql(stored)) == failover["abandoned"], what="the cleanup")


def test_lost_sessions_are_reported(make_cluster):
    nodes = make_cluster(3, {"store": {"sessions": "memory"}}).nodes
    with LoadTool(nodes, *SMALL, "--drain-max", 20) as load:
        load.await_publishing()
        await_messages(nodes[1])
        nodes[0].kill9()
        result = load.result()
    assert result["exit_code"] == 2 and result["failover"]["sessions_lost"] > 0, result
