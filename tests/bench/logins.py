#!/usr/bin/env python3
"""How long the logins of a large fleet take: a million devices of the catalog with a cold cache.

    DUNLIN_BIN=bazel-bin/broker/dunlin tests/bench/logins.py [--devices 1000000] [--rate 5000]

The script starts a node, puts the credentials into its catalog over the HTTP API, and starts the
node again. It also drops the files of the catalog from the page cache, so the node has to read
the disk. Then different devices log in at the given rate for 10 s (--seconds), from 2 processes,
and the script prints the times from when a login was due to its CONNACK. The clients need a core
for themselves. With --wrong, so many logins a second with a wrong secret come from the same
address meanwhile. The exit code is 1 if a login gets the wrong answer, or if more than 1 % of the
good ones take longer than 100 ms."""

import argparse
import base64
import hashlib
import hmac
import http.client
import json
import multiprocessing
import os
import random
import select
import socket
import struct
import subprocess
import sys
import tempfile
import time
from pathlib import Path

KEY = "the-key-of-the-benchmark"
PAGE_ITEMS = 500
SOCKETS_MAX = 900  # of one process


def varint(n: int) -> bytes:
    out = bytearray()
    while n > 127:
        out.append(n & 127 | 128)
        n >>= 7
    return bytes([*out, n])


def field(number: int, value: bytes) -> bytes:
    """A text or message of protobuf."""
    return varint(number << 3 | 2) + varint(len(value)) + value


def credential(i: int) -> tuple[bytes, bytes]:
    """A key and a secret, as long and as random as those that the node makes."""
    text = base64.b64encode(hashlib.sha384(b"%d" % i).digest())
    return b"DC." + text[:32], b"DC." + text[32:]


def item(i: int, stamp: int) -> bytes:
    """An Item of proto/catalog.proto."""
    key, secret = credential(i)
    device = field(1, b"d%d" % i) + field(2, key) + field(3, secret)
    return field(1, b"device/d%d" % i) + varint(2 << 3) + varint(stamp) + field(4, device)


def connect_packet(i: int) -> bytes:
    client = f"d{i}"
    key, secret = credential(i)
    mac = hmac.new(secret, client.encode(), hashlib.sha1).digest()
    texts = [client, f"DeviceCredential|{key.decode()}|bench", base64.b64encode(mac).decode()]
    body = b"\0\4MQTT\4\xc2\0\0" + b"".join(len(t).to_bytes(2, "big") + t.encode() for t in texts)
    return b"\x10" + varint(len(body)) + body


class Node:
    def __init__(self, binary: str, folder: str, port: int) -> None:
        self.port, self.http, self.folder = port, port + 1, Path(folder)
        self.command = [binary, "serve", "--config", str(self.folder / "dunlin.yaml")]
        config = {
            "node": {"data_dir": str(self.folder / "data")},
            "listeners": [{"name": "tcp", "address": f"127.0.0.1:{port}"}],
            "http": {
                "address": f"127.0.0.1:{self.http}",
                "keys": [{"name": "a", "role": "admin", "secret": KEY}],
            },
            "product": {"topics": ["home"]},
            "limits": {"connections_max": 1000000},
        }
        (self.folder / "dunlin.yaml").write_text(json.dumps(config))

    def start(self) -> None:
        with (self.folder / "log").open("a") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=log)
        while True:
            try:
                return socket.create_connection(("127.0.0.1", self.port)).close()
            except OSError:
                if self.process.poll() is not None:
                    sys.exit((self.folder / "log").read_text())
                time.sleep(0.1)

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait()

    def fill(self, devices: int) -> None:
        api = http.client.HTTPConnection("127.0.0.1", self.http)
        headers = {"Authorization": f"Bearer {KEY}", "Content-Type": "application/json"}
        stamp = int(time.time() * 1000) << 20
        for first in range(0, devices, PAGE_ITEMS):
            page = range(first, min(first + PAGE_ITEMS, devices))
            items = [base64.b64encode(item(i, stamp + i)).decode() for i in page]
            api.request("POST", "/api/v1/catalog/items", json.dumps({"items": items}), headers)
            answer = api.getresponse()
            text = answer.read()
            if answer.status != 200:
                sys.exit(f"{answer.status}: {text.decode()}")

    def cpu_s(self) -> float:
        fields = Path(f"/proc/{self.process.pid}/stat").read_text().rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def cool(self) -> int:
        """Returns the size of the catalog."""
        size = 0
        for path in (self.folder / "data" / "catalog").iterdir():
            file = os.open(path, os.O_RDONLY)
            os.fsync(file)
            os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
            size += os.fstat(file).st_size
            os.close(file)
        return size


