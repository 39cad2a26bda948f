"""A cluster changes while it runs."""

import itertools
import socket
import subprocess

import pytest

from kit.certificates import Authority
from kit.roamer import Roamer
from kit.wire import Closed, Nothing, Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(180)]


def test_clients_are_spread_over_all_nodes(make_cluster):
    """All of them are at the first node. Who is disconnected goes to the next one of the others."""
    n1, *others = make_cluster(3, no_database=True).nodes
    clients = {f"c{i}": Wire.open(n1.port, f"c{i}") for i in range(30)}
    moved, where = 0, itertools.cycle(others)
    command = [n1.binary, "cluster", "rebalance", "--url", f"http://127.0.0.1:{n1.http_port}"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as rebalance:
        while rebalance.poll() is None:
            for name, client in clients.items():
                try:
                    client.recv(0.005)
                except Nothing:
                    continue
                except Closed:
                    pass
                client.close()
                clients[name] = Wire.open(next(where).port, name)
                moved += 1
        assert rebalance.returncode == 0
        assert rebalance.stdout.read().split("\n")[-2] == "n1: 10, n2: 10, n3: 10"
    assert moved == 20


def test_a_new_secret_and_tls_come_node_by_node(make_cluster, tmp_path):
    """Twice around: first every node accepts the old ways, too, then only the new ones."""
    cluster = make_cluster(3, {"cluster": {"secret": "the old one"}}, no_database=True)
    authority = Authority(tmp_path)
    pair = authority.server()
    new = {
        "secret": "the new one",
        "tls": {
            "certificate": str(pair.certificate),
            "key": str(pair.key),
            "ca": str(authority.certificate),
        },
    }
    first = cluster.nodes[0].client("s", clean=False)
    first.subscribe("a/b", 1)
    first.disconnect()
    s = Roamer(cluster.nodes, "s")
    for more in ({"accepted_secret": "the old one", "tls_required": False}, {}):
        for node in cluster.nodes:
            node.stop()
            where = {key: node.config["cluster"][key] for key in ("listen", "seeds")}
            node.config["cluster"] = {**where, **new, **more}
            node.start()  # returns when there were messages between all nodes
            node.client("p").publish_acked("a/b", node.folder.name)
            assert s.call(lambda wire: wire.take()).payload == node.folder.name.encode()
    s.wire.close()
    for node in cluster.nodes:
        host, port = node.config["cluster"]["listen"].split(":")
        with socket.create_connection((host, int(port))) as plain:
            authority.client_context(pair).wrap_socket(plain, server_hostname="localhost").close()
