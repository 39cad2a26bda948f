"""Compares RocketMQ's remoting protocol with gRPC and `batch: full`, against one RocketMQ 5 broker.

    $(tests/e2e/venv.sh) tests/bench/rocketmq_protocols.py DUNLIN DUNLIN_LOAD

It starts the broker, with its proxy in the same JVM. Devices publish 100-byte reports at QoS 1 as
fast as they can. A run lasts until RocketMQ has all of them, and counts all CPU time of the node.
The protocols take turns, and the first round only warms up the JVM. The exit code is 1 unless
remoting needs less CPU time per message and has more throughput, by the medians.
"""

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "e2e"))
from kit.node import Dunlin
from kit.rocketmq import RocketMQ
from kit.rules import await_rule
from kit.wire import Wire


def cpu_seconds(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def run(options: argparse.Namespace, section: dict[str, object]) -> tuple[float, float]:
    """Returns messages a second, and the node's microseconds of CPU time per message."""
    rule = {"id": "up", "type": "outbound", "topic": "reports", "queue": "reports"}
    config = {"rocketmq": {**section, "request_timeout_ms": 30_000}, "rules": [rule]}
    with tempfile.TemporaryDirectory() as folder:
        node = Dunlin(options.dunlin, Path(folder) / "node", config).start()
        try:
            Wire.open(node.port, "first").publish_acked("reports", "connects the rule")
            await_rule(node, "up", sent=1)
            cpu, began = cpu_seconds(node.process.pid), time.monotonic()
            load = (
                f"rules --topic reports --payload 100 --window 4 --warmup 0 --drain-max 60 --quiet "
                f"--publishers {options.devices} --seconds {options.seconds} "
                f"--target 127.0.0.1:{node.port}"
            )
            subprocess.run([options.load, *load.split()], check=True, stdout=subprocess.DEVNULL)
            sent = await_rule(node, "up", 600, lag=0, deadLetters=0)["sent"] - 1
            cpu = cpu_seconds(node.process.pid) - cpu
            return sent / (time.monotonic() - began), cpu * 1e6 / sent
        finally:
            node.stop()


def compare(options: argparse.Namespace, server: RocketMQ) -> bool:
    server.topic("reports")
    sections: dict[str, dict[str, object]] = {
        "gRPC": {"endpoint": server.endpoint, "batch": "full"},
        "remoting": {"name_servers": [f"127.0.0.1:{server.name_server}"]},
    }
    results: dict[str, list[tuple[float, float]]] = {name: [] for name in sections}
    for number in range(options.rounds + 1):
        for name, section in sections.items():
            rate, cpu = run(options, section)
            results[name].append((rate, cpu))
            print(f"round {number} {name}: {rate:,.0f} messages/s, {cpu:.2f} us each", flush=True)
    rates, cpus = (
        {name: statistics.median(r[i] for r in runs[1:]) for name, runs in results.items()}
        for i in (0, 1)
    )
    print("| protocol | messages/s | node CPU per message |\n|---|---|---|")
    for name in sections:
        print(f"| {name} | {rates[name]:,.0f} | {cpus[name]:.2f} us |")
    throughput, cost = rates["remoting"] / rates["gRPC"], cpus["remoting"] / cpus["gRPC"]
    print(f"| remoting / gRPC | {throughput:.2f} | {cost:.2f} |")
    return throughput > 1 > cost


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("dunlin", type=os.path.abspath)
    parser.add_argument("load", type=os.path.abspath)
    parser.add_argument("--devices", type=int, default=1000)
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    server = RocketMQ(mode="local")
    del server.env["JDK_JAVA_OPTIONS"]  # with the optimizing compiler, as in production
    try:
        return 0 if compare(options, server.start()) else 1
    finally:
        server.stop()


if __name__ == "__main__":
    sys.exit(main())
