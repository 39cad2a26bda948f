#!/usr/bin/env python3
"""What rooms, pushes and reconnects cost the primary, with `store.sessions: postgresql`.

    tests/bench/rooms.py [--against OTHER_DUNLIN] [--runs 3] [--parts rooms pushes reconnects]

It runs three nodes, a primary and a synchronous standby without fsync. Messages have 100 bytes and
QoS 1, and all sessions are persistent. The builds take turns, and each figure is the median of its
runs. DUNLIN_BIN and LOAD_BIN name the programs (default: those in bazel-bin).
"""

import argparse
import contextlib
import json
import os
import statistics
import subprocess
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Iterator
from typing import Any

import replicated
import replicated_loads as loads
import replicated_systems as systems
from kit.node import free_ports, wait_until
from kit.postgresql import Database, PostgreSQL
from kit.wire import Wire

SETTINGS = f"fsync = off\nautovacuum = off\n{systems.POSTGRESQL_SETTINGS}"
# A node opens database connections at their first use, and their backends must be counted.
WARM_UP = "pairs --pairs 3 --rate 60 --seconds 0.5 --warmup 0"
ROOMS, MEMBERS, AUDIENCE, USERS = 20, 200, 20_000, 3000
# Offline sessions with the subscription of the only real one.
COPY_LISTENER = f"""
    WITH copy AS (
      INSERT INTO dunlin.session(id, queue, stored, expires, client_id, user_name)
        SELECT gen_random_uuid(), -n, true, 'infinity', ('copy' || n)::bytea, ''
        FROM generate_series(1, {AUDIENCE}) n RETURNING id, queue)
    INSERT INTO dunlin.subscription
      SELECT key, c.id, c.queue, options, identifier, filter, route
      FROM copy c, dunlin.subscription"""
Figure = tuple[str, float]  # its name with its unit, and its value


