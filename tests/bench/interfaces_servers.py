"""The servers that only single scripts of interfaces.txt need. Each runs only for its script."""

import contextlib
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from interfaces_site import Site
from kit.node import free_ports
from kit.postgresql import PostgreSQL
from kit.rocketmq import RocketMQ

KAFKA_TOOLS = Path(__file__).resolve().parents[2] / "tools" / "kafka"


@contextlib.contextmanager
def connected(site: Site, connectors: list[dict[str, Any]]) -> Iterator[None]:
    """A rule for each connector, which acknowledges a message when the backend has it."""
    rule = {"type": "outbound", "queue": "reports", "acknowledge": "delivered"}
    rules = [rule | dict.fromkeys(("id", "topic", "connector"), c["name"]) for c in connectors]
    site.reload_with(connectors, rules)
    try:
        yield
    finally:
        site.reload_with([], [])


@contextlib.contextmanager
def kafka(site: Site) -> Iterator[None]:
    while (ports := free_ports(2))[1] != ports[0] + 1:  # its controller takes the next one
        pass
    port = ports[0]
    env = os.environ | {"KAFKA_PORT": str(port), "KAFKA_RUN": str(site.folder / "kafka")}
    try:
        start = [str(KAFKA_TOOLS / "start.sh"), "reports"]
        subprocess.run(start, env=env, stdout=subprocess.DEVNULL, check=True)
        connector = {"name": "kafka", "kafka": {"bootstrap_servers": f"127.0.0.1:{port}"}}
        with connected(site, [connector]):
            yield
    finally:
        env |= {"SIGNAL": "KILL", "WIPE": "1"}
        subprocess.run([KAFKA_TOOLS / "stop.sh"], env=env, stdout=subprocess.DEVNULL, check=True)


@contextlib.contextmanager
def rocketmq(site: Site) -> Iterator[None]:
    server = RocketMQ(mode="local")
    server.env["RMQ_RUN"] = str(site.folder / "rocketmq")
    with server.running():
        server.topics("reports")
        sections = {"rocketmq": server.config(), "remoting": server.section()}
        with connected(site, [{"name": name, "rocketmq": s} for name, s in sections.items()]):
            yield


@contextlib.contextmanager
def database(site: Site) -> Iterator[None]:
    """An empty one, for `dunlin store import`."""
    server = PostgreSQL(settings="fsync = off")
    try:
        site.database_url = server.start().database().url
        yield
    finally:
        server.remove()


SERVERS = {"kafka": kafka, "rocketmq": rocketmq, "database": database}
