"""The pace of a drain and a rebalance, and the wills of the clients that they move."""

import select
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from kit.deployment import both_clusters
from kit.rules import command
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
ADMIN = {"name": "admin", "secret": "0123456789abcdef0123", "role": "admin"}


def device(node, number):
    will = {"topic": "wills", "payload": str(number), "qos": 1}
    return Wire.open(node.port, f"device{number}", 4, clean=number % 4 == 0, will=will)


@both_clusters
def test_a_rebalance_publishes_only_the_wills_of_clients_that_stay_away(deploy):
    full, empty = deploy.pair({"http": {"keys": [ADMIN]}, "limits": {"will_grace_s": 7}})
    watcher = empty.client("watcher")
    watcher.subscribe("wills", 1)
    devices = {device(full, n).socket: n for n in range(9)}
    moved, returned = [], []
    with ThreadPoolExecutor(1) as pool:
        began = time.monotonic()
        done = pool.submit(command, full, "cluster", "rebalance", "--rate", "2")
        for _ in range(4):
            moved.append(devices.pop(select.select(devices, [], [], 30)[0][0]))
            if len(moved) < 4:
                returned.append(device(empty, moved[-1]))
        assert time.monotonic() - began > 1.4
        assert int(watcher.take().payload) == moved[-1]
        assert time.monotonic() - began > 8
        done.result()
    full.api.key = ADMIN["secret"]
    assert full.api.call("DELETE", f"/api/v1/clients/device{moved[0]}")[0] == 200
    returned[0].expect_closed()
    returned.append(device(empty, moved[0]))
    assert int(watcher.take().payload) == moved[0]


@both_clusters
def test_a_drain_is_spread_over_its_time(deploy):
    leaving, _ = deploy.pair({"node": {"drain_clients_per_s": 1, "drain_spread_s": 3}})
    devices = [leaving.client(f"device{n}", 5) for n in range(100)]
    began = time.monotonic()
    leaving.process.terminate()
    for each in devices:
        assert each.expect("disconnect").reason in (0x8B, 0x9C)
        each.close()
    assert time.monotonic() - began > 2.9
    leaving.stop()
