#!/usr/bin/env python3
"""Measures the cost of identities: tests/bench/identities.py PROGRAM [--size N] [PART...]

    login       the node's CPU time for a login through an HTTPS login service
    handshake   its CPU time for a mutual TLS connection, without and with a registry of N devices
    import      `dunlin users import` of N / 10 and N users with hashes, while a client is served
    devices     `dunlin devices import` of N / 5 credentials into three nodes on PostgreSQL
    expiry      the return of N / 100 clients whose JWTs expire at once, against a restart

Each part has its own nodes on 127.0.0.1. The exit code is 1 if a goal is missed. The goals are for
the default size of 1,000,000; --size 100000 takes less than a minute.
"""

import argparse
import base64
import contextlib
import itertools
import json
import os
import socket
import ssl
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from logins import field, varint

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "e2e"))
from kit import wire  # noqa: E402
from kit.certificates import Authority  # noqa: E402
from kit.deployment import POSTGRESQL, Deployment  # noqa: E402
from kit.node import Dunlin, merge, wait_until  # noqa: E402
from kit.outside_logins import SECRET, base64url, token  # noqa: E402
from kit.wire import Wire  # noqa: E402

KEY = os.urandom(16).hex()
CONFIG = {
    "http": {"keys": [{"name": "admin", "role": "admin", "secret": KEY}]},
    "access": {
        "anonymous": False,
        "users": [{"name": "probe", "password": KEY}],
        "roles": [{"name": "default", "topics": [{"filter": "+/%u/#"}]}],
    },
    "log": {"level": "warn"},
}
PAGE_ITEMS = 500
WILL_GRACE_S = 5  # the default of limits.will_grace_s


@contextlib.contextmanager
def running(node: Dunlin) -> Iterator[Dunlin]:
    node.api.key = KEY
    try:
        yield node.start()
    finally:
        if node.running():
            node.stop()


def command(node: Dunlin, *words: Any) -> str:
    return subprocess.check_output([node.binary, *words, "-c", node.config_path], text=True)


def cpu_ms_each(node: Dunlin, count: int, work: Callable[[int], None]) -> float:
    def used_ns() -> int:
        threads = Path(f"/proc/{node.process.pid}/task").glob("*/schedstat")
        return sum(int(thread.read_text().split()[0]) for thread in threads)

    before = used_ns()
    for n in range(count):
        work(n)
    return (used_ns() - before) / count / 1e6


def report(figure: str, goal: str, met: bool) -> bool:
    print(f"{figure} (goal: {goal}; {'met' if met else 'MISSED'})", flush=True)
    return met


