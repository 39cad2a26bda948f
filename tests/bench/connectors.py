"""connectors.py DUNLIN [MESSAGES]: the node's CPU time for a 100-byte QoS 1 message through a
rule, for each connector.

Run it with the interpreter that tests/e2e/venv.sh prints. Each rule is measured twice: `spool`
while it is paused and only stores, `send` while it then empties its spool. Beside them are
Mosquitto's own bridge (the CPU time that it adds to Mosquitto) and a node with 1,000 rules that
do not match.
"""

import contextlib
import json
import os
import socket
import sys
import tempfile
import threading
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


def publish(port: int, count: int) -> None:
    """Each device has WINDOW messages in flight."""
    devices = [Wire.open(port, f"device-{n}") for n in range(DEVICES)]
    burst = b"".join(
        b"\x32\x6c\x00\x04up/x" + (n + 1).to_bytes(2, "big") + b"x" * 100 for n in range(WINDOW)
    )
    for device in devices:
        device.socket.settimeout(None)
    for _ in range(count // (DEVICES * WINDOW)):
        for device in devices:
            device.send(burst)
        for device in devices:
            assert len(device.socket.recv(4 * WINDOW, socket.MSG_WAITALL)) == 4 * WINDOW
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


def measure_idle_rules(binary: str, folder: Path, count: int, rules: int) -> float:
    idle = [
        {"id": f"r{n}", "type": "outbound", "topics": [f"up/+/{n}"], "queue": "q"}
        for n in range(rules)
    ]
    with running(Dunlin(binary, folder, {"rules": idle})) as node:
        return cpu_us(node, lambda: publish(node.port, count), count)


def main(binary: str, messages: str = "200000") -> None:
    binary, count = (
        os.path.abspath(binary),
        max(1, int(messages) // (DEVICES * WINDOW)) * DEVICES * WINDOW,
    )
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
            print(
                f"{label:24}{spool:8.2f}{send:8.2f}{spool + send:8.2f}  {1e6 / (spool + send):.0f}",
                flush=True,
            )
        print(
            f"{'bridge of Mosquitto':40}{measure_mosquitto_bridge(folder, count, remote):8.2f}",
            flush=True,
        )
        for rules in (1, 1000):
            took = measure_idle_rules(binary, folder / f"idle{rules}", count, rules)
            print(f"{f'{rules} rules that do not match':40}{took:8.2f}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
