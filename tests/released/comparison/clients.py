"""Applications on kit.wire that share one thread, and report to the ledger.

Like a client library, a Client has a window, reconnects, and retransmits after a reconnect.
"""

import selectors
import time
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from kit import wire

TICK_S = 0.02
RECONNECT_S = 0.3


class Loop:
    """Reads the clients' sockets, and calls each task with the time, once in a tick."""

    def __init__(self):
        self.selector = selectors.DefaultSelector()
        self.tasks = []
        self.ticked_at = time.monotonic()
        self.stall = 0.0  # the longest time between two ticks

    def run(self, seconds, until=lambda: False):
        """Returns whether the condition has ended the run."""
        end = time.monotonic() + seconds
        while not until():
            if time.monotonic() >= end:
                return False
            self._tick()
        return True

    def _tick(self):
        while True:
            left = self.ticked_at + TICK_S - time.monotonic()
            for key, _ in self.selector.select(max(left, 0)):
                key.data.read(time.monotonic())
            if left <= 0:
                break
        now = time.monotonic()
        self.stall, self.ticked_at = max(self.stall, now - self.ticked_at), now
        for task in list(self.tasks):
            task(now)


@dataclass
class Options:
    version: int = 4
    clean: bool = False
    user: str | None = None
    password: str | None = None
    qos: int = 1  # of its messages and of its subscription
    window: int = 20  # its unacknowledged messages
    patience: float | None = None  # it reconnects if an acknowledgement takes this many seconds
    receive_max: int | None = None  # implies MQTT 5
    no_local: bool = False  # needs MQTT 5
    rate: float | None = None  # the messages that it handles per second; None: all at once


class Client:
    """`publishers` and `receivers` are its parties in the ledger; it needs at least one."""

    def __init__(self, loop, port, client_id, publishers=None, receivers=None, **options):
        self.loop, self.port, self.id = loop, port, client_id
        self.publishers, self.receivers, self.options = publishers, receivers, Options(**options)
        self.version = 5 if self.options.receive_max else self.options.version
        self.wire, self.output, self.is_ready = None, bytearray(), False
        self.connect_at = None  # None: it stays away
        self.unsent = deque()  # topic and size
        self.in_flight = {}  # packet ID -> message, the packet to retransmit, when that was sent
        self.free_ids = list(range(self.options.window, 0, -1))  # the last freed is used first
        self.inbox, self.unreleased = deque(), set()
        self.credit, self.worked_at = 0.0, time.monotonic()
        loop.tasks.append(self.tick)
        self.join()

    def join(self):
        self.connect_at = 0.0

    def leave(self, politely=True):
        if self.wire and politely:
            self.output += wire.packet("disconnect", 0, b"")
            self._flush()
        self._close()
        self.connect_at = None

    def publish(self, topic, size=0):
        self.unsent.append((topic, size))

    def tick(self, now):
        if not self.wire and self.connect_at is not None and now >= self.connect_at:
            self._connect()
        if self.is_ready and self.options.patience and self.in_flight:
            if now - min(at for _, _, at in self.in_flight.values()) > self.options.patience:
                self._lose_connection(now)
        self._work(now)

    def read(self, now):
        try:
            packets = self.wire.packets()
        except wire.Closed:
            self._lose_connection(now)
            return
        for packet in packets:
            self._on_packet(packet, now)
        self._work(now)

    def _connect(self):
        o = self.options
        props = {
            "session_expiry": 0 if o.clean else 3600,
            "receive_maximum": o.receive_max or 65535,
        }
        try:
            self.wire = wire.Wire(self.port, self.version)
        except ConnectionError:  # the node is restarting
            self.connect_at = time.monotonic() + RECONNECT_S
            return
        self.wire.socket.setblocking(False)
        self.loop.selector.register(self.wire.socket, selectors.EVENT_READ, self)
        login = {"user": o.user, "password": o.password}
        self.output += wire.connect(self.id, self.version, o.clean, 0, props, **login)

    def _close(self):
        if self.wire:
            self.loop.selector.unregister(self.wire.socket)
            self.wire.close()
        self.wire, self.is_ready = None, False
        self.output.clear()
        self.inbox.clear()

    def _lose_connection(self, now):
        """A refused attempt is no disconnect: their number depends only on RECONNECT_S."""
        for party in filter(None, (self.publishers, self.receivers)):
            party.disconnects += self.wire.accepted
        self._close()
        self.connect_at = now + RECONNECT_S

    def _on_packet(self, p, now):
        if p.kind == "publish":
            self.inbox.append(p)
        elif p.kind in ("puback", "pubrec", "pubcomp"):
            self._on_response(p, now)
        elif p.kind == "pubrel":
            self.unreleased.discard(p.pid)
            self.output += wire.ack("pubcomp", p.pid)
        elif p.kind == "suback":
            self.is_ready = True
        elif p.kind == "connack" and p.reason == 0:
            self._resume(p.session_present, now)

    def _resume(self, session_present, now):
        if not session_present:
            self.unreleased.clear()
        if self.receivers:
            filters = [(self.receivers.filter, self.options.qos | self.options.no_local << 2)]
            self.output += wire.subscribe(65535, filters, self.version)
        self.is_ready = not self.receivers
        for pid, (message, packet, _) in self.in_flight.items():
            self._send(pid, message, packet, packet, now)

    def _on_response(self, p, now):
        if p.pid not in self.in_flight:
            return
        message = self.in_flight[p.pid][0]
        if message.answered_at is None:
            self.publishers.answer(message, p.reason < 0x80, now)
        if p.kind == "pubrec" and p.reason < 0x80:
            release = wire.ack("pubrel", p.pid)
            self._send(p.pid, message, release, release, now)
        else:
            del self.in_flight[p.pid]
            self.free_ids.append(p.pid)

    def _send(self, pid, message, packet, retransmission, now):
        self.in_flight[pid] = message, retransmission, now
        self.output += packet

    def _work(self, now):
        rate = self.options.rate
        if rate:  # it makes up for a short stall of this process
            self.credit = min(self.credit + rate * (now - self.worked_at), rate / 4)
        self.worked_at = now
        while self.inbox and (not rate or self.credit >= 1):
            self.credit -= bool(rate)
            self._handle(self.inbox.popleft(), now)
        while self.is_ready and self.unsent and self.free_ids:
            (topic, size), pid = self.unsent.popleft(), self.free_ids.pop()
            message = self.publishers.send(topic, now)
            payload = str(message.number).ljust(size)
            packet = wire.publish(topic, payload, self.version, self.options.qos, pid)
            self._send(pid, message, packet, bytes([packet[0] | 8]) + packet[1:], now)
        self._flush()

    def _handle(self, p, now):
        if p.qos < 2 or p.pid not in self.unreleased:
            self.receivers.receive(int(p.payload), now)
        if p.qos == 2:
            self.unreleased.add(p.pid)
        if p.qos:
            self.output += wire.ack("puback" if p.qos == 1 else "pubrec", p.pid)

    def _flush(self):
        if self.output:
            try:
                del self.output[: self.wire.socket.send(self.output)]
            except (BlockingIOError, ConnectionError):
                pass  # read() notices a closed connection


