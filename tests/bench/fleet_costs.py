#!/usr/bin/env python3
"""Compares what an ordinary fleet costs on one node of two builds, and what pacing costs others.

    tests/bench/fleet_costs.py DUNLIN DUNLIN_LOAD --against DUNLIN_0_5

5,000 unsynchronized TLS devices with persistent sessions send 2,000 reports a second at QoS 1.
In the row "rule" these go to a webhook, otherwise to ten subscribers. The row "reactors" has 2,000
devices. The builds take turns on one core, and each figure is the median of its runs. Use a quiet
machine, because other work makes batches. The exit code is 1 if a run fails or a goal is missed.
"""

import argparse
import contextlib
import json
import os
import resource
import socket
import ssl
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "e2e"))
from kit.api import Api
from kit.node import Dunlin, free_ports, port_open, wait_until

HOST, RATE = "127.0.0.1", 2000
CORES = sorted(os.sched_getaffinity(0))
ROWS = ["memory", "disk", "rule", "reactors"]
CPU_GOALS = {"memory": 0.9, "disk": 0.7, "rule": 0.65}
Goal = tuple[str, str, float]  # "ratio" or "value", "<=" or ">=", and the limit
Figures = Iterator[tuple[str, float, Goal | None]]


class Partner:
    """A persistent session that subscribes to its one-letter name. kit.wire would be too slow."""

    def __init__(self, name: bytes, port: int, certificate: str) -> None:
        plain = socket.create_connection((HOST, port), timeout=30)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        context = ssl.create_default_context(cafile=certificate)
        self.tls = context.wrap_socket(plain, server_hostname=HOST)
        self.name, self.input, self.number, self.puback = name, self.tls.makefile("rb"), 0, b""
        self.tls.sendall(b"\x10\x0d\0\4MQTT\4\0\0\0\0\1" + name)
        self.read(2)
        self.tls.sendall(b"\x82\6\0\1\0\1" + name + b"\1")
        self.read(9)

    def read(self, packet_type: int) -> bytes:
        while True:
            first, size = self.input.read(2)
            body = self.input.read(size)
            if first >> 4 == packet_type:
                return body

    def send_to(self, other: Partner) -> None:
        self.number = self.number % 65535 + 1
        publish = b"\x32\x45\0\1" + other.name + self.number.to_bytes(2) + bytes(64)
        self.tls.sendall(self.puback + publish)
        other.puback = b"\x40\2" + other.read(3)[3:5]


def round_trip_ms(a: Partner, b: Partner) -> float:
    times, end = [], time.monotonic() + 0.5
    while (start := time.monotonic()) < end:
        a.send_to(b)
        b.send_to(a)
        times.append(time.monotonic() - start)
    return 1000 * statistics.median(times)


def total(api: Api, name: str) -> float:
    return float(sum(value for (metric, _), value in api.metrics().items() if metric == name))


def result(load: subprocess.Popen[bytes]) -> Any:
    output, errors = load.communicate(timeout=300)
    if load.returncode:
        raise OSError(f"{load.args!r} exited with {load.returncode}: {errors.decode()[-800:]}")
    return json.loads(output)


def message_us(run: Any) -> float:
    return float(1e4 * run["broker_cpu_percent"] / run["acknowledged_per_s"])