def log_in(port: int, devices: list[int], rate: float, good: bool) -> tuple[list[float], float]:
    """The times in ms of the logins that got the right answer, and the seconds for all."""
    packets = [connect_packet(i) for i in devices]
    if not good:
        packets = [p[:-1] + b"!" for p in packets]
    connack = b"\x20\2\0" + (b"\0" if good else b"\4")
    times, answers = [], select.epoll()
    waiting: dict[int, tuple[socket.socket, float]] = {}
    begin, sent = time.perf_counter(), 0
    while sent < len(packets) or waiting:
        due = min(len(packets), int((time.perf_counter() - begin) * rate))
        while sent < due and len(waiting) < SOCKETS_MAX:
            s = socket.socket()
            # Closed connections must not keep their ports: the kernel would search for free ones.
            s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            s.connect(("127.0.0.1", port))
            s.send(packets[sent])
            answers.register(s, select.EPOLLIN)
            sent += 1
            waiting[s.fileno()] = s, begin + sent / rate
        for number, _ in answers.poll(0.001):
            s, was_due = waiting.pop(number)
            if s.recv(16) == connack:
                times.append((time.perf_counter() - was_due) * 1000)
            s.close()
    return times, time.perf_counter() - begin


def main() -> int:
    options = argparse.ArgumentParser(description=__doc__.split("\n\n")[0])
    options.add_argument("--devices", type=int, default=1_000_000)
    options.add_argument("--rate", type=int, default=5_000)
    options.add_argument("--seconds", type=int, default=10)
    options.add_argument("--wrong", type=int, default=0)
    options.add_argument("--port", type=int, default=26900)
    o = options.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        node = Node(os.environ["DUNLIN_BIN"], folder, o.port)
        node.start()
        began = time.time()
        node.fill(o.devices)
        print(f"{o.devices} credentials stored in {time.time() - began:.0f} s")
        node.stop()
        print(f"they take {node.cool() / 1e6:.0f} MB on the disk")
        began = time.time()
        node.start()
        print(f"the node starts in {time.time() - began:.1f} s")
        chosen = random.sample(range(o.devices), min(o.devices, o.rate * o.seconds))
        work = [(o.port, part, o.rate / 2, True) for part in (chosen[::2], chosen[1::2])]
        strangers = random.choices(range(o.devices), k=o.wrong * o.seconds)
        cpu_s = node.cpu_s()
        try:
            with multiprocessing.Pool(3) as pool:
                *good, bad = pool.starmap(log_in, [*work, (o.port, strangers, o.wrong, False)])
            cpu_s = node.cpu_s() - cpu_s
        finally:
            node.stop()
    times, logins = sorted(t for r in good for t in r[0]), len(chosen) + len(strangers)
    failed, seconds = logins - len(times) - len(bad[0]), max(r[1] for r in good)
    if strangers:
        print(f"{len(bad[0])} wrong logins refused ({len(bad[0]) / bad[1]:.0f}/s)")
    at = {p: times[int(len(times) * p / 100)] for p in (50, 99, 99.9)} if times else {99: 1e9}
    print(f"{len(times)} logins in {seconds:.1f} s ({len(times) / seconds:.0f}/s), {failed} failed")
    print("  ".join(f"{p} %: {ms:.1f} ms" for p, ms in at.items()))
    print(f"a login costs the node {cpu_s / logins * 1e6:.0f} µs of a core")
    return int(failed > 0 or at[99] > 100)


if __name__ == "__main__":
    sys.exit(main())
