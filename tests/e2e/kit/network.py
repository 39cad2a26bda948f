"""A cluster whose nodes have a network namespace each, so that a test can cut them off from each other. Needs root and iproute2.

    with Network(3) as net:
        net.cut([0], [1])            # what the first node sends does not reach the second; the other way is whole
        net.split([0], [1, 2])       # nothing passes between these groups
        net.heal()

A bridge joins the namespaces, and this machine has an address on it: the test's own connections are never cut. To cut a node off
from another one, it is told a hardware address that nobody has. So its packets are lost without a word, as on a broken network.
"""
import itertools
import os
import subprocess

import pytest

from kit.cluster import Cluster, Node
from kit.node import merge

NOWHERE = "02:00:00:00:00:00"


def ip(*arguments):
    done = subprocess.run(["ip", *arguments], capture_output=True, text=True, timeout=30)
    assert done.returncode == 0, f"ip {' '.join(arguments)}: {done.stderr.strip()}"


class Network:
    def __init__(self, count):
        self.name = f"dn{os.getpid()}"  # names of interfaces are short
        self.subnet = f"198.18.{os.getpid() % 256}"  # reserved for tests of networks
        self.gateway = f"{self.subnet}.254"  # this machine
        self.spaces = [f"{self.name}n{n}" for n in range(1, count + 1)]
        self.hosts = [f"{self.subnet}.{n}" for n in range(1, count + 1)]
        self.lost = set()  # (from, to)

    def __enter__(self):
        if os.geteuid() != 0:
            pytest.skip("network namespaces need root")
        try:
            ip("link", "add", self.name, "type", "bridge")
            ip("addr", "add", f"{self.gateway}/24", "dev", self.name)
            ip("link", "set", self.name, "up")
            for space, host in zip(self.spaces, self.hosts):
                ip("netns", "add", space)
                ip("link", "add", space, "type", "veth", "peer", "name", "eth0", "netns", space)
                ip("link", "set", space, "master", self.name, "up")
                ip("-n", space, "link", "set", "lo", "up")
                ip("-n", space, "addr", "add", f"{host}/24", "dev", "eth0")
                ip("-n", space, "link", "set", "eth0", "up")
        except BaseException:
            self.remove()
            raise
        return self

    def __exit__(self, *_):
        self.remove()

    def remove(self):
        """All that is there, also after half a start. The kernel keeps a namespace, with its interface, until its last packets have
        left, so the interfaces are removed by name."""
        for command in [["link", "del", name] for name in [*self.spaces, self.name]] + [["netns", "del", space] for space in self.spaces]:
            subprocess.run(["ip", *command], capture_output=True, timeout=30)

    def cut(self, senders, receivers):
        for a, b in itertools.product(senders, receivers):
            ip("-n", self.spaces[a], "neigh", "replace", self.hosts[b], "lladdr", NOWHERE, "dev", "eth0", "nud", "permanent")
            self.lost.add((a, b))

    def split(self, one, other):
        self.cut(one, other)
        self.cut(other, one)

    def heal(self):
        for a, b in self.lost:
            ip("-n", self.spaces[a], "neigh", "del", self.hosts[b], "dev", "eth0")
        self.lost.clear()


class RemoteNode(Node):
    """A node in a namespace: its ports are (host, port)."""

    def __init__(self, binary, folder, config, cluster, space, host):
        key = "secret-of-the-tests-" + 12 * "0"
        own = {"listeners": [{"name": "tcp", "transport": "tcp", "address": f"{host}:1883"}],
               "http": {"address": f"{host}:8080", "keys": [{"name": "tests", "role": "operator", "secret": key}]}}
        super().__init__(binary, folder, merge(own, config), cluster)
        self.space, self.port = space, (host, 1883)
        self.api.base, self.api.key = f"http://{host}:8080", key

    def launch(self, command, **more):
        super().launch(["ip", "netns", "exec", self.space, *command], **more)


class RemoteCluster(Cluster):
    def __init__(self, binary, folder, network, config=None):
        addresses = [f"{host}:7946" for host in network.hosts]
        self.nodes = []
        for n, (space, host) in enumerate(zip(network.spaces, network.hosts), 1):
            own = {"node": {"name": f"n{n}"}, "cluster": {"listen": f"{host}:7946", "seeds": addresses}}
            self.nodes.append(RemoteNode(binary, folder / f"n{n}", merge(own, config or {}), self, space, host))
