"""The programs of docs/develop/devices.md and docs/develop/backends.md run as they stand there; only ports and names of topics are put in."""
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from kit.built_clients import built
from kit.certificates import Authority
from kit.clients import Paho
from kit.guides import Running, python
from kit.missing import missing
from kit.node import Dunlin, wait_until
from kit.rocketmq import JAVA
from kit.slow import WAIT_S

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]
RULES = [
    {"id": "report", "type": "outbound", "topic": "sensors", "queue": "sensors_up"},
    {"id": "command", "type": "inbound", "queue": "sensors_down", "topic": "sensors"},
    {"id": "presence", "type": "status", "group": "GID_demo", "queue": "presence"},
]


def javascript(of):
    modules = Path(built("mqttjs")) / "node_modules"
    of.source.write_text("const mqtt = require('mqtt');\n" + of.source.read_text())
    return of.start(["node", str(of.source)], env={**os.environ, "NODE_PATH": str(modules)})


def java(of):
    return of.start(["java", "-cp", f"{built('hivemq')}/lib/*", str(of.source)])


def c(of):
    if not Path("/usr/include/mosquitto.h").exists():
        missing("libmosquitto-dev is not installed: tools/setup.sh test")
    subprocess.run(["cc", "-Wall", "-Wno-unused-parameter", str(of.source), "-lmosquitto", "-o", f"{of.source}.out"], check=True)
    return of.start([f"{of.source}.out"])


@pytest.fixture(scope="module")
def node(dunlin_bin, tmp_path_factory):
    node = Dunlin(dunlin_bin, tmp_path_factory.mktemp("broker"), {"rules": RULES}).add_websocket().start()
    yield node
    node.stop()


def switch(phone, lamp, topic, to):
    """Sends the command until the lamp has reported: it may still be connecting."""
    def reported():
        phone.publish(topic, to, 1)
        time.sleep(0.2)
        return not phone.empty() and phone.get().payload == to.encode()

    wait_until(reported, what=lambda: f"the lamp reports {to}: {lamp.log_tail()}")


@pytest.mark.parametrize("language, name", [(python, "lamp.py"), (javascript, "lamp.js"), (java, "Lamp.java"), (c, "lamp.c")])
def test_a_lamp_obeys_and_comes_back_after_the_node_was_away(dunlin_bin, tmp_path, language, name):
    node = Dunlin(dunlin_bin, tmp_path / "node").add_websocket().start()
    addresses = {"1883": str(node.port), "8083": str(node.web_port)}
    with language(Running(tmp_path, "devices.md", name, addresses)) as lamp:
        for _ in range(2):
            with Paho(node.port, "phone") as phone:
                phone.subscribe("home/lamp1/state", 1)
                switch(phone, lamp, "home/lamp1/set", "on")
                switch(phone, lamp, "home/p2p/GID_lamps@@@lamp1", "off")
            node.stop()
            node.start()
    node.stop()


def test_a_lamp_over_tls(dunlin_bin, tmp_path):
    ca = Authority(tmp_path)
    node = Dunlin(dunlin_bin, tmp_path / "node").add_tls(ca.server()).start()
    with_tls = f'client.tls_set("{ca.certificate}")\nclient.connect("127.0.0.1", {node.tls_port}'
    with python(Running(tmp_path, "devices.md", "lamp.py", {'client.connect("127.0.0.1", 1883': with_tls})) as lamp, \
            Paho(node.port, "phone") as phone:
        phone.subscribe("home/lamp1/state", 1)
        switch(phone, lamp, "home/lamp1/set", "on")
    node.stop()


