"""The two deployments: one node with sessions on its disk, and a cluster on PostgreSQL.

A test that takes the fixture `deploy` runs once in each:

    nodes = deploy(config)              # one node, or a cluster of two
    near, far = deploy.pair(config)     # two nodes of the cluster, or the one node twice
    node = deploy.single(config)        # one node outside a cluster, with the deployment's store

A test that needs several nodes is marked @both_clusters or @deployments(POSTGRESQL).
"""

from pathlib import Path

import pytest

from kit.cluster import Cluster, Node, end_nodes
from kit.node import merge
from kit.postgresql import Database
from kit.template import fresh_database

DISK, POSTGRESQL, NO_DATABASE = "disk", "postgresql", "cluster-without-database"
DEPLOYMENTS = (DISK, POSTGRESQL)


def deployments(*kinds: str) -> pytest.MarkDecorator:
    """Runs a test in these deployments instead of the usual two."""
    return pytest.mark.parametrize("deploy", kinds, indirect=True)


both_clusters = deployments(POSTGRESQL, NO_DATABASE)


class Deployment:
    """Starts nodes, and ends them and removes their database when the `with` block ends."""

    def __init__(self, kind: str, binary: str, folder: Path, with_schema: bool = True):
        assert kind in (*DEPLOYMENTS, NO_DATABASE), f"unknown deployment {kind!r}"
        self.kind, self.binary, self.folder = kind, binary, folder
        self.with_schema = with_schema
        self.nodes: list[Node] = []
        self._database: Database | None = None

    @property
    def database(self) -> Database | None:
        """The database of all nodes, on the server that tests share."""
        if self.kind == POSTGRESQL and not self._database:
            self._database = fresh_database(self.binary, self.with_schema)
        return self._database

    def __call__(self, config: dict | None = None, count: int = 2, start=True) -> list[Node]:
        """`count` is the size of a cluster. With start=False, adjust the nodes and call start()."""
        if self.kind == DISK:
            return [self.single(config, start)]
        folder = self.folder / f"{self.kind}{len(self.nodes)}"
        cluster = Cluster(self.binary, folder, count, self._with_store(config))
        self.nodes += cluster.nodes
        return (cluster.start() if start else cluster).nodes

    def pair(self, config: dict | None = None) -> tuple[Node, Node]:
        nodes = self(config)
        return nodes[0], nodes[-1]

    def single(self, config: dict | None = None, start=True) -> Node:
        folder = self.folder / f"{self.kind}{len(self.nodes)}"
        node = Node(self.binary, folder, self._with_store(config), cluster=None)
        self.nodes.append(node)
        return node.start() if start else node

    def start(self) -> None:
        """Starts the node or cluster that was created last."""
        (self.nodes[-1].cluster or self.nodes[-1]).start()

    def _with_store(self, config: dict | None) -> dict:
        """A test that injects database faults brings its own database in `config`."""
        config = config or {}
        if "url" in config.get("store", {}).get("postgresql", {}):
            return config
        store = self.database.config() if self.database else {"store": {"sessions": "disk"}}
        return merge(store, config)

    def __enter__(self) -> Deployment:
        return self

    def __exit__(self, *_) -> None:
        faults = end_nodes(self.nodes)
        if self._database:
            self._database.drop()
        assert not faults, "\n".join(faults)
