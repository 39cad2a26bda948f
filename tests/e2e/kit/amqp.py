"""A small AMQP 0-9-1 client that logs in as the official server-sdk does, and can misbehave."""

import base64
import hashlib
import hmac
import socket
import struct

DEAD_LETTERS = "dunlin_amqp_dead_letters_total", ()


def short(text: bytes) -> bytes:
    return bytes([len(text)]) + text


def long(text: bytes) -> bytes:
    return struct.pack(">I", len(text)) + text


def table(values: dict[bytes, bytes]) -> bytes:
    return long(b"".join(short(name) + b"S" + long(text) for name, text in values.items()))


def frame(kind: int, channel: int, payload: bytes) -> bytes:
    return struct.pack(">BHI", kind, channel, len(payload)) + payload + b"\xce"


def method(channel: int, number: tuple[int, int], arguments: bytes = b"") -> bytes:
    return frame(1, channel, struct.pack(">HH", *number) + arguments)


class Amqp:
    def __init__(
        self,
        port: int,
        key: str,
        secret: str,
        custom: bool = False,
        signed=b"1700000000000",
        instance: str = "any",
        heartbeat: int = 30,
        sock: socket.socket | None = None,
    ):
        self.socket = sock or socket.create_connection(("127.0.0.1", port), timeout=10)
        self.input = b""
        user = base64.b64encode(f"0:{instance}:{key}".encode())
        password = base64.b64encode(hmac.new(secret.encode(), signed, hashlib.sha1).digest())
        self.socket.sendall(b"AMQP\0\0\x09\x01")
        self.expect((10, 10))
        answer = b"\0" + user + b"\0" + password
        client = {b"signKey": signed} | ({b"customAuth": b"true"} if custom else {})
        start_ok = table(client) + short(b"PLAIN") + long(answer) + short(b"en_US")
        self.socket.sendall(method(0, (10, 11), start_ok))
        self.expect((10, 30))
        self.socket.sendall(method(0, (10, 31), struct.pack(">HIH", 16, 131072, heartbeat)))
        self.socket.sendall(method(0, (10, 40), short(b"MQTT") + b"\0\0"))
        self.expect((10, 41))
        self.socket.sendall(method(1, (20, 10), b"\0"))
        self.expect((20, 11))

    def read(self) -> tuple[int, bytes]:
        """The next frame: its kind and payload."""
        while len(self.input) < 7 or len(self.input) < self._size():
            got = self.socket.recv(65536)
            if not got:
                raise ConnectionError("the server has closed the connection")
            self.input += got
        kind, size = self.input[0], self._size()
        payload, self.input = self.input[7 : size - 1], self.input[size:]
        return kind, payload

    def _size(self) -> int:
        return 8 + int(struct.unpack(">I", self.input[3:7])[0])

    def expect(self, number: tuple[int, int]) -> bytes:
        kind, payload = self.read()
        while kind == 8:  # a heartbeat
            kind, payload = self.read()
        assert kind == 1 and struct.unpack(">HH", payload[:4]) == number, (kind, payload)
        return payload[4:]

    def set_prefetch(self, count: int, size: int = 0) -> None:
        """The response also shows that no delivery has come before it."""
        self.socket.sendall(method(1, (60, 10), struct.pack(">IHB", size, count, 0)))
        self.expect((60, 11))

    def consume(self, queue: str) -> None:
        self.socket.sendall(
            method(1, (60, 20), b"\0\0" + short(queue.encode()) + b"\0\0" + long(b""))
        )
        self.expect((60, 21))

    def take(self) -> tuple[int, bytes]:
        """The next delivery: its number and body."""
        delivery = self.expect((60, 60))
        at = 1 + delivery[0]
        number = int(struct.unpack(">Q", delivery[at : at + 8])[0])
        size = int(struct.unpack(">Q", self.read()[1][4:12])[0])
        body = b""
        while len(body) < size:
            body += self.read()[1]
        return number, body

    def ack(self, number: int, multiple: bool = False) -> None:
        self.socket.sendall(method(1, (60, 80), struct.pack(">QB", number, multiple)))

    def reject(self, number: int) -> None:
        self.socket.sendall(method(1, (60, 120), struct.pack(">QB", number, 2)))

    def close(self) -> None:
        self.socket.close()
