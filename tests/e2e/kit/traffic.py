"""Numbered messages from a client at every node to a client at every node, at QoS 1 and 2, and when each was acknowledged and came.

    with Traffic(nodes) as t:
        ... something goes wrong, and ends ...
    t.check(); t.pause(t.between("n1", "n2"))

Each stream has a publisher of its own, so that one that has to wait holds up no other.
"""
import select
import threading
import time

from kit import wire
from kit.checker import History
from kit.node import wait_until
from kit.slow import HANG_S, WAIT_S
from kit.wire import Closed, Wire

WINDOW = 8  # messages of a stream without an acknowledgement


def connect(history, node, client_id):
    log = history.connection(client_id, node=node.folder.name, clean=True)
    client = Wire.open(node.port, client_id)
    log.add("connack")
    return client, log


class Stream:
    """From a client at one node to a client at another one."""

    def __init__(self, history, sender, receiver, qos):
        self.sender, self.receiver, self.qos = sender.folder.name, receiver.folder.name, qos
        self.name = f"{self.sender}/{self.receiver}/{qos}"
        self.client, self.log = connect(history, sender, f"from/{self.name}")
        self.sent, self.pending = 0, {}  # packet identifier -> number
        self.acked, self.came = {}, []  # number -> when; (number, when)
        self.began = time.monotonic()

    def publish(self):
        pid = self.sent % 65535 + 1
        self.pending[pid] = self.sent
        topic, message = f"t/{self.name}", f"{self.name}:{self.sent}"
        self.log.add("publish", message=message, topic=topic, qos=self.qos)
        self.client.send(wire.publish(topic, message, 4, self.qos, pid))
        self.sent += 1

    def read(self):
        for p in self.client.packets():
            if p.kind in ("puback", "pubrec"):
                self.log.add("ack", message=f"{self.name}:{self.pending[p.pid]}")
                self.acked[self.pending[p.pid] if p.kind == "pubrec" else self.pending.pop(p.pid)] = time.monotonic()
            if p.kind == "pubrec":
                self.client.ack("pubrel", p.pid)
            if p.kind == "pubcomp":
                self.pending.pop(p.pid)

    def lost(self):
        return sorted(set(self.acked) - {number for number, _ in self.came})


class Receiver:
    def __init__(self, history, node, streams):
        self.node = node.folder.name
        self.client, self.log = connect(history, node, f"to/{self.node}")
        self.streams = {f"t/{s.name}": s for s in streams if s.receiver == node.folder.name}
        topic_filter = f"t/+/{node.folder.name}/+"
        self.log.add("subscribe", topic=topic_filter, qos=2)
        self.log.add("suback", topic=topic_filter, qos=self.client.subscribe(topic_filter, 2))

    def read(self):
        for p in self.client.packets():
            if p.kind == "publish":
                self.log.delivered(p)
                number = int(p.payload.rpartition(b":")[2])
                self.streams[p.topic].came.append((number, time.monotonic()))
                self.client.ack("puback" if p.qos == 1 else "pubrec", p.pid)
            elif p.kind == "pubrel":
                self.client.ack("pubcomp", p.pid)


class Traffic:
    """`rate` messages a second in each stream. A client whose node goes away is not heard of any more."""

    def __init__(self, nodes, rate=25):
        self.history = History()
        self.streams = [Stream(self.history, a, b, qos)
                        for a in nodes for b in nodes for qos in (1, 2)]
        self.receivers = [Receiver(self.history, node, self.streams) for node in nodes]
        self.rate, self.error = rate, None
        self.stall = 0.0  # the longest time in which this process did not come to read
        self.resting, self.ended = threading.Event(), threading.Event()
        self.thread = threading.Thread(target=self._run, daemon=True)

    def between(self, sender, receiver):
        return [s for s in self.streams if (s.sender, s.receiver) == (sender, receiver)]

    def _run(self):
        self.clients = {c.client.socket: c for c in self.streams + self.receivers}
        try:
            begin = turn = time.monotonic()
            rounds = 0
            while not self.ended.is_set():
                if not self.resting.is_set() and (turn - begin) * self.rate >= rounds:
                    rounds += 1
                    for s in self.streams:
                        if s.client.socket in self.clients and len(s.pending) < WINDOW:
                            self._attempt(s, s.publish)
                for socket in select.select(list(self.clients), [], [], 0.005)[0]:
                    self._attempt(self.clients[socket], self.clients[socket].read)
                now = time.monotonic()
                self.stall, turn = max(self.stall, now - turn), now
        except BaseException as e:  # for the test's thread
            self.error = e

    def _attempt(self, client, what):
        try:
            what()
        except (Closed, OSError):
            client.log.add("closed")
            del self.clients[client.client.socket]

    def settle(self, seconds=HANG_S):
        """Sends no more, and waits until everything is acknowledged and has come."""
        self.resting.set()
        living = {r.client.socket for r in self.receivers}

        def rests():
            assert self.error is None, repr(self.error)
            there = living & set(self.clients)
            to = {name for r in self.receivers if r.client.socket in there for name in r.streams}
            return not any(s.client.socket in self.clients and s.pending for s in self.streams) and \
                not any(s.lost() for s in self.streams if f"t/{s.name}" in to)

        wait_until(rests, seconds, lambda: f"all came: {self.summary()}")
        time.sleep(0.3)  # what comes twice comes late
        self.ended.set()
        self.thread.join(WAIT_S)

    def summary(self):
        return {s.name: f"{s.sent} sent, {len(s.acked)} acknowledged, {len(s.came)} came, lost {s.lost()[:5]}" for s in self.streams
                if s.lost() or len(s.acked) != s.sent}

    def check(self, besides=()):
        """No violation of MQTT, without exemptions. Only receivers at the nodes `besides` may have
        lost their connections."""
        assert self.error is None, repr(self.error)
        for s in self.streams:
            assert s.acked, f"{s.name}: nothing was acknowledged"
        for r in self.receivers:
            assert r.node in besides or r.client.socket in self.clients, f"{r.node} has closed"
        found = self.history.violations("mqtt")
        assert not found, "\n".join(found)

    def pause(self, streams):
        """The longest time without a message in one of them, in seconds. This process's own pauses do not count."""
        return self._longest("a message", {s.name: [s.began] + [when for _, when in s.came] for s in streams})

    def wait(self, streams):
        """The same for acknowledgements."""
        return self._longest("an answer", {s.name: [s.began] + sorted(s.acked.values()) for s in streams})

    def _longest(self, what, times):
        seconds, name, end = max((b - a, name, b) for name, all_of_it in times.items() for a, b in zip(all_of_it, all_of_it[1:]))
        silent = [n for n, all_of_it in times.items() if not any(end - seconds < t < end - 0.001 for t in all_of_it)]
        print(f"{name}: {seconds:.3f} s without {what}, {end - self.began:.3f} s after the begin; this process stood still for "
              f"{self.stall:.3f} s; as silent in that time: {silent}")
        return seconds - self.stall

    def __enter__(self):
        self.began = time.monotonic()
        for s in self.streams:
            s.began = self.began
        self.thread.start()
        return self

    def __exit__(self, failed, *_):
        try:
            if not failed:
                self.settle()
        finally:
            self.ended.set()
            self.thread.join(WAIT_S)
            for c in self.streams + self.receivers:
                c.client.close()
