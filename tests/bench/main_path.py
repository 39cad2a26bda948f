#!/usr/bin/env python3
"""Measures reports from devices to a real RocketMQ, on one disk node and on a PostgreSQL cluster.

    tests/bench/main_path.py DUNLIN DUNLIN_LOAD [--protocols remoting grpc]

It prints a Markdown table with the CPU time of a report and the highest rate held, after about five
minutes. Every run reads its reports back from RocketMQ. The script fails if fewer are there than
were acknowledged. docs/internals/benchmarks.md describes the method.
"""

import argparse
import contextlib
import dataclasses
import itertools
import json
import math
import os
import signal
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

sys.path += [str(Path(__file__).resolve().parents[1] / folder) for folder in ("", "e2e")]
from fleet.costs import cpu_seconds
from kit.certificates import Authority
from kit.cluster import Cluster, end_nodes
from kit.node import wait_until
from kit.rocketmq import RocketMQ
from kit.rules import await_rule
from replicated_systems import postgresql

DEPLOYMENTS = {"disk": "One node on disk", "postgresql": "Three nodes on PostgreSQL"}
PROTOCOLS = {"remoting": "", "grpc": ", gRPC"}  # with the end of a column's title
TOPIC, QUEUES = "reports", 4
WARMUP_S = 1
LATE_MS = 500  # a rate is held if the p99 of each delay is at most this
DRAIN_MAX_S = 120
# A stored message's size and store time, and the stamp (load/message.hpp) at the start of its body.
STORED, STAMP = struct.Struct(">I52xQ"), struct.Struct("=92xIQQ")
Processes = dict[str, Callable[[], list[int]]]  # by role


@dataclasses.dataclass
class Run:
    rate: int
    held: bool
    puback_p99_ms: float
    stored_p99_ms: float
    cpu_us: dict[str, float]  # per report, by role


class Reader:
    """Reads each message of the topic once."""

    def __init__(self, server: RocketMQ) -> None:
        self.server, self.offsets = server, ["0"] * QUEUES

    def batches(self) -> Iterator[bytes]:
        for queue in range(QUEUES):
            while (response := self.server.pull(TOPIC, queue, self.offsets[queue]))[2]:
                self.offsets[queue] = response[1]["nextBeginOffset"]
                yield response[2]

    def read(self, count: int, since: float) -> list[tuple[float, float]]:
        """When each distinct report was sent and stored, in seconds of time.monotonic()."""
        found: dict[int, tuple[float, float]] = {}
        boot = time.time() - time.monotonic()

        def complete() -> bool:
            for batch in self.batches():
                at = 0
                while at < len(batch):
                    size, stored_ms = STORED.unpack_from(batch, at)
                    device, sequence, sent_ns = STAMP.unpack_from(batch, at)
                    if (sent := sent_ns / 1e9) >= since:
                        found.setdefault(device << 32 | sequence, (sent, stored_ms / 1e3 - boot))
                    at += size
            return len(found) >= count

        wait_until(complete, DRAIN_MAX_S, lambda: f"RocketMQ has {len(found)} of {count} reports")
        return list(found.values())


