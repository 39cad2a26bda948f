"""A node of 0.8 or earlier is named. It keeps a starting node unready, but no node that serves."""

import contextlib
import itertools
import re
import socket
import struct

import pytest

from kit.deployment import NO_DATABASE, both_clusters, deployments
from kit.node import wait_until
from kit.relay import Relay
from kit.rules import command
from kit.stranger import decode, frame

pytestmark = pytest.mark.dunlin
PROCESS, VERSION = 19, 21  # the fields of Hello that 0.9 and 1.0 have added
TOO_OLD = "runs version 0.8 or earlier"


class Disguise(Relay):
    """Leads to the cluster port of `listener`, and makes one side appear to run `version`."""

    def __init__(self, listener, version, disguises_listener):
        self.version, self.disguises_listener = version, disguises_listener
        super().__init__(int(listener.config["cluster"]["listen"].rsplit(":", 1)[1]))
        self.address = listener.config["cluster"]["advertise"] = f"127.0.0.1:{self.port}"

    def _pump(self, a, b):
        with contextlib.suppress(OSError, struct.error):
            if (a.getpeername()[1] == self.to) == self.disguises_listener:
                self._rewrite_frames(a, b)
        super()._pump(a, b)

    def _rewrite_frames(self, a, b):
        hellos = 2 if self.disguises_listener else 1
        lacks = {VERSION} if self.version == "0.9.0" else {PROCESS, VERSION}
        in_response = b'"version":"%s"' % self.version.encode()
        for n in itertools.count():
            sizes = a.recv(8, socket.MSG_WAITALL)
            data = a.recv(struct.unpack("<II", sizes)[0], socket.MSG_WAITALL)
            if n < hellos:
                b.sendall(frame({k: v for k, v in decode(data).items() if k not in lacks}))
            else:
                b.sendall(sizes + re.sub(rb'"version":"\d\.\d\.\d"', in_response, data))


@pytest.fixture
def make_pair(deploy):
    with contextlib.ExitStack() as stack:

        def make(version):
            new, old = deploy(start=False)
            for node in new, old:
                node.relay = Disguise(node, version, disguises_listener=node is old)
                stack.callback(node.relay.cut)
                node.config["cluster"]["seeds"] = [node.config["cluster"]["listen"]]
            return new, old

        yield make


def start(node):
    node.launch_only()
    node.await_ready()


def readiness(node):
    return node.api.get("/readyz")[1]


@both_clusters
def test_a_starting_node_stays_unready_until_the_old_one_has_gone(make_pair):
    new, old = make_pair("0.8.0")
    start(old)
    new.config["cluster"]["seeds"] = [old.relay.address]
    new.launch_only()
    new.await_log("node_too_old")
    wait_until(lambda: TOO_OLD in readiness(new))
    assert not new.api.ready() and "store.postgresql.url" not in readiness(new)
    old.stop()
    old.relay.cut()
    new.await_ready()


@both_clusters
def test_a_node_that_serves_names_the_old_one_and_goes_on(deploy, make_pair):
    new, old = make_pair("0.8.0")
    start(new)
    old.config["cluster"]["seeds"] = [new.relay.address]
    old.launch_only()
    new.await_log("node_too_old")
    if deploy.database:
        wait_until(lambda: f"node n2 {TOO_OLD}" in readiness(old))
        wait_until(lambda: TOO_OLD in new.api.get("/api/v1/cluster")[1])
        assert TOO_OLD in command(new, "cluster", "status")
    else:
        old.await_ready()
        wait_until(lambda: '"lacksRules":true' in new.api.get("/api/v1/cluster")[1])
        new.cluster.await_forwarding()
        assert f"n2 {TOO_OLD}" in command(new, "cluster", "status")
    assert new.api.ready()


@deployments(NO_DATABASE)
def test_a_node_of_0_9_is_accepted_although_its_hello_has_no_version(make_pair):
    new, old = make_pair("0.9.0")
    start(old)
    new.config["cluster"]["seeds"] = [old.relay.address]
    start(new)
    new.cluster.await_forwarding()
    assert "node_too_old" not in new.log()