class Bench:
    """One node, and the loads on it."""

    def __init__(self, args: argparse.Namespace, program: str, row: str, reactors: int = 1) -> None:
        self.args, self.row = args, row
        self.folder = tempfile.TemporaryDirectory(dir=os.environ.get("TMPDIR", "/var/tmp"))
        self.certificate, key = (f"{self.folder.name}/{name}.pem" for name in ("cert", "key"))
        request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=n"
        files = ["-addext", f"subjectAltName=IP:{HOST}", "-out", self.certificate, "-keyout", key]
        subprocess.run(request.split() + files, check=True, capture_output=True)
        self.port, self.webhook, self.metrics = free_ports(3)
        listener = {"name": "tls", "transport": "tls", "address": f"{HOST}:{self.port}"}
        config: dict[str, object] = {
            "node": {"reactors": reactors},
            "store": {"sessions": "memory" if row == "memory" else "disk"},
            "listeners": [listener | {"tls": {"certificate": self.certificate, "key": key}}],
            "log": {"level": "warn"},
        }
        if row == "rule":
            url = f"http://{HOST}:{self.webhook}/reports"
            rule = {"id": "up", "type": "outbound", "connector": "hook", "topic": "reports"}
            # The fleet's webhook accepts no other messages, so those stay in a spool.
            other = rule | {"id": "other", "topic": "other", "paused": True}
            config["connectors"] = [{"name": "hook", "webhook": {"url": url}}]
            config["rules"] = [rule, other]
        self.node = Dunlin(program, Path(self.folder.name), config)

    @contextlib.contextmanager
    def running(self) -> Iterator[Bench]:
        with self.folder:
            os.sched_setaffinity(0, CORES[:1])
            self.node.launch_only()
            try:
                os.sched_setaffinity(0, CORES[-1:])
                self.node.await_ready()
                yield self
            finally:
                self.node.kill9()

    @contextlib.contextmanager
    def load(self, options: str) -> Iterator[subprocess.Popen[bytes]]:
        options += f" --target tls://{HOST}:{self.port} --pid {self.node.process.pid} --qos 1"
        options += " --mqtt 3.1.1 --persistent --connecting 32 --quiet --json -"
        command = [self.args.load, *options.split(), "--ca", self.certificate]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
            try:
                yield process
            finally:
                process.kill()

    def fleet(self, devices: int, warmup_s: float) -> str:
        options = f"fleet --devices {devices} --rate {RATE} --keep-sessions --late-max 5"
        options += f" --warmup {warmup_s} --seconds {self.args.seconds}"
        if self.row == "rule":
            options += f" --verify-webhook {HOST}:{self.webhook}"
        return f"{options} --metrics {HOST}:{self.metrics}"

    def sent(self) -> float:
        return total(Api(self.metrics), "dunlin_load_sent_total") if port_open(self.metrics) else 0

    def syncs_per_message(self) -> float:
        syncs, sent = total(self.node.api, "dunlin_disk_sync_seconds_count"), self.sent()
        time.sleep(1)
        syncs = total(self.node.api, "dunlin_disk_sync_seconds_count") - syncs
        return syncs / (self.sent() - sent)

    def throughput(self, pairs: int, window: int) -> float:
        options = f"pairs --pairs {pairs} --window {window} --topic other"
        with self.load(f"{options} --warmup 0.2 --seconds {self.args.seconds / 5}") as load:
            return float(result(load)["acknowledged_per_s"])

    def awaiting(self, where: str, *sizes: int) -> Figures:
        for pairs in sizes:
            name = f"window 1, {2 * pairs} clients, {where}, msg/s"
            yield name, self.throughput(pairs, 1), ("ratio", ">=", 0.9)

    def figures(self) -> Figures:
        on_disk = self.row != "memory"
        pair = [Partner(name, self.port, self.certificate) for name in (b"a", b"b")]
        yield "round trip, idle, ms", round_trip_ms(*pair), ("ratio", "<=", 1.2)
        # Whatever runs beside the fleet does so during its warm-up.
        warmup_s = (4 + 0.4 * self.args.seconds if on_disk else 1.5) + self.args.extra_warmup
        with self.load(self.fleet(self.args.devices, warmup_s)) as load:
            wait_until(lambda: load.poll() is not None or self.sent(), 300, "the fleet", 0.1)
            yield "round trip, beside the fleet, ms", round_trip_ms(*pair), ("ratio", "<=", 1.5)
            if on_disk:
                yield "syncs per message", self.syncs_per_message(), ("ratio", "<=", 0.15)
                yield from self.awaiting("beside the fleet", 1, 40)
            if not 0 < self.sent() < RATE * warmup_s:
                result(load)
                raise OSError("the fleet's warm-up was too short: use --extra-warmup")
            run = result(load)
        yield "CPU time of a message, µs", message_us(run), ("ratio", "<=", CPU_GOALS[self.row])
        yield "PUBACK p99, ms", run["acknowledge_ms"]["p99"], ("value", "<=", 15)
        yield "delivery p50, ms", run["delivery_ms"]["p50"], None
        yield "other programs, % of a core", run["other_cpu_percent"], None
        if on_disk:
            yield from self.awaiting("idle", 1, 40, 400)
        yield "saturated, msg/s", self.throughput(40, 32), ("ratio", ">=", 0.95)


def measure(args: argparse.Namespace, program: str, row: str) -> Figures:
    if row != "reactors":
        with Bench(args, program, row).running() as bench:
            yield from bench.figures()
        return
    costs = []
    for reactors in (1, 16):
        bench = Bench(args, program, "memory", reactors)
        with bench.running(), bench.load(bench.fleet(min(args.devices, 2000), 1)) as load:
            costs.append(message_us(result(load)))
        yield f"CPU time of a message with {reactors}, µs", costs[-1], None
    yield "16 / 1", costs[1] / costs[0], ("value", "<=", 1.35)


def report(name: str, goal: Goal | None, old_runs: list[float], new_runs: list[float]) -> bool:
    old, new = statistics.median(old_runs), statistics.median(new_runs)
    ratio, is_met, verdict = new / old if old else float("nan"), True, ""
    if goal:
        judged = ratio if goal[0] == "ratio" else new
        is_met = judged <= goal[2] if goal[1] == "<=" else judged >= goal[2]
        verdict = f"  {' '.join(map(str, goal))}: {'met' if is_met else 'MISSED'}"
    print(f"{name:54}{old:12.3f}{new:12.3f}{ratio:7.2f}{verdict}", flush=True)
    return is_met


def main() -> int:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("dunlin", type=os.path.abspath)
    parser.add_argument("load", type=os.path.abspath)
    parser.add_argument("--against", type=os.path.abspath, required=True)
    parser.add_argument("--rows", nargs="+", choices=ROWS, default=ROWS)
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=5, help="a throughput takes a fifth")
    parser.add_argument("--devices", type=int, default=5000)
    parser.add_argument("--extra-warmup", type=float, default=0, help="seconds, for slow machines")
    args = parser.parse_args()
    os.environ["OPENSSL_CONF"] = os.devnull  # a system's file can force a slow key exchange
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    print(f"{'':54}{'against':>12}{'this':>12}{'ratio':>7}")
    passed = True
    for row in args.rows:
        runs: dict[tuple[str, Goal | None], list[list[float]]] = defaultdict(lambda: [[], []])
        for side, program in list(enumerate([args.against, args.dunlin])) * args.runs:
            try:
                for name, value, goal in measure(args, program, row):
                    runs[name, goal][side].append(value)
            except (OSError, subprocess.TimeoutExpired) as error:
                passed = False
                print(f"{row}, {program}: {error}", file=sys.stderr)
        for (name, goal), sides in runs.items():
            passed &= all(sides) and report(f"{row}: {name}", goal, *sides)
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
