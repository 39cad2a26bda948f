"""The rehearsal's own MQTT clients. They have persistent sessions, and outlive their nodes."""

import contextlib
import select
import threading
import time
from collections import deque
from collections.abc import Callable, Iterator

from kit import wire

LOGIN = {"user": "backend", "password": "backend-secret"}
NEVER = 0xFFFFFFFF
WINDOW = 1000
TURN_S = 0.05


class Background(threading.Thread):
    """Repeats turn() until it is closed. An exception ends the thread, which fails the phase."""

    def __init__(self, name):
        super().__init__(name=name, daemon=True)
        self.closed = threading.Event()

    def run(self):
        while not self.closed.is_set():
            self.turn()

    def close(self):
        self.closed.set()


class Client(Background):
    READ_BYTES = 1 << 20

    def __init__(self, name, ports, home=0, topic=None, on_message=None, has_session=False):
        """on_message takes a buffer, and the offset of the payload in it."""
        super().__init__(name)
        self.ports, self.at, self.topic, self.on_message = ports, home, topic, on_message
        self.has_session, self.subscribed, self.connected = has_session, topic is None, False
        self.waiting, self.in_flight, self.last_id = deque(), {}, 0
        self.published = self.answered = self.refused = self.sessions_lost = self.disconnects = 0

    @property
    def ready(self):
        return self.connected and self.subscribed

    def publish(self, topic, payload):
        self.published += 1
        self.waiting.append((topic, payload))

    def turn(self):
        with contextlib.suppress(OSError, wire.Closed, wire.Nothing):
            with contextlib.closing(wire.Wire(self.ports[self.at % len(self.ports)], 5)) as link:
                if self.connect(link):
                    self.serve(link.socket, link.buffer)
        self.disconnects += self.connected and not self.closed.is_set()
        self.connected = False
        self.at -= 1  # against the direction of a rolling restart
        self.closed.wait(0.2)

    def connect(self, link):
        link.send(wire.connect(self.name, 5, False, 0, {"session_expiry": NEVER}, **LOGIN))
        answer = link.expect("connack")
        if answer.reason:
            return False
        if self.has_session and not answer.session_present:
            self.sessions_lost += 1
            self.subscribed = self.topic is None
        self.has_session = self.connected = True
        if not self.subscribed:
            link.send(wire.subscribe(0xFFFF, [(self.topic, 1)], 5))
        for packet_id, message in self.in_flight.items():
            link.send(wire.publish(*message, 5, 1, packet_id, dup=True))
        return True

    def serve(self, socket, data):
        while not self.closed.is_set():
            out = []
            data = data[self.read_packets(data, out) :]
            self.write_messages(out)
            if out:
                socket.sendall(b"".join(out))
            if select.select([socket], [], [], TURN_S)[0]:
                if not (more := socket.recv(self.READ_BYTES)):
                    return
                data += more

    def write_messages(self, out):
        while self.waiting and len(self.in_flight) < WINDOW:
            self.last_id = self.last_id % 0xFFFE + 1
            self.in_flight[self.last_id] = message = self.waiting.popleft()
            out.append(wire.publish(*message, 5, 1, self.last_id))

    def read_packets(self, data, out):
        """Returns the bytes used. With wire.decode() for each message, a member would be slow."""
        done = 0
        while len(data) - done >= 4:
            first, length, at = data[done], data[done + 1], done + 2
            if length > 127:  # no packet here has 16 KiB
                length, at = length & 127 | data[at] << 7, at + 1
            if at + length > len(data):
                break
            done = at + length
            if first & 0xF6 == 0x32:  # PUBLISH at QoS 1
                at += 2 + (data[at] << 8 | data[at + 1])
                out.append(b"\x40\x02" + data[at : at + 2])
                self.on_message(data, at + 3 + data[at + 2])
            else:
                self.handle(wire.decode(first, data[at:done], 5))
        return done

    def handle(self, packet):
        if packet.kind == "puback":
            del self.in_flight[packet.pid]
            self.refused += packet.reason >= 0x80
            self.answered += 1
        elif packet.kind == "suback" and packet.codes == [1]:
            self.subscribed = True
        else:
            assert packet.kind == "disconnect", f"{self.name} got {packet}"


class Bystander(Client):
    """Sends itself one message at a time, and waits for both the PUBACK and the message."""

    PAUSE_S = 0.2

    def __init__(self, ports):
        super().__init__("bystander", ports, topic="bystander/echo", on_message=self.note)
        self.echoed = self.served = 0
        self.sent_at = self.longest_wait_s = 0

    def note(self, data, at):
        self.echoed = max(self.echoed, int(data[at : at + 10]))

    def write_messages(self, out):
        now = time.monotonic()
        if self.served < self.published:
            self.longest_wait_s = max(self.longest_wait_s, now - self.sent_at)
            self.served = min(self.echoed + self.refused, self.answered)
        elif self.subscribed and now > self.sent_at + self.PAUSE_S:
            self.sent_at = now
            self.publish(self.topic, b"%010d" % (self.published + 1))
        super().write_messages(out)


class Archive(Client):
    """A further receiver of all reports, which handles `per_s` messages a second, if set."""

    READ_BYTES = 4096  # so that its PUBACKs flow evenly
    CATCH_UP_S = 0.5

    def __init__(self, ports: list[int], note: Callable[[bytes, int], None], per_s: int) -> None:
        super().__init__("archive", ports, -1, on_message=self.take, has_session=True)
        self.note, self.free_at = note, 0.0
        self.per_s: int | None = per_s

    @contextlib.contextmanager
    def session(self) -> Iterator[None]:
        """Creates the session, which is offline until start(), and finally deletes it."""
        props = {"session_expiry": NEVER}
        link = wire.Wire.open(self.ports[-1], self.name, 5, props=props, **LOGIN)
        assert [link.subscribe(topic, 1) for topic in ("up/#", "archive")] == [1, 1]
        link.go_offline()
        try:
            yield
        finally:
            self.close()
            if self.is_alive():
                self.join()
            wire.Wire.open(self.ports[-1], self.name, 5, **LOGIN).go_offline()

    def take(self, data: bytes, at: int) -> None:
        self.note(data, at)
        if per_s := self.per_s:
            now = time.monotonic()
            self.free_at = max(self.free_at, now - self.CATCH_UP_S) + 1 / per_s
            if self.free_at > now + TURN_S:
                time.sleep(self.free_at - now)
