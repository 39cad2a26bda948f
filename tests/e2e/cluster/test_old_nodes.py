"""A node of 0.7 or earlier is named. It keeps a starting node unready, but no node that serves."""

import contextlib
import socket
import struct

import pytest

from kit.deployment import both_clusters
from kit.node import wait_until
from kit.relay import Relay
from kit.rules import command
from kit.stranger import decode, frame

pytestmark = [pytest.mark.dunlin, both_clusters]
STAGE = 17  # the field of Hello that 0.8 has added
TOO_OLD = "runs version 0.7 or earlier"


class OldPort(Relay):
    """The node behind it responds to a handshake with two Hellos that lack the stage."""

    def _pump(self, a, b):
        with contextlib.suppress(OSError, struct.error):
            for _ in range(2 if a.getpeername()[1] == self.to else 0):
                size, _ = struct.unpack("<II", a.recv(8, socket.MSG_WAITALL))
                hello = decode(a.recv(size, socket.MSG_WAITALL))
                hello.pop(STAGE, None)
                b.sendall(frame(hello))
        super()._pump(a, b)


@pytest.fixture
def nodes(deploy):
    new, old = deploy(start=False)
    port = OldPort(int(old.config["cluster"]["listen"].rsplit(":", 1)[1]))
    address = f"127.0.0.1:{port.port}"
    old.config["cluster"] |= {"advertise": address, "seeds": [new.config["cluster"]["listen"]]}
    new.config["cluster"]["seeds"] = [address]
    yield new, old
    port.cut()


def start(node):
    node.launch_only()
    node.await_ready()


def test_a_starting_node_stays_unready_until_the_old_one_has_gone(nodes):
    new, old = nodes
    start(old)
    new.launch_only()
    new.await_log("node_too_old")
    wait_until(lambda: f"node n2 {TOO_OLD}" in new.api.get("/readyz")[1])
    assert not new.api.ready()
    old.stop()
    new.await_ready()


def test_a_node_that_serves_names_the_old_one_and_goes_on(nodes):
    new, old = nodes
    new.config["cluster"]["seeds"] = [new.config["cluster"]["listen"]]
    start(new)
    start(old)
    new.await_log("node_too_old")
    wait_until(lambda: '"lacksRules":true' in new.api.get("/api/v1/cluster")[1])
    assert new.api.ready()
    new.cluster.await_forwarding()
    assert f"n2 {TOO_OLD}" in command(new, "cluster", "status")
