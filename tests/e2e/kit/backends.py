"""The real backends of the connectors behind one interface, for test_connectors_contract.py.

The rule `up` sends up/# to the backend; the rule `down` publishes what put() has stored to the
topic down.
"""

import json
import signal
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from kit.clients import Paho
from kit.node import free_ports, wait_until
from kit.proxy import Proxy
from kit.rules import FAST
from kit.wire import Wire


class Backend:
    has_inbound = True
    pause_s = 0.01  # between two messages of a device
    node = None  # set by the test

    def config(self, connector=None, up=None, down=None):
        named = {"connector": connector["name"]} if connector else {}
        rules = [
            {
                "id": "up",
                "type": "outbound",
                "topics": ["up/#"],
                "order": "device",
                **FAST,
                **named,
                **(up or {}),
            }
        ]
        rules += [{"id": "down", "type": "inbound", **FAST, **named, **down}] if down else []
        return {
            "connectors": [connector] if connector else [],
            "rules": rules,
            "limits": {"queue_messages_max": 1_000_000},
        }

    def await_reader(self):
        """Until nothing that put() stores can be skipped as older than the rule."""

    def close(self):
        pass


class Embedded(Backend):
    def __init__(self, request):
        self.node_config, self.got = (
            self.config(None, {"queue": "up"}, {"queue": "down", "topic": "down"}),
            [],
        )

    def put(self, payloads):
        self.node.api.queue_put_many("down", payloads)

    def received(self):
        while batch := self.node.api.queue_get("up", "g", 1000, 0):
            self.got += [(m.properties["topic"], m.properties["clientId"], m.body) for m in batch]
            self.node.api.queue_ack("up", "g", batch)
        return self.got


class Rocket(Backend):
    pause_s = 0.1  # the Java consumer acknowledges each message separately, and has to keep up

    def __init__(self, request):
        self.server, name = request.getfixturevalue("rocketmq"), f"contract_{time.time_ns()}"
        self.down = f"{name}_down"
        self.server.topics(f"{name}:FIFO", self.down, groups=[f"{name}:ordered", self.down])
        self.consumer = self.server.java.consume(name, name)
        self.name, self.earlier = name, []
        self.node_config = self.config(
            {"name": "remote", "rocketmq": {"endpoint": self.server.endpoint}},
            {"queue": name},
            {"queue": self.down, "group": self.down, "topic": "down"},
        )

    def await_reader(self):
        def taken():
            self.put([b"probe"])
            return self.node.api.rule("down")["taken"]

        wait_until(taken, 120, "the consumer group reads")

    def put(self, payloads):
        self.server.java.send(self.down, [{"body": p.decode()} for p in payloads])

    def received(self):
        return [
            (m.properties["topic"], m.properties["clientId"], m.body)
            for m in self.earlier + self.consumer.messages
        ]

    def kill(self):
        self.server.kill("proxy")

    def start(self):
        """The Java consumer exits when it loses the proxy, so a new one continues."""
        self.consumer.close()
        self.server.start()
        self.earlier += self.consumer.messages
        self.consumer = self.server.java.consume(self.name, self.name)

    def close(self):
        self.consumer.close()
        self.server.start()


class Rocket4(Backend):
    def __init__(self, request):
        self.server = request.getfixturevalue("rocketmq4")
        self.up, self.down = self.server.topic(), self.server.topic()
        self.group = self.server.group()
        self.kill, self.start, self.close = self.server.kill, self.server.start, self.server.start
        self.node_config = self.config(
            {"name": "remote", "rocketmq": self.server.section()},
            {"queue": self.up},
            {"queue": self.down, "group": self.group, "topic": "down"},
        )

    def await_reader(self):
        self.server.await_members(self.group, 1)

    def put(self, payloads):
        self.server.put(self.down, payloads)

    def received(self):
        return [
            (m.properties["topic"], m.properties["clientId"], m.body)
            for m in self.server.messages(self.up)
        ]