class LoginService(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_POST(self) -> None:  # noqa: N802
        self.rfile.read(int(self.headers["Content-Length"]))
        self.wfile.write(b'HTTP/1.1 200 OK\r\nContent-Length: 15\r\n\r\n{"allow": true}')


def login(program: str, folder: Path, size: int) -> bool:
    """Every user is new, so that the node's cache answers no login."""
    ca = Authority(folder)
    pair, context = ca.server(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pair.certificate, pair.key)
    server = ThreadingHTTPServer(("127.0.0.1", 0), LoginService)
    server.socket.listen(100)
    server.socket = context.wrap_socket(server.socket, server_side=True)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    service = {"url": f"https://127.0.0.1:{server.server_port}/", "ca": str(ca.certificate)}
    with running(Dunlin(program, folder, merge(CONFIG, {"access": {"http": service}}))) as node:
        numbers = itertools.count()

        def cost_ms(together: int, user: str | None = None) -> float:
            def log_in(_: int) -> None:
                clients = [Wire(node.port) for _ in range(together)]
                for client in clients:
                    name = user or f"u{next(numbers)}"
                    client.send(wire.connect(name, user=name, password=KEY))
                for client in clients:
                    assert client.expect("connack").reason == 0
                for client in clients:
                    client.disconnect()

            log_in(0)
            return cpu_ms_each(node, max(1, min(size, 3000) // together), log_in) / together

        print(f"login of a configured user: {cost_ms(1, 'probe'):.3f} ms of CPU time")
        met = True
        for together in (1, 20):
            ms = cost_ms(together)
            figure = f"login through HTTPS, {together} at a time: {ms:.3f} ms of CPU time"
            met &= report(figure, "at most 0.3 ms", ms <= 0.3)
    server.shutdown()
    return met


def fill_registry(node: Dunlin, certificate: Path, size: int) -> None:
    """Copies of one certificate under other serial numbers: a handshake reads only the index."""
    ca_id = json.loads(node.api.get("/api/v1/authorities")[1])["authorities"][0]["id"]
    content = field(51, ssl.PEM_cert_to_DER_cert(certificate.read_text()))
    stamp = int(time.time() * 1000) << 20

    def item(n: int) -> str:
        """An Item of proto/catalog.proto."""
        key = field(1, f"certificate/{ca_id}/{0x10000000 + n:X}".encode())
        numbers = varint(2 << 3) + varint(stamp + n) + varint(6 << 3) + varint(0)
        return base64.b64encode(key + numbers + content).decode()

    for first in range(0, size, PAGE_ITEMS):
        page = {"items": [item(n) for n in range(first, min(first + PAGE_ITEMS, size))]}
        status, text = node.api.call("POST", "/api/v1/catalog/items", page)
        assert status == 200, text
    listed = node.api.metrics().items()
    counts = [v for (name, _), v in listed if name == "dunlin_device_certificates"]
    assert max(counts) >= size, f"the registry has {counts} certificates"


def handshake(program: str, folder: Path, size: int) -> bool:
    ca = Authority(folder)
    server, device = ca.server(), ca.issue("lamp", "lamp")
    context = ca.client_context(device)
    tls = {"client_certificate": "required", "user_name_from": "cn"}
    plain = Dunlin(program, folder / "a", CONFIG).add_tls(server, ca=str(ca.certificate), **tls)
    registry = Dunlin(program, folder / "b", CONFIG).add_tls(server, registry=True, **tls)

    def cost_ms(node: Dunlin) -> float:
        def connect(_: int) -> None:
            raw = Wire.dial(node.tls_port, 20)
            secure: socket.socket = context.wrap_socket(raw, server_hostname="localhost")
            Wire.open(None, "lamp", sock=secure).disconnect()

        return cpu_ms_each(node, min(size, 200), connect)

    with running(plain), running(registry):
        proof = ca.issue("proof", command(registry, "ca", "code").strip())
        command(registry, "ca", "register", "bench", ca.certificate, proof.certificate)
        fill_registry(registry, device.certificate, size)
        rounds = [(cost_ms(plain), cost_ms(registry)) for _ in range(7)]
    without, among = (statistics.median(costs) for costs in zip(*rounds))
    figure = f"mutual TLS: {without:.3f} ms of CPU time, {among:.3f} ms among {size} certificates"
    return report(figure, "at most 10 % more", among <= 1.1 * without)


def time_import(nodes: Sequence[Dunlin], kind: str, lines: Sequence[str]) -> float:
    """Until every node has the last line, whose first cell is its name."""
    file = nodes[0].folder / f"{kind}.csv"
    file.write_text("\n".join(lines))
    last = f"/api/v1/{kind}/{lines[-1].split(',')[0]}"
    probes = [Wire.open(n.port, f"{n.port}@@@probe", user="probe", password=KEY) for n in nodes]
    began, slowest = time.monotonic(), 0.0
    words = [nodes[0].binary, kind, "import", str(file), "-c", str(nodes[0].config_path)]
    with subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as importer:
        while importer.poll() is None:
            for probe in probes:
                sent = time.monotonic()
                probe.publish_acked("a/probe", "x")
                slowest = max(slowest, time.monotonic() - sent)
            time.sleep(0.01)
        assert importer.returncode == 0, importer.communicate()[1]
    wait_until(lambda: all(node.api.get(last)[0] == 200 for node in nodes))
    seconds = time.monotonic() - began
    count = len(lines) - 1
    print(f"import of {count} {kind}: {seconds:.1f} s; slowest PUBACK {slowest * 1000:.0f} ms")
    return seconds


def random_base64(size: int) -> str:
    return base64.b64encode(os.urandom(size)).decode()


def import_once(program: str, folder: Path, users: int) -> float:
    """The hashes have Mosquitto's form. With passwords, the node's hashing would take the time."""
    lines = [f"u{n},$7$101${random_base64(12)}${random_base64(64)}" for n in range(users)]
    with running(Dunlin(program, folder, CONFIG)) as node:
        return time_import([node], "users", ["name,hash", *lines])


def imports(program: str, folder: Path, size: int) -> bool:
    small, large = (import_once(program, folder / str(n), n) for n in (size // 10, size))
    figure = f"import: {large:.1f} s, {large / small:.1f} times that of a tenth"
    return report(figure, "at most 60 s, and about 10 times", large <= min(60, 12 * small))


def devices(program: str, folder: Path, size: int) -> bool:
    count = size // 5
    lines = [f"GID_a@@@{n},DC.{random_base64(24)},DC.{random_base64(24)}" for n in range(count)]
    with Deployment(POSTGRESQL, program, folder) as deploy:
        nodes = deploy(merge(CONFIG, {"product": {"topics": ["a"]}}), count=3, start=False)
        for node in nodes:
            node.api.key = KEY
            node.launch_only()
        for node in nodes:
            node.await_ready()
        seconds = time_import(nodes, "devices", ["client_id,key,secret", *lines])
    return report(f"devices: {seconds:.1f} s for {count}", "under 60 s", seconds < 60)


class TokenFleet:
    """Persistent sessions with wills. Each has an unacknowledged message."""

    def __init__(self, node: Dunlin, size: int) -> None:
        self.node, self.names = node, [f"d{n}" for n in range(size)]
        self.clients: dict[str, Wire] = {}

    def connect(self, tokens: dict[str, str]) -> None:
        for first in range(0, len(self.names), 400):
            some = {name: Wire(self.node.port) for name in self.names[first : first + 400]}
            for name, client in some.items():
                will = {"topic": f"will/{name}", "retain": True, "payload": b"gone"}
                client.send(wire.connect(name, 4, False, 0, None, will, name, tokens[name]))
            assert all(client.expect("connack").reason == 0 for client in some.values())
            self.clients |= some

    def tokens(self, end: int) -> dict[str, str]:
        return {name: token(sub=name, exp=end) for name in self.names}

    def fill_queues(self) -> None:
        for name, client in self.clients.items():
            client.send(wire.subscribe(1, [(f"in/{name}", 1)]))
            client.publish(f"in/{name}", "kept", 1, pid=2)
        for client in self.clients.values():
            assert {client.recv().kind for _ in range(3)} == {"suback", "puback", "publish"}

    def come_back(self, tokens: dict[str, str]) -> None:
        for client in self.clients.values():
            client.expect_closed()
            client.close()
        self.connect(tokens)
        assert all(client.expect("publish").payload == b"kept" for client in self.clients.values())


def expiry(program: str, folder: Path, size: int) -> bool:
    keys = folder / "keys.json"
    keys.write_text(json.dumps({"keys": [{"kty": "oct", "k": base64url(SECRET)}]}))
    jwt = {"keys_file": str(keys), "issuer": "", "audience": ""}
    config = merge(CONFIG, {"access": {"jwt": jwt}, "limits": {"address_connects_per_s": 0}})
    with running(Dunlin(program, folder, config)) as node:
        fleet, end = TokenFleet(node, size // 100), int(time.time()) + 15
        fleet.connect(fleet.tokens(end))
        fleet.fill_queues()
        lasting = fleet.tokens(end + 3600)
        time.sleep(end - time.time())
        fleet.come_back(lasting)
        expired = time.time() - end
        time.sleep(WILL_GRACE_S + 1)
        wills = len(json.loads(node.api.get("/api/v1/retained?filter=will/%23")[1])["messages"])
        began = time.time()
        node.stop()
        node.start()
        fleet.come_back(lasting)
        restarted = time.time() - began
    figure = f"expiry: all back in {expired:.2f} s, {wills} wills; restart: {restarted:.2f} s"
    return report(figure, "no slower, and no will", expired <= restarted and wills == 0)


def main() -> int:
    parts = {"login": login, "handshake": handshake, "import": imports}
    parts |= {"devices": devices, "expiry": expiry}
    options = argparse.ArgumentParser(usage=__doc__.replace("%", "%%"))
    options.add_argument("program", type=os.path.abspath)
    options.add_argument("--size", type=int, default=1_000_000)
    options.add_argument("parts", nargs="*")
    o = options.parse_intermixed_args()
    if unknown := set(o.parts) - set(parts):
        options.error(f"no such part: {', '.join(unknown)}")
    met = True
    for name in o.parts or parts:
        with tempfile.TemporaryDirectory() as folder:
            met &= parts[name](o.program, Path(folder), o.size)
    return int(not met)


if __name__ == "__main__":
    sys.exit(main())
