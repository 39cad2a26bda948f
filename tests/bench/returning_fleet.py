#!/usr/bin/env python3
"""How much longer a bystander waits for its PUBACK while a fleet returns to a disk node.

    tests/bench/returning_fleet.py DUNLIN [--devices 5000] [--messages 2000] [--seconds 10]

The same messages of 100 bytes wait for all devices. These connect at once, with a Receive Maximum
of 5, and acknowledge one message a second. The bystander publishes to a persistent session, first
on the quiet node and then during the return. The exit code is 1 if the goal is missed.
"""

import argparse
import resource
import sys
import tempfile
import time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "e2e"))
from kit import wire
from kit.deployment import DISK, Deployment
from long_backlogs import PATIENCE_S, TOPIC, connect, fill, peak_mib

LONGER_MAX_MS = 100


def longest_wait_ms(port: int, seconds: float) -> float:
    lamp = wire.Wire.open(port, "lamp", clean=False, timeout=PATIENCE_S)
    lamp.subscribe("lamp", 1)
    lamp.go_offline()
    switch = wire.Wire.open(port, "switch", timeout=PATIENCE_S)
    longest, end = 0.0, time.monotonic() + seconds
    while (sent := time.monotonic()) < end:
        switch.publish_acked("lamp")
        longest = max(longest, time.monotonic() - sent)
        time.sleep(0.01)
    return 1000 * longest


def reconnect(port: int, names: list[str]) -> list[wire.Wire]:
    fleet, properties = [], {"session_expiry": 3600, "receive_maximum": 5}
    for name in names:
        fleet.append(wire.Wire(port, 5, PATIENCE_S))
        fleet[-1].send(wire.connect(name, 5, clean=False, keep_alive=0, props=properties))
    assert all(device.expect("connack").session_present for device in fleet)
    return fleet


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=lambda p: str(Path(p).resolve()))
    parser.add_argument("--devices", type=int, default=5000)
    parser.add_argument("--messages", type=int, default=2000)
    parser.add_argument("--seconds", type=float, default=10)
    o = parser.parse_args()
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    names = [f"device{n}" for n in range(o.devices)]
    with (
        tempfile.TemporaryDirectory() as folder,
        Deployment(DISK, o.program, Path(folder)) as deploy,
        ProcessPoolExecutor(1) as bystander,
    ):
        node = deploy.single({})
        for name in names:
            device = connect(node, name, False)
            device.subscribe(TOPIC, 1)
            device.go_offline()
        fill(node, o.messages, 10)
        node.stop()
        node.start()
        quiet_ms = bystander.submit(longest_wait_ms, node.port, o.seconds).result()
        before_mib = peak_mib(node)

        busy = bystander.submit(longest_wait_ms, node.port, o.seconds + 1)
        time.sleep(1)
        fleet, rounds = reconnect(node.port, names), 0
        while not busy.done():
            due, rounds = time.monotonic() + 1, rounds + 1
            for device in fleet:
                device.take()
            time.sleep(max(0, due - time.monotonic()))
        if rounds < 2:
            sys.exit("the return has outlasted the measurement: raise --seconds")
        print(
            f"longest wait for a PUBACK: {quiet_ms:.0f} ms before, {busy.result():.0f} ms during "
            f"the return; memory: {before_mib:.0f} MiB before, {peak_mib(node):.0f} MiB at the peak"
        )
    return int(busy.result() - quiet_ms > LONGER_MAX_MS)


if __name__ == "__main__":
    sys.exit(main())
