"""Floods a node, and measures what its limits admit."""

import socket
import threading
import time

from kit.slow import WAIT_S
from kit.wire import Closed, Wire, connect, publish


def total(node, name, **labels):
    return sum(
        v
        for (n, found), v in node.api.metrics().items()
        if n == name and set(labels.items()) <= set(found)
    )


def wire_from(node, source, version=5):
    """A connection from that address of this machine."""

    class Bound(Wire):
        @staticmethod
        def dial(port, timeout):
            return socket.create_connection(
                ("127.0.0.1", port), timeout=timeout, source_address=(source, 0)
            )

    return Bound(node.port, version)


def answer(node, client_id, version=5, source="127.0.0.1", **more):
    """CONNACK's code, or "closed" when there was none."""
    c = wire_from(node, source, version)
    try:
        c.send(connect(client_id, version, **more))
        return c.expect("connack").reason
    except (Closed, ConnectionError):
        return "closed"
    finally:
        c.close()


def listener(node, **limits):
    node.config["listeners"][0].update(limits)
    return node.start()


class Flood(threading.Thread):
    """Publishes as fast as the broker reads, until it is closed."""

    def __init__(
        self,
        node,
        client_id,
        topic,
        payload=b"x" * 100,
        version=5,
        sock=None,
        below=None,
        frame=bytes,
    ):
        super().__init__(daemon=True)
        self.wire = Wire.open(node.port, client_id, version, sock=sock, keep_alive=2)
        self.socket = below or self.wire.socket  # below the frames of a WebSocket
        self.raw, self.ended, self.over = frame(publish(topic, payload, version) * 100), None, False
        self.start()

    def run(self):
        try:
            while not self.over:
                self.socket.settimeout(0.2)
                try:
                    rest = self.raw
                    while rest and not self.over:
                        try:
                            rest = rest[self.socket.send(rest) :]
                        except TimeoutError:
                            pass
                except OSError as e:
                    self.ended = e
                    return
        finally:
            self.over = True

    def stop(self):
        self.over = True
        self.join(WAIT_S)
        self.socket.close()


def received(node):
    return total(node, "dunlin_messages_received_total")


def rate_of(node, seconds):
    before, began = received(node), time.monotonic()
    time.sleep(seconds)
    after, took = received(node), time.monotonic() - began
    return (after - before) / took


def steady_rate(node):
    """The median, because a stalled process distorts a measurement."""
    return sorted(rate_of(node, 2) for _ in range(3))[1]


def states_in_log(node):
    return {
        line.split("state=")[1].split()[0]
        for line in node.log().splitlines()
        if " overload state=" in line
    }
