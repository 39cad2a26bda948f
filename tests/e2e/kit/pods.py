"""Nodes of the postgresql mode as a Deployment runs them: each new one has an empty data directory.

pods = Pods(make_node, database.config(), slots=3)   # all slots are seeds
first, second = pods.start(0, 1)
new = pods.launch(2, access={"anonymous": True})     # may never become ready
"""

from kit.node import Dunlin, free_ports, merge, wait_until
from kit.wire import Wire


class Pods:
    def __init__(self, make_node, config: dict, slots: int):
        self.make_node, self.config, self.count = make_node, config, 0
        self.seeds = [f"127.0.0.1:{port}" for port in free_ports(slots)]

    def launch(self, slot: int, binary: str | None = None, **sections) -> Dunlin:
        """Without `access` in the configuration or in `sections`, the node has no such section."""
        self.count += 1
        own = {
            "node": {"name": f"pod{self.count}"},
            "cluster": {"listen": self.seeds[slot], "seeds": self.seeds},
        }
        config = merge(merge(own, self.config), sections)
        node = self.make_node(config, start=False)
        node.config["access"] = config.get("access")
        if node.config["access"] is None:
            del node.config["access"]
        if node.config["cluster"].get("secret", "") is None:
            del node.config["cluster"]["secret"]
        node.binary = binary or node.binary
        node.launch_only()
        return node

    def start(self, *slots: int, **more) -> list[Dunlin]:
        nodes = [self.launch(slot, **more) for slot in slots]
        return [node.await_ready() for node in nodes]


def readiness(node: Dunlin) -> str:
    try:
        return node.api.get("/readyz")[1]
    except OSError:
        return ""


def await_unready(node: Dunlin, *texts: str) -> None:
    """Until /readyz has all the texts. The node must not become ready meanwhile."""

    def has_texts():
        assert node.running() and not node.api.ready(), node.log_tail()
        reason = readiness(node)
        return all(text in reason for text in texts)

    wait_until(has_texts, what=lambda: readiness(node) + node.log_tail())


def resumes_session(node: Dunlin) -> bool:
    """Connects a client with a persistent session, and returns Session Present."""
    client = Wire.open(node.port, "lamp", 5, clean=False, props={"session_expiry": 600})
    client.disconnect()
    return client.connack.session_present