class Bench:
    def __init__(self, database: Database, ports: list[int], seconds: float) -> None:
        self.database, self.ports, self.seconds = database, ports, seconds

    @contextlib.contextmanager
    def started(self, arguments: str) -> Iterator[subprocess.Popen[bytes]]:
        targets = ",".join(f"127.0.0.1:{port}" for port in self.ports)
        common = f"--target {targets} --qos 1 --payload 100 --persistent --keep-sessions --quiet"
        common += " --setup-max 180 --drain-max 120 --json -"
        command = [str(loads.LOAD), *arguments.split(), *common.split()]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
            try:
                yield process
            finally:
                process.kill()

    @staticmethod
    def result(process: subprocess.Popen[bytes]) -> dict[str, Any]:
        output, errors = process.communicate()
        if process.returncode != 0:
            sys.exit(f"dunlin-load has failed: {errors.decode()}")
        return dict(json.loads(output))

    def run(self, arguments: str) -> None:
        with self.started(arguments) as process:
            self.result(process)

    def await_rows(self, query: str, count: int) -> None:
        wait_until(lambda: int(self.database.sql(query)) == count, 180, query, every=0.5)

    def cpu_us(self, work: Callable[[], None]) -> float:
        pids = self.database.server.pids()
        before = loads.cpu_seconds(pids)
        work()
        return 1e6 * float(loads.cpu_seconds(pids) - before)

    def cost(self, name: str, count: int, work: Callable[[], None]) -> Figure:
        return f"{name}, µs", self.cpu_us(work) / count

    def traffic(self, name: str, arguments: str, workers: int, filters: int) -> Iterator[Figure]:
        """Each worker is a dunlin-load with topics of its own, and `filters` subscriptions."""
        subscriptions = "SELECT count(*) FROM dunlin.subscription"
        expected = int(self.database.sql(subscriptions)) + workers * filters
        # The other measurements lie within this time.
        arguments += f" --warmup 1 --seconds {self.seconds + 2}"
        team = f"--workers {workers} --first-worker 127.0.0.1:{free_ports(1)[0]}"
        with contextlib.ExitStack() as stack:
            first, *_ = [
                stack.enter_context(self.started(f"{arguments} {team} --worker {n}"))
                for n in range(workers)
            ]
            self.await_rows(subscriptions, expected)
            direct = f"pairs --pairs 3 --rate 12 --topic direct{expected} --seconds {self.seconds}"
            with self.started(direct) as bystander:
                time.sleep(1)
                cpu_us_per_s = self.cpu_us(lambda: time.sleep(self.seconds)) / self.seconds
                waits = self.result(bystander)["delivery_ms"]
            result = self.result(first)
        yield f"{name}: a delivery, µs", cpu_us_per_s / result["delivered_per_s"]
        yield f"{name}: deliveries/s", result["delivered_per_s"]
        yield f"{name}: median of a direct message, ms", waits["p50"]

    def rooms(self) -> Iterator[Figure]:
        """Each publisher awaits its PUBACK, so a room has as many waiting messages as talkers."""
        pairs = "pairs --pairs 1000 --window 1 --topic inbox"
        yield from self.traffic("one-to-one", pairs, 2, 2000)
        for talkers in 1, 30:
            room = f"fan-in --publishers {talkers} --subscribers {MEMBERS} --window 1"
            name = f"rooms of {MEMBERS}, {talkers} talking"
            yield from self.traffic(name, f"{room} --topic room{talkers}", ROOMS, MEMBERS)

    def pushes(self) -> Iterator[Figure]:
        """A queue holds one message."""
        listener = Wire.open(self.ports[0], "listener", clean=False)
        listener.subscribe("push/0/up", 1)
        listener.disconnect()
        self.database.sql(COPY_LISTENER)

        def expire() -> None:
            backend = Wire.open(self.ports[0], "backend", version=5, timeout=120)
            backend.publish_acked("push/0/up", bytes(100), props={"message_expiry": 1})
            backend.disconnect()
            self.await_rows("SELECT EXISTS (SELECT FROM dunlin.chunk WHERE queue < 0)::int", 0)

        def push() -> None:
            self.run("fan-in --topic push --publishers 1 --subscribers 1 --count 1")

        yield self.cost("a push that expires", AUDIENCE, expire)
        yield self.cost("a push to an offline session", AUDIENCE, push)
        yield self.cost("a push to a full queue", AUDIENCE, push)

    def reconnects(self) -> Iterator[Figure]:
        """All users connect at once, and then disconnect."""
        users = f"--clients {USERS} --connecting {USERS} --client-prefix user --hold 0"
        resume = f"connect {users}"
        subscribe = f"subscribe {users} --per-client 30 --batch 30 --rate 10"
        subscribe += " --warmup 0 --seconds 0.2"

        def visit(arguments: str) -> None:
            self.run(arguments)
            self.await_rows("SELECT count(*) FROM dunlin.session WHERE node > 0", 0)

        visit(resume)
        yield self.cost("a reconnect", USERS, lambda: visit(resume))
        visit(subscribe)
        yield self.cost("a reconnect that repeats 30 filters", USERS, lambda: visit(subscribe))


PARTS = {"rooms": {}, "pushes": {"limits": {"queue_messages_max": 1}}, "reconnects": {}}


def measure(server: PostgreSQL, program: str, part: str, seconds: float) -> Iterator[Figure]:
    database = server.database()
    with systems.dunlin_on(database, program, more=PARTS[part]) as system:
        bench = Bench(database, system.ports, seconds)
        bench.run(WARM_UP)
        yield from getattr(bench, part)()
    database.drop()


def print_medians(figures: dict[str, list[list[float]]]) -> None:
    """Each figure has the values of one or two builds."""
    for name, builds in figures.items():
        medians = [statistics.median(values) for values in builds]
        ratio = f"{medians[0] / medians[1]:8.2f}" if len(medians) > 1 and medians[1] else ""
        print(f"{name:60}{''.join(f'{m:10.1f}' for m in medians)}{ratio}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--against", type=os.path.abspath)
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=list(PARTS))
    parser.add_argument("--seconds", type=float, default=5)
    options = parser.parse_args()
    programs = [replicated.DUNLIN, *filter(None, [options.against])]
    server = PostgreSQL(1, SETTINGS)
    try:
        server.start()
        for part in options.parts:
            figures: dict[str, list[list[float]]] = defaultdict(lambda: [[] for _ in programs])
            for n, program in list(enumerate(programs)) * options.runs:
                for name, value in measure(server, program, part, options.seconds):
                    print(f"  build {n + 1}, {name}: {value:.1f}", file=sys.stderr, flush=True)
                    figures[name][n].append(value)
            print_medians(figures)
    finally:
        server.remove()


if __name__ == "__main__":
    main()
