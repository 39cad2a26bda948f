"""Nodes on PostgreSQL behind a firewall that can reject their cluster port or their database.

    wall = Firewall(make_node, database); n1, n2 = wall.add(), wall.add(); wall.await_watching()
    wall.reject_database(n1); wall.reject_cluster_port(); wall.open()
"""

from kit.node import free_ports, merge, wait_until
from kit.postgresql_nodes import await_live_peers, member
from kit.proxy import Proxy

PROCESS_ENDED = "its process has ended"


def fenced(database):
    return database.sql("SELECT name FROM dunlin.node WHERE fenced ORDER BY id").split()


def await_beats(database, but=""):
    """Until each node has seen the others beat, and has acted on what it knew before."""
    others = f"FROM dunlin.node WHERE NOT expelled AND NOT fenced AND name <> '{but}'"
    for _ in range(3):
        all_have = f"SELECT bool_and(beat_at > '{database.sql('SELECT now()')}') {others}"
        wait_until(lambda query=all_have: database.sql(query) == "t", what="heartbeats", every=0.2)


class Firewall:
    def __init__(self, make_node, database):
        self.make_node, self.database = make_node, database
        self.nodes, self.ports, self.links = [], [], {}

    def add(self, config=None, binary=None):
        """The nodes are n1, n2 and so on. `config` may have a URL of its own."""
        port, link = Proxy(free_ports(1)[0]), self.database.link()
        self.ports.append(port)
        addresses = {"listen": f"127.0.0.1:{port.target}", "advertise": f"127.0.0.1:{port.port}"}
        config = merge(link.config(), config or {})
        node = member(self.make_node, f"n{len(self.nodes) + 1}", config, binary, **addresses)
        self.nodes.append(node)
        self.links[node] = link
        return node.await_ready()

    def await_watching(self):
        await_live_peers(self.nodes, [len(self.nodes) - 1] * len(self.nodes))
        await_beats(self.database)

    def reject_database(self, node):
        self._reject(self.links[node].proxies)

    def reject_cluster_port(self):
        """Of all nodes, which then take each other for ended."""
        self._reject(self.ports)
        for node in self.nodes:
            node.await_log(PROCESS_ENDED)

    def fence_falsely(self, node):
        self.reject_database(node)
        self.reject_cluster_port()
        wait_until(lambda: fenced(self.database), what="the fence")
        assert fenced(self.database) == [node.config["node"]["name"]] and node.running()

    def reset(self):
        for proxy in self._proxies():
            proxy.reset()

    def open(self):
        for proxy in self._proxies():
            proxy.listen()

    def close(self):
        for proxy in self._proxies():
            proxy.close()

    def _proxies(self):
        return self.ports + [proxy for link in self.links.values() for proxy in link.proxies]

    @staticmethod
    def _reject(proxies):
        for proxy in proxies:
            proxy.refuse()
        for proxy in proxies:
            proxy.reset()
