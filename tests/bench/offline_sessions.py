#!/usr/bin/env python3
"""What offline sessions in PostgreSQL cost: offline_sessions.py [SESSIONS...]

For each number of sessions (default: 0, 100,000 and 10,000,000), seeded by SQL with a subscription
each: a node's start time and memory, and the CPU time of a message. Then the API's response times.
DUNLIN_BIN and LOAD_BIN name the programs (default: those in bazel-bin).
"""

import json
import sys
import time
from pathlib import Path

import replicated
import replicated_loads as loads
import replicated_systems as systems
from kit.node import Dunlin
from kit.postgresql import Database, PostgreSQL

SEED = """
CREATE FUNCTION pg_temp.key_of(t text) RETURNS uuid LANGUAGE sql
  RETURN encode(substr(sha256(convert_to(t, 'UTF8')), 1, 16), 'hex')::uuid;
INSERT INTO dunlin.session(id, queue, stored, expiry_s, expires, client_id, user_name)
  SELECT pg_temp.key_of('dev' || n), -n, true, 4294967295, 'infinity', ('dev' || n)::bytea,
    ('user' || n / 10)::bytea FROM generate_series({0}, {1}) n;
INSERT INTO dunlin.route VALUES (pg_temp.key_of('dev/+'), 0, 'dev/+', 'xx', '')
  ON CONFLICT DO NOTHING;
INSERT INTO dunlin.subscription(key, session, queue, options, identifier, filter, route)
  SELECT pg_temp.key_of('dev/' || n), pg_temp.key_of('dev' || n), -n, 1, 0, ('dev/' || n)::bytea,
    pg_temp.key_of('dev/+') FROM generate_series({0}, {1}) n;
"""
REQUESTS = [
    ("GET", "clients?max=100"),
    ("GET", "clients?max=1000"),
    ("GET", "clients?prefix=dev999"),
    ("GET", "clients?userName=user999"),
    ("GET", "clients?topic=dev/999"),
    ("GET", "clients?contains=nobody"),
    ("GET", "clients/dev999"),
    ("DELETE", "clients/dev999/session"),
]


def time_requests(node: Dunlin) -> None:
    for method, path in REQUESTS:
        began = time.monotonic()
        status, text = node.api.call(method, f"/api/v1/{path}")
        ms = (time.monotonic() - began) * 1000
        assert status == 200, text
        print(f"{ms:8.1f} ms  {method} {path}: {len(json.loads(text).get('clients', [1]))} results")


def measure(database: Database, sessions: int, with_requests: bool) -> None:
    with systems.dunlin_on(database, replicated.DUNLIN, nodes=1) as system:
        (node,), starts = system.cluster.nodes, []
        for _ in range(5):
            node.stop()
            began = time.monotonic()
            node.start()
            starts.append(time.monotonic() - began)
        pages = int(Path(f"/proc/{node.process.pid}/statm").read_text().split()[1])
        result = loads.traffic(system, 4, "pairs --pairs 1000 --window 1", warm_up=5)
        print(f"{sessions:11,} sessions: ready after {sorted(starts)[2]:.2f} s, "
              f"{pages / 256:.1f} MiB, {result['cpu']:.1f} µs for a message, "
              f"{result['rate']:.0f}/s, p99 {result['p99']:.1f} ms", flush=True)  # fmt: skip
        if with_requests:
            time_requests(node)
        node.stop()


def main() -> None:
    sizes, seeded = sorted(map(int, sys.argv[1:] or (0, 100_000, 10_000_000))), 0
    server = PostgreSQL(settings=f"fsync = off\n{systems.POSTGRESQL_SETTINGS}")
    try:
        database = server.start().database()
        with systems.dunlin_on(database, replicated.DUNLIN, nodes=1) as system:
            system.cluster.nodes[0].stop()  # it has created the schema
        for sessions in sizes:
            database.sql(SEED.format(seeded + 1, sessions))
            database.sql("VACUUM ANALYZE")
            database.sql("CHECKPOINT")
            seeded = sessions
            measure(database, sessions, with_requests=sessions == sizes[-1] > 999)
    finally:
        server.remove()


if __name__ == "__main__":
    main()
