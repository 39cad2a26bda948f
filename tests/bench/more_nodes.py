#!/usr/bin/env python3
"""Whether more nodes carry more messages to the same stored sessions in PostgreSQL.

    tests/bench/more_nodes.py [--against OTHER_DUNLIN] [--runs 3] [--loads NAME...]

Each node gets 6,000 messages at once, each for a random offline session. The figure is the number
of messages acknowledged per second, as the median of alternating runs. Each stored message sleeps
for 0.25 ms on average, which imitates a primary with a core for each node. So only ratios are
meaningful. DUNLIN_BIN names the program (default: the one in bazel-bin).
"""

import argparse
import os
import random
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import replicated
import replicated_systems as systems
from kit.postgresql import Database, PostgreSQL
from kit.wire import Wire, publish
from offline_sessions import SEED
from rooms import SETTINGS, print_medians

PUBLISHERS, MESSAGES = 4, 1500  # of each node, and of each publisher
CONFIG = {"limits": {"offline_sessions_max": 10**7, "queue_messages_max": 10**5}}
SLEEP = "CHECK (queue % 101 <> 0 OR pg_sleep(0.0125) IS NOT NULL) NOT VALID"


class Load(NamedTuple):
    nodes: int
    sessions: int
    odd_topic: str = ""  # of every hundredth message
    odd_qos: int = 1


LOADS = {  # by their number of sessions
    "few-sessions": Load(4, 5000),
    "one-node": Load(1, 100_000),
    "four-nodes": Load(4, 100_000),
    "group": Load(4, 100_000, odd_topic="jobs"),
    "qos-2": Load(4, 100_000, odd_qos=2),
    "eight-nodes": Load(8, 1_000_000),
}


def burst(load: Load) -> bytes:
    """No scenario of dunlin-load writes to so many sessions without connecting them."""
    packets = []
    for n in range(MESSAGES):
        topic, qos = f"dev/{random.randint(1, load.sessions)}", 1
        if n % 100 == 0:
            topic, qos = load.odd_topic or topic, load.odd_qos
        packets.append(publish(topic, bytes(20), 4, qos, n + 1))
    return b"".join(packets)


def send(client: Wire, packets: bytes) -> None:
    client.send(packets)
    with client.socket.makefile("rb") as responses:
        left = MESSAGES
        while left > 0:
            response = responses.read(4)
            assert response, "the node has closed the connection"
            if response[0] == 0x50:  # PUBREC
                client.send(b"\x62" + response[1:])
            else:
                left -= 1


def acknowledged_per_s(database: Database, program: str, load: Load) -> float:
    with systems.dunlin_on(database, program, load.nodes, CONFIG) as system:
        member = Wire.open(system.ports[0], "member", clean=False)
        member.subscribe("$share/workers/jobs", 1)
        member.disconnect()
        ports = system.ports * PUBLISHERS
        clients = [Wire.open(p, f"p{n}", timeout=300, clean=False) for n, p in enumerate(ports)]
        for client in clients:  # the node connects to the database, which plans its statements
            client.publish_acked("dev/1")
        bursts = [burst(load) for _ in clients]
        began = time.monotonic()
        with ThreadPoolExecutor(len(clients)) as pool:
            list(pool.map(send, clients, bursts))
        seconds = time.monotonic() - began
        for client in clients:
            client.disconnect()
        assert system.cluster
        system.cluster.stop()
    return len(clients) * MESSAGES / seconds


def seed(database: Database, first: int, last: int) -> None:
    for table in "session", "chunk":
        database.sql(f"ALTER TABLE dunlin.{table} DROP CONSTRAINT IF EXISTS sleeps")
    database.sql(SEED.format(first, last))
    database.sql("VACUUM ANALYZE")
    for table in "session", "chunk":
        database.sql(f"ALTER TABLE dunlin.{table} ADD CONSTRAINT sleeps {SLEEP}")


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--against", type=os.path.abspath)
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--loads", nargs="+", choices=LOADS, default=list(LOADS))
    options = parser.parse_args()
    programs = [replicated.DUNLIN, *filter(None, [options.against])]
    server, seeded = PostgreSQL(settings=SETTINGS), 0
    try:
        database = server.start().database()
        with systems.dunlin_on(database, replicated.DUNLIN, nodes=1) as system:
            assert system.cluster
            system.cluster.stop()  # it has created the schema
        for name, load in LOADS.items():
            if name not in options.loads:
                continue
            if load.sessions > seeded:
                seed(database, seeded + 1, load.sessions)
                seeded = load.sessions
            rates: list[list[float]] = [[] for _ in programs]
            for n, program in list(enumerate(programs)) * options.runs:
                rates[n].append(acknowledged_per_s(database, program, load))
                print(f"  build {n + 1}, {name}: {rates[n][-1]:.0f}", file=sys.stderr, flush=True)
            print_medians({f"{name}: messages/s": rates})
    finally:
        server.remove()


if __name__ == "__main__":
    main()
