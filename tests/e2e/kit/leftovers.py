"""What a node and its database hold, as counts that return to their level when things end."""

import contextlib
import json
import os
from collections.abc import Callable
from pathlib import Path

from kit.node import wait_until

ADMIN = {"name": "admin", "role": "admin", "secret": "0123456789abcdef0123"}
KEPT = {"clean": False, "props": {"session_expiry": 3600}}


def call(node, method, path, body=None):
    node.api.key = ADMIN["secret"]
    status, text = node.api.call(method, "/api/v1" + path, body)
    assert status < 300, (method, path, status, text)
    return json.loads(text)


def offline(node, client_id, topic_filter, expiry_s=3600):
    client = node.client(client_id, 5, clean=False, props={"session_expiry": expiry_s})
    assert client.subscribe(topic_filter, 1) == 1
    client.go_offline()


def publish_many(client, messages, **more):
    """Each message is (topic, payload, expiry in seconds or None)."""
    for at in range(0, len(messages), 100):
        batch = messages[at : at + 100]
        for topic, payload, expiry_s in batch:
            props = {"message_expiry": expiry_s} if expiry_s else None
            client.publish(topic, payload, 1, props=props, **more)
        assert all(client.expect("puback").reason < 0x80 for _ in batch)


def gauges(node) -> dict[str, float]:
    metrics = node.api.metrics()
    plain = {name.removeprefix("dunlin_"): v for (name, labels), v in metrics.items() if not labels}
    return plain | {"series": len(metrics)}


def process_counts(node) -> dict[str, int]:
    """Without RocksDB's files and threads, which follow its compactions."""
    process, threads, targets = Path(f"/proc/{node.process.pid}"), [], []
    for task in (process / "task").iterdir():
        with contextlib.suppress(OSError):
            threads.append((task / "comm").read_text())
    for descriptor in (process / "fd").iterdir():
        with contextlib.suppress(OSError):
            targets.append(os.readlink(descriptor))
    with contextlib.suppress(ValueError):
        targets.remove(f"{process}/statm")  # the first check of the memory opens it for good
    return {
        "threads": sum(not name.startswith("rocksdb") for name in threads),
        "descriptors": sum(not target.endswith((".sst", ".log")) for target in targets),
        "sockets": sum(target.startswith("socket:") for target in targets),
    }


def row_counts(database) -> dict[str, int]:
    rows = database.sql(
        "SELECT tablename, (xpath('//n/text()', query_to_xml("
        "'SELECT count(*) AS n FROM dunlin.' || tablename, false, false, '')))[1] "
        "FROM pg_tables WHERE schemaname = 'dunlin'"
    )
    return {table: int(count) for table, count in (row.split("|") for row in rows.split())}


def await_at_most(read: Callable[[], dict], limits: dict) -> None:
    def excess():
        now = read()
        return {name: f"{now[name]} > {most}" for name, most in limits.items() if now[name] > most}

    wait_until(lambda: not excess(), what=lambda: f"the release of {excess()}", every=0.3)
