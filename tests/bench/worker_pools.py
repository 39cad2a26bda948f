#!/usr/bin/env python3
"""The throughput of shared subscriptions in two builds, and the cost of a very long group queue.

    tests/bench/worker_pools.py DUNLIN DUNLIN_LOAD --against DUNLIN_0_7

Eight workers get the QoS 1 messages of 16 publishers. Prompt workers have the default window.
Saturated ones have a window of 32, so that a backlog forms. The builds take turns, and each figure
is the median of its runs. Then a declared group collects `--waiting` messages, and one worker
drains it. Use a quiet machine. The exit code is 1 if a run fails or a goal is missed.
"""

import argparse
import itertools
import json
import re
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "e2e"))
from kit.cluster import Node
from kit.deployment import DEPLOYMENTS, Deployment
from kit.wire import Wire, publish, subscribe

SAME_GOAL, DECLARED_GOAL = 0.95, 0.8
SATURATED = {"limits": {"inflight_max": 32}}
BATCH, TOPIC, PAYLOAD = 1000, "jobs/0", bytes(64)


def declared(**keys: Any) -> dict[str, Any]:
    return {"topics": {"shared_groups": [{"group": "load", "filters": ["jobs/#"], **keys}]}}


@contextmanager
def started(kind: str, program: str, config: dict[str, Any]) -> Iterator[Node]:
    with tempfile.TemporaryDirectory() as folder, Deployment(kind, program, Path(folder)) as deploy:
        yield deploy.single(config)


def throughput(
    o: argparse.Namespace, kind: str, program: str, config: dict[str, Any], sessions: str
) -> float:
    with started(kind, program, config) as node:
        command = [o.load, "shared", "--target", f"127.0.0.1:{node.port}", f"--{sessions}"]
        command += ["--topic", "jobs", "--qos", "1", "--publishers", "16", "--subscribers", "8"]
        command += ["--window", "128", "--seconds", str(o.seconds), "--warmup", "0.5"]
        command += ["--outstanding", "20000", "--drain-max", "120", "--quiet", "--json", "-"]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            sys.exit(done.stderr)
        rate = re.search(r'"delivered_per_s": ?([\d.e+]+)', done.stdout)
        assert rate, done.stdout
        return float(rate[1])


def compare(
    o: argparse.Namespace, kind: str, name: str, goal: float, *runs: tuple[str, dict[str, Any], str]
) -> bool:
    """Whether the first of the two runs reaches its share of the second."""
    rates = [[throughput(o, kind, *run) for run in runs] for _ in range(o.repeats)]
    ours, theirs = (statistics.median(column) for column in zip(*rates, strict=True))
    ratio = ours / theirs
    verdict = "" if ratio >= goal else f"  MISSED: {goal}"
    print(f"{kind:<11}{name:<42}{ours:>9.0f}/s{theirs:>9.0f}/s{ratio:>6.2f}{verdict}", flush=True)
    return ratio >= goal


def resident_mib(node: Node) -> float:
    return int(Path(f"/proc/{node.process.pid}/statm").read_text().split()[1]) * 4096 / 2**20


def fill(node: Node, count: int) -> None:
    """On the socket itself, as drain() does, because kit.wire would be too slow."""
    publisher = Wire.open(node.port, "publisher", timeout=120)
    batch = b"".join(publish(TOPIC, PAYLOAD, 4, 1, n + 1) for n in range(BATCH))
    pubacks = publisher.socket.makefile("rb")
    for _ in range(count // BATCH):
        publisher.send(batch)
        assert len(pubacks.read(4 * BATCH)) == 4 * BATCH


def drain(node: Node, count: int) -> float:
    """Returns the messages per second."""
    worker = Wire.open(node.port, "worker", timeout=120)
    size, began = len(publish(TOPIC, PAYLOAD, 4, 1, 1)), time.monotonic()
    worker.send(subscribe(1, [("$share/load/jobs/#", 1)]))
    data, left = b"", count
    while left > 0:
        more = worker.socket.recv(1 << 20)
        assert more, "the node has closed the connection"
        data, at, acks = data + more, 0, []
        while at + size <= len(data):
            if data[at] == 0x90:  # SUBACK
                at += 5
                continue
            at += size
            acks.append(b"\x40\2" + data[at - len(PAYLOAD) - 2 : at - len(PAYLOAD)])
        worker.send(b"".join(acks))
        data, left = data[at:], left - len(acks)
    return count / (time.monotonic() - began)


def long_queue(program: str, kind: str, count: int) -> None:
    config = declared(queue_messages_max=2 * count, queue_bytes_max="8GiB")
    with started(kind, program, config) as node:
        empty = resident_mib(node)
        fill(node, count)
        (share,) = json.loads(node.api.get("/api/v1/shares")[1])["shares"]
        assert share["queuedMessages"] == count, share
        full = resident_mib(node)
        rate = drain(node, count)
        print(f"{kind:<11}{count:>9} waiting: {empty:.0f} -> {full:.0f} MiB, drains {rate:.0f}/s")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=lambda p: str(Path(p).resolve()))
    parser.add_argument("load")
    parser.add_argument("--against", type=lambda p: str(Path(p).resolve()))
    parser.add_argument("--deployments", nargs="+", choices=DEPLOYMENTS, default=DEPLOYMENTS)
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--repeats", type=int, default=5, help="0: no throughput")
    parser.add_argument("--waiting", type=int, nargs="*", default=[500_000, 5_000_000])
    o = parser.parse_args()
    met = []
    for kind in o.deployments if o.repeats else ():
        paces = ("prompt", {}), ("saturated", SATURATED)
        for sessions, (pace, config) in itertools.product(("clean", "persistent"), paces):
            runs = [(program, config, sessions) for program in (o.program, o.against)]
            if o.against:
                met.append(compare(o, kind, f"{sessions}, {pace}: new, old", SAME_GOAL, *runs))
        runs = [(o.program, SATURATED | declared(), "clean"), (o.program, SATURATED, "persistent")]
        met.append(compare(o, kind, "saturated: declared, persistent", DECLARED_GOAL, *runs))
    for kind, count in itertools.product(o.deployments, o.waiting):
        long_queue(o.program, kind, count // BATCH * BATCH)
    return 0 if all(met) else 1


if __name__ == "__main__":
    sys.exit(main())
