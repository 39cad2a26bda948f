"""Under constant load, neither the tables nor the latency keep growing: ./test.sh --long soak

The run has three equal periods. The first is for warming up, and the third is compared with the
second. SOAK_SECONDS is the whole duration, and SOAK_RATE the messages a second. Beside these
messages, sessions are abandoned and expire all the time.
"""

import collections
import os
import statistics
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from departures import Departures

from kit.load_tool import LoadTool
from kit.node import wait_until
from kit.postgresql import PostgreSQL

PERIOD_S = float(os.environ.get("SOAK_SECONDS", 3 * 3600)) / 3
RATE = int(os.environ.get("SOAK_RATE", 2000))
SAMPLES = 360  # of table sizes in a period, at most one a second
GROWTH_MAX = 1.2
# Vacuum and the extension of files move a small table by more than a fifth of its size.
SMALL_TABLE_BYTES = 1 << 20
SIZES = """SELECT relname, pg_total_relation_size(relid) FROM pg_stat_user_tables
           WHERE schemaname = 'dunlin'"""
LEFT = "SELECT count(*) FROM dunlin.session WHERE client_id LIKE '%device%'"
# The schema lets up to 100,000 dead rows collect in these tables. At five departures a second, the
# run would end before their first vacuum, and could not tell those rows from a leak.
VACUUM_SOONER = ";".join(
    f"ALTER TABLE dunlin.{table} SET (autovacuum_vacuum_threshold = 2000)"
    for table in ("session", "subscription")
)


@pytest.fixture
def database():
    # Autovacuum gets 60 turns in a period, as its default gives it in an hour.
    naptime_s = min(60, max(1, round(PERIOD_S / 60)))
    server = PostgreSQL(standbys=2, settings=f"autovacuum_naptime = {naptime_s}")
    try:
        yield server.start().database()
    finally:
        server.remove()


def run_period(nodes, database):
    """Returns the mean size of each table, and the latencies of each QoS."""

    def load(qos, rate):
        return LoadTool(
            nodes, "pairs", "--persistent", "--independent", "--quiet", "--drain-max", 60,
            "--qos", qos, "--rate", rate, "--pairs", max(1, rate // 10), "--seconds", PERIOD_S,
            "--topic", f"qos{qos}", "--client-prefix", f"qos{qos}-", "--keep-sessions",
        )  # fmt: skip

    sizes = collections.defaultdict(list)
    with load(1, RATE * 4 // 5) as qos1, load(2, RATE // 5) as qos2:
        while qos1.process.poll() is None:
            for row in database.sql(SIZES).splitlines():
                table, size = row.split("|")
                sizes[table].append(int(size))
            time.sleep(max(1, PERIOD_S / SAMPLES))
        results = {1: qos1.result(), 2: qos2.result()}
    figures = {f"bytes of {table}": statistics.mean(seen) for table, seen in sizes.items()}
    for qos, result in results.items():
        assert result["exit_code"] == 0, result
        for percentile in ("p50", "p99"):
            figures[f"ms, QoS {qos}, {percentile}"] = result["delivery_ms"][percentile]
    return figures


def grown(second, third):
    def base(name):
        return max(second[name], SMALL_TABLE_BYTES if name.startswith("bytes") else 0)

    return [name for name in third if third[name] > GROWTH_MAX * base(name)]


def test_the_comparison_finds_growth():
    second = {"bytes of a": 10e6, "bytes of b": 10e6, "bytes of c": 8192, "ms": 10}
    third = {"bytes of a": 11e6, "bytes of b": 13e6, "bytes of c": 16384, "ms": 13}
    assert grown(second, third) == ["bytes of b", "ms"]


@pytest.mark.timeout(3 * PERIOD_S + 900)
def test_the_third_period_is_like_the_second(database, make_nodes):
    # Abandoned queues are full within the first period.
    nodes = make_nodes(database.config() | {"limits": {"queue_messages_max": 1000}})
    database.sql(VACUUM_SOONER)
    departures = Departures([node.port for node in nodes], expiry_s=max(2, int(PERIOD_S / 20)))
    with ThreadPoolExecutor() as pool:
        departed = pool.submit(departures.run)
        try:
            periods = [run_period(nodes, database) for _ in range(3)]
        finally:
            departures.stopped.set()
    for name in sorted(periods[2]):
        print(f"{name:32}", *(f"{period[name]:14,.1f}" for period in periods))
    print(departed.result(), "sessions were left to expire")
    wait_until(lambda: database.sql(LEFT) == "0", departures.expiry_s + 60, "expiry", every=1)
    assert "bytes of chunk" in periods[2]
    assert grown(periods[1], periods[2]) == []
