"""Commands for devices on real client libraries, judged by what the application's handler saw."""

import json
import sys

import pytest

from kit.built_clients import CLIENTS, built
from kit.commands import Commands
from kit.java_clients import Program
from kit.receipts import DONE

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(600)]


def java(name):
    options = ["-Xmx128m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData"]
    return ["java", *options, "-cp", f"{built('devices')}:{built('devices')}/lib/*", name]


DEVICES = {
    "paho-java": lambda: java("PahoDevice"),
    "paho-go": lambda: [f"{built('devices')}/device"],
    "paho-python": lambda: [sys.executable, f"{CLIENTS}/devices/device.py"],
    "hivemq": lambda: java("HiveMqDevice"),
    "mqttjs": lambda: ["node", f"{CLIENTS}/devices/device.js", built("mqttjs")],
}


@pytest.fixture(scope="module")
def nodes(module_deploy):
    """Only a SUBACK ends the wait, however slow the machine is."""
    return module_deploy({"commands": {"enabled": True, "subscribe_wait_ms": "1h"}})


@pytest.mark.parametrize("library", DEVICES)
def test_the_handler_of_a_subscription_sees_every_acknowledged_command(nodes, uid, library):
    lamp, sent = Commands(nodes[0].api, uid), [{"n": n} for n in range(11)]
    for n in range(10):
        lamp.put(str(n), payload=json.dumps(sent[n]), requires="nothing")
    with Program([*DEVICES[library](), str(nodes[-1].port), uid], None, dict) as device:
        assert [lamp.outcome(str(n)) for n in range(10)] == [DONE] * 10, device.log
        lamp.put("10", payload=json.dumps(sent[10]))
        assert device.wait(lambda seen: sent[10] in seen) == sent