class Deployment(contextlib.ExitStack):
    def __init__(self, options: argparse.Namespace, reader: Reader) -> None:
        super().__init__()
        self.options, self.reader = options, reader

    def start(self, kind: str, protocol: str) -> Processes:
        server = self.reader.server
        folder = Path(self.enter_context(tempfile.TemporaryDirectory()))
        config = {
            "node": {"reactors": 1},
            "store": {"sessions": "disk"},
            "rocketmq": server.config(batch="full") if protocol == "grpc" else server.section(),
            "rules": [{"id": "up", "type": "outbound", "topic": TOPIC, "queue": TOPIC}],
        }
        processes: Processes = {"Dunlin": lambda: [node.process.pid for node in self.nodes]}
        if kind == "postgresql":
            database = self.enter_context(postgresql())
            sql = database.server
            processes["PostgreSQL"] = lambda: [pid for port in sql.ports for pid in sql.pids(port)]
            cluster = Cluster(self.options.dunlin, folder, 3, config | database.config())
        else:
            cluster = Cluster(self.options.dunlin, folder, 1, config)
            del cluster.nodes[0].config["cluster"]
        self.nodes, self.authority = cluster.nodes, Authority(folder)
        certificate = self.authority.server()
        for node in self.nodes:
            node.add_tls(certificate)
        self.callback(end_nodes, self.nodes)
        cluster.start()
        pid_files = Path(server.env["RMQ_RUN"], "pid")
        return processes | {"RocketMQ": lambda: [int(f.read_text()) for f in pid_files.iterdir()]}

    def load(self, rate: int, seconds: int, each_second: Callable[[], None]) -> Any:
        """Returns the report of dunlin-load."""
        targets = ",".join(f"tls://127.0.0.1:{node.tls_port}" for node in self.nodes)
        arguments = (
            f"rules --topic {TOPIC} --publishers {self.options.devices} --mqtt 5 --payload 64 "
            f"--persistent --keep-sessions --client-prefix device --rate {rate} --independent "
            f"--warmup {WARMUP_S} --seconds {seconds} --late-max {LATE_MS / 1000} --drain-max 60 "
            f"--setup-max 300 --target {targets} --quiet --json - --ca"
        )
        command = [self.options.load, *arguments.split(), self.authority.certificate]
        load = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.callback(load.kill)
        while load.returncode is None:
            each_second()
            with contextlib.suppress(subprocess.TimeoutExpired):
                output, errors = load.communicate(timeout=1)
        if not output or not json.loads(output)["sent"]:
            sys.exit(f"the load failed:\n{errors}")
        return json.loads(output)

    def run(self, rate: int, seconds: int, processes: Processes) -> Run:
        began, samples = time.monotonic(), dict[float, dict[str, float]]()

        def sample() -> None:
            pids = {role: find() for role, find in processes.items()}
            samples[time.monotonic()] = {role: cpu_seconds(pids[role]) for role in pids}

        report = self.load(rate, seconds, sample)
        for node in self.nodes:
            await_rule(node, "up", DRAIN_MAX_S, lag=0)
        times = self.reader.read(report["acknowledged"], began)
        start = (min(times)[0] if times else began) + WARMUP_S
        delays = sorted(stored - sent for sent, stored in times if sent >= start) or [math.inf]
        puback_ms, stored_ms = report["acknowledge_ms"]["p99"], 1e3 * delays[-len(delays) // 100]
        on_time = not report["not_held"] and max(puback_ms, stored_ms) <= LATE_MS
        run = Run(rate, on_time and report["exit_code"] == 0, puback_ms, stored_ms, {})
        if processes:  # between the first and the last sample of steady traffic
            first, *_, last = (at for at in samples if start <= at <= start + seconds)
            count = sum(first <= stored < last for _, stored in times) or math.nan
            run.cpu_us = {
                r: 1e6 * (samples[last][r] - samples[first][r]) / count for r in processes
            }
        print(
            f"{rate:,}/s {'held' if run.held else 'not held'}: {report['sent']:,} sent, "
            f"{report['acknowledged']:,} acknowledged, {len(times):,} in RocketMQ; p99: sent "
            f"{report['sent_late_ms']['p99']:,.0f} ms late, PUBACK after {puback_ms:,.0f} ms, "
            f"stored after {stored_ms:,.0f} ms",
            file=sys.stderr,
        )
        return run

    def highest_rate(self) -> tuple[int, int]:
        """The highest rate that was held, and the lowest that was not; 0 if there is none."""
        held, missed, rate = 0, 0, self.options.first_rate
        for _ in range(self.options.steps):
            if self.run(rate, self.options.seconds, {}).held:
                held = rate
            else:
                missed = rate
            rate = (held + missed + 1) // 2 if missed else 2 * held
        return held, missed


def measure(
    kind: str, protocol: str, options: argparse.Namespace, reader: Reader
) -> dict[str, str]:
    with Deployment(options, reader) as deployment:
        processes = deployment.start(kind, protocol)
        if kind == options.deployments[0]:  # warms up RocketMQ's JVM
            deployment.run(options.first_rate, options.seconds, {})
        steady = deployment.run(options.rate, 2 * options.seconds, processes)
        held, missed = deployment.highest_rate()
    cpu = {role: f"{us:,.0f} µs" for role, us in steady.cpu_us.items()}
    return {
        "steady load, reports/s": f"{steady.rate:,}" + ("" if steady.held else ", not held"),
        "CPU time per report: Dunlin": cpu["Dunlin"],
        "CPU time per report: PostgreSQL": cpu.get("PostgreSQL", ""),
        "CPU time per report: RocketMQ": cpu["RocketMQ"],
        "p99 latency until PUBACK": f"{steady.puback_p99_ms:,.1f} ms",
        "p99 latency until stored in RocketMQ": f"{steady.stored_p99_ms:,.0f} ms",
        "highest rate held, reports/s": f"{held:,}" if held else "none",
        "lowest rate not held, reports/s": f"{missed:,}" if missed else "not reached",
    }


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    add = parser.add_argument
    add("dunlin", type=os.path.abspath)
    add("load", type=os.path.abspath)
    add("--deployments", nargs="+", choices=DEPLOYMENTS, default=list(DEPLOYMENTS))
    add("--protocols", nargs="+", choices=PROTOCOLS, default=["remoting"])
    add("--devices", type=int, default=5000)
    add("--rate", type=int, default=2000, help="reports per second at which CPU time is measured")
    add("--first-rate", type=int, default=20_000, help="where the search for the highest begins")
    add("--steps", type=int, default=5, help="runs of that search")
    add("--seconds", type=int, default=10, help="of each step; the steady load takes twice as long")
    options = parser.parse_args()
    if options.seconds < 3:
        parser.error("--seconds must be at least 3")
    return options


def main() -> None:
    options, columns = parse_options(), {}
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the servers are stopped
    os.environ["OPENSSL_CONF"] = os.devnull  # a system's file can force a slow key exchange
    with tempfile.TemporaryDirectory() as folder:
        server = RocketMQ(mode="local")
        server.env["RMQ_RUN"] = f"{folder}/rocketmq"
        del server.env["JDK_JAVA_OPTIONS"]  # with the optimizing compiler, as in production
        try:
            server.start().topic(TOPIC, QUEUES)
            server.configure(maxTransferCountOnMessageInMemory=1000)
            reader = Reader(server)
            for kind, protocol in itertools.product(options.deployments, options.protocols):
                print(title := DEPLOYMENTS[kind] + PROTOCOLS[protocol], file=sys.stderr)
                columns[title] = measure(kind, protocol, options, reader)
        finally:
            if columns:
                print(f"| Measure | {' | '.join(columns)} |\n|---|" + "---|" * len(columns))
                for name in next(iter(columns.values())):
                    print(f"| {name} | {' | '.join(cells[name] for cells in columns.values())} |")
            server.stop()


if __name__ == "__main__":
    main()
