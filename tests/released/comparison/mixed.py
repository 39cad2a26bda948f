"""A PostgreSQL cluster in the middle of an upgrade: one of its two nodes runs the old program."""

from pathlib import Path

from kit.cluster import Node
from kit.deployment import POSTGRESQL, Deployment

OLD_NODE = {"near-is-old": 0, "far-is-old": 1}  # scene.py has the roles of the two


class MixedDeployment(Deployment):
    def __init__(self, kind: str, old: str, new: str, folder: Path):
        super().__init__(POSTGRESQL, new, folder)
        self.old, self.old_node = old, OLD_NODE[kind]

    def pair(self, config: dict | None = None) -> tuple[Node, Node]:
        near, far = nodes = self(config, start=False)
        nodes[self.old_node].binary = self.old
        self.start()
        return near, far
