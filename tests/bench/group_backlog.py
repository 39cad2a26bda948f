#!/usr/bin/env python3
"""The memory that a group's backlog needs on a disk node, against that of ordinary sessions.

    tests/bench/group_backlog.py DUNLIN [--megabytes 2000]

Eight persistent clients are offline while messages of 4 kB arrive. The node restarts, and then one
client returns and takes what it is given: in a group, the whole backlog. Each figure is the peak
of the new process. The exit code is 1 if the group needs over 20 % more.
"""

import argparse
import re
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "e2e"))
from kit.cluster import Node
from kit.deployment import DISK, Deployment
from kit.wire import Wire, publish

GOAL, CLIENTS, BATCH, PAYLOAD = 1.2, 8, 100, bytes(4000)
LIMITS = {"limits": {"queue_messages_max": 10_000_000, "queue_bytes_max": "16GiB"}}


def peak_mib(node: Node) -> float:
    status = Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.findall(r"VmHWM:\s+(\d+)", status)[0]) / 1024


def measure(program: str, count: int, filters: list[str]) -> tuple[float, float]:
    """The peaks after the restart, and after the first client has taken all messages."""
    with tempfile.TemporaryDirectory() as folder, Deployment(DISK, program, Path(folder)) as deploy:
        node = deploy.single(LIMITS)
        for n, topic_filter in enumerate(filters):
            client = Wire.open(node.port, f"client{n}", clean=False)
            client.subscribe(topic_filter, 1)
            client.go_offline()
        publisher = Wire.open(node.port, "publisher", timeout=120)
        batch = b"".join(publish("jobs/0", PAYLOAD, 4, 1, n + 1) for n in range(BATCH))
        for _ in range(count // BATCH):
            publisher.send(batch)
            for _ in range(BATCH):
                publisher.expect("puback")
        node.stop()
        node.start()
        after_restart = peak_mib(node)
        client = Wire.open(node.port, "client0", clean=False, timeout=120)
        for _ in range(count // BATCH * BATCH):
            client.take()
        return after_restart, peak_mib(node)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=lambda p: str(Path(p).resolve()))
    parser.add_argument("--megabytes", type=int, default=2000)
    o = parser.parse_args()
    count = o.megabytes * 1_000_000 // len(PAYLOAD)
    group = measure(o.program, count, ["$share/workers/jobs/#"] * CLIENTS)
    ordinary = measure(o.program, count, ["jobs/#"] + ["other"] * (CLIENTS - 1))
    for name, ours, theirs in zip(("restart", "returning worker"), group, ordinary, strict=True):
        print(
            f"{name:<17}group {ours:.0f} MiB, session {theirs:.0f} MiB, ratio {ours / theirs:.2f}"
        )
    return int(any(ours > GOAL * theirs for ours, theirs in zip(group, ordinary, strict=True)))


if __name__ == "__main__":
    sys.exit(main())
