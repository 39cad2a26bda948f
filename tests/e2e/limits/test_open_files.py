"""A node whose clients have taken their share of the file descriptors."""

import contextlib
import os
import resource
import signal
import socket
import tempfile

import pytest

from kit.amqp import Amqp
from kit.certificates import Authority
from kit.frames import WebSocket
from kit.guard import total
from kit.node import await_equal, free_ports, wait_until
from kit.slow import WAIT_S
from kit.wire import Closed, Wire, connect

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]
FILES, CLIENTS = 600, 450
QUOTA_EXCEEDED = {5: 0x97, 4: 3}
KEY, SECRET = "LTAI5tTest", "TestSecret0123456789"
PRODUCT = {
    "keys": [{"id": KEY, "secret": SECRET}],
    "topics": ["home"],
    "device_role": "",
    "instance": "any",
}


@pytest.fixture(scope="module")
def ca(tmp_path_factory):
    authority = Authority(tmp_path_factory.mktemp("pki"))
    authority.pair = authority.server()
    return authority


@pytest.fixture
def keep():
    """Closes its argument when the test ends."""
    with contextlib.ExitStack() as stack:
        yield lambda client: stack.enter_context(contextlib.closing(client))


def start_limited(node):
    script = node.folder / "limited"
    script.write_text(f'#!/bin/sh\nulimit -n {FILES}\nexec "{node.binary}" "$@"\n')
    script.chmod(0o755)
    node.binary = str(script)
    return node.start()


def socket_path(node):
    """The node's folder can be too long for it."""
    return f"{tempfile.gettempdir()}/dunlin-test-{node.port}.sock"


def add_listeners(node, ca):
    """Returns the port of each."""
    tls = {"certificate": str(ca.pair.certificate), "key": str(ca.pair.key)}
    kinds = {
        "tls": {"tls": tls},
        "websocket": {},
        "websocket_tls": {"tls": tls},
        "proxy": {"transport": "tcp", "proxy_protocol": True},
        "unix": {"address": socket_path(node)},
        "amqp": {},
    }
    ports = dict(zip(kinds, free_ports(len(kinds)), strict=True))
    for kind, more in kinds.items():
        listener = {"name": kind, "transport": kind, "address": f"127.0.0.1:{ports[kind]}"}
        node.config["listeners"].append(listener | more)
    return ports | {"tcp": node.port}


def dial(node, ca, kind, port):
    if kind == "unix":
        sock = socket.socket(socket.AF_UNIX)
        sock.connect(socket_path(node))
        return sock
    sock = Wire.dial(port, WAIT_S)
    if kind == "proxy":
        sock.sendall(b"PROXY TCP4 127.0.0.2 127.0.0.1 4711 1883\r\n")
    if kind.endswith("tls"):
        sock = ca.client_context().wrap_socket(sock, server_hostname="localhost")
    return WebSocket(sock) if kind.startswith("websocket") else sock


def response(client):
    with contextlib.closing(client):
        client.send(connect("late", client.version))
        return client.expect("connack").reason


def test_a_full_node_refuses_on_every_listener_and_serves_its_clients(deploy, ca, keep):
    node = deploy.single({"product": PRODUCT}, start=False)
    ports = add_listeners(node, ca)
    start_limited(node)
    subscriber = node.client("s", clean=False, keep_alive=0)
    subscriber.subscribe("t", 1)
    devices = []
    for n in range(FILES + 50):
        devices.append(keep(Wire(node.port)))
        devices[-1].send(connect(f"d{n}", keep_alive=0))
    codes = [device.expect("connack").reason for device in devices]
    assert set(codes) == {0, QUOTA_EXCEEDED[4]}
    # The last descriptor can stay free if a socket was counted twice on its way to a reactor.
    assert codes.count(0) + 1 in (CLIENTS - 1, CLIENTS)
    keep(Amqp(ports.pop("amqp"), KEY, SECRET))

    for kind, port in ports.items():
        for version, code in QUOTA_EXCEEDED.items():
            assert response(Wire(None, version, sock=dial(node, ca, kind, port))) == code, kind
    devices[0].publish_acked("t", "served", retain=True)
    assert subscriber.take().payload == b"served"
    refused = len(codes) - codes.count(0) + 2 * len(ports)
    assert total(node, "dunlin_connects_refused_total") == refused
    assert total(node, "dunlin_connections_max") == CLIENTS
    node.await_log(f"connections={CLIENTS} open_files={FILES}")
    assert "accept_paused" not in node.log()

    for device in devices[:2]:
        device.disconnect()
    wait_until(lambda: response(Wire(node.port)) == 0)


@pytest.mark.parametrize("kind", ["tcp", "websocket_tls", "amqp"])
def test_silent_sockets_take_neither_the_reserve_nor_the_refusal(make_node, ca, keep, kind):
    config = {"product": PRODUCT, "limits": {"connect_timeout_ms": "1h"}}
    node = make_node(config, start=False)
    ports = add_listeners(node, ca)
    start_limited(node)
    for _ in range(CLIENTS):
        keep(Wire(node.port))
    await_equal(lambda: total(node, "dunlin_connections"), CLIENTS)
    surplus = [keep(Wire(ports[kind])) for _ in range(300)]
    with pytest.raises(Closed):
        surplus[200].recv()
    await_equal(lambda: total(node, "dunlin_listener_connections_total"), CLIENTS + len(surplus))
    assert response(Wire(node.port, 5)) == QUOTA_EXCEEDED[5]
    assert len(os.listdir(f"/proc/{node.process.pid}/fd")) < FILES - 20
    assert "accept_paused" not in node.log()
    node.stop()


def test_the_limit_follows_a_reload_and_prlimit(make_node, keep):
    node = start_limited(make_node({"limits": {"descriptors_reserved": 77}}, start=False))
    clients = [keep(Wire.open(node.port, f"c{n}")) for n in range(5)]
    resource.prlimit(node.process.pid, resource.RLIMIT_NOFILE, (500, FILES))
    assert total(node, "dunlin_connections_max") == 500 - 77
    node.config_path.write_text(node.config_path.read_text().replace(": 77", ": 498"))
    node.process.send_signal(signal.SIGHUP)
    await_equal(lambda: total(node, "dunlin_connections_max"), 2)
    assert response(Wire(node.port, 5)) == QUOTA_EXCEEDED[5]
    for client in clients:
        client.ping()
