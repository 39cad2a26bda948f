#!/usr/bin/env python3
"""How long a reload of the roles stalls a reactor, with many connections and with a tenth of them.

    tests/bench/reload_stall.py PROGRAM [--connections 100000]

Each client is a user of the catalog with a role, a grant, a subscription and a will. The reload
changes that role, so every connection is checked again, and removes the role of one client in a
hundred, which must be disconnected. The figure is the node's dunlin_reactor_turn_max_seconds,
before and after the reload. The limit on open files may lower the number of connections. The exit
code is 1 if a turn takes more than 50 ms. It needs an idle machine."""

import argparse
import http.client
import json
import re
import resource
import socket
import struct
import subprocess
import sys
import tempfile
import time
from pathlib import Path

KEY = "the-key-of-the-benchmark"
TURN_MAX_MS = 50
METRIC_WINDOW_S = 11
BATCH = 500


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as s:
        return int(s.getsockname()[1])


def call(port: int, method: str, path: str, body: object = None) -> str:
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    data = None if body is None else json.dumps(body)
    connection.request(method, path, data, {"Authorization": f"Bearer {KEY}"})
    response = connection.getresponse()
    text = response.read().decode()
    connection.close()
    if response.status >= 300:
        raise OSError(f"{path}: {response.status} {text}")
    return text


def configuration(mqtt: int, api: int, reloaded: bool) -> str:
    topics = [{"filter": "+/%u/#"}, {"filter": "news/#" if reloaded else "old/#"}]
    names = ["default"] if reloaded else ["default", "temporary"]
    return json.dumps(
        {
            "node": {"data_dir": "data"},
            "listeners": [{"name": "tcp", "address": f"127.0.0.1:{mqtt}"}],
            "http": {
                "address": f"127.0.0.1:{api}",
                "keys": [{"name": "admin", "role": "admin", "secret": KEY}],
            },
            "access": {"anonymous": False, "roles": [{"name": n, "topics": topics} for n in names]},
            "log": {"level": "error"},
        }
    )


def packet(kind: int, *parts: bytes | str) -> bytes:
    """A short MQTT 3.1.1 packet. A str gets its length in front."""
    body = b"".join(
        struct.pack(">H", len(p)) + p.encode() if isinstance(p, str) else p for p in parts
    )
    return bytes([kind, len(body)]) + body


def connect_batch(port: int, numbers: range) -> list[socket.socket]:
    clients = []
    for n in numbers:
        source = f"127.0.1.{1 + n // 10_000}"  # one address has too few ports
        s, name = socket.create_connection(("127.0.0.1", port), 60, (source, 0)), f"u{n}"
        s.sendall(
            packet(0x10, "MQTT", b"\4\xc6\0\0", name, f"home/{name}/will", "gone", name, "pw")
            + packet(0x82, b"\0\1", f"home/{name}/set", b"\0")
        )
        clients.append(s)
    for s in clients:
        with s.makefile("rb") as responses:
            if responses.read(9) != b"\x20\2\0\0\x90\3\0\1\0":
                raise OSError("a client was refused")
    return clients


def longest_turn_ms(api: int) -> float:
    metrics = call(api, "GET", "/metrics")
    found = re.findall(r"^dunlin_reactor_turn_max_seconds\S* (\S+)", metrics, re.M)
    return 1000 * max(map(float, found))


def await_ready(api: int) -> None:
    for _ in range(600):
        try:
            call(api, "GET", "/readyz")
            return
        except OSError:
            time.sleep(0.05)
    raise OSError("the node does not start")


def measure(program: str, count: int, folder: Path) -> float:
    mqtt, api, file = free_port(), free_port(), folder / "dunlin.yaml"
    file.write_text(configuration(mqtt, api, reloaded=False))
    clients: list[socket.socket] = []
    with subprocess.Popen([program, "serve", "--config", file], cwd=folder) as node:
        try:
            await_ready(api)
            for first in range(0, count, BATCH):
                numbers = range(first, min(first + BATCH, count))
                users = [
                    {
                        "name": f"u{n}",
                        "secret": "pw",
                        "role": "default" if n % 100 else "temporary",
                        "grants": [{"filter": f"rooms/{n}"}],
                    }
                    for n in numbers
                ]
                call(api, "POST", "/api/v1/import/users", {"users": users})
                clients += connect_batch(mqtt, numbers)
            time.sleep(METRIC_WINDOW_S)
            idle_ms, began = longest_turn_ms(api), time.monotonic()
            file.write_text(configuration(mqtt, api, reloaded=True))
            call(api, "POST", "/api/v1/reload")
            if any(s.recv(1) for s in clients[::100]):
                raise OSError("a client without a role got a packet instead of a disconnect")
            checked_s = time.monotonic() - began
            time.sleep(1)
            turn_ms = longest_turn_ms(api)
            left = json.loads(call(api, "GET", "/api/v1/node"))["connections"]
            if left != count - len(clients[::100]):
                raise OSError(f"{left} of {count} connections are left")
        finally:
            node.kill()
            for s in clients:
                s.close()
    print(
        f"{count} connections: all checked in {checked_s:.2f} s; longest turn {turn_ms:.1f} ms"
        f" (idle: {idle_ms:.1f} ms)"
    )
    return turn_ms


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("program")
    parser.add_argument("--connections", type=int, default=100_000)
    arguments = parser.parse_args()
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    count, turns = min(arguments.connections, files_max - 1000), []
    for size in (count // 10, count):
        with tempfile.TemporaryDirectory() as folder:
            turns.append(measure(str(Path(arguments.program).resolve()), size, Path(folder)))
    return int(max(turns) > TURN_MAX_MS)


if __name__ == "__main__":
    sys.exit(main())
