"""Each option of ./run.sh works with its default ports, and so do the commands that it prints.

tools/container_selftest.sh tests --container.
"""

import base64
import contextlib
import json
import os
import re
import signal
import socket
import subprocess
import tempfile

import pytest
import yaml

from kit.api import Api
from kit.checkout import ROOT, Checkout, isolated_network, listening_sockets
from kit.node import Process, await_equal, wait_until

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(900)]
HANG_S = 300  # a start includes the Java servers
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


class Script(Process):
    def __init__(self, binary, folder, cleanup):
        super().__init__(folder, "run")
        self.checkout, self.cleanup = Checkout(folder), cleanup
        # A substitute for Bazel, whose output folder has the program under test.
        (folder / "bin/broker").mkdir(parents=True)
        (folder / "bin/broker/dunlin").symlink_to(os.path.abspath(binary))
        (folder / "bin/bazel").write_text('#!/bin/sh\ndirname "$0"\n')
        (folder / "bin/bazel").chmod(0o755)
        variables = self.checkout.variables | {
            "PATH": f"{folder}/bin:{os.environ['PATH']}",
            "DUNLIN_CACHE": str(folder / "cache"),
            "POSTGRESQL_DATA": cleanup.enter_context(tempfile.TemporaryDirectory(dir="/var/tmp")),
        }
        self.terminal = {"cwd": self.checkout.path, "env": os.environ | variables}

    def type(self, line, code=0):
        command = ["bash", "-c", line]
        done = subprocess.run(command, capture_output=True, text=True, **self.terminal)
        assert done.returncode == code, f"{done}\n{self.log_tail()}"
        return done.stdout + done.stderr

    def add_to_sample(self, connectors, rules):
        config = yaml.safe_load((ROOT / "tools/dunlin.sample.yaml").read_text())
        config |= {"connectors": connectors, "rules": config["rules"] + rules}
        (self.checkout.path / "dunlin.yaml").write_text(yaml.safe_dump(config))

    def start(self, line):
        self.cleanup.enter_context(isolated_network())
        self.launch(["env", "--default-signal", *line.split()], **self.terminal)
        self.cleanup.callback(self.interrupt)
        self.see("Ctrl-C stops everything.")

    def await_cluster(self, nodes):
        """A node may be ready before it has found the others."""
        apis = [Api(8080 + 10 * n) for n in range(nodes)]

        def links():
            views = [json.loads(api.get("/api/v1/cluster")[1]) for api in apis]
            return [other.get("link", {}).get("inStep") for v in views for other in v["others"]]

        await_equal(links, [True] * nodes * (nodes - 1))

    def see(self, text):
        wait_until(lambda: text in self.log() or not self.running(), HANG_S, self.log_tail)
        assert text in self.log(), self.log_tail()

    def interrupt(self):
        self.process.send_signal(signal.SIGINT)
        assert self.process.wait(HANG_S) == 0, self.log_tail()
        wait_until(lambda: not listening_sockets(), 30, listening_sockets)
        assert not self.checkout.changes()

    def hint(self, title):
        """The commands that the script printed below a title."""
        return re.search(rf"\n  {title}.*\n((?:    .*\n)+)", self.log())[1].splitlines()

    def follow(self, title):
        return "".join(map(self.type, self.hint(title)))

    @contextlib.contextmanager
    def subscriber(self, line):
        client = Process(tempfile.mkdtemp(dir=self.folder), "subscriber")
        client.launch(["bash", "-c", f"exec stdbuf -oL {line} -d"])
        try:
            wait_until(lambda: "SUBACK" in client.log(), HANG_S, client.log)
            yield client
        finally:
            client.kill9()

    def delivers(self, title, message):
        subscribe, send = self.hint(title)
        with self.subscriber(subscribe) as client:
            self.type(send)
            wait_until(lambda: f"\n{message}\n" in client.log(), HANG_S, client.log)

    def omitted(self):
        return re.findall(r'Omitted the rule "(\w+)"', self.log())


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

    script.log_path.unlink()
    script.start("./run.sh --no-build -- --set listeners.0.address=127.0.0.1:1884")
    assert "-p 1884" in script.hint("device to device")[0]
    script.delivers("device to device", "chat/room1 hello")


def test_a_postgresql_cluster_keeps_the_rules_with_a_connector(script):
    script.add_to_sample([OWN_CONNECTOR], [OWN_RULE])
    script.start("./run.sh --nodes 3 --postgresql --webhook")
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
    script.start("./run.sh --nodes 3")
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
