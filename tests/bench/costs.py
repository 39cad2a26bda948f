#!/usr/bin/env python3
"""Measures the waits, calls, commits and WAL of `store.sessions: postgresql`.

    tests/bench/costs.py PROGRAM [--only idle turns reconnects filters reports]

It runs a primary and a synchronous standby without fsync. One node has the clients, and a second
one has none; reports use three nodes. Messages have 100 bytes and QoS 1. Commits and WAL exclude
those of idling. A busy machine distorts the latencies, and makes batches larger. The exit code is 1
if a goal is missed.
"""

import argparse
import contextlib
import os
import re
import statistics
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "e2e"))
from costs_clients import Client, Loop
from kit.cluster import Cluster
from kit.mock_backends import MockWebhook
from kit.node import wait_until
from kit.postgresql import TEST_SETTINGS, PostgreSQL

SETTINGS = f"""{TEST_SETTINGS}
autovacuum = off
checkpoint_timeout = 1h
shared_preload_libraries = pg_stat_statements"""
DEVICES, FILTERS, SECONDS = 600, 200_000, 6
Row = tuple[str, float, float]  # the measure, its value and its goal


class Bench:
    def __init__(self, server: PostgreSQL, cluster: Cluster, hook: MockWebhook) -> None:
        self.server, self.nodes, self.hook, self.loop = server, cluster.nodes, hook, Loop()
        time.sleep(1)
        self.idling = self.usage(lambda: time.sleep(5))

    def mark(self) -> list[str]:
        return self.server.sql(
            "SELECT pg_current_wal_flush_lsn(), sum(calls), extract(epoch FROM clock_timestamp())"
            " FROM pg_stat_statements(false) WHERE userid <> 'postgres'::regrole"
        ).split("|")

    def usage(self, work: Callable[[], None]) -> dict[str, float]:
        start, calls, began = self.mark()
        work()
        end, calls_after, ended = self.mark()
        wal, commits = self.server.sql(
            f"SELECT '{end}'::pg_lsn - '{start}', sum(count) FILTER (WHERE kind ~ '/COMMIT$')"
            f" FROM pg_get_wal_stats('{start}', '{end}', true) s(kind)"
        ).split("|")
        return {
            "wal": int(wal),
            "commits": int(commits),
            "calls": int(calls_after) - int(calls),
            "seconds": float(ended) - float(began),
        }

    def steady(self, rate: int, step: Callable[[int], None], response: str) -> dict[str, float]:
        """The cost of one step."""
        count = rate * SECONDS

        def work() -> None:
            self.loop.pace(count, rate, step)
            self.loop.expect(response, count)

        self.loop.seen.clear()
        used = self.usage(work)
        share = used["seconds"] / self.idling["seconds"]
        return {key: max(used[key] - self.idling[key] * share, 0) / count for key in used}

    def clients(self, name: str, count: int, nodes: int = 1, clean: bool = False) -> list[Client]:
        ports = [node.port for node in self.nodes]
        made = [Client(self.loop, ports[i % nodes], f"{name}{i}", clean) for i in range(count)]
        self.loop.expect("connack", count)
        return made

    def median_ms(self, step: Callable[[int], None], response: str) -> float:
        """Each step awaits the response to the previous one."""
        times = []
        for i in range(100):
            began = time.perf_counter()
            step(i)
            self.loop.expect(response)
            times.append(1000 * (time.perf_counter() - began))
        return statistics.median(times)

    def idle(self) -> Iterator[Row]:
        rate = self.idling["calls"] / self.idling["seconds"] / len(self.nodes)
        yield "calls of an idle node per second", rate, 10

    def turns(self) -> Iterator[Row]:
        pair = self.clients("turn", 2)
        for i, client in enumerate(pair):
            client.subscribe(f"turn/{i}")
        self.loop.expect("suback", 2)
        one = self.median_ms(lambda i: pair[0].publish("turn/1"), "publish")
        two = self.median_ms(lambda i: pair[i % 2].publish(f"turn/{1 - i % 2}"), "publish")
        yield f"two publishers in turn / one ({two:.1f} / {one:.1f} ms)", two / one, 1.5
        # More siblings would share one route.
        topics = [f"home/{i // 10}/{i % 10}/set" for i in range(100)]
        new = self.median_ms(lambda i: pair[0].subscribe(topics[i]), "suback")
        known = self.median_ms(lambda i: pair[1].subscribe(topics[i]), "suback")
        yield f"SUBSCRIBE, new route / known ({new:.1f} / {known:.1f} ms)", new / known, 4

    def reconnects(self) -> Iterator[Row]:
        devices, away = self.clients("d", DEVICES), 20  # each returns after 0.1 s

        def step(i: int) -> None:
            devices[(i + away) % DEVICES].leave()
            devices[i % DEVICES] = Client(self.loop, self.nodes[0].port, f"d{i % DEVICES}")

        for device in devices[:away]:
            device.leave()
        yield "commits per reconnect, 200/s", self.steady(200, step, "connack")["commits"], 0.8

    def filters(self) -> Iterator[Row]:
        other, each = self.nodes[1], 500

        def resident_bytes() -> int:
            time.sleep(2)  # until the allocator has returned what is free
            status = Path(f"/proc/{other.process.pid}/status").read_text()
            return 1024 * int(re.findall(r"RssAnon:\s*(\d+)", status)[0])

        def interests() -> float:
            metrics = other.api.metrics().items()
            return sum(n for (name, _), n in metrics if name == "dunlin_peer_interests")

        clients = self.clients("f", FILTERS // each, clean=True)
        before = resident_bytes()
        for i, client in enumerate(clients):
            client.subscribe(*(f"dev/{i * each + k}/cmd/#" for k in range(each)))
            self.loop.expect("suback")
        wait_until(lambda: interests() >= FILTERS, 60, "the filters on the other node", every=0.5)
        yield (
            "bytes of a wildcard filter on another node",
            (resident_bytes() - before) / FILTERS,
            30,
        )

    def reports(self) -> Iterator[Row]:
        devices = self.clients("d", DEVICES, len(self.nodes))

        def cost(rule: str) -> dict[str, float]:
            self.hook.accepted.clear()
            used = self.steady(1000, lambda i: devices[i % DEVICES].publish(f"{rule}/x"), "puback")
            wait_until(lambda: len(self.hook.accepted) >= 1000 * SECONDS, 60, "all reports")
            return used

        delivered, stored = cost("delivered"), cost("stored")
        yield "commits per stored report, 3 nodes, 1,000/s", stored["commits"], 0.17
        sizes = f"{delivered['wal']:.0f} / {stored['wal']:.0f} bytes"
        yield (
            f"WAL of a report, delivered / stored ({sizes})",
            delivered["wal"] / stored["wal"],
            0.02,
        )


@contextlib.contextmanager
def bench_on(server: PostgreSQL, program: str, nodes: int) -> Iterator[Bench]:
    with tempfile.TemporaryDirectory() as folder, MockWebhook() as hook:
        rule = {"type": "outbound", "connector": "remote"}
        config = server.database().config() | {
            "node": {"reactors": 1},
            "log": {"level": "warn"},
            "connectors": [hook.connector()],
            "rules": [
                {"id": a, "topic": a, "acknowledge": a} | rule for a in ("stored", "delivered")
            ],
        }
        cluster = Cluster(program, Path(folder), nodes, config)
        try:
            yield Bench(server, cluster.start(), hook)
        finally:
            for node in cluster.nodes:
                if node.running():
                    node.kill9()


def main() -> int:
    loads = {2: ["idle", "turns", "reconnects", "filters"], 3: ["reports"]}  # by number of nodes
    names = loads[2] + loads[3]
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("program", type=os.path.abspath)
    parser.add_argument("--only", nargs="+", choices=names, default=names)
    options = parser.parse_args()
    server, missed = PostgreSQL(1, SETTINGS), False
    try:
        server.start().sql("CREATE EXTENSION pg_stat_statements; CREATE EXTENSION pg_walinspect")
        for nodes, offered in loads.items():
            if not (chosen := [name for name in offered if name in options.only]):
                continue
            with bench_on(server, options.program, nodes) as bench:
                for measure, value, goal in (r for name in chosen for r in getattr(bench, name)()):
                    verdict = "MISSED" if value > goal else "met"
                    print(f"{measure:58}{value:8.3f}  goal {goal:<5}{verdict}", flush=True)
                    missed |= value > goal
    finally:
        server.remove()
    return int(missed)


if __name__ == "__main__":
    sys.exit(main())
