"""Role permissions: the roles of docs/security/access-control.md, in every MQTT version."""

import json
import re
import subprocess
from pathlib import Path

import pytest

from kit import wire
from kit.node import Dunlin
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
PAGE = (Path(__file__).resolve().parents[3] / "docs/security/access-control.md").read_text()
ACCESS = re.search(r"```yaml\n(access:.*?)```", PAGE, re.S).group(1)
PASSWORDS = dict(re.findall(r"name: (\w+), password: (\w+)", ACCESS))
ROWS = [  # user, client ID, operation, topic, decision
    ("lamp1", "lamp1", "connect", "", "allowed"),
    ("lamp1", "GID_lamps@@@lamp1", "connect", "", "allowed"),
    ("lamp1", "lamp2", "connect", "", "refused"),
    ("lamp1", "lamp1", "publish", "home/lamp1/on", "allowed"),
    ("lamp1", "lamp1", "publish", "home/lamp2/on", "refused"),
    ("lamp1", "lamp1", "publish", "news/today", "refused"),
    ("lamp1", "lamp1", "publish", "home/p2p/lamp2", "refused"),
    ("lamp1", "lamp1", "publish", "log/lamps/lamp1", "allowed"),
    ("lamp1", "lamp1", "publish --retain", "log/lamps/lamp1", "refused"),
    ("lamp1", "lamp1", "publish --qos 2", "log/lamps/lamp1", "refused"),
    ("lamp1", "lamp1", "subscribe", "home/lamp1/#", "allowed"),
    ("lamp1", "lamp1", "subscribe", "+/lamp1/on", "allowed"),
    ("lamp1", "lamp1", "subscribe", "home/+/on", "refused"),
    ("lamp1", "lamp1", "subscribe", "#", "refused"),
    ("lamp1", "lamp1", "subscribe", "news/today", "allowed"),
    ("lamp1", "lamp1", "subscribe", "$share/lamps/home/lamp1/on", "allowed"),
    ("lamp1", "lamp1", "subscribe", "$share/reports/home/lamp1/on", "refused"),
    ("reports", "r7", "connect", "", "allowed"),
    ("reports", "r7", "publish", "home/lamp1/on", "allowed"),
    ("reports", "r7", "publish", "home/lamp1/pin", "refused"),
    ("reports", "r7", "publish", "home/p2p/lamp1", "allowed"),
    ("reports", "r7", "subscribe", "#", "allowed"),
    ("reports", "r7", "subscribe", "home/lamp1/pin", "allowed"),
    ("reports", "r7", "subscribe", "$SYS/#", "allowed"),
    ("reports", "r7", "subscribe", "$share/reports/home/#", "allowed"),
]


@pytest.fixture(scope="module")
def site(dunlin_bin, tmp_path_factory):
    node = Dunlin(dunlin_bin, tmp_path_factory.mktemp("rights"))
    del node.config["access"]
    node.config_path.write_text(
        "".join(f"{key}: {json.dumps(value)}\n" for key, value in node.config.items()) + ACCESS
    )
    node.launch([node.binary, "serve", "--config", str(node.config_path)], cwd=node.folder)
    yield node.await_ready()
    node.stop()


def log_in(site, user, client_id, version):
    c = Wire(site.port, version)
    c.send(wire.connect(client_id, version, user=user, password=PASSWORDS[user]))
    return c, c.expect("connack").reason


def publish(site, c, version, topic, act):
    """Whether the message arrives; for a single client's topic, what version 5 answers."""
    qos = int(act.partition("--qos ")[2] or 1)
    if "/p2p/" in topic:
        return version == 5 and c.publish_acked(topic, "x", qos) < 0x80
    watcher = Wire.open(site.port, "watcher", 5, user="reports", password=PASSWORDS["reports"])
    watcher.subscribe("#", 1, retain_handling=2)
    code = c.publish_acked(topic, "x", qos, retain="--retain" in act)
    watcher.publish("the/end")
    arrived = watcher.take().topic == topic
    watcher.disconnect()
    assert code == (0 if arrived or version < 5 else 0x87)
    return arrived


# First, because the log leaves out lines when many of a kind come at once.
def test_a_refused_message_is_told_to_operators(site):
    c, _ = log_in(site, "lamp2", "lamp2", 4)
    c.publish_acked("home/lamp1/on", "x")
    c.publish_acked("home/lamp1/on", "x")
    site.await_log(
        "forbidden client_id=lamp2 user=lamp2 role=default act=publish topic=home/lamp1/on "
        'why="no matching ACL rule"'
    )
    assert site.log().count("forbidden client_id=lamp2") == 1
    assert site.api.metrics()["dunlin_forbidden_total", (("act", "publish"),)] >= 2


@pytest.mark.parametrize("version", [3, 4, 5])
def test_the_table_of_the_guide(site, version):
    for user, client_id, act, topic, answer in ROWS:
        if "/p2p/" in topic and version < 5:
            continue  # nobody but that client sees whether the message arrives
        c, code = log_in(site, user, client_id, version)
        if act == "connect":
            got = code == 0
            assert got or code == (0x87 if version == 5 else 5)
        elif act == "subscribe":
            granted = c.subscribe(topic, 1)
            got = granted == 1
            assert got or granted == (0x87 if version == 5 else 0x80)
        else:
            got = publish(site, c, version, topic, act)
        assert got == (answer == "allowed"), (version, user, client_id, act, topic)
        c.close()


def test_access_test_makes_the_same_decisions(site):
    for user, client_id, act, topic, answer in ROWS:
        command = [site.binary, "access", "test", "--offline", "--config", site.config_path]
        command += f"{user} {client_id} {act} {topic}".split()
        done = subprocess.run(command, capture_output=True, text=True)
        assert done.stdout.startswith(f"{answer}: "), done
        assert done.returncode == (0 if answer == "allowed" else 1), done
