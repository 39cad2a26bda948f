"""The publishers and receivers of everyday.py, all in one thread."""

import os
import random
import time
from collections import deque
from collections.abc import Iterable
from dataclasses import dataclass
from functools import partial

from everyday_http import Commander, Webhook
from everyday_loop import Loop
from kit import wire
from kit.cluster import Node

DEVICES, TOPICS, CONNECTING_MAX = 1000, 200, 200
COMMANDS = ("command", "local-command")
# In the order of the rows. Sessions are last, since nodes store their acknowledgements later.
RECEIVERS = {"rule": 0, "clean": TOPICS, **dict.fromkeys(COMMANDS, TOPICS)}
RECEIVERS |= {"group": 6, "sessions": TOPICS}
DIGITS = 10  # of the message's number, with which its 100 bytes begin


@dataclass(frozen=True)
class Load:
    """Random arrivals at `rate`, or `publishers` that each keep `window` messages in flight."""

    to: str = "idle"
    rate: int = 0
    publishers: int = 0
    window: int = 0
    rule: int = 0  # its index
    backend_ms: float | None = 0  # None: the backend is absent


class Client:
    def __init__(self, traffic: Traffic, port: int, name: str, clean: bool, topic: str) -> None:
        self.traffic, self.topic, self.wire = traffic, topic, wire.Wire(port)
        self.in_flight: deque[int] = deque()
        self.wire.send(wire.connect(name, clean=clean, keep_alive=0))
        traffic.loop.watch(self.wire.socket, self.read)

    def publish(self, count: int) -> None:
        packets = []
        for _ in range(count):
            number, payload = self.traffic.new_message()
            self.in_flight.append(number)
            topic = f"{self.traffic.parent}/{number % TOPICS}"
            packets.append(wire.publish(topic, payload, qos=1, pid=self.wire.next_pid()))
        self.wire.send(b"".join(packets))

    def read(self) -> None:
        responses, freed = [], 0
        for packet in self.wire.packets():
            if packet.kind == "publish":
                self.traffic.on_delivery(packet.payload)
                responses.append(wire.ack("puback", packet.pid))
            elif packet.kind == "puback":
                self.traffic.acknowledged[self.in_flight.popleft()] = time.monotonic()
                freed += 1
            elif packet.reason or packet.codes not in ([], [1]):
                raise AssertionError(f"refused: {packet}")
            elif packet.kind == "connack" and self.topic:
                responses.append(wire.subscribe(1, [(self.topic, 1)]))
            else:
                self.traffic.connecting -= 1
        if responses:
            self.wire.send(b"".join(responses))
        if freed and self.traffic.load.window:
            self.publish(freed)


class Traffic:
    """Records when each message of the current load was sent, acknowledged and delivered."""

    def __init__(self, loop: Loop, webhook_port: int) -> None:
        self.loop, self.commander, self.random = loop, Commander(loop), random.Random()
        self.webhook = Webhook(loop, webhook_port, self.on_delivery)
        self.nodes: list[Node] = []
        self.devices: list[Client] = []
        self.load, self.parent, self.count, self.connecting = Load(), "", 0, 0
        self.sent: dict[int, float] = {}  # by the message's number
        self.acknowledged: dict[int, float] = {}
        self.delivered: dict[int, float] = {}

    def connect(self, nodes: list[Node], receivers: Iterable[str]) -> None:
        self.nodes = nodes
        self.devices = [self.client(n, f"d{n}", True) for n in range(DEVICES)]
        for to in receivers:
            for n in range(RECEIVERS[to]):
                name = f"{to}{n}"
                special = {"group": "$share/all/group/#", **dict.fromkeys(COMMANDS, name)}
                self.client(n + 1, name, to == "clean", special.get(to, f"{to}/{n}"))
        self.await_connections(0)

    def node(self, index: int) -> Node:
        return self.nodes[index % len(self.nodes)]

    def client(self, node: int, name: str, clean: bool, topic: str = "") -> Client:
        self.await_connections(CONNECTING_MAX)
        self.connecting += 1
        return Client(self, self.node(node).port, name, clean, topic)

    def await_connections(self, left: int) -> None:
        self.loop.run_until(
            lambda: self.connecting <= left, lambda: f"{self.connecting} clients are not connected"
        )

    def start(self, load: Load) -> None:
        self.load, self.parent = load, f"rule{load.rule}" if load.to == "rule" else load.to
        self.sent, self.acknowledged, self.delivered = {}, {}, {}
        if load.backend_ms is None:
            self.webhook.stop()
        else:
            self.webhook.delay_s = load.backend_ms / 1000
        if load.rate:
            self.random.seed(load.rate)  # so that all programs get the same arrivals
            self.arrive(load, time.monotonic())
        for device in self.devices[: load.publishers]:
            device.publish(load.window)

    def finish(self) -> None:
        """Stops sending, and awaits every acknowledgement and delivery."""
        awaited = {"acknowledged": self.acknowledged}
        if self.load.backend_ms is not None:
            awaited["delivered"] = self.delivered
        self.load = Load()
        for state, times in awaited.items():
            self.await_all(state, times)

    def await_all(self, state: str, times: dict[int, float]) -> None:
        self.loop.run_until(
            lambda: len(times) == len(self.sent),
            lambda: f"only {len(times)} of {len(self.sent)} messages are {state}",
        )

    def arrive(self, load: Load, due: float) -> None:
        if load is not self.load:
            return
        if load.to in COMMANDS:
            self.send_command()
        else:
            self.devices[self.count % DEVICES].publish(1)
        due += self.random.expovariate(load.rate)
        self.loop.at(due, partial(self.arrive, load, due))

    def send_command(self) -> None:
        number, payload = self.new_message()
        to, n = self.load.to, number % TOPICS

        def on_stored() -> None:
            self.acknowledged[number] = time.monotonic()

        node = self.node(n + 1 if to == "local-command" else n)
        self.commander.send(node.http_port, f"{to}{n}", number, payload, on_stored)

    def new_message(self) -> tuple[int, str]:
        number, self.count = self.count, self.count + 1
        self.sent[number] = time.monotonic()
        return number, f"{number:0{DIGITS}}{os.urandom((100 - DIGITS) // 2).hex()}"

    def on_delivery(self, payload: str | bytes) -> None:
        """Ignores duplicates, so that they cannot hide a loss."""
        if (number := int(payload[:DIGITS])) in self.sent:
            self.delivered.setdefault(number, time.monotonic())
