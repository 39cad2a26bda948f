"""Clients with persistent sessions, which connect to random nodes and record a history.

They use QoS 1. With `qos2`, three more exchange messages at QoS 2.

with Workload(ports, seed) as load:
    with load.history.fault("kill", port):
        ...
    assert load.finish("disk", 60) == []
"""

import contextlib
import itertools
import random
import threading
import time

from kit.checker import History
from kit.node import wait_until
from kit.wire import Closed, Nothing, Wire, connect, subscribe

WEEK_S = 7 * 86400
RETAINED_TOPICS = [f"kept/{n}" for n in range(20)]


class Client(threading.Thread):
    """Connects again whenever its connection ends."""

    def __init__(self, load, name):
        super().__init__(name=name, daemon=True)
        self.load, self.random = load, random.Random(f"{load.seed} {name}")
        self.log = None  # of the present connection
        self.error = None
        self.unreleased = set()  # identifiers of received QoS 2 messages

    @contextlib.contextmanager
    def connection(self, clean=False):
        port, end = self.random.choice(self.load.ports), "close"
        wire = Wire(port, 5, timeout=15)
        self.log = self.load.history.connection(self.name, node=port, expiry=WEEK_S, clean=clean)
        try:
            wire.send(connect(self.name, 5, clean=clean, props={"session_expiry": WEEK_S}))
            wire.connack = self.receive(wire)
            if wire.connack.reason:
                raise Closed(f"CONNACK {wire.connack.reason:#x}")
            self.log.add("connack", present=wire.connack.session_present)
            yield wire
        except (Closed, OSError):
            end = "closed"
            raise
        finally:
            self.log.add(end)
            wire.close()

    def receive(self, wire, timeout=None):
        packet = wire.recv(timeout)
        if packet.kind == "disconnect":
            raise Closed(f"DISCONNECT {packet.reason:#x}")
        if packet.kind == "publish" and packet.pid not in self.unreleased:
            self.log.delivered(packet)
        return packet

    def subscribe(self, wire):
        self.log.add("subscribe", topic="load/#", qos=1)
        wire.send(subscribe(1, [("load/#", 1)], 5))
        while (packet := self.receive(wire)).kind == "publish":
            wire.ack("puback", packet.pid)
        assert list(packet.codes) == [1], packet
        self.log.add("suback", topic="load/#", qos=1)

    def run(self):
        while not self.load.over.is_set():
            try:
                self.visit()
            except (Closed, Nothing, OSError):
                time.sleep(0.02)
            except Exception as e:  # for the test's thread
                self.error = e
                return


class Publisher(Client):
    WINDOW = 20
    PAUSE_S = 0.1  # before it fills its window again, so that all subscribers keep up

    def __init__(self, load, name):
        super().__init__(load, name)
        self.numbers, self.acknowledged = itertools.count(1), 0
        self.unanswered = {}  # the fields of a `publish` event, by packet identifier

    def next_fields(self):
        return {"topic": f"load/{self.name}"}

    def send(self, wire, pid, dup):
        m = self.unanswered[pid]
        self.log.add("publish", qos=1, **m)
        payload = "" if m.get("empty") else m["message"]
        wire.publish(m["topic"], payload, 1, retain="retain" in m, dup=dup, pid=pid)

    def fill_window(self, wire):
        while len(self.unanswered) < self.WINDOW and not self.load.quiet.is_set():
            number = next(self.numbers)
            pid = number % 65535 + 1
            self.unanswered[pid] = {"message": f"{self.name}:{number}", **self.next_fields()}
            self.send(wire, pid, dup=False)

    def visit(self):
        with self.connection() as wire:
            for pid in self.unanswered:
                self.send(wire, pid, dup=True)
            while not self.load.over.is_set():
                self.fill_window(wire)
                while self.unanswered:
                    self.take(wire, self.receive(wire))
                time.sleep(self.PAUSE_S)

    def take(self, wire, answer):
        action = "ack" if answer.reason < 0x80 else "refuse"
        self.log.add(action, message=self.unanswered[answer.pid]["message"])
        self.acknowledged += action == "ack"
        del self.unanswered[answer.pid]


class Retainer(Publisher):
    """Writes and deletes retained messages."""

    WINDOW, PAUSE_S = 1, 0.002

    def next_fields(self):
        topic = self.random.choice(RETAINED_TOPICS)
        return {"topic": topic, "retain": True, "empty": self.random.random() < 0.3}


class Subscriber(Client):
    """`delay_s`: between a message and its acknowledgement. `away`: how often it leaves."""

    def __init__(self, load, name, delay_s=0.0, away=0.0):
        super().__init__(load, name)
        self.delay_s, self.away, self.is_subscribed = delay_s, away, True
        with self.connection(clean=True) as wire:
            self.subscribe(wire)

    def visit(self):
        with self.connection() as wire:
            self.is_subscribed &= wire.connack.session_present
            if not self.is_subscribed:
                self.subscribe(wire)
                self.is_subscribed = True
            while not self.load.over.is_set():
                with contextlib.suppress(Nothing):
                    message = self.receive(wire, 0.1)
                    if not self.load.quiet.is_set():
                        time.sleep(self.delay_s)
                        if self.random.random() < self.away:
                            break
                    wire.ack("puback", message.pid)
        time.sleep(self.random.uniform(0, 0.5))


