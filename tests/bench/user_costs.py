#!/usr/bin/env python3
"""What a messenger's backend costs: user_costs.py PROGRAM [--rounds N] [--clients N] [--stores ...]

On one node, with each store, as CPU time of the node and PostgreSQL:
- A message to 1,000 inboxes, as one batch against single requests from 16 connections. The inboxes
  are persistent sessions, first connected and then offline.
- A request for one user among --clients other connected clients, against a tenth of them.

The exit code is 1 if a ratio misses its goal.
"""

import argparse
import contextlib
import http.client
import json
import resource
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "e2e"))
from kit import wire
from kit.node import Dunlin
from kit.postgresql import PostgreSQL
from kit.wire import Wire

TOPICS = [f"app/in/user{n}" for n in range(1000)]
PAYLOAD = "x" * 200
SENDERS = 16
LOOKUPS = {
    "presence": ("POST", "presence", {"userNames": ["bob"]}),
    "online": ("GET", "users/bob/online", None),
    "clients?userName": ("GET", "clients?userName=bob", None),
}


class Backend:
    """Keeps its connection open, as a real one does."""

    def __init__(self, node: Dunlin) -> None:
        self.connection = http.client.HTTPConnection("127.0.0.1", node.http_port, timeout=60)

    def call(self, method: str, path: str, body: Any = None) -> Any:
        self.connection.request(method, f"/api/v1/{path}", body and json.dumps(body).encode())
        response = self.connection.getresponse()
        text = response.read()
        assert response.status == 200, text
        return json.loads(text)

    def send_batch(self) -> None:
        sent = self.call("POST", "messages/batch", {"topics": TOPICS, "payload": PAYLOAD})
        assert {result["status"] for result in sent["results"]} == {"received"}

    def send_each(self, topics: list[str]) -> None:
        for topic in topics:
            assert self.call("POST", "messages", {"topic": topic, "payload": PAYLOAD})["received"]


@contextlib.contextmanager
def running(program: Path, server: PostgreSQL | None) -> Iterator[Dunlin]:
    config = {"limits": {"address_connects_per_s": 0}}
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
        node = Dunlin(program, folder, config | (server.database().config() if server else {}))
        try:
            yield node.start()
        finally:
            node.stop()


def cpu_ms(node: Dunlin, server: PostgreSQL | None, work: Callable[[], object]) -> float:
    def by_thread() -> dict[Path, int]:
        found = {}
        for pid in [node.process.pid, *(server.pids() if server else [])]:
            with contextlib.suppress(OSError):  # it has ended
                for path in Path(f"/proc/{pid}/task").glob("*/schedstat"):
                    found[path] = int(path.read_text().split()[0])
        return found

    before = by_thread()
    work()
    return sum(ns - before.get(path, 0) for path, ns in by_thread().items()) / 1e6


def compare(name: str, times: list[list[float]], goal: float) -> bool:
    """`times` has a pair for each round."""
    base, found = (statistics.median(column) for column in zip(*times, strict=True))
    verdict = f"goal {goal:.2f}: {'met' if found <= goal * base else 'MISSED'}"
    print(f"  {name:20}{base:10.3f}{found:10.3f}{found / base:7.2f}  {verdict}", flush=True)
    return found <= goal * base


def measure_batch(node: Dunlin, server: PostgreSQL | None, rounds: int) -> bool:
    phones = [Wire.open(node.port, topic, clean=False, keep_alive=0) for topic in TOPICS]
    for phone, topic in zip(phones, TOPICS, strict=True):
        phone.subscribe(topic, 1)

    def send_singly() -> None:
        with ThreadPoolExecutor(SENDERS) as pool:
            list(pool.map(lambda n: Backend(node).send_each(TOPICS[n::SENDERS]), range(SENDERS)))

    def deliver(send: Callable[[], None]) -> None:
        send()
        for phone in phones:
            phone.take()
        time.sleep(0.1)  # for the acknowledgements

    met = True
    for state in ("connected", "offline"):
        sends = (send_singly, lambda: Backend(node).send_batch())
        times = [[cpu_ms(node, server, partial(deliver, s)) for s in sends] for _ in range(rounds)]
        met &= compare(state, times, 1 / 3)
        while phones:
            phones.pop().go_offline()
        time.sleep(1)
    return met


def connect_crowd(node: Dunlin, others: int) -> list[Wire]:
    crowd = [Wire.open(node.port, "phone", keep_alive=0, user="bob")]
    for first in range(0, others, 400):
        some = {n: Wire(node.port) for n in range(first, min(first + 400, others))}
        for n, client in some.items():
            client.send(wire.connect(f"phone{n}", keep_alive=0, user=f"user{n}"))
        assert all(client.expect("connack").reason == 0 for client in some.values())
        crowd += some.values()
    return crowd


def measure_lookups(program: Path, server: PostgreSQL | None, clients: int, rounds: int) -> bool:
    """Two nodes take turns, so that a change in the machine's speed affects both."""

    def cost(node: Dunlin, request: tuple[str, str, Any]) -> float:
        backend, calls = Backend(node), 100
        backend.call(*request)  # the first request builds the index
        return cpu_ms(node, server, lambda: [backend.call(*request) for _ in range(calls)]) / calls

    met = True
    with running(program, server) as small, running(program, server) as large:
        crowd = connect_crowd(small, clients // 10) + connect_crowd(large, clients)
        time.sleep(1)
        for name, request in LOOKUPS.items():
            times = [[cost(node, request) for node in (small, large)] for _ in range(rounds)]
            met &= compare(name, times, 1.25)
        for client in crowd:
            client.reset()
    return met


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--clients", type=int, default=16_000)
    stores = ["disk", "postgresql"]
    parser.add_argument("--stores", nargs="+", choices=stores, default=stores)
    options, met = parser.parse_args(), True
    program, clients = options.program.absolute(), options.clients
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    for store in options.stores:
        server = PostgreSQL().start() if store != "disk" else None
        try:
            print(f"{store}, ms for 1,000 inboxes: single requests, a batch")
            with running(program, server) as node:
                met &= measure_batch(node, server, options.rounds)
            print(f"{store}, ms for one user: among {clients // 10} clients, among {clients}")
            met &= measure_lookups(program, server, clients, options.rounds)
        finally:
            if server:
                server.remove()
    return 0 if met else 1


if __name__ == "__main__":
    sys.exit(main())
