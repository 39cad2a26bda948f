"""A real OpenTelemetry collector, Rotel. It forwards what it has parsed to this process."""

import gzip
import secrets
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

import pytest
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest

from kit.node import Process, free_ports, port_open, wait_until

FETCH = Path(__file__).resolve().parents[1] / "collector.sh"
PARENT = "00f067aa0ba902b7"


class _Backend(HTTPServer):
    spans: list[dict[str, Any]]


class _Export(BaseHTTPRequestHandler):
    server: _Backend

    def do_POST(self) -> None:
        body = gzip.decompress(self.rfile.read(int(self.headers["Content-Length"])))
        for part in ExportTraceServiceRequest.FromString(body).resource_spans:
            for span in (s for scope in part.scope_spans for s in scope.spans):
                pairs = [*part.resource.attributes, *span.attributes]
                attributes = {a.key: a.value.string_value for a in pairs}
                self.server.spans.append({"span": span, **attributes})
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")


class Collector(Process):
    def __init__(self, folder: Path) -> None:
        super().__init__(folder, "collector")
        self.spans: list[dict[str, Any]] = []
        http, unused, own = free_ports(3)
        self.url = f"http://127.0.0.1:{http}"
        self.server = _Backend(("127.0.0.1", own), _Export)
        self.server.spans = self.spans
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()
        self.launch(
            [
                subprocess.check_output([FETCH], text=True).strip(),
                "start",
                "--otlp-exporter-protocol=http",
                f"--otlp-http-endpoint=127.0.0.1:{http}",
                f"--otlp-grpc-endpoint=127.0.0.1:{unused}",
                f"--otlp-exporter-endpoint=http://127.0.0.1:{own}",
            ]
        )
        wait_until(lambda: port_open(http), 60, self.log_tail)

    def close(self) -> None:
        self.kill9()
        self.server.shutdown()
        self.server.server_close()

    def await_spans(self, trace: str, count: int) -> list[dict[str, Any]]:
        """Each has its attributes, those of its resource, and `span` for the rest."""

        def found() -> list[dict[str, Any]]:
            return [s for s in self.spans if s["span"].trace_id.hex() == trace]

        wait_until(lambda: len(found()) >= count, what=lambda: f"{count} spans: {found()}")
        return sorted(found(), key=lambda s: s["span"].end_time_unix_nano)


@pytest.fixture
def collector(tmp_path):
    running = Collector(tmp_path / "collector")
    yield running
    running.close()


def new_context(flags="01"):
    trace = secrets.token_hex(16)
    return trace, {"traceparent": f"00-{trace}-{PARENT}-{flags}", "tracestate": "shop=7"}


def context_in(pairs):
    return {name: value for name, value in dict(pairs).items() if name.startswith("trace")}


def summary(spans):
    return [(s["span"].name, s["dunlin.state"], s.get("messaging.client.id")) for s in spans]