class Qos2Publisher(Publisher):
    """Uses the lowest free identifier, so that one which the node fails to forget is noticed."""

    PAUSE_S = 0.02

    def __init__(self, load, name):
        super().__init__(load, name)
        self.released = set()

    def send(self, wire, pid, dup):
        if pid in self.released:
            return wire.ack("pubrel", pid)
        m = self.unanswered[pid]
        self.log.add("publish", qos=2, **m)
        return wire.publish(m["topic"], m["message"], 2, dup=dup, pid=pid)

    def fill_window(self, wire):
        for pid in range(1, 9):
            if pid not in self.unanswered and not self.load.quiet.is_set():
                name = f"{self.name}:{next(self.numbers)}"
                self.unanswered[pid] = {"message": name, "topic": f"once/{self.name}"}
                self.send(wire, pid, dup=False)

    def take(self, wire, answer):
        if answer.kind == "pubcomp":
            self.released.remove(answer.pid)
            del self.unanswered[answer.pid]
            return
        assert answer.reason < 0x80, answer
        self.log.add("ack", message=self.unanswered[answer.pid]["message"])
        self.acknowledged += 1
        self.released.add(answer.pid)
        wire.ack("pubrel", answer.pid)


class Qos2Subscriber(Client):
    def __init__(self, load, name):
        super().__init__(load, name)
        with self.connection(clean=True) as wire:
            self.log.add("subscribe", topic="once/#", qos=2)
            wire.subscribe("once/#", 2)
            self.log.add("suback", topic="once/#", qos=2)

    def visit(self):
        with self.connection() as wire:
            if not wire.connack.session_present:
                self.unreleased.clear()
            while not self.load.over.is_set():
                with contextlib.suppress(Nothing):
                    packet = self.receive(wire, 0.1)
                    if packet.kind == "publish":
                        self.unreleased.add(packet.pid)
                        wire.ack("pubrec", packet.pid)
                    else:
                        self.unreleased.discard(packet.pid)
                        wire.ack("pubcomp", packet.pid)


class CleanStarter(Client):
    """Discards its session again and again. Nothing of an old session may come back."""

    def visit(self):
        with self.connection(clean=True) as wire, contextlib.suppress(Nothing):
            self.receive(wire, 0.05)
        if self.load.quiet.is_set():
            self.load.over.wait()
            return
        with self.connection() as wire:
            self.subscribe(wire)
            time.sleep(self.random.uniform(0, 0.3))


class Workload:
    def __init__(self, ports, seed, qos2=False):
        self.ports, self.seed, self.history = ports, seed, History()
        self.quiet, self.over = threading.Event(), threading.Event()
        self.publishers = [Publisher(self, f"p{i}") for i in range(3)]
        self.publishers.append(Retainer(self, "retainer"))
        if qos2:
            self.publishers += [Qos2Publisher(self, f"q{i}") for i in range(2)]
        self.clients = [
            *self.publishers,
            Subscriber(self, "fast"),
            Subscriber(self, "slow", delay_s=0.001),
            Subscriber(self, "restless", away=0.01),
            Subscriber(self, "absent", away=1.0),
        ]
        if qos2:
            self.clients.append(Qos2Subscriber(self, "once"))
        if len(ports) == 1:
            self.clients.append(CleanStarter(self, "clean"))

    def __enter__(self):
        for c in self.clients:
            c.start()
        return self

    def __exit__(self, *_):
        self.quiet.set()
        self.over.set()
        for c in self.clients:
            c.join(30)
        assert not (errors := {c.name: c.error for c in self.clients if c.error}), errors

    def probe_retained(self, port):
        wire, found = Wire.open(port, "reader", version=5, timeout=30), {}
        wire.subscribe("kept/#", qos=0)
        with contextlib.suppress(Nothing):
            while len(found) < len(RETAINED_TOPICS):
                message = wire.expect("publish", timeout=3)
                found[message.topic] = message.payload.decode()
        wire.disconnect()
        for topic in RETAINED_TOPICS:
            self.history.add("retained", port, topic=topic, message=found.get(topic))

    def await_backlogs(self, seconds):
        """The checker takes a queued message for a lost one, and needs long to judge each."""
        deadline, events = time.monotonic() + seconds, None
        while events != len(self.history.lines) and time.monotonic() < deadline:
            events = len(self.history.lines)
            time.sleep(1.5)

    def finish(self, mode, seconds):
        """Publishes nothing new, and returns the violations that remain after that time."""
        self.quiet.set()
        wait_until(lambda: not any(p.unanswered for p in self.publishers), 60, "the last PUBACK")
        self.await_backlogs(seconds)
        self.history.lasting_violations(mode, seconds)
        for port in self.ports:
            self.probe_retained(port)
        return self.history.violations(mode)
