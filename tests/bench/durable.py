"""What stored sessions cost. durable.sh starts this script. Each part prints a table:

  online        200 pairs of clients with stored sessions send to each other: QoS 1, window 32
  offline       400 publishers send to 400 stored sessions whose clients are away
  late          the same with clients that acknowledge after 100 ms
  kill          how many acknowledged messages are missing after kill -9
  fan           bytes on the disk for one message to 10,000 and to 100,000 offline sessions
  start         a start with 100,000 and with 1,000,000 sessions, and 10 messages for each
  instructions  traffic without stored sessions, against the program BEFORE_BIN

For traffic the brokers take turns on core 0, and the clients have core 1. Figures are medians.
`memory` is store.sessions: memory; `never` and `always` are values of store.sync. Mosquitto writes
its file every 30 minutes and syncs nothing, so `never` is the one to compare it with.
"""
import argparse
import collections
import contextlib
import json
import os
import selectors
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "e2e"))
from kit.node import Dunlin, Process, free_ports, port_open, wait_until  # noqa: E402
from kit.wire import Nothing, Wire  # noqa: E402

DUNLIN = os.path.abspath(os.environ.pop("DUNLIN_BIN"))  # a node would take it for a key
CLIENTS, PAYLOAD_BYTES, LATE_S = 400, 64, 0.1


class Mosquitto(Process):
    is_dunlin = False

    def __init__(self, folder):
        super().__init__(folder, "mosquitto")
        (self.port,) = free_ports(1)

    def start(self):
        path = self.folder / "mosquitto.conf"
        script = '. "$0"; mosquitto_conf "$1" "$2"'
        path.write_bytes(subprocess.check_output(
            ["bash", "-c", script, HERE / "brokers.sh", str(self.port), self.folder]))
        self.launch([os.environ["MOSQUITTO"], "-c", path])
        wait_until(lambda: port_open(self.port), 30, "Mosquitto listens")


@contextlib.contextmanager
def broker(name, reactors=1):
    """Not started yet."""
    store = {"sessions": "memory"} if name == "memory" else {"sync": name}
    config = {"node": {"reactors": reactors}, "store": store, "log": {"level": "warn"}}
    with tempfile.TemporaryDirectory() as folder:
        b = Mosquitto(folder) if name == "mosquitto" else Dunlin(DUNLIN, folder, config)
        try:
            yield b
        finally:
            if b.running():
                b.kill9()


@contextlib.contextmanager
def on_core(core):
    """Processes that start meanwhile stay there."""
    before = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {core})
    yield
    os.sched_setaffinity(0, before)


def row(*cells):
    print("|", " | ".join(cells), "|", flush=True)


def head(*cells):
    print()
    row(*cells)
    print("|---" * len(cells) + "|")


def metric(node, name):
    return sum(v for (n, _), v in node.api.metrics().items() if n == f"dunlin_{name}")


def subscriber(b, name, topic):
    wire = Wire.open(b.port, name, clean=False, keep_alive=0)
    wire.subscribe(topic, 1)
    return wire


def disk_bytes(node):
    files = (node.data_dir / "sessions").iterdir()
    return sum(f.stat().st_size for f in files if f.suffix in (".log", ".sst"))


