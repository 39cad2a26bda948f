"""Each option of ./run.sh works with its default ports, and so do the commands that it prints.

tools/container_selftest.sh tests --container.
"""

import base64
import contextlib
import json
import platform
import re
import socket

import pytest

from kit.api import Api
from kit.checkout import Checkout, isolated_network, listening_sockets
from kit.node import await_equal
from kit.run_script import HANG_S, Script

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(900)]
READING = base64.b64encode(b"21.5").decode()  # as the Java consumers print it
OWN_CONNECTOR = {"name": "own", "webhook": {"url": "http://127.0.0.1:8079/"}}
OWN_RULE = {
    "id": "fire",
    "type": "outbound",
    "connector": "own",
    "topics": ['odd/"a", \\b & [c]: ü/#', "fire/#"],
    "linger_ms": 7,
}
FETCH_ROCKETMQ = """. tools/rocketmq/env.sh && tests/e2e/java/run.sh --fetch &&
    rmq_fetch tools/rocketmq/pom.xml "$RMQ_LIB" -Drocketmq.version="$RMQ_VERSION" """


@pytest.fixture
def script(dunlin_bin, tmp_path):
    with contextlib.ExitStack() as cleanup:
        yield Script(dunlin_bin, tmp_path, cleanup)


def test_one_node(script):
    assert "nothing is built yet" in script.type("./run.sh --no-build", code=1)
    script.start("./run.sh")
    script.delivers("device to device", "chat/room1 hello")
    script.delivers("point-to-point", "chat/p2p/GID_demo@@@phone for you alone")
    with script.subscriber(script.hint("point-to-point")[0]):
        assert "acknowledged" in script.follow("a command")
    assert '"body":"21.5"' in script.follow("device to backend")
    script.delivers("backend to device", "sensors/room1/set on")
    assert "another ./run.sh runs" in script.type("./run.sh", code=1)
    script.interrupt()

    script.start("./run.sh --no-build -- --set listeners.0.address=127.0.0.1:1884")
    assert "-p 1884" in script.hint("device to device")[0]
    script.delivers("device to device", "chat/room1 hello")


def test_a_postgresql_cluster_keeps_the_rules_with_a_connector(script):
    script.add_to_sample([OWN_CONNECTOR], [OWN_RULE])
    script.start("./run.sh --nodes 3 --webhook")
    script.await_cluster(3)
    listed = script.follow("what the rules do")
    assert json.dumps(OWN_RULE["topics"][0], ensure_ascii=False) in listed
    assert script.omitted() == ["report", "command", "presence"]
    script.type("mosquitto_pub -p 1903 -t fire/hall -q 1 -m smoke")
    script.see('"fire/hall"')
    script.follow("device to a webhook")
    script.see('"alarms/door"')
    script.delivers("subscribe at one node", "chat/room1 hello")
    assert "not lost" in script.follow("a persistent session")


def test_a_cluster_without_a_database_names_the_rules_that_it_omits(script):
    kafka = {"name": "own", "kafka": {"bootstrap_servers": "127.0.0.1:9092"}}
    orders = {"id": "orders", "type": "inbound", "queue": "orders", "topic": "orders"}
    script.add_to_sample([kafka], [orders | {"connector": "own", "commands": True}])
    script.start("./run.sh --nodes 3 -- --set store.sessions=disk")
    script.await_cluster(3)
    assert script.omitted() == ["report", "command", "presence", "orders"]
    script.delivers("subscribe at one node", "chat/room1 hello")
    script.delivers("point-to-point", "chat/p2p/GID_demo@@@phone for you alone")


def test_a_port_in_use_leaves_no_server_running(script):
    with isolated_network():
        script.cleanup.callback(script.type, 'tools/postgresql/cluster.sh stop "$POSTGRESQL_DATA"')
        with socket.create_server(("127.0.0.1", 1883)):
            assert "127.0.0.1:1883 is taken" in script.type("./run.sh --postgresql", code=1)
        assert not listening_sockets()


@pytest.mark.rocketmq
@pytest.mark.parametrize(
    "options, fetch",
    [
        pytest.param("--rocketmq --nodes 2 --postgresql", FETCH_ROCKETMQ, id="5"),
        pytest.param("--rocketmq4", "tools/rocketmq4/fetch.sh", id="4"),
    ],
)
def test_rocketmq(script, java_tools, options, fetch):
    script.type(fetch)
    script.add_to_sample([OWN_CONNECTOR], [OWN_RULE])
    script.start(f"./run.sh {options}")
    if "--nodes" in options:
        script.await_cluster(2)
    assert not script.omitted()
    publish, consume = script.hint("device to backend")
    assert READING in script.type(f"{publish} && {consume} --seconds {HANG_S}")
    script.delivers("backend to device", "sensors/room1/set on")


@pytest.mark.rocketmq
@pytest.mark.skipif(platform.machine() != "x86_64", reason="RocketMQ 5.4.0 does not run here")
def test_rocketmq_opens_the_data_of_version_5_4(script, java_tools):
    script.type(f"{FETCH_ROCKETMQ} && export RMQ_VERSION=5.4.0 && {FETCH_ROCKETMQ}")
    script.start("RMQ_VERSION=5.4.0 ./run.sh --rocketmq")
    publish, consume = script.hint("device to backend")
    script.type(publish)
    await_equal(lambda: Api(8080).rule("report")["sent"], 1)
    script.delivers("backend to device", "sensors/room1/set on")
    script.interrupt()

    script.start("./run.sh --rocketmq")
    assert READING in script.type(f"{consume} --seconds {HANG_S}")
    script.delivers("backend to device", "sensors/room1/set on")


@pytest.mark.kafka
def test_kafka(script, java_tools):
    script.type(". tools/kafka/env.sh && kafka_fetch")
    script.start("./run.sh --kafka")
    assert "21.5" in script.follow("device to Kafka")
    script.delivers("Kafka to device", "devices on")


def test_help_names_every_option(script):
    options = set(re.findall(r"--[\w-]+", script.type("./run.sh unknown", code=1)))
    assert options == set(re.findall(r"^  (--[\w-]+)", script.type("./run.sh --help"), re.M))


def test_git_ignores_the_packages_and_the_image(tmp_path):
    outputs = ["packages/dunlin.deb", "dunlin-image.tar"]
    assert Checkout(tmp_path).git("check-ignore", *outputs).split() == outputs
