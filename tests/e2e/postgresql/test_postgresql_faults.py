"""The promise of store.sessions: postgresql under load, while clients change nodes."""

import contextlib
import shutil

import pytest

from kit.history import Fleet
from kit.network import Network, RemoteCluster
from kit.node import wait_until
from kit.postgresql_nodes import await_exit_after_expulsion, await_live_peers
from kit.releases import RELEASED

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(150)]


@pytest.fixture
def make_fleet():
    fleets = []

    def make(nodes):
        fleets.append(Fleet(lambda: [node.port for node in nodes], pairs=6, wills=True))
        return fleets[-1].start()

    yield make
    for fleet in fleets:
        fleet.ended.set()


@pytest.fixture(params=["alike", "beside_release"] if RELEASED else ["alike"])
def make_nodes(request, make_cluster):
    """Three nodes. With RELEASED_PROGRAM, a test runs again with that as the second."""

    def make(config):
        nodes = make_cluster(3, config).nodes
        if request.param == "beside_release":
            nodes[1].stop()
            nodes[1].binary = RELEASED
            nodes[1].start()
            await_live_peers(nodes, [2, 2, 2])
        return nodes

    return make


@pytest.fixture
def network():
    with Network(3) as made:
        yield made


@pytest.fixture
def remote_nodes(network, database, dunlin_bin, tmp_path):
    """Three nodes in the namespaces of `network`. No partition affects their database."""
    with contextlib.closing(database.link(network.gateway)) as link:
        cluster = RemoteCluster(dunlin_bin, tmp_path, network, link.config())
        try:
            yield cluster.start().nodes
        finally:
            cluster.stop()


def replace(nodes):
    """Kills the nodes, and starts new ones with empty data directories."""
    for node in nodes:
        if node.running():
            node.kill9()
        shutil.rmtree(node.data_dir)
    for node in nodes:
        node.launch_only()
    for node in nodes:
        node.await_ready()


def test_nodes_are_stopped_killed_and_wiped(database, make_nodes, make_fleet):
    nodes = make_nodes(database.config())
    fleet = make_fleet(nodes)
    for node in nodes:
        with fleet.fault("stop", node.port):
            node.stop()
            replace([node])
    fleet.await_progress()
    with fleet.fault("kill", nodes[0].port):
        nodes[0].kill9()
        fleet.await_progress()
        with fleet.fault("wipe", *[node.port for node in nodes]):
            replace(nodes)
    assert fleet.finish() == []


def test_a_node_is_paused(database, make_nodes, make_fleet):
    nodes = make_nodes(database.config())
    fleet = make_fleet(nodes)
    expelled = "SELECT count(*) FROM dunlin.node WHERE expelled"
    with fleet.fault("pause", nodes[0].port):
        nodes[0].freeze()
        wait_until(lambda: database.sql(expelled) == "1", what="the expulsion", every=0.5)
        fleet.await_progress()
        nodes[0].thaw()
        await_exit_after_expulsion(nodes[0])
    assert fleet.finish() == []


def test_a_node_is_partitioned_from_the_database(database, make_nodes, make_fleet):
    nodes = make_nodes(database.config())
    link = database.link()
    nodes[0].stop()
    nodes[0].config |= link.config()
    replace(nodes[:1])
    fleet = make_fleet(nodes)
    with fleet.fault("isolate", nodes[0].port):
        link.cut()
        await_exit_after_expulsion(nodes[0])
        fleet.await_progress()
        link.heal()  # its last writes arrive now
    assert fleet.finish() == []


def test_a_living_node_is_fenced(database, make_firewall, make_fleet):
    wall = make_firewall(database)
    nodes = [wall.add() for _ in range(3)]
    fleet = make_fleet(nodes)
    wall.await_watching()
    with fleet.fault("isolate", nodes[0].port):
        wall.fence_falsely(nodes[0])
        fleet.await_progress()
        wall.open()
        await_exit_after_expulsion(nodes[0])
    assert fleet.finish() == []


def test_the_nodes_are_partitioned_from_each_other(network, remote_nodes, database, make_fleet):
    fleet = make_fleet(remote_nodes)
    # Not recorded as a fault: no connection ends, so every will stays due.
    network.split([0], [1, 2])
    await_live_peers(remote_nodes, [0, 1, 1])
    fleet.await_progress()
    network.split([1], [2])
    await_live_peers(remote_nodes, [0, 0, 0])
    fleet.await_moves()
    fleet.await_progress()
    assert all(node.api.ready() for node in remote_nodes)
    network.heal()
    await_live_peers(remote_nodes, [2, 2, 2])
    assert fleet.finish() == []
    assert fleet.history.counts["wills_due"] > 0
    assert database.sql("SELECT count(*) FROM dunlin.node WHERE NOT expelled") == "3"


def test_the_cluster_shrinks_to_one_node_and_grows_again(database, make_nodes, make_fleet):
    nodes = make_nodes(database.config())
    fleet = make_fleet(nodes)
    with fleet.fault("stop", nodes[2].port):
        nodes[2].stop()
        fleet.await_progress()
        with fleet.fault("stop", nodes[1].port):
            nodes[1].stop()
            assert database.sql("SELECT name FROM dunlin.node WHERE NOT expelled") == "n1"
            fleet.await_progress()
            assert nodes[0].api.ready()
            replace(nodes[1:])
    await_live_peers(nodes, [2, 2, 2])
    fleet.await_moves()
    assert fleet.finish() == []


def test_the_database_fails_over_restarts_and_pauses(make_postgresql, make_nodes, make_fleet):
    server = make_postgresql(standbys=2)
    nodes = make_nodes(server.database().config())
    fleet = make_fleet(nodes)
    server.failover()  # not recorded as a fault: no connection ends, so every will stays due
    fleet.await_progress()
    server.kill()
    server.start()
    fleet.await_progress()
    losses = nodes[0].log().count("lease_lost")
    server.freeze()
    wait_until(lambda: nodes[0].log().count("lease_lost") > losses, 15, "the end of the lease")
    server.thaw()
    assert fleet.finish() == []
    assert fleet.history.counts["wills_due"] > 0
    assert all(node.running() for node in nodes)
