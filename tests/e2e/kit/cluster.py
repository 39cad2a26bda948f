"""Several Dunlin nodes that form a cluster on this machine. Tests get one from the fixture deploy or make_cluster.

    n1, n2, n3 = make_cluster(3, database.config()).nodes
    s = n2.client("s"); s.subscribe("a/#", 1); n1.client("p").publish_acked("a/b", "x"); s.take()
    n3.kill9(); n3.start(); n3.freeze(); n3.thaw(); n3.stop()
"""
import signal

from kit.node import Dunlin, free_ports, merge, wait_until
from kit.wire import Nothing, Wire


class Node(Dunlin):
    """A Dunlin that can be frozen, and that closes its clients when the test ends."""

    def __init__(self, binary, folder, config, cluster):
        super().__init__(binary, folder, config)
        self.cluster, self.clients = cluster, []

    def start(self):
        super().start()
        if self.cluster:
            self.cluster.await_forwarding()
        return self

    def client(self, client_id, version=4, **more):
        """A connected client; arguments as for Wire.open."""
        self.clients.append(Wire.open(self.port, client_id, version, **more))
        return self.clients[-1]

    def freeze(self):
        """The process stands still, its connections stay open: so a node looks that hangs, or whose network is cut."""
        self.process.send_signal(signal.SIGSTOP)

    def thaw(self):
        self.process.send_signal(signal.SIGCONT)


class Cluster:
    def __init__(self, binary, folder, count, config=None):
        """Every node finds the others by the whole list of addresses."""
        addresses = [f"127.0.0.1:{port}" for port in free_ports(count)]
        self.nodes = []
        for n, address in enumerate(addresses, 1):
            own = {"node": {"name": f"n{n}"}, "cluster": {"listen": address, "seeds": addresses}}
            self.nodes.append(Node(binary, folder / f"n{n}", merge(own, config or {}), self))

    def start(self):
        """Starts all nodes at the same time, since a node may wait for the others before it is ready."""
        for node in self.nodes:
            node.launch_only()
        for node in self.nodes:
            node.await_ready()
        self.await_forwarding()
        return self

    def await_forwarding(self):
        """Until each node has sent messages to each other one: a node may be ready before it has found those that start with it.
        So many topics belong to every shard."""
        clients = [Wire.open(node.port, f"probe-{node.folder.name}") for node in self.nodes if node.running()]
        topics = [f"probe/{n}" for n in range(16)]
        due = {(sender, receiver, topic) for sender in range(len(clients)) for receiver in range(len(clients)) for topic in topics}
        for c in clients:
            for topic in topics:
                c.subscribe(topic)

        def all_came():
            for sender, c in enumerate(clients):
                for topic in topics:
                    c.publish(topic, str(sender))
            for receiver, c in enumerate(clients):
                try:
                    while m := c.take(0.02):
                        due.discard((int(m.payload), receiver, m.topic))
                except Nothing:
                    pass
            return not due

        wait_until(all_came, what=lambda: f"messages between all nodes; (from, to, topic) without one: {sorted(due)[:5]}")
        for c in clients:
            c.disconnect()

    def stop(self):
        faults = self.end()
        assert not faults, "\n".join(faults)

    def end(self):
        return end_nodes(self.nodes)


def end_nodes(nodes):
    """Ends every node that still runs; returns what went wrong, also earlier and unnoticed."""
    for client in [c for node in nodes for c in node.clients]:
        client.close()
    faults = [fault for node in nodes if (fault := node.unnoticed_exit())]
    running = [node for node in nodes if node.running()]
    for node in running:  # all at the same time, so that none waits for another
        node.thaw()
        node.process.send_signal(signal.SIGTERM)
    for node in running:
        try:
            if code := node.terminate():
                faults.append(f"{node.folder.name}: exit code {code} after SIGTERM:\n{node.log_tail()}")
        except AssertionError as e:
            faults.append(str(e))
    return faults + [fault for node in nodes if (fault := node.fault())]
