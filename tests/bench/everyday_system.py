"""The servers of everyday.py, and what they have used. All runs share the PostgreSQL servers."""

import contextlib
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

from replicated_systems import System, dunlin_on, postgresql

# isort: split
from kit.cluster import Cluster
from kit.node import free_ports, port_open, wait_until
from kit.postgresql import Database, PostgreSQL

DELAY = Path(__file__).resolve().parents[1] / "fleet/delay.py"
type Config = dict[str, Any]


class Databases(contextlib.ExitStack):
    """A primary with two standbys. `round_trip_ms` is added between the nodes and the primary."""

    def start(self, round_trip_ms: float) -> None:
        extension = "shared_preload_libraries = pg_stat_statements"
        unused = self.enter_context(postgresql(wal_segments=8, settings=extension))
        unused.drop()  # autovacuum would visit it every second
        self.server: PostgreSQL = unused.server
        self.server.sql("CREATE EXTENSION pg_stat_statements")
        # One session for all samples, since a login costs the primary more than a second of idling.
        self.psql = self.enter_context(self.server.psql("postgres"))
        self.port = self.server.primary
        if round_trip_ms:  # in its own process, so that the clients do not delay it
            (self.port,) = free_ports(1)
            command = sys.executable, DELAY, self.port, self.server.primary, round_trip_ms / 1000
            self.enter_context(subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE))
            wait_until(partial(port_open, self.port), what="the relay listens")

    def counts(self) -> dict[str, int]:
        """The nodes' statements, and the transactions that have written."""
        self.psql.stdin.write(
            "SELECT coalesce(sum(calls), 0), pg_snapshot_xmax(pg_current_snapshot())"
            " FROM pg_stat_statements(false) WHERE userid <> 'postgres'::regrole;\n"
        )
        self.psql.stdin.flush()
        calls, commits = map(int, self.psql.stdout.readline().split("|"))
        return {"calls": calls, "commits": commits}

    @contextlib.contextmanager
    def cluster(self, program: str, nodes: int, config: Config, store: Config) -> Iterator[System]:
        """On an empty database."""
        url = self.server.database().url.replace(f":{self.server.primary},", f":{self.port},")
        database = Database(self.server, url)
        with dunlin_on(database, program, nodes, config | database.config(**store)) as system:
            yield system
        database.drop()


@contextlib.contextmanager
def disk_node(program: str, config: Config, store: Config) -> Iterator[System]:
    own = {"node": {"reactors": 1}, "log": {"level": "warn"}, "store": {"sessions": "disk"} | store}
    with tempfile.TemporaryDirectory() as folder:
        cluster = Cluster(program, Path(folder), 1, own | config)
        (node,) = cluster.nodes
        del node.config["cluster"]
        try:
            cluster.start()
            yield System([node.port], lambda: {"nodes": [node.process.pid]}, cluster)
        finally:
            if node.running():
                node.kill9()