def acknowledge_late(wires, load):
    """All packets for one client have the same size, so their identifiers are cut out at once."""
    selector, due = selectors.DefaultSelector(), collections.deque()
    for wire in wires:
        selector.register(wire.socket, selectors.EVENT_READ, bytearray())
    while load.poll() is None:
        for key, _ in selector.select(0.002):
            data = key.data
            data += key.fileobj.recv(1 << 16)
            size = 2 + data[1] if len(data) > 1 else 2
            whole = len(data) - len(data) % size
            acks = bytearray(b"\x40\x02\0\0") * (whole // size)
            acks[2::4] = data[size - PAYLOAD_BYTES - 2:whole:size]
            acks[3::4] = data[size - PAYLOAD_BYTES - 1:whole:size]
            del data[:whole]
            due.append((time.monotonic() + LATE_S, key.fileobj, acks))
        while due and due[0][0] <= time.monotonic():
            _, to, acks = due.popleft()
            to.sendall(acks)


def run_traffic(b, part, seconds):
    """-> µs of CPU a message, messages a second, percent never written, syncs a message"""
    with on_core(0):
        b.start()
    scenario, wires = ["pairs", "--persistent", "--keep-sessions", "--pairs", CLIENTS // 2], []
    if part != "online":  # this scenario only publishes
        scenario = ["rules", "--publishers", CLIENTS, "--topic", "t"]
        wires = [subscriber(b, f"s{n}", f"t/{n}") for n in range(CLIENTS)]
    while part == "offline" and wires:
        wires.pop().disconnect()
    command = [os.environ["LOAD_BIN"], *scenario, "--qos", 1, "--window", 32, "--warmup", 1,
               "--seconds", seconds, "--payload", PAYLOAD_BYTES, "--pid", b.process.pid, "--quiet",
               "--target", f"127.0.0.1:{b.port}", "--json", b.folder / "run.json"]
    with on_core(1), subprocess.Popen(list(map(str, command)), stdout=subprocess.DEVNULL) as load:
        if wires:
            acknowledge_late(wires, load)
    run = json.loads((b.folder / "run.json").read_text())
    assert load.returncode == 0, run
    rate = run["delivered_per_s" if part == "online" else "acknowledged_per_s"]
    cpu_us = run["broker_cpu_percent"] * 1e4 / rate
    assert not b.is_dunlin or metric(b, "messages_dropped_total") == 0, b.log()
    if not b.is_dunlin or not (taken := metric(b, "store_messages_total")):
        return cpu_us, rate, 100, 0
    return (cpu_us, rate, 100 - 100 * metric(b, "store_written_total") / taken,
            metric(b, "disk_sync_seconds_count") / taken)


def traffic(part, options):
    runs = collections.defaultdict(list)
    for name in options.brokers.split() * options.repeats:
        with broker(name) as b:
            runs[name].append(run_traffic(b, part, options.seconds))
    head(part, "CPU a message", "messages/s", "never written", "syncs a message")
    for name, figures in runs.items():
        cpu, rate, left_out, syncs = map(statistics.median, zip(*figures))
        row(name, f"{cpu:.2f} µs", f"{rate:,.0f}", f"{left_out:.0f} %", f"{syncs:.5f}")


def kill(_, options):
    head("kill -9", "missing of 1,000 acknowledged messages")
    for name in options.brokers.split():
        with broker(name) as b:
            b.start()
            subscriber(b, "s", "t").disconnect()
            p, missing = Wire.open(b.port, "p"), {str(n).encode() for n in range(1000)}
            for payload in missing:
                p.publish_acked("t", payload)
            b.kill9()
            b.start()
            s = Wire.open(b.port, "s", clean=False)
            with contextlib.suppress(Nothing):
                while missing:
                    missing.discard(s.take(2).payload)
            row(name, f"{len(missing):,}")


def fill(node, *arguments):
    subprocess.run([os.environ["FILL_BIN"], node.data_dir / "sessions", *map(str, arguments)],
                   check=True)


def fan(*_):
    head("one message to offline sessions", "on the disk, a session", "until PUBACK")
    for sessions in (10_000, 100_000):
        with broker("always") as node:
            fill(node, sessions, 0, "news")
            p = Wire.open(node.start().port, "p")
            p.publish_acked("news", "when this one is acknowledged, the node is at rest")
            before, began = disk_bytes(node), time.monotonic()
            p.publish_acked("news", os.urandom(1000))
            ms = (time.monotonic() - began) * 1000
            assert metric(node, "store_waiting_messages") == 2 * sessions
            each = (disk_bytes(node) - before - 1000) / sessions
            row(f"{sessions:,}", f"{each:.1f} B", f"{ms:.0f} ms")


def start(*_):
    head("sessions", "messages", "ready", "first client served", "CPU", "memory", "disk")
    for sessions, each in ((100_000, 10), (1_000_000, 10), (1_000_000, 0)):
        with broker("always", reactors=2) as node:
            fill(node, sessions, each)
            began = time.monotonic()
            node.start()
            ready = time.monotonic() - began
            last = Wire.open(node.port, f"device-{sessions - 1}", clean=False, timeout=60)
            p = Wire.open(node.port, "p", timeout=60)
            p.publish_acked(f"devices/{sessions - 1}/down", "new")
            assert [last.take().payload for _ in range(each + 1)][-1] == b"new"
            served = time.monotonic() - began
            stat = Path(f"/proc/{node.process.pid}/stat").read_text().split()
            cpu_s = (int(stat[13]) + int(stat[14])) / os.sysconf("SC_CLK_TCK")
            memory = int(stat[23]) * os.sysconf("SC_PAGE_SIZE")
            row(f"{sessions:,}", f"{sessions * each:,}", f"{ready:.1f} s", f"{served:.1f} s",
                f"{cpu_s:.1f} s", f"{memory / 1e6:,.0f} MB", f"{disk_bytes(node) / 1e6:,.0f} MB")


def instructions(*_):
    if "BEFORE_BIN" not in os.environ:
        print("\ninstructions: left out, because BEFORE_BIN names no older program")
        return
    subprocess.run([HERE / "instructions.sh", "--against", os.environ["BEFORE_BIN"],
                    "--tolerance", "2"], env={**os.environ, "DUNLIN_BIN": DUNLIN}, check=True)


def main():
    parts = {"online": traffic, "offline": traffic, "late": traffic, "kill": kill, "fan": fan,
             "start": start, "instructions": instructions}
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--parts", nargs="+", choices=parts, default=list(parts))
    parser.add_argument("--brokers", default="memory never always mosquitto")
    parser.add_argument("--seconds", type=float, default=3)
    parser.add_argument("--repeats", type=int, default=3)
    options = parser.parse_args()
    for part in options.parts:
        parts[part](part, options)


if __name__ == "__main__":
    main()
