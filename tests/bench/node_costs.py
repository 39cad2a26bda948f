#!/usr/bin/env python3
"""Three figures of a cluster in PostgreSQL: node_costs.py PROGRAM idle|filters|takeover [LEASE]

idle      database calls per second of each of three nodes without clients
filters   resident bytes on another node for each filter dev/ID/cmd/#, up to 120,000
takeover  20 sessions of node 1 have 10 acknowledged messages each: seconds from its kill until
          their clients, which retry at node 3 with a CONNECT timeout of 2 s, have all of them.
          Offline sessions belong to no node, so connected ones are measured too.
"""

import contextlib
import os
import random
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "e2e"))

from kit.cluster import Cluster, Node
from kit.postgresql import TEST_SETTINGS, PostgreSQL
from kit.wire import Closed, Nothing, Wire, subscribe


def idle(server: PostgreSQL, nodes: list[Node]) -> None:
    server.sql("CREATE EXTENSION pg_stat_statements")
    time.sleep(3)
    since = server.sql("SELECT now() FROM pg_stat_statements_reset()")
    time.sleep(20)
    rate = f"sum(calls) / {len(nodes)} / extract(epoch FROM now() - '{since}')"
    rows = server.sql(
        f"""SELECT round({rate}, 2), coalesce(left(query, 170), 'all') FROM pg_stat_statements
            WHERE userid <> current_user::regrole GROUP BY ROLLUP (query) ORDER BY 1"""
    )
    print(rows)


def resident_bytes(node: Node) -> int:
    time.sleep(2)  # until the allocator has returned what is free
    pages = Path(f"/proc/{node.process.pid}/statm").read_text().split()[1]
    return int(pages) * os.sysconf("SC_PAGESIZE")


def filters(_: PostgreSQL, nodes: list[Node]) -> None:
    each = 500
    clients = [Wire.open(nodes[0].port, f"c{n}", keep_alive=0) for n in range(240)]
    before = resident_bytes(nodes[1])
    for n, client in enumerate(clients, 1):
        client.send(subscribe(1, [(f"dev/{n * each + i}/cmd/#", 0) for i in range(each)]))
        assert set(client.expect("suback").codes) == {0}
        if n % 80 == 0:
            growth = resident_bytes(nodes[1]) - before
            print(f"{n * each} filters: {growth / (n * each):.1f} bytes each")


def resume(node: Node, name: str) -> float:
    while True:
        with contextlib.suppress(Closed, Nothing):
            client = Wire.open(node.port, name, clean=False, timeout=2)
            break
    assert [client.take(30).payload for _ in range(10)] == [b"%d" % n for n in range(10)]
    return time.monotonic()


def takeover(_: PostgreSQL, nodes: list[Node]) -> None:
    publisher = Wire.open(nodes[1].port, "publisher", keep_alive=0)
    for run in range(5):
        names = [f"{state}-{run}-{n}" for state in ("offline", "connected") for n in range(20)]
        clients = [Wire.open(nodes[0].port, name, clean=False) for name in names]
        for client in clients:
            client.subscribe(f"run/{run}", 1)
        for client in clients[:20]:
            client.disconnect()
        for n in range(10):
            publisher.publish_acked(f"run/{run}", str(n))
        time.sleep(1 + random.random())  # at any time between two heartbeats
        killed = time.monotonic()
        nodes[0].kill9()
        with ThreadPoolExecutor(len(names)) as pool:
            seconds = list(pool.map(resume, [nodes[2]] * len(names), names))
        offline, connected = max(seconds[:20]) - killed, max(seconds[20:]) - killed
        print(f"offline {offline:.2f} s, connected {connected:.2f} s")
        nodes[0].start()


def main() -> int:
    measures = {f.__name__: f for f in (idle, filters, takeover)}
    if len(sys.argv) < 3 or sys.argv[2] not in measures:
        print(__doc__, file=sys.stderr)
        return 2
    lease = {"lease_ms": sys.argv[3]} if sys.argv[3:] else {}
    server = PostgreSQL(1, f"{TEST_SETTINGS}\nshared_preload_libraries = pg_stat_statements")
    with contextlib.ExitStack() as stack:
        stack.callback(server.remove)
        config = {"node": {"reactors": 1}, **server.start().database().config(**lease)}
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        cluster = Cluster(Path(sys.argv[1]).resolve(), folder, 3, config)
        stack.callback(cluster.end)
        measures[sys.argv[2]](server, cluster.start().nodes)
    return 0


if __name__ == "__main__":
    sys.exit(main())