class Forwarder(Client):
    """Publishes a message for each one that it receives, and acknowledges after that PUBACK."""

    TOPIC = "up/forwarded"

    def __init__(self, *arguments, **options):
        self.owed = deque()  # the connection and the packet ID of each unacknowledged message
        super().__init__(*arguments, **options)

    def _handle(self, p, now):
        self.receivers.receive(int(p.payload), now)
        self.owed.append((self.wire, p.pid))
        self.publish(self.TOPIC)

    def _on_response(self, p, now):
        if p.pid in self.in_flight and self.in_flight[p.pid][0].topic == self.TOPIC:
            connection, pid = self.owed.popleft()
            if connection is self.wire:
                self.output += wire.ack("puback", pid)
        super()._on_response(p, now)


class BatchWorker(Client):
    """Acknowledges when it has a full batch, or when its oldest message has waited for 3 s."""

    BATCH, WAIT_S = 1000, 3

    def __init__(self, *arguments, **options):
        self.batch, self.due_at = [], 0.0
        super().__init__(*arguments, **options)

    def _handle(self, p, now):
        if not self.batch:
            self.due_at = now + self.WAIT_S
        self.batch.append(p)

    def _work(self, now):
        if len(self.batch) >= self.BATCH or now >= self.due_at:
            while self.batch:
                super()._handle(self.batch.pop(0), now)
        super()._work(now)


class OrderedWorker(Client):
    """Discards a message that comes after a later one of its topic, so that it counts as lost.

    Workers that share `latest` need that order among all of them.
    """

    def __init__(self, *arguments, **options):
        self.latest = {}  # topic -> number
        super().__init__(*arguments, **options)

    def _handle(self, p, now):
        if int(p.payload) < self.latest.get(p.topic, 0):
            self.output += wire.ack("puback", p.pid)
            return
        self.latest[p.topic] = int(p.payload)
        super()._handle(p, now)


class Visitor(Client):
    """Connects, publishes `count` messages, and leaves for good after `linger` seconds.

    It does not return if the node ends its connection earlier.
    """

    def __init__(self, loop, port, client_id, party, topic, count, linger, politely, **options):
        super().__init__(loop, port, client_id, party, **options)
        self.linger, self.politely, self.leave_at = linger, politely, None
        for _ in range(count):
            self.publish(topic)

    def _lose_connection(self, now):
        super()._lose_connection(now)
        if self.leave_at is not None:
            self.leave_at, self.connect_at = now, None

    def _work(self, now):
        super()._work(now)
        if self.is_ready and self.leave_at is None:
            self.leave_at = now + self.linger
        if self.leave_at is not None and now >= self.leave_at:
            self.leave(self.politely)
            self.loop.tasks.remove(self.tick)


class ApiCaller:
    """Publishes through the HTTP API, one call at a time. It tries again if it is told to.

    After `patience` seconds without a response, it closes the connection and does not try again.
    """

    def __init__(self, loop, api, publishers, qos, patience):
        self.api, self.publishers, self.qos, self.patience = api, publishers, qos, patience
        self.unsent, self.message, self.size, self.call = deque(), None, 0, None
        self.thread = ThreadPoolExecutor(1)
        loop.tasks.append(self.tick)

    def publish(self, topic, size=0):
        self.unsent.append((topic, size))

    def _post(self, body):
        try:
            return self.api.call("POST", "/api/v1/messages", body, self.patience)
        except TimeoutError:
            return 504, ""

    def tick(self, now):
        if self.call and self.call.done():
            (status, text), self.call = self.call.result(), None
            if "try again" not in text:
                self.publishers.answer(self.message, status < 300, now)
                self.message = None
        if not self.message and self.unsent:
            topic, self.size = self.unsent.popleft()
            self.message = self.publishers.send(topic, now)
        if self.message and not self.call:
            m = self.message
            body = {"topic": m.topic, "payload": str(m.number).ljust(self.size), "qos": self.qos}
            self.call = self.thread.submit(self._post, body)
