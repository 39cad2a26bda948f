"""connectors.py DUNLIN [MESSAGES]: the node's CPU time for a 100-byte QoS 1 message through a
rule, for each connector.

Run it with the interpreter that tests/e2e/venv.sh prints. Each rule is measured twice: `spool`
while it is paused and only stores, `send` while it then empties its spool. The baselines are
librdkafka alone (kafka_producer.c) and the CPU time that Mosquitto's own bridge adds to Mosquitto.
That is compared with what the rule adds to a node without rules. Both have 20 messages in flight.

The cost of rules that do not match is counted in instructions for a delivered message, with
callgrind and one reactor, as instructions.sh does. It needs valgrind and a C compiler.
"""

import contextlib
import json
import os
import re
import resource
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "e2e"))
from kit.kafka import Kafka
from kit.node import Dunlin, wait_until
from kit.remote_broker import RemoteBroker
from kit.wire import Wire

WINDOW = 20  # Mosquitto's default Receive Maximum
DEVICES = 50
ROUND = DEVICES * WINDOW
COUNTED_MAX = 30 * ROUND  # messages under callgrind, which is some 50 times slower


class Sink(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(204)
        self.end_headers()

    def log_message(self, format: str, *args: Any) -> None:
        pass


def cpu_us(process: Any, work: Callable[[], object], count: int) -> float:
    def now() -> float:
        fields = Path(f"/proc/{process.process.pid}/stat").read_text().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    before = now()
    work()
    return (now() - before) * 1e6 / count


def publish(port: int, count: int, subscriber: Any = None) -> None:
    """Each device has WINDOW messages in flight. `subscriber` receives them with QoS 0."""
    devices = [Wire.open(port, f"device-{n}") for n in range(DEVICES)]
    burst = b"".join(
        b"\x32\x6c\x00\x04up/x" + (n + 1).to_bytes(2, "big") + b"x" * 100 for n in range(WINDOW)
    )
    for device in devices:
        device.socket.settimeout(None)
    for _ in range(count // ROUND):
        for device in devices:
            device.send(burst)
        for device in devices:
            assert len(device.socket.recv(4 * WINDOW, socket.MSG_WAITALL)) == 4 * WINDOW
        if subscriber:
            assert len(subscriber.socket.recv(108 * ROUND, socket.MSG_WAITALL)) == 108 * ROUND
    for device in devices:
        device.close()


@contextlib.contextmanager
def running(server: Any) -> Iterator[Any]:
    try:
        yield server.start()
    finally:
        server.kill9()


def measure_rule(
    binary: str, folder: Path, count: int, connector: dict[str, Any] | None, **keys: str
) -> tuple[float, float]:
    rule = {
        "id": "up",
        "type": "outbound",
        "topics": ["up/#"],
        "paused": True,
        **keys,
        **({"connector": "remote"} if connector else {}),
    }
    with running(
        Dunlin(binary, folder, {"connectors": [connector] if connector else [], "rules": [rule]})
    ) as node:

        def drain() -> None:
            node.config["rules"] = [{**rule, "paused": False}]
            node.config_path.write_text(json.dumps(node.config))
            node.api.call("POST", "/api/v1/reload")
            wait_until(
                lambda: node.api.rule("up")["sent"] >= count,
                120,
                lambda: str(node.api.rule("up")),
                every=0.2,
            )

        return cpu_us(node, lambda: publish(node.port, count), count), cpu_us(node, drain, count)


def measure_mosquitto_bridge(folder: Path, count: int, remote: Any) -> float:
    def once(name: str, *lines: str) -> float:
        with running(RemoteBroker(folder / name, *lines)) as local:

            def work() -> None:
                publish(local.port, count)
                if lines:
                    Wire.open(local.port, "last").publish_acked("up/last", "x")
                    end.take(120)

            if lines:
                wait_until(lambda: "own-bridge" in remote.log(), 30, "Mosquitto's bridge connects")
            return cpu_us(local, work, count)

    end = Wire.open(remote.port, "end")
    end.subscribe("up/last", 1)
    return once(
        "with", "connection own-bridge", f"address 127.0.0.1:{remote.port}", "topic up/# out 1"
    ) - once("without")


def measure_librdkafka(folder: Path, count: int, kafka: Any) -> dict[str, float]:
    """A run with one message is subtracted, so that starting and connecting do not count."""
    program, source = folder / "kafka_producer", Path(__file__).with_name("kafka_producer.c")
    subprocess.run(["cc", "-O2", "-Wall", source, "-lrdkafka", "-o", program], check=True)
    topic = kafka.topic()

    def cpu_s(messages: int, kind: str) -> float:
        before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        subprocess.run([program, kafka.address, topic, str(messages), kind], check=True)
        return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before

    start = cpu_s(1, "bare")
    return {kind: (cpu_s(count + 1, kind) - start) * 1e6 / count for kind in ("bare", "headers")}


class CountedNode(Dunlin):
    """A node under callgrind, which starts without counting because that is much faster."""

    dumps = 0

    def launch(self, command: list[str], **more: Any) -> None:
        options = ["-q", "--tool=callgrind", "--instr-atstart=no", "--callgrind-out-file=counts"]
        super().launch(["valgrind", *options, *command], **more)

    def control(self, option: str) -> None:
        command = ["callgrind_control", option, str(self.process.pid)]
        subprocess.run(command, check=True, capture_output=True, timeout=60)

    def instructions(self) -> int:
        """Those since the last call."""
        self.control("--dump")
        self.dumps += 1
        counts = (self.folder / f"counts.{self.dumps}").read_text()
        return int(re.findall(r"^totals: (\d+)", counts, re.M)[0])


def measure_idle_rules(binary: str, folder: Path, count: int, rules: int) -> float:
    """The difference between a long and a short run with the same clients, after a warm-up."""
    idle = [
        {"id": f"r{n}", "type": "outbound", "topics": [f"up/+/{n}"], "queue": "q"}
        for n in range(rules)
    ]
    with running(CountedNode(binary, folder, {"node": {"reactors": 1}, "rules": idle})) as node:
        subscriber = Wire.open(node.port, "subscriber")
        subscriber.subscribe("up/#", 0)
        subscriber.socket.settimeout(None)
        node.control("--instr=on")

        def run(messages: int) -> int:
            publish(node.port, messages, subscriber)
            return int(node.instructions())

        # The minimum omits the periodic sample of all rules for the console's charts.
        short, long = (min(run(n) for _ in range(3)) for n in (ROUND, ROUND + count))
        return (long - short) / count


def print_idle_rules(binary: str, folder: Path, count: int) -> None:
    print(f"\n{count} messages; instructions for one message")
    each = {}
    for rules in (0, 1, 1000):
        each[rules] = measure_idle_rules(binary, folder / f"idle{rules}", count, rules)
        change = 100 * (each[rules] / each[0] - 1)
        label = f"rules that do not match: {rules}"
        print(f"{label:40}{each[rules]:8.0f}  {change:+.1f} %", flush=True)
    print("goal for 1000 rules: at most +2 %")


def print_ratios(total: dict[str, float]) -> None:
    queue = total["embedded queue"]
    print(f"\n{'':56}{'ratio':>8}  goal")
    for name, label, baseline, goal in (
        ("Kafka", "(queue + librdkafka, bare)", queue + total["librdkafka, bare"], 1.5),
        ("Kafka", "(queue + librdkafka, headers)", queue + total["librdkafka, headers"], 1.5),
        ("webhook", "queue", queue, 2),
        ("added by a bridge", "bridge of Mosquitto", total["bridge of Mosquitto"], 0.2),
    ):
        ratio = total[name] / baseline if baseline > 0 else float("nan")
        print(f"{f'{name} / {label}':56}{ratio:8.2f}  at most {goal}", flush=True)


def main(binary: str, messages: str = "100000") -> None:
    if not (shutil.which("callgrind_control") and shutil.which("cc")):
        sys.exit("valgrind or the C compiler is not installed (apt-get install valgrind gcc)")
    binary, count = os.path.abspath(binary), max(1, int(messages) // ROUND) * ROUND
    began, total = time.monotonic(), {}
    with tempfile.TemporaryDirectory() as name, contextlib.ExitStack() as stack:
        folder = Path(name)
        kafka = Kafka(folder)
        stack.callback(kafka.remove)
        kafka.start()
        remote = stack.enter_context(running(RemoteBroker(folder / "remote")))
        sink = stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Sink))
        threading.Thread(target=sink.serve_forever, daemon=True).start()
        stack.callback(sink.shutdown)
        cases: dict[str, tuple[dict[str, Any] | None, dict[str, str]]] = {
            "embedded queue": (None, {"queue": "up"}),
            "Kafka": (
                {"name": "remote", "kafka": {"bootstrap_servers": kafka.address}},
                {"queue": kafka.topic()},
            ),
            "webhook": (
                {"name": "remote", "webhook": {"url": f"http://127.0.0.1:{sink.server_port}/"}},
                {},
            ),
            "bridge to Mosquitto": (remote.connector(), {}),
        }
        print(f"{count} messages; CPU time in µs for one message")
        print(f"{'':24}{'spool':>8}{'send':>8}{'total':>8}  messages/s for a core")
        for label, (connector, keys) in cases.items():
            spool, send = measure_rule(binary, folder / label, count, connector, **keys)
            total[label] = spool + send
            print(
                f"{label:24}{spool:8.2f}{send:8.2f}{spool + send:8.2f}  {1e6 / (spool + send):.0f}",
                flush=True,
            )
        baselines = {
            f"librdkafka, {kind}": us
            for kind, us in measure_librdkafka(folder, count, kafka).items()
        }
        baselines["bridge of Mosquitto"] = measure_mosquitto_bridge(folder, count, remote)
        with running(Dunlin(binary, folder / "bare")) as node:
            baselines["node without rules"] = cpu_us(node, lambda: publish(node.port, count), count)
        total["added by a bridge"] = total["bridge to Mosquitto"] - baselines["node without rules"]
        for label, us in baselines.items():
            print(f"{label:40}{us:8.2f}")
        print_ratios(total | baselines)
        stack.close()
        print_idle_rules(binary, folder, min(count, COUNTED_MAX))
    print(f"\nThe benchmark took {time.monotonic() - began:.0f} s.")


if __name__ == "__main__":
    main(*sys.argv[1:])
