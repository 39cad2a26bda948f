"""MQTT 3.1.1 clients for costs.py, all in one thread."""

import os
import select
import time
from collections import Counter
from collections.abc import Callable

from kit import wire


class Loop:
    """Counts the packets that the clients receive in `seen`, by their kind."""

    def __init__(self) -> None:
        self.epoll = select.epoll()
        self.clients: dict[int, Client] = {}
        self.seen: Counter[str] = Counter()

    def turn(self, timeout: float) -> None:
        for fd, _ in self.epoll.poll(timeout):
            self.clients[fd].read()

    def expect(self, kind: str, count: int = 1) -> None:
        end = time.monotonic() + 120
        while self.seen[kind] < count:
            assert time.monotonic() < end, f"expected {count} of {kind}, saw {self.seen}"
            self.turn(0.1)
        self.seen[kind] -= count

    def pace(self, count: int, rate: float, step: Callable[[int], None]) -> None:
        """Calls step(0), step(1), ... evenly."""
        began = time.monotonic()
        for i in range(count):
            while (left := began + i / rate - time.monotonic()) > 0:
                self.turn(left)
            step(i)


class Client:
    def __init__(self, loop: Loop, port: int, name: str, clean: bool = False) -> None:
        self.loop, self.wire = loop, wire.Wire(port)
        self.connected = False
        self.wire.send(wire.connect(name, clean=clean, keep_alive=0))
        loop.clients[self.wire.socket.fileno()] = self
        loop.epoll.register(self.wire.socket, select.EPOLLIN)

    def publish(self, topic: str) -> None:
        self.wire.publish(topic, os.urandom(50).hex(), 1)

    def subscribe(self, *filters: str) -> None:
        self.wire.send(wire.subscribe(self.wire.next_pid(), [(f, 1) for f in filters]))

    def leave(self) -> None:
        while not self.connected:
            self.loop.turn(0.1)
        self.wire.send(b"\xe0\0")
        self.wire.close()

    def read(self) -> None:
        self.connected = True
        for p in self.wire.packets():
            assert all(code < 0x80 for code in p.codes) and not p.reason, f"refused: {p}"
            self.loop.seen[p.kind] += 1
            if p.kind == "publish":
                self.wire.ack("puback", p.pid)
