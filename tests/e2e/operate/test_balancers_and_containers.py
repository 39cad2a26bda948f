"""What a load balancer and a container runtime do to a running node."""

import json
import os
import socket

import pytest

from kit.api import Api
from kit.node import await_equal, free_ports
from kit.slow import WAIT_S

pytestmark = pytest.mark.dunlin
VERSION_2 = b"\r\n\r\n\0\r\nQUIT\n"
PROXY_HEADERS = [
    b"PROXY TCP4 127.0.0.1 127.0.0.1 4711 8080\r\n",
    VERSION_2 + b"\x20\x00\x00\x00",
    VERSION_2 + b"\x21\x11\x00\x0c" + bytes([192, 0, 2, 9, 127, 0, 0, 1, 18, 103, 7, 91]),
]
GIB = 1 << 30


def status(port, before, path, bytewise=False):
    request = before + f"GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n".encode()
    with socket.create_connection(("127.0.0.1", port), WAIT_S) as plain:
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for part in [bytes([byte]) for byte in request] if bytewise else [request]:
            plain.sendall(part)
        with plain.makefile("rb") as response:
            return int(response.readline().split()[1])


def test_a_health_check_may_begin_with_a_proxy_header(deploy):
    (health,) = free_ports(1)
    node = deploy.single({"http": {"health_address": f"127.0.0.1:{health}"}})
    await_equal(Api(health).ready, True)
    assert status(node.http_port, b"", "/api/v1/node") == 200
    for header in PROXY_HEADERS:
        for port in (health, node.http_port):
            assert status(port, header, "/readyz") == 200
            assert status(port, header, "/healthz", bytewise=True) == 200
        # A proxy on this machine may have taken the request from anywhere.
        assert status(node.http_port, header, "/api/v1/node") == 403
    assert status(health, b"PROXY TCP4 nonsense\r\n", "/readyz") == 400


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to mount a file system")
def test_the_thresholds_follow_the_memory_limit(deploy, tmp_path):
    """The node sees a folder of plain files in place of its control group."""
    group = tmp_path / "group"
    group.mkdir()

    def limit(name, value):
        (group / "new").write_text(f"{value}\n")
        (group / "new").replace(group / name)

    def threshold_percent():
        overload = json.loads(node.api.get("/api/v1/node")[1])["overload"]
        return round(100 * int(overload["memoryHighBytes"]) / GIB)

    limit("memory.max", 2 * GIB)
    node = deploy.single(start=False)
    node.config_path.write_text(json.dumps(node.config))
    inside = 'mount --bind "$0" /sys/fs/cgroup && exec "$@"'
    serve = node.binary, "serve", "--config", node.config_path
    node.launch(["unshare", "--mount", "sh", "-c", inside, group, *serve], cwd=node.folder)
    node.await_ready()
    await_equal(threshold_percent, 170)
    for name, value, percent in (
        ("memory.max", GIB, 85),
        ("memory.max", 2 * GIB, 170),
        ("memory.high", GIB, 85),
        ("memory.high", "max", 170),
    ):
        limit(name, value)
        await_equal(threshold_percent, percent)