@pytest.mark.parametrize("end", ["goodbye", "killed"])
def test_a_device_shows_whether_it_is_online(dunlin_bin, tmp_path, end):
    node = Dunlin(dunlin_bin, tmp_path / "node").start()
    with Paho(node.port, "service") as service:
        service.subscribe("presence/+", 1)
        device = Running(tmp_path, "devices.md", "online.py", {"1883": str(node.port)})
        with subprocess.Popen([sys.executable, str(device.source)], stdin=subprocess.PIPE) as running:
            assert service.get().payload == b"online"
            if end == "killed":
                running.kill()
            else:
                running.communicate(b"\n", timeout=WAIT_S)
                assert running.returncode == 0
            assert service.get().payload == b"offline"
    node.stop()


def test_reports(node, tmp_path):
    with python(Running(tmp_path, "backends.md", "reports.py", {"8080": str(node.http_port)})) as service, \
            Paho(node.port, "sensor1") as sensor:
        for n in range(3):
            sensor.publish("sensors/room1", f"21.{n}", 1)
        sensor.publish("sensors/room1", b"\xff\x00", 1)
        sensor.publish("sensors/room1", "last", 1)
        wait_until(lambda: "sensors/room1 last" in service.log(), what=service.log_tail)
        assert service.log().count("sensor1 sensors/room1 21.") == 3
        assert r"sensor1 sensors/room1 b'\xff\x00'" in service.log()


def test_command(node, tmp_path):
    with Paho(node.port, "lamp") as lamp:
        lamp.subscribe("sensors/lamp/1", 1)
        with python(Running(tmp_path, "backends.md", "command.py", {"8080": str(node.http_port)})):
            assert lamp.get().payload == b"on"


def test_who_is_online(node, tmp_path):
    with python(Running(tmp_path, "backends.md", "online.py", {"8080": str(node.http_port)})) as service:
        with Paho(node.port, "GID_demo@@@1"):
            wait_until(lambda: "GID_demo@@@1 is online" in service.log(), what=service.log_tail)
        wait_until(lambda: "GID_demo@@@1 is offline" in service.log(), what=service.log_tail)


def rocketmq_java(of):
    subprocess.run([str(JAVA), "--fetch"], check=True)
    jars = subprocess.run(["bash", "-c", f'. {JAVA.parents[3]}/tools/rocketmq/env.sh; echo "$RMQ_CACHE/clients-$(cksum <{JAVA.parent}/pom.xml | cut -d" " -f1)"'],
                          check=True, capture_output=True, text=True).stdout.strip()
    return of.start(["java", "-cp", f"{jars}/*", str(of.source)])


@pytest.mark.timeout(480)  # with the start of RocketMQ
@pytest.mark.parametrize("language, name", [(rocketmq_java, "Reports.java"), (python, "reports_rocketmq.py")])
def test_with_rocketmq(rocketmq, dunlin_bin, tmp_path, language, name):
    up, down = f"guide_up_{name[-2:]}_{int(time.time()) % 100_000}", f"guide_down_{name[-2:]}_{int(time.time()) % 100_000}"
    rocketmq.topics(up, down, groups=[f"guide_{up}", "DUNLIN_command"])
    rules = [{**RULES[0], "queue": up}, {**RULES[1], "queue": down}]
    node = Dunlin(dunlin_bin, tmp_path / "node", {"rocketmq": rocketmq.config(), "rules": rules}).start()
    addresses = {"127.0.0.1:8081": rocketmq.endpoint, "sensors_up": up, "sensors_down": down, '"reports"': f'"guide_{up}"'}
    with Paho(node.port, "lamp") as lamp, Paho(node.port, "sensor1") as sensor:
        lamp.subscribe("sensors/lamp/1", 1)
        with Running(tmp_path, "backends.md", name, addresses) as service:
            def command_has_come():  # the program ends at once while the proxy does not know the new topics
                if not service.running():
                    language(service)
                return not lamp.empty()

            wait_until(command_has_come, 120, service.log_tail, every=1)
            assert lamp.get().payload == b"on"
            sensor.publish("sensors/room1", "21.5", 1)
            wait_until(lambda: "sensor1 sensors/room1 21.5" in service.log(), 60, service.log_tail)
    node.stop()
