"""A webhook and a remote MQTT broker whose answers a test decides."""

import contextlib
import json
import socket
import socketserver
import ssl
import threading
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

from kit import wire

Json = dict[str, Any]


def _accept_tls(context: ssl.SSLContext, plain: socket.socket) -> ssl.SSLSocket | None:
    """After a failed handshake it waits for the client, so that no reset overtakes the alert."""
    secure = context.wrap_socket(plain.dup(), server_side=True, do_handshake_on_connect=False)
    try:
        secure.do_handshake()
    except OSError:
        with contextlib.suppress(OSError), secure:
            while plain.recv(4096):
                pass
        return None
    return secure


class MockWebhook(ThreadingHTTPServer):
    """answer(payloads) gives the status. A failure has the body `explanation`."""

    request_queue_size = 128
    explanation = b"temperature\nis missing"

    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), _WebhookHandler)
        self.tls = tls
        self.answer: Callable[[list[str]], int] = lambda payloads: 200
        self.accepted: list[Json] = []
        self.requests: list[tuple[Any, bytes]] = []
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def finish_request(self, request: Any, client_address: Any) -> None:
        if connection := _accept_tls(self.tls, request) if self.tls else request:
            with contextlib.suppress(OSError):
                super().finish_request(connection, client_address)

    def connector(self, **more: Any) -> Json:
        url = f"http{'s' if self.tls else ''}://127.0.0.1:{self.server_port}/"
        return {"name": "remote", "webhook": {"url": url, **more}}

    def payloads(self) -> list[str]:
        return [m["payload"] for m in self.accepted]

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


class _WebhookHandler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: MockWebhook

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        posted = json.loads(body)
        messages = posted.get("events") or posted["messages"]
        self.server.requests.append((self.headers, body))
        status = self.server.answer([m["payload"] for m in posted.get("messages", [])])
        text = b"" if status == 200 else self.server.explanation
        if status == 200:
            self.server.accepted += messages
        head = f"HTTP/1.1 {status} X\r\nContent-Length: {len(text)}\r\n\r\n"
        self.wfile.write(head.encode() + text)

    def log_message(self, *_: Any) -> None:
        pass


class MockBroker(socketserver.ThreadingTCPServer):
    """answer(publish) gives the reason code of the PUBACK; None closes the connection."""

    daemon_threads = True

    def __init__(self, version: int = 5, tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.version, self.tls = version, tls
        self.answer: Callable[[wire.Packet], int | None] = lambda publish: 0
        self.granted_qos = 1
        self.sessions: set[str] = set()
        self.properties: Json = {}  # of the CONNACK
        self.client_ids: list[str] = []
        self.subscribes: list[list[str]] = []
        self.accepted: list[wire.Packet] = []
        self.connections: list[socket.socket] = []
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def connector(self, **more: Any) -> Json:
        server = f"127.0.0.1:{self.server_address[1]}"
        return {"name": "remote", "mqtt": {"server": server, "client_id": "site", **more}}

    def payloads(self) -> list[str]:
        return [p.payload.decode() for p in self.accepted]

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def finish_request(self, request: Any, client_address: Any) -> None:
        connection = _accept_tls(self.tls, request) if self.tls else request
        if connection is None:
            return
        with contextlib.suppress(OSError, IndexError), connection.makefile("rb") as stream:
            while True:
                first, length, shift = stream.read(1)[0], 0, 0
                while (byte := stream.read(1)[0]) & 128:
                    length, shift = length | (byte & 127) << shift, shift + 7
                if not self._respond(connection, first, stream.read(length | byte << shift)):
                    return

    def _respond(self, connection: socket.socket, first: int, body: bytes) -> bool:
        kind, r, five = wire.NAMES[first >> 4], wire.Reader(body), self.version == 5
        if kind == "connect":
            if r.take(10)[6] != self.version:
                connection.sendall(b"\x20\x02\x00\x01")
                return False
            if five:
                r.properties()
            self.client_ids.append(r.text())
            self.connections.append(connection)
            properties = wire.encode_props(self.properties) if five else b""
            flags = bytes([self.client_ids[-1] in self.sessions and not body[7] & 2, 0])
            self.sessions.add(self.client_ids[-1])
            connection.sendall(wire.packet("connack", 0, flags + properties))
        elif kind == "subscribe":
            head, filters = r.take(3 if five else 2), []
            while r.left():
                filters.append(r.text())
                r.byte()
            self.subscribes.append(filters)
            codes = bytes([self.granted_qos] * len(filters))
            connection.sendall(wire.packet("suback", 0, head + codes))
        elif kind == "publish":
            publish = wire.decode(first, body, self.version)
            if (code := self.answer(publish)) is None:
                return False
            if code == 0:
                self.accepted.append(publish)
            connection.sendall(wire.ack("puback", publish.pid, self.version, code))
        return kind != "disconnect"
