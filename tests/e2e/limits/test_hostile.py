"""Ordinary devices hardly notice the attacks of hostile.py, and the node's memory stays bounded."""
import hostile
import pytest

from kit.listeners import metric
from kit.node import Dunlin, free_ports, wait_until
from kit.slow import LATENCY, SLOW
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.latency]

SECONDS = 4 if LATENCY else 3  # of each attack; at least output_timeout_s
# Without protection, devices waited for several seconds, or for ever. On a busy machine they wait without an attack too.
P99_MS = 1000 * SLOW
P99_TIMES = 10  # ... what it was before
# 20 connections that do not read may each have 2 MiB of output and what one read adds.
MEMORY_MB = 250


@pytest.fixture(scope="module")
def node(dunlin_bin, tmp_path_factory):
    folder = tmp_path_factory.mktemp("hostile")
    n = Dunlin(dunlin_bin, folder, {
        "limits": {"output_timeout_s": 3, "address_failures_per_s": 1},
        "overload": {"reactor_lag_ms": 0}})  # other programs of a busy machine keep the node waiting
    (proxy,) = free_ports(1)
    n.config["listeners"].append(
        {"name": "proxy", "transport": "tcp", "address": f"127.0.0.1:{proxy}", "proxy_protocol": "on"})
    n.target = hostile.prepare(n, proxy)
    n.start()
    n.calm = hostile.under([], n.target, SECONDS) if LATENCY else None
    yield n
    n.stop()


def check(node, names):
    before = hostile.resident_mb(node.process.pid)
    seen = hostile.under(names, node.target, SECONDS, node.process.pid)
    print(names, seen, f"{before:.0f} MB before; without an attack:", node.calm)
    if LATENCY:
        assert seen["p99_ms"] <= max(P99_MS, P99_TIMES * node.calm["p99_ms"]), seen
    if SLOW == 1:  # a sanitizer's memory is its own
        assert seen["rss_mb"] - before <= MEMORY_MB, (before, seen)


@pytest.mark.parametrize("name", hostile.ATTACKS)
def test_an_attack(node, name):
    check(node, [name])


def test_the_node_is_well_afterwards(node):
    wait_until(lambda: metric(node, "dunlin_connections") == 0, what="all connections have ended")
    Wire.open(node.port, "ann", 5, user="ann", password="right").ping()
