"""Records what clients send and see, for the history checker of tests/history.

    history = History()
    c = history.connection("c1", node="n1", expiry=FOREVER)   # before CONNECT is sent
    c.add("connack", present=False)
    assert history.violations("postgresql") == []

tests/history/README.md describes the events.
"""

import collections
import contextlib
import os
import subprocess
import tempfile
import threading
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
FOREVER = 0xFFFFFFFF  # the expiry of a persistent session in MQTT 3.1.1


def built_program(label):
    """The program of a Bazel target such as tests/history:check, built beside DUNLIN_BIN."""
    beside = [Path(given).parent.parent] if (given := os.environ.get("E2E_BINARY")) else []
    for folder in [*beside, ROOT / "bazel-bin"]:
        if os.access(program := folder / label.replace(":", "/"), os.X_OK):
            return program
    raise AssertionError(f"this test needs a program: bazel build //{label}")


class Connection:
    def __init__(self, history, name):
        self.history, self.name = history, name

    def add(self, action, **fields):
        self.history.add(action, self.name, **fields)

    def delivered(self, packet):
        message = packet.payload.decode()
        self.add("deliver", message=message, topic=packet.topic, qos=packet.qos, dup=packet.dup)


class History:
    """Thread-safe. Record a packet before sending it, and after receiving it."""

    def __init__(self):
        self.program = built_program("tests/history:check")
        self.lines, self.lock = [], threading.Lock()
        self.connections = collections.Counter()
        self.counts = {}  # what the last check has judged
        self.exempted = {}  # by "EXEMPTION/VIOLATION"
        self.began = time.monotonic()

    def now_ms(self):
        return int((time.monotonic() - self.began) * 1000)

    def add(self, action, subject, **fields):
        words = [name if v is True else f"{name}={v}" for name, v in fields.items() if v]
        line = " ".join(str(word).replace(" ", "") for word in [action, subject, *words])
        with self.lock:
            self.lines.append(f"{self.now_ms()} {line}\n")

    def connection(self, client_id, **fields):
        self.connections[client_id] += 1
        made = Connection(self, f"{client_id}#{self.connections[client_id]}")
        made.add("connect", **fields)
        return made

    @contextlib.contextmanager
    def fault(self, kind, *subjects):
        for subject in subjects:
            self.add("fault", subject, kind=kind)
        yield
        for subject in subjects:
            self.add("heal", subject, kind=kind)

    def violations(self, mode):
        """Judges the history as if it ended now."""
        with self.lock:
            text = "".join(self.lines) + f"{self.now_ms()} end\n"
        with tempfile.NamedTemporaryFile("w", suffix=".history") as file:
            file.write(text)
            file.flush()
            done = subprocess.run([self.program, mode, file.name], capture_output=True, text=True)
        assert done.returncode in (0, 1), done.stdout + done.stderr
        lines = [line.split(" ", 2) for line in done.stdout.splitlines()]
        self.counts = {name: int(n) for kind, name, n in lines if kind == "count"}
        self.exempted = {name: int(n) for kind, name, n in lines if kind == "exempt"}
        found = [" ".join(line) for line in lines if line[0] not in ("count", "exempt")]
        assert bool(found) == bool(done.returncode), done.stdout
        return found

    def lasting_violations(self, mode, seconds):
        """Waits for messages and wills that are on their way. No other violation goes away."""
        deadline = time.monotonic() + seconds
        while (found := self.violations(mode)) and time.monotonic() < deadline:
            time.sleep(1)
        print(f"history: checked {self.counts}, exempted {self.exempted}")
        return found
