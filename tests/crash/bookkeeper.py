"""Clients of a node that is killed again and again, and what they have seen.

Publishers number their messages, and send again what the node did not acknowledge. Subscribers
have persistent sessions. The judge knows only what the clients saw:

    with Fleet(port, seed) as fleet:
        fleet.run(0.5); node.kill9(); node.start(); ...
    assert not fleet.faults()
"""
import collections
import random
import threading
import time

from kit.wire import Closed, Nothing, Wire, ack, publish

WEEK_S = 7 * 86400
TRY_AGAIN = (Closed, Nothing, OSError, AssertionError)  # the node is gone, or on its way


class Client:
    """A thread with one client, which connects again whenever its connection ends."""

    def __init__(self, fleet, name):
        self.fleet, self.name, self.faults = fleet, name, []
        self.random = random.Random(f"{fleet.seed} {name}")
        self.thread = threading.Thread(target=self.run, name=name)

    def connect(self, clean=False):
        return Wire.open(self.fleet.port, self.name, version=5, clean=clean, timeout=5,
                         props={"session_expiry": WEEK_S})

    def run(self):
        while not self.fleet.over.is_set():
            try:
                self.serve(self.connect())
            except TRY_AGAIN:
                time.sleep(0.02)
            except Exception as e:  # pylint: disable=broad-exception-caught
                self.faults.append(f"{self.name}: {e!r}")
                return

    def serve(self, wire):
        raise NotImplementedError


class Publisher(Client):
    WINDOW = 20
    PAUSE_S = 0.1  # before it fills its window again: all subscribers can keep up

    def __init__(self, fleet, name):
        super().__init__(fleet, name)
        self.sent, self.unanswered = 0, collections.OrderedDict()  # packet identifier -> number
        self.acknowledged = []

    def serve(self, wire):
        full_at = 0.0
        for pid, number in self.unanswered.items():
            self.send(wire, pid, number, dup=True)
        while self.unanswered or not self.fleet.over.is_set():
            may_send = time.monotonic() >= full_at + self.PAUSE_S and not self.fleet.quiet.is_set()
            while may_send and len(self.unanswered) < self.WINDOW:
                self.sent += 1
                pid = self.sent % 65535 + 1
                self.unanswered[pid] = self.sent
                self.send(wire, pid, self.sent)
                full_at = time.monotonic()
            try:
                answer = wire.expect("puback", timeout=0.05)
            except Nothing:
                if self.fleet.quiet.is_set() and not self.unanswered:
                    return time.sleep(0.05)
                continue
            number = self.unanswered.pop(answer.pid)
            if answer.reason in (0, 16):
                self.acknowledged.append(number)

    def send(self, wire, pid, number, dup=False):
        payload = f"{self.name} {number}"
        wire.send(publish(f"crash/{self.name}", payload, 5, qos=1, pid=pid, dup=dup))


class Subscriber(Client):
    """`delay_s`: between a message and its acknowledgement. `away`: how often it leaves."""

    def __init__(self, fleet, name, delay_s=0.0, away=0.0):
        super().__init__(fleet, name)
        self.delay_s, self.away = delay_s, away
        self.received = collections.defaultdict(list)  # by publisher, in the order of their arrival

    def subscribe(self):
        wire = self.connect(clean=True)
        wire.subscribe("crash/#", qos=1)
        wire.close()

    def serve(self, wire):
        if not wire.connack.session_present:
            self.faults.append(f"{self.name}: its session is gone")
        while not self.fleet.over.is_set():
            try:
                message = wire.expect("publish", timeout=0.1)
            except Nothing:
                continue
            publisher, number = message.payload.decode().split()
            self.received[publisher].append(int(number))
            if self.delay_s and not self.fleet.quiet.is_set():
                time.sleep(self.delay_s)
            if not self.fleet.quiet.is_set() and self.random.random() < self.away:
                wire.close()
                time.sleep(self.random.uniform(0, 0.5))
                return
            wire.send(ack("puback", message.pid, 5))


