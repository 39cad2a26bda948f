#!/usr/bin/env python3
"""What a very long backlog costs a disk node that has the limits of a container with 512 MiB.

    tests/bench/long_backlogs.py DUNLIN [--against DUNLIN_0_8] [--millions 100] [--shape room]

One offline session, a declared group, or a room of 10,000 offline members gets deliveries of 100
bytes: first one million, then --millions. The node is killed and started. Then a receiver takes
some, and the rest is discarded while another client publishes. The files are in $TMPDIR.
100 million messages need 15 GB, and a volume with 50 GB free. The exit code is 1 if a goal is
missed. fleet_costs.py measures what short queues cost.
"""

import argparse
import os
import re
import sys
import tempfile
import threading
import time
from dataclasses import dataclass
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "e2e"))
from kit.cluster import Node
from kit.deployment import DISK, Deployment
from kit.node import wait_until
from kit.wire import Wire, publish

MIB, MEMBERS, BATCH, PAYLOAD_BYTES, DRAINED = 1 << 20, 10_000, 4000, 100, 2_000_000
MEMORY_MIB, GROWTH_MAX, WAIT_MAX_MS, DRAIN_RATIO_MIN = 512, 1.5, 50, 0.5
PATIENCE_S, TOPIC = 600, "up/1"
SMALL_NODE = {
    "limits": {"kept_memory_bytes": MEMORY_MIB * MIB // 2},
    "overload": {
        "memory_high_bytes": MEMORY_MIB * MIB * 85 // 100,
        "memory_critical_bytes": MEMORY_MIB * MIB * 95 // 100,
    },
}
DECLARED = {"topics": {"shared_groups": [{"group": "pool", "filters": [TOPIC]}]}}
RAISED = {"limits": {"queue_messages_max": 100_000_000, "queue_bytes_max": "16GiB"}}
PAYLOADS = [os.urandom(PAYLOAD_BYTES // 2).hex().encode() for _ in range(BATCH)]
PACKETS = [publish(TOPIC, payload, 4, 1, n + 1) for n, payload in enumerate(PAYLOADS)]


@dataclass
class Figures:
    peak_mib: float  # of both processes
    restart_mib: float
    restart_s: float
    disk_bytes: float  # for each delivery
    drained_per_s: float
    wait_ms: float = 0
    freed_s: float = 0


def peak_mib(node: Node) -> float:
    status = Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.findall(r"VmHWM:\s+(\d+)", status)[0]) / 1024


def waiting(node: Node) -> int:
    return int(node.api.metrics()["dunlin_store_waiting_messages", ()])


def disk_bytes(node: Node) -> int:
    try:
        return sum(f.stat().st_size for f in (node.data_dir / "sessions").iterdir())
    except FileNotFoundError:  # a compaction has ended
        return disk_bytes(node)


def connect(node: Node, client_id: str, clean: bool) -> Wire:
    return Wire.open(node.port, client_id, clean=clean, timeout=PATIENCE_S, keep_alive=0)


def fill(node: Node, messages: int, window: int) -> None:
    publisher = connect(node, "publisher", True)
    parts = [b"".join(PACKETS[at : at + window]) for at in range(0, BATCH, window)]
    with publisher.socket.makefile("rb") as replies:
        for n in range(messages // window):
            publisher.send(parts[n % len(parts)])
            assert replies.read(4 * window)[::4] == b"\x40" * window


def drain(node: Node, shape: str, messages: int) -> float:
    """Messages per second. It checks their order by a byte of each payload."""
    began, size = time.monotonic(), len(PACKETS[0])
    client = connect(node, "member0", shape == "group")
    if shape == "group":
        client.subscribe(f"$share/pool/{TOPIC}", 1)
    early = b"".join(publish(TOPIC, p.payload, 4, 1, p.pid) for p in client.early)
    buffer, taken, at = early + bytes(client.buffer), 0, size - PAYLOAD_BYTES
    expected = bytes(payload[0] for payload in PAYLOADS) * 10
    while taken < messages:
        if len(buffer) < size:
            buffer += (more := client.socket.recv(1 << 20))
            assert more, "the node has closed the connection"
        count = len(buffer) // size
        part, buffer = buffer[: count * size], buffer[count * size :]
        assert part[at::size] == expected[taken % BATCH :][:count], "the order is wrong"
        acks = bytearray(b"\x40\x02.." * count)
        acks[2::4], acks[3::4] = part[at - 2 :: size], part[at - 1 :: size]
        client.send(acks)
        taken += count
    client.close()
    return taken / (time.monotonic() - began)


def discard(node: Node, shape: str) -> tuple[float, float]:
    """The longest wait of a bystander for its PUBACK, and the time until the disk is free."""
    subscriber, publisher = connect(node, "lamp", False), connect(node, "switch", True)
    subscriber.subscribe("lamp", 1)
    waits, done = [], threading.Event()

    def exchange() -> None:
        while not done.wait(0.01):
            sent = time.monotonic()
            publisher.publish_acked("lamp")
            waits.append(time.monotonic() - sent)
            subscriber.take()

    bystander = threading.Thread(target=exchange)
    bystander.start()
    began, free = time.monotonic(), max(disk_bytes(node) // 20, 32 * MIB)
    try:
        if shape == "group":
            node.config_path.write_text(node.config_path.read_text().replace('"pool"', '"other"'))
            assert node.api.call("POST", "/api/v1/reload")[0] == 200
            # A long removal asks to repeat the request.
            path = f"/api/v1/shares/pool?filter={TOPIC}"
            while (result := node.api.call("DELETE", path))[0] == 503:
                pass
            assert result[0] in (200, 404), result
        for n in range({"queue": 1, "group": 0, "room": MEMBERS}[shape]):
            connect(node, f"member{n}", True).disconnect()
        wait_until(lambda: waiting(node) < 100 and disk_bytes(node) < free, PATIENCE_S, every=0.5)
    finally:
        done.set()
        bystander.join()
    return max(waits, default=0) * 1000, time.monotonic() - began


def measure(program: str, shape: str, deliveries: int, is_old: bool = False) -> Figures:
    members = {"queue": 1, "group": 0, "room": MEMBERS}[shape]
    messages = deliveries // max(members, 1)
    with tempfile.TemporaryDirectory() as folder, Deployment(DISK, program, Path(folder)) as deploy:
        node = deploy.single((RAISED if is_old else SMALL_NODE) | ({} if members else DECLARED))
        for n in range(members):
            client = connect(node, f"member{n}", False)
            client.subscribe(TOPIC, 1)
            client.go_offline()
        fill(node, messages, 10 if shape == "room" else BATCH)
        assert waiting(node) == deliveries, f"the node holds {waiting(node):,} deliveries"
        filling_mib, size = peak_mib(node), disk_bytes(node) / deliveries
        node.kill9()
        began = time.monotonic()
        node.launch_only()
        wait_until(node.api.ready, PATIENCE_S, every=0.01)
        restart_s, restart_mib = time.monotonic() - began, peak_mib(node)
        assert waiting(node) == deliveries, f"{waiting(node):,} deliveries after the restart"
        rate = drain(node, shape, min(DRAINED, messages // 2))
        ending = () if is_old else discard(node, shape)
        peak = max(filling_mib, peak_mib(node))
    figures = Figures(peak, restart_mib, restart_s, size, rate, *ending)
    print(
        f"{shape:<6}{deliveries:>12,}{' (old)' * is_old}: peak {figures.peak_mib:.0f} MiB, "
        f"restart {restart_s:.2f} s with {restart_mib:.0f} MiB, {size:.0f} bytes on disk each, "
        f"drain {rate:,.0f}/s, discard {figures.freed_s:.0f} s, "
        f"others wait {figures.wait_ms:.0f} ms",
        flush=True,
    )
    return figures


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=lambda p: str(Path(p).resolve()))
    parser.add_argument("--against", type=lambda p: str(Path(p).resolve()))
    parser.add_argument("--millions", type=float, default=100)
    parser.add_argument("--base", type=float, default=1, help="millions to compare with")
    parser.add_argument("--shape", action="append", choices=["queue", "group", "room"])
    o = parser.parse_args()
    misses = 0
    for shape in o.shape or ["queue", "group", "room"]:
        sizes = [round(millions * 10) * 100_000 for millions in (o.base, o.millions)]
        short, long = (measure(o.program, shape, size) for size in sizes)
        goals = [
            ("peak memory in MiB", long.peak_mib, 0.0, MEMORY_MIB),
            ("growth of the peak memory", long.peak_mib / short.peak_mib, 0, GROWTH_MAX),
            ("growth of the restart's memory", long.restart_mib / short.restart_mib, 0, GROWTH_MAX),
            ("growth of the restart's time", long.restart_s / short.restart_s, 0, GROWTH_MAX),
            ("a bystander's wait in ms", long.wait_ms, 0, WAIT_MAX_MS),
        ]
        if o.against and shape != "room":
            old = measure(o.against, shape, min(sizes[1], 2 * DRAINED), True)
            ratio = long.drained_per_s / old.drained_per_s
            goals.append(("drain, as a share of the old rate", ratio, DRAIN_RATIO_MIN, sys.maxsize))
        for name, value, least, most in goals:
            is_met = least <= value <= most
            misses += not is_met
            print(f"  {name}: {value:.2f}{'' if is_met else ' MISSED'}", flush=True)
    return int(misses > 0)


if __name__ == "__main__":
    sys.exit(main())
