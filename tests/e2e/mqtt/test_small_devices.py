"""Devices with small buffers on slow links, and the manual's load balancer."""

import re
import socket
import ssl
import subprocess
import time
from pathlib import Path

import pytest
import yaml

from kit import wire
from kit.certificates import Authority
from kit.frames import WebSocket, client_frame
from kit.node import Process, free_ports, wait_until
from kit.relay import Relay
from kit.rules import publish_all
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
HERE = Path(__file__).parents[1]


def example(page, language):
    text = (HERE.parents[1] / "docs" / page).read_text()
    return re.findall(rf"^```{language}\n(.*?)^```", text, re.M | re.S)[-1]


def compiled(folder, name, *libraries):
    source = HERE / "clients/small" / f"{name}.c"
    subprocess.run(["gcc", source, "-o", folder / name, *libraries], check=True)
    return folder / name


def fill_queue(node, count):
    device = Wire.open(node.port, "device", clean=False)
    device.subscribe("t", 1)
    device.go_offline()
    publish_all(node.client("backend"), "t", ["x" * 300] * count)


def over_tls(port):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    return context.wrap_socket(socket.create_connection(("127.0.0.1", port), 30))


@pytest.fixture
def slow_link():
    relays = []

    def to(port):
        relays.append(Relay(port, bytes_per_s=16_000))
        return relays[-1].port

    yield to
    for relay in relays:
        relay.cut()


def test_the_listener_of_the_device_guide(deploy, tmp_path, slow_link):
    guide = yaml.safe_load(example("develop/devices.md", "yaml"))["listeners"][0]
    pair, node = Authority(tmp_path).server(), deploy.single(start=False)
    usual_port = node.add_tls(pair).tls_port
    node.add_tls(pair, record_bytes_max=guide["tls"]["record_bytes_max"])
    node.config["listeners"][-1] = guide | node.config["listeners"][-1] | {"name": "devices"}
    fill_queue(node.start(), 600)

    device = Wire.open(None, "device", sock=over_tls(slow_link(node.tls_port)), clean=False)
    device.expect("publish")
    device.subscribe("other", 1)
    assert len(device.early) < guide["inflight_max"]
    query = ["ss", "-Hnto", "state", "established", f"sport = :{node.tls_port}"]
    wait_until(lambda: "keepalive,29min" in subprocess.check_output(query, text=True))

    program = compiled(tmp_path, "mbedtls_device", "-lmbedtls", "-lmbedx509", "-lmbedcrypto")
    for port, code in ((node.tls_port, 0), (usual_port, 1)):
        run = [program, str(slow_link(port)), "9000"]
        done = subprocess.run(run, input=wire.connect("device", clean=False), timeout=30)
        assert done.returncode == code


def test_paho_c_gets_its_whole_queue_over_websocket(deploy, tmp_path, slow_link):
    node = deploy.single(start=False).add_websocket().start()
    fill_queue(node, 20)
    url = f"ws://127.0.0.1:{slow_link(node.web_port)}/mqtt"
    program = compiled(tmp_path, "paho_device", "-lpaho-mqtt3c")
    subprocess.run([program, url, "20"], timeout=30, check=True)


def test_input_before_a_close_frame_is_processed(deploy):
    node = deploy.single(start=False).add_websocket().start()
    subscriber = node.client("subscriber")
    subscriber.subscribe("#", 1)
    for n in range(5):
        packets = wire.connect(f"sensor{n}", will={"topic": "will"}) + wire.publish("t", str(n))
        sensor = WebSocket.connect(node.web_port)
        sensor.send_raw(client_frame(0x82, packets + b"\xe0\0") + client_frame(0x88, b""))
        assert subscriber.take().payload.decode() == str(n)


def test_an_upload_may_outlast_the_keep_alive_but_a_trickle_may_not(deploy, slow_link):
    node = deploy.single()
    camera = Wire.open(slow_link(node.port), "camera", 5, keep_alive=2)
    trickle = Wire.open(node.port, "trickle", 5, keep_alive=2)
    camera.publish("picture", "x" * 72_000, 1)
    for byte in wire.publish("t", "x" * 1000, 5)[:8]:
        trickle.send(bytes([byte]))
        time.sleep(0.5)
    assert trickle.expect("disconnect", 2).reason == 0x8D
    camera.expect("puback")


def test_the_haproxy_configuration_of_the_manual(deploy, tmp_path):
    nodes, pair = deploy(start=False), Authority(tmp_path).server()
    for node in nodes:
        node.add_tls(pair).config["listeners"][-1]["proxy_protocol"] = "on"
    deploy.start()
    (port,) = free_ports(1)
    text = example("operate/listeners.md", "haproxy").replace(" :8883", f" 127.0.0.1:{port}")
    for number, node in enumerate((nodes[0], nodes[-1]), 1):
        own = f"127.0.0.1:{node.tls_port} check port {node.http_port}"
        text = text.replace(f"10.0.0.{number}:8883 check port 8090", own)
    (tmp_path / "haproxy.cfg").write_text(text + "    option log-health-checks\n")
    balancer = Process(tmp_path, "haproxy")
    balancer.launch(["/usr/sbin/haproxy", "-db", "-n", "100", "-f", tmp_path / "haproxy.cfg"])
    try:
        wait_until(lambda: balancer.log().count("check passed") >= 2, what=balancer.log)
        subscriber, publisher = (Wire.open(None, name, sock=over_tls(port)) for name in "sp")
        subscriber.subscribe("t", 1)
        publisher.publish_acked("t", "hello")
        assert subscriber.take().payload == b"hello"
    finally:
        balancer.kill9()


def test_a_tcp_health_check_logs_no_tls_warning(deploy, tmp_path):
    node = deploy.single(start=False).add_tls(Authority(tmp_path).server()).start()
    for _ in range(3):
        Wire(node.tls_port).close()
        Wire(node.tls_port).reset()
    Wire.open(None, "device", sock=over_tls(node.tls_port)).ping()
    node.stop()
    assert "tls_handshake_failed" not in node.log()
