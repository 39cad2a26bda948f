#!/usr/bin/env python3
"""What history and OpenTelemetry cost: the CPU time of a CONNECT with everything on, and the
throughput while the collector or the history's table is stalled, with every message selected.

Each figure is the median of the ratios of two runs that follow each other. The collector is a sink
that responds at once, or never. The exit code is 1 if a goal is missed.
"""

import argparse
import contextlib
import json
import resource
import socket
import statistics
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
from kit.node import Dunlin  # noqa: E402
from kit.postgresql import PostgreSQL  # noqa: E402


class Sink(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")


def cpu_ns(node: Dunlin) -> int:
    threads = Path(f"/proc/{node.process.pid}/task").glob("*/schedstat")
    return sum(int(thread.read_text().split()[0]) for thread in threads)


class Bench:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.sink = ThreadingHTTPServer(("127.0.0.1", 0), Sink)
        threading.Thread(target=self.sink.serve_forever, daemon=True).start()

    @contextlib.contextmanager
    def node(self, config: dict[str, Any]) -> Iterator[Dunlin]:
        with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:
            quiet = {"node": {"reactors": 1}, "log": {"level": "warn"}}
            node = Dunlin(str(self.options.dunlin.resolve()), Path(folder), quiet | config).start()
            try:
                yield node
            finally:
                node.stop()

    def load(self, node: Dunlin, arguments: str) -> Any:
        arguments += f" --target 127.0.0.1:{node.port} --quiet --json -"
        done = subprocess.run([self.options.load, *arguments.split()], capture_output=True)
        if done.returncode != 0:
            sys.exit(done.stderr.decode())
        return json.loads(done.stdout)

    def throughput(self, node: Dunlin) -> float:
        result = self.load(node, f"fan-in --qos 1 --seconds {self.options.seconds}")
        return float(result["delivered_per_s"])

    def connect(self, on: bool) -> float:
        """Includes the disconnects, and the work of all threads. No event is dropped."""
        config = {
            "commands": {"enabled": True},
            "history": {"enabled": True, "events_per_s_max": 1_000_000},
            "opentelemetry": {"endpoint": f"http://127.0.0.1:{self.sink.server_port}"},
        }
        with self.node(config if on else {}) as node:
            node.api.get("/api/v1/clients/x/events")  # opens the history
            before = cpu_ns(node)
            self.load(node, f"connect --clients {self.options.clients} --hold 0 --per-address 5000")
            time.sleep(1)
            return (cpu_ns(node) - before) / 1000 / int(self.options.clients)

    def collector(self, stalled: bool) -> float:
        with socket.create_server(("127.0.0.1", 0)) as silent:
            port = silent.getsockname()[1] if stalled else self.sink.server_port
            settings = {"endpoint": f"http://127.0.0.1:{port}", "sample_ratio": 1}
            with self.node({"opentelemetry": settings}) as node:
                return self.throughput(node)

    def history(self, server: PostgreSQL, stalled: bool) -> float:
        database = server.database()
        config = {"history": {"enabled": True, "topics": ["#"]}, **database.config()}
        with self.node(config) as node, server.psql(database.name) as locker:
            if stalled:
                print("BEGIN; LOCK dunlin.history; SELECT 'locked';", file=locker.stdin, flush=True)
                assert any("locked" in line for line in locker.stdout)
            return self.throughput(node)

    def ratio(self, title: str, measure: Callable[[bool], float]) -> float:
        runs = [(measure(True), measure(False)) for _ in range(self.options.repeats)]
        ratio = statistics.median(a / b for a, b in runs)
        print(f"{title}: {ratio:.3f}  ({', '.join(f'{a:.0f} / {b:.0f}' for a, b in runs)})")
        return ratio


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("dunlin", type=Path)
    parser.add_argument("load")
    for name, default in (("--repeats", 3), ("--seconds", 3), ("--clients", 10_000)):
        parser.add_argument(name, type=int, default=default)
    files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))
    bench = Bench(parser.parse_args())
    met = bench.ratio("CPU us for a connection, all on / off (goal 1.3)", bench.connect) <= 1.3
    title = "messages/s, stalled / working {} (goal 0.97)"
    met &= bench.ratio(title.format("collector"), bench.collector) >= 0.97
    server = PostgreSQL(0)
    try:
        server.start()
        met &= bench.ratio(title.format("history"), lambda s: bench.history(server, s)) >= 0.97
    finally:
        server.remove()
    return met


if __name__ == "__main__":
    sys.exit(not main())