class KafkaTopics(Backend):
    def __init__(self, request):
        self.server = request.getfixturevalue("kafka")
        self.up, self.down = self.server.topic(), self.server.topic()
        self.kill, self.start, self.close = self.server.kill, self.server.start, self.server.start
        self.node_config = self.config(
            self.server.connector(),
            {"queue": self.up},
            {"queue": self.down, "group": f"g.{self.down}", "topic": "down"},
        )

    def await_reader(self):
        wait_until(
            lambda: self.server.has_positions(f"g.{self.down}"), 60, "committed start positions"
        )

    def put(self, payloads):
        self.server.put(self.down, payloads)

    def received(self):
        return [
            (dict(r.headers)["topic"].decode(), r.key.decode(), r.value)
            for r in self.server.records(self.up)
        ]


class Webhook(Backend):
    has_inbound = False

    def __init__(self, request):
        (self.port,), self.got = free_ports(1), []
        self.node_config = self.config(
            {"name": "remote", "webhook": {"url": f"http://127.0.0.1:{self.port}/"}}
        )
        self.start()

    def start(self):
        got = self.got

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self):
                batch = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["messages"]
                got.extend([(m["topic"], m["clientId"], m["payload"].encode()) for m in batch])
                self.send_response(204)
                self.end_headers()

            def log_message(self, *_):
                pass

        self.server = ThreadingHTTPServer(("127.0.0.1", self.port), Handler)
        threading.Thread(target=self.server.serve_forever, args=(0.05,), daemon=True).start()

    def kill(self):
        self.server.shutdown()
        self.server.server_close()

    close = kill

    def received(self):
        return self.got


class Bridge(Backend):
    def __init__(self, request):
        self.server, self.got = request.getfixturevalue("make_mosquitto")(), []
        self.link, self.putting = Proxy(self.server.port), threading.Lock()
        self.reader = persistent_reader(self.server.port, "up/#")
        self.node_config = self.config(
            self.server.connector(server=f"127.0.0.1:{self.link.port}"), None, {"topics": ["down"]}
        )

    def kill(self):
        """SIGKILL, with messages of the bridge in flight.

        Mosquitto acknowledges from memory, and no bridge can recover what it loses after that. So
        the link first holds back all data, and Mosquitto saves what it has acknowledged.
        """
        saved = self.server.folder / "mosquitto.db"
        self.link.cut()
        before = self.node.api.rule("up")["taken"]
        wait_until(lambda: self.node.api.rule("up")["taken"] > before + 9, 60, "messages in flight")
        with self.putting:
            saved.unlink(missing_ok=True)
            self.server.process.send_signal(signal.SIGUSR1)
            wait_until(saved.exists, 60, "Mosquitto saves its sessions")
            self.server.kill9()
        self.link.close()

    def start(self):
        self.server.start()
        self.link.listen()

    def close(self):
        self.reader.disconnect()
        self.link.close()

    def await_reader(self):
        wait_until(lambda: "site-down 1 down" in self.server.log(), 60, "the bridge subscribes")

    def put(self, payloads):
        c = Wire.open(self.server.port, "writer")
        try:
            with self.putting:
                for payload in payloads:
                    c.publish_acked("down", payload)
        finally:
            c.close()

    def received(self):
        """MQTT does not carry the publisher's client ID."""
        self.got += [
            (m.topic, None, m.payload) for m in self.reader.get_many(self.reader.messages.qsize())
        ]
        return self.got


def persistent_reader(port, topic_filter):
    """A subscriber that comes back to its session by itself."""
    reader = Paho(port, "reader", 4, clean=False)
    reader.client.reconnect_delay_set(0.1, 0.1)
    reader.subscribe(topic_filter, 1)
    return reader


BACKENDS = {
    "embedded": Embedded,
    "rocketmq": Rocket,
    "rocketmq4": Rocket4,
    "kafka": KafkaTopics,
    "webhook": Webhook,
    "mosquitto": Bridge,
}


def start_node(backend, deploy, **sections):
    """One node, which therefore runs every rule. A cluster's rules cannot use an embedded queue."""
    config = backend.node_config | sections
    backend.node = deploy(config, count=1)[0] if config["connectors"] else deploy.single(config)
    return backend.node


@pytest.fixture
def backend(request):
    made = BACKENDS[request.param](request)
    yield made
    made.close()
