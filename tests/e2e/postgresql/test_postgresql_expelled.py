"""What a cluster does about the nodes that have left it, or were expelled."""

import contextlib
import select
import socket

import pytest
from kit.deployment import POSTGRESQL, deployments
from kit.node import await_equal, wait_until
from kit.postgresql_nodes import await_exit_after_expulsion

pytestmark = [pytest.mark.dunlin, deployments(POSTGRESQL)]


def await_peers(node, *names):
    """A peer has its metrics until it has left, or was expelled."""

    def peers():
        return [of[0][1] for name, of in node.api.metrics() if name == "dunlin_peer_connected"]

    await_equal(peers, list(names))


def are_dialed(nodes):
    """Listens at their former addresses for two intervals of dialing."""
    ports = [int(node.config["cluster"]["listen"].split(":")[1]) for node in nodes]
    with contextlib.ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_server(("127.0.0.1", p))) for p in ports]
        return bool(select.select(sockets, [], [], 2.5)[0])


def test_former_nodes_are_not_dialed_until_they_return(deploy):
    stays, stopped, killed = deploy(count=3)
    stopped.stop()
    killed.kill9()
    wait_until(lambda: not are_dialed([stopped, killed]), what="the dialing ends")
    await_peers(stays)
    assert stays.api.metrics()["dunlin_cluster_nodes", (("standing", "dead"),)] == 1
    stopped.config["node"]["name"] = "n4"
    stopped.start()
    killed.start()
    await_peers(stays, "n3", "n4")


def test_a_node_learns_of_its_expulsion_when_it_makes_contact(deploy):
    stays, paused = deploy(start=False)
    with contextlib.closing(deploy.database.link()) as link:
        paused.config |= link.config()
        deploy.start()
        paused.freeze()
        link.cut()
        await_peers(stays)
        deploy.database.sql("DELETE FROM dunlin.node WHERE expelled")  # as after an hour
        beat = "SELECT beat FROM dunlin.node"
        seen = int(deploy.database.sql(beat)) + 2
        wait_until(lambda: int(deploy.database.sql(beat)) >= seen, every=0.5)
        paused.thaw()
        await_exit_after_expulsion(paused)


def test_a_lost_node_counts_as_replaced_when_another_has_joined(deploy):
    def dead_and_replaced(node):
        metrics = node.api.metrics()
        dead = metrics["dunlin_cluster_nodes", (("standing", "dead"),)]
        return dead, metrics["dunlin_cluster_nodes_replaced", ()]

    stays, killed = deploy()
    killed.kill9()
    await_peers(stays)
    assert dead_and_replaced(stays) == (1, 0)
    killed.config["node"]["name"] = "n3"
    killed.start()
    await_equal(lambda: dead_and_replaced(stays), (1, 1))
    wait_until(lambda: dead_and_replaced(killed) in ((0, 0), (1, 1)), what="n3 misses no node")
