"""The backend of everyday.py: it receives a rule's requests, and sends commands.

The kit's HTTP servers and clients need a thread for each request, which would distort the times.
"""

import contextlib
import json
import re
import socket
import time
from collections import defaultdict
from collections.abc import Callable
from functools import partial

from everyday_loop import Action, Loop

LENGTH = re.compile(rb"(?i)\r\ncontent-length: *(\d+)")
type Handler = Callable[[Connection, bytes, bytes], None]


class Connection:
    """Calls `on_message` with the head and the body of each request or response."""

    def __init__(self, loop: Loop, peer: socket.socket, on_message: Handler) -> None:
        self.loop, self.socket, self.on_message = loop, peer, on_message
        self.buffer, self.is_open = b"", True
        peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        loop.watch(peer, self.read)

    def close(self) -> None:
        if self.is_open:
            self.is_open = False
            self.loop.drop(self.socket)

    def send(self, data: bytes) -> None:
        with contextlib.suppress(OSError):  # read() notices the end
            self.socket.sendall(data)

    def read(self) -> None:
        data = b""
        with contextlib.suppress(ConnectionError):
            data = self.socket.recv(1 << 18)
        if not data:
            return self.close()
        self.buffer += data
        head, whole, body = self.buffer.partition(b"\r\n\r\n")
        if whole and (length := LENGTH.search(head)) and len(body) == int(length[1]):
            self.buffer = b""
            self.on_message(self, head, body)


class Webhook:
    """Passes each payload on at once, and responds `delay_s` later."""

    def __init__(self, loop: Loop, port: int, on_payload: Callable[[str], None]) -> None:
        self.loop, self.on_payload = loop, on_payload
        self.delay_s, self.requests = 0.0, 0
        self.connections: list[Connection] = []
        self.listener = socket.create_server(("127.0.0.1", port), backlog=1024)
        loop.watch(self.listener, self.accept)

    def stop(self) -> None:
        if self.listener.fileno() >= 0:
            self.loop.drop(self.listener)
        for connection in self.connections:
            connection.close()

    def accept(self) -> None:
        self.connections.append(Connection(self.loop, self.listener.accept()[0], self.serve))

    def serve(self, connection: Connection, _: bytes, body: bytes) -> None:
        respond = partial(connection.send, b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
        self.loop.at(time.monotonic() + self.delay_s, respond)
        self.requests += 1
        for message in json.loads(body)["messages"]:
            self.on_payload(message["payload"])


class Commander:
    """Opens as many connections to each node as there are concurrent requests."""

    def __init__(self, loop: Loop) -> None:
        self.loop = loop
        self.unused: dict[int, list[Connection]] = defaultdict(list)  # by port
        self.waiting: dict[Connection, Action] = {}

    def connection(self, port: int) -> Connection:
        while self.unused[port]:
            if (connection := self.unused[port].pop()).is_open:
                return connection
        peer = socket.create_connection(("127.0.0.1", port))
        return Connection(self.loop, peer, partial(self.on_response, port))

    def send(self, port: int, client: str, number: int, payload: str, on_stored: Action) -> None:
        """The command's topic is the client's ID."""
        body = json.dumps({"topic": client, "payload": payload})
        connection = self.connection(port)
        self.waiting[connection] = on_stored
        connection.send(
            f"PUT /api/v1/clients/{client}/commands/c{number} HTTP/1.1\r\n"
            f"Host: 127.0.0.1:{port}\r\nContent-Type: application/json\r\n"
            f"Content-Length: {len(body)}\r\n\r\n{body}".encode()
        )

    def on_response(self, port: int, connection: Connection, head: bytes, body: bytes) -> None:
        assert head.startswith(b"HTTP/1.1 201"), f"a command was refused: {head!r} {body!r}"
        if b"connection: close" in head.lower():
            connection.close()
        self.unused[port].append(connection)
        self.waiting.pop(connection)()