class Retainer(Client):
    """Retains a message for each of some topics, replaces them, and removes some."""

    def __init__(self, fleet, name):
        super().__init__(fleet, name)
        self.sent, self.open = 0, None  # packet identifier, topic and payload without an answer
        self.kept = {}

    def serve(self, wire):
        if self.open:
            self.send(wire, dup=True)
        while self.open or not self.fleet.quiet.is_set():
            if not self.open:
                self.sent += 1
                payload = "" if self.random.random() < 0.3 else str(self.sent)
                topic = f"kept/{self.random.randrange(20)}"
                self.open = (self.sent % 65535 + 1, topic, payload)
                self.send(wire)
            answer = wire.expect("puback", timeout=5)
            pid, topic, payload = self.open
            if answer.pid == pid and answer.reason in (0, 16):
                self.kept[topic], self.open = payload, None
        self.fleet.over.wait(0.05)

    def send(self, wire, dup=False):
        pid, topic, payload = self.open
        wire.send(publish(topic, payload, 5, qos=1, pid=pid, dup=dup, retain=True))

    def compare(self):
        """What a new subscriber gets is what was acknowledged last."""
        wire = Wire.open(self.fleet.port, "reader", version=5, timeout=5)
        wire.subscribe("kept/#", qos=0)
        found = {}
        while True:
            try:
                message = wire.expect("publish", timeout=0.5)
            except Nothing:
                break
            found[message.topic] = message.payload.decode()
        wire.close()
        wanted = {topic: payload for topic, payload in self.kept.items() if payload}
        if found != wanted:
            self.faults.append(f"retained messages: {sorted(found.items())}, but acknowledged: "
                               f"{sorted(wanted.items())}")


class Fickle(Client):
    """Begins anew again and again. What it had before must never come back."""

    def serve(self, wire):
        wire.close()
        wire = self.connect(clean=True)
        try:
            got = wire.recv(timeout=0.05)
            self.faults.append(f"{self.name}: has subscribed to nothing, and got {got}")
        except Nothing:
            pass
        wire.close()
        wire = self.connect()
        if not wire.connack.session_present:
            self.faults.append(f"{self.name}: its new session is gone")
        wire.subscribe("crash/#", qos=1)
        time.sleep(self.random.uniform(0, 0.3))
        wire.close()


class Fleet:
    def __init__(self, port, seed):
        self.port, self.seed = port, seed
        self.quiet, self.over = threading.Event(), threading.Event()
        self.publishers = [Publisher(self, f"p{i}") for i in range(3)]
        self.subscribers = [Subscriber(self, "fast"), Subscriber(self, "slow", delay_s=0.001),
                            Subscriber(self, "restless", away=0.01),
                            Subscriber(self, "absent", away=1.0)]
        self.retainer = Retainer(self, "retainer")
        self.clients = [*self.publishers, *self.subscribers, self.retainer,
                        Fickle(self, "fickle")]

    def __enter__(self):
        for s in self.subscribers:
            s.subscribe()
        for c in self.clients:
            c.thread.start()
        return self

    def __exit__(self, *_):
        self.quiet.set()
        self.over.set()
        for c in self.clients:
            c.thread.join(30)

    def settle(self, seconds):
        """Publishes nothing new, and returns when all acknowledged messages have come."""
        self.quiet.set()
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            if not any(p.unanswered for p in self.publishers) and not self.missing():
                break
            time.sleep(0.1)
        while self.retainer.open and time.monotonic() < deadline:
            time.sleep(0.1)
        self.retainer.compare()

    def missing(self):
        return [f"{s.name} lacks {len(lost)} of {len(p.acknowledged)} acknowledged messages of "
                f"{p.name}: {sorted(lost)[:10]}"
                for p in self.publishers for s in self.subscribers
                if (lost := set(p.acknowledged) - set(s.received[p.name]))]

    def disorder(self):
        """What came for the first time came in the order in which it was published."""
        found = []
        for s in self.subscribers:
            for publisher, numbers in s.received.items():
                highest, seen = 0, set()
                for n in numbers:
                    if n not in seen and n < highest:
                        found.append(f"{s.name}: {publisher} {n} came after {highest}")
                    seen.add(n)
                    highest = max(highest, n)
        return found[:10]

    def faults(self):
        return self.missing() + self.disorder() + [f for c in self.clients for f in c.faults]
