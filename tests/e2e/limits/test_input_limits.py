"""Input that is small on the wire and huge in a parser, against a node with 512 MiB of memory."""

import base64
import http.client
import json
import re
import socket
import subprocess
import time
from pathlib import Path

import pytest

from kit import wire
from kit.node import free_ports, wait_until
from kit.operator import dunlin
from kit.slow import SLOW
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
KEY = "a" * 32
MEASURED = SLOW == 1  # a sanitizer reserves terabytes
CAP = ["prlimit", f"--data={512 << 20}"] if MEASURED else []


def bombs(size):
    return [
        b'{"token":' + b"[" * size,
        b'{"token":' + b"[" * 32_000 + b"]" * 32_000 + b"}",
        b'{"a":' * (size // 5),
        b'{"users":[' + b"{}," * (size // 3) + b"{}]}",
        b"{'\"':" + b"[" * size,
    ]


def peak_mib(node):
    status = Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s*(\d+)", status)[1]) >> 10


def base64url(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def request(port, method, path, body, headers):
    c = http.client.HTTPConnection("127.0.0.1", port, timeout=20 * SLOW)
    c.request(method, path, body, headers)
    response = c.getresponse()
    return response.status, response.read()


@pytest.fixture
def capped(make_node, tmp_path):
    keys = tmp_path / "keys.json"
    keys.write_text(json.dumps({"keys": [{"kty": "oct", "k": base64url(b"s" * 64)}]}))
    (port,) = free_ports(1)
    node = make_node(
        {
            "http": {"keys": [{"name": "admin", "role": "admin", "secret": KEY}]},
            "access": {
                "anonymous": False,
                "jwt": {"keys_file": str(keys), "issuer": "", "audience": ""},
                "roles": [{"name": "default", "topics": [{"filter": "#"}]}],
            },
            "limits": {"address_failures_per_s": 0},
            "product": {
                "address": f"127.0.0.1:{port}",
                "topics": ["home"],
                "keys": [{"id": "id", "secret": "s" * 32}],
                "device_role": "",
            },
            "rules": [{"id": "x", "type": "outbound", "topic": "sensors", "queue": "x"}],
        },
        start=False,
    )
    node.product_port, node.api.key = port, KEY
    node.config_path.write_text(json.dumps(node.config))
    node.launch([*CAP, node.binary, "serve", "--config", str(node.config_path)], cwd=node.folder)
    before = peak_mib(node.await_ready())
    yield node
    assert node.api.ready()
    assert not MEASURED or peak_mib(node) - before < 150


@pytest.mark.timeout(180)
def test_every_route_that_takes_a_body(capped):
    document = json.loads(capped.api.get("/api/v1/openapi.json")[1])
    routes = [
        (method.upper(), re.sub(r"\{\w+\}", "x", path), "requestBody" in operation)
        for path, methods in document["paths"].items()
        for method, operation in methods.items()
        if method != "get" and "drain" not in path
    ]
    assert sum(parses for _, _, parses in routes) >= 10
    for method, path, parses in routes:
        for body in bombs(4_000_000):
            status, text = request(
                capped.http_port, method, path, body, {"Authorization": f"Bearer {KEY}"}
            )
            assert status < 500 and (status >= 400 or not parses) and len(text) < 40_000, (
                path,
                status,
                text[:300],
            )


def test_an_error_names_the_limit_and_does_not_echo_the_body(capped):
    def error_of(path, body):
        status, text = request(
            capped.http_port, "POST", path, body, {"Authorization": f"Bearer {KEY}"}
        )
        assert status == 400 and len(text) < 40_000
        return json.loads(text)["error"]

    assert error_of("/api/v1/users", bombs(1000)[0]) == "the body is nested deeper than 32 levels"
    assert error_of("/api/v1/users", bombs(10**6)[3]) == "the body has more than 100000 values"
    assert error_of("/api/v1/users", json.dumps({"x" * 10**6: 1})).startswith("there is no field")
    empty_users = base64.b64encode(b"\x0a\x00" * 1_400_000).decode()
    assert "250000 fields" in error_of("/api/v1/import/users", json.dumps({"packed": empty_users}))


def test_forms_and_bodies_of_callers_without_a_key(capped):
    form = {"Content-Type": "application/x-www-form-urlencoded"}
    status, text = request(capped.product_port, "POST", "/", b"a&" * 1_000_000, form)
    assert (status, b"more than 1000 parameters" in text) == (400, True)
    assert capped.api.get("/api/v1/clients?" + "a&" * 2000)[0] == 400
    for body in bombs(2_000_000):
        assert request(capped.product_port, "POST", "/", body, form)[0] == 400


def test_unfinished_bodies_share_one_budget(capped):
    head = b"POST / HTTP/1.1\r\nHost: 127.0.0.1\r\n"
    head += b"Content-Length: 4000000\r\nExpect: 100-continue\r\n\r\n"
    sockets, statuses = [], []
    for _ in range(150):
        sockets.append(s := socket.create_connection(("127.0.0.1", capped.product_port), 20 * SLOW))
        s.sendall(head)
        statuses.append(int(s.recv(4096).split()[1]))
        if statuses[-1] == 100:
            s.sendall(b"x" * 3_999_999)
    assert statuses == [100] * 16 + [503] * 134
    assert request(capped.product_port, "POST", "/", b"small", {})[0] == 400
    for s in sockets:
        s.close()

    def is_invited():
        with socket.create_connection(("127.0.0.1", capped.product_port), 20 * SLOW) as s:
            s.sendall(head)
            return b" 100 " in s.recv(4096)

    wait_until(is_invited, what="the budget is free again")


def test_tokens_at_login_and_on_system_topics(capped):
    for password in [base64url(b[:45_000]) + ".e30.AAAA" for b in bombs(45_000)] + [
        base64url(b'{"alg":"HS512"}') + ".e30.AAAA",
        base64url(b'{"alg":"HS256"}') + ".A=AA." + "A" * 43,
    ]:
        c = Wire(capped.port, 5)
        c.send(wire.connect("c", 5, user="ann", password=password))
        assert c.expect("connack").reason == 0x86
    token = dunlin(capped, "access", "token", "id", "home/#", "--actions", "RW")[1].strip()
    for body in bombs(1_000_000):
        c = Wire.open(capped.port, "G@@@1", user="Token|id|i", password=f"RW|{token}")
        c.publish_acked("$SYS/enableOrderMsg", body)
        began = time.monotonic()
        c.publish("$SYS/uploadToken", body)
        assert [p.topic for p in c.expect_closed() if p.kind == "publish"] == [
            "$SYS/tokenInvalidNotice"
        ]
        assert time.monotonic() - began < 5 * SLOW


def test_files(capped, tmp_path):
    def error_of(*arguments):
        done = subprocess.run(
            [*CAP, capped.binary, *arguments], capture_output=True, text=True, timeout=50 * SLOW
        )
        assert done.returncode in (1, 2) and len(done.stderr) < 40_000, done.stderr[:300]
        return done.stderr

    file, config = tmp_path / "input", ["--config", str(capped.config_path)]
    for content in bombs(4_000_000):
        file.write_bytes(content)
        error_of("users", "import", file, *config)
        error_of("catalog", "load", file, *config)
        error_of("check", "--config", file)
        error_of("check", *config, "--set", f"access.jwt.keys_file={file}")
    file.write_bytes(b"name,password\n" + b"," * 15_000_000)
    assert "more than 16384 cells" in error_of("users", "import", file, *config)


@pytest.mark.parametrize("kept", ["retained", "wills"])
@pytest.mark.skipif(not MEASURED, reason="a sanitizer's memory is not the node's")
@pytest.mark.timeout(180)
def test_overload_ends_when_the_client_that_caused_it_has_gone(make_node, kept):
    node = make_node(
        {"overload": {"memory_high_bytes": "200MiB", "memory_critical_bytes": "240MiB"}}
    )
    if kept == "retained":
        c = Wire.open(node.port, "greedy", 5, timeout=60)
        for n in range(300):
            c.publish(f"r/{n}", bytes(1_000_000), retain=True)
        c.ping()
        c.close()
    else:
        will = {"topic": "w", "payload": bytes(60_000), "props": {"will_delay": 3600}}
        for n in range(0, 6000, 100):
            some = [Wire(node.port, 5, timeout=60) for _ in range(100)]
            for i, c in enumerate(some):
                c.send(wire.connect(f"c{n + i}", 5, will=will, props={"session_expiry": 3600}))
            for c in some:
                c.expect("connack")
                c.close()

    def is_admitted():
        c = Wire(node.port, 5)
        c.send(wire.connect("new", 5))
        return c.expect("connack").reason == 0

    wait_until(is_admitted, what=node.log_tail)
    wait_until(
        lambda: node.api.metrics()["dunlin_overload_state", (("state", "normal"),)] == 1,
        what=node.log_tail,
    )
    assert peak_mib(node) < 300
