"""Backends of the server SDK consume with rocketmq.name_servers, on a real RocketMQ 4."""

import json
import select
import time

import pytest

from kit.amqp import DEAD_LETTERS, Amqp
from kit.deployment import DISK, POSTGRESQL, deployments
from kit.node import free_ports, wait_until
from kit.operator import reload, rewrite
from kit.relay import Relay
from kit.rules import FAST, check
from kit.server_sdk import KEY, SECRET, Sdk
from kit.slow import WAIT_S

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(600)]
PRODUCT = {"keys": [{"id": KEY, "secret": SECRET}], "topics": ["home", "farm"], "device_role": ""}
RULES = [
    {"id": "home", "type": "outbound", "topic": "home", "queue": "home", **FAST},
    {"id": "farm", "type": "outbound", "topic": "farm", "queue": "farm", **FAST},
    {"id": "presence", "type": "status", "group": "GID_lamp", "queue": "presence", **FAST},
]


class Site:
    """Nodes with AMQP listeners. A namespace gives each test its own group `server-sdk`."""

    def __init__(self, server, deploy):
        space = f"n{time.time_ns()}"
        self.server, self.group = server, server.group(f"{space}%server-sdk")
        self.retry = f"%RETRY%{self.group}"
        self.home, self.farm, _ = (server.topic(f"{space}%{rule['queue']}") for rule in RULES)
        config = {"rocketmq": server.section(namespace=space), "product": PRODUCT, "rules": RULES}
        nodes = deploy(config, start=False)
        for node in nodes:
            (node.amqp_port,) = free_ports(1)
            node.config["listeners"].append(
                {"name": "sdk", "transport": "amqp", "address": f"127.0.0.1:{node.amqp_port}"}
            )
        deploy.start()
        self.near, self.far = nodes[0], nodes[-1]

    def count_disconnects(self):
        """A disconnect then sends messages back, with a shorter delay than a rejection has."""
        for node in {self.near, self.far}:
            rewrite(node, product=PRODUCT | {"amqp_count_disconnects": True})
            assert reload(node)[0] == 200

    def await_members(self, count):
        self.server.await_members(self.group, count)

    def await_committed(self, topic, offset, queue=0):
        wait_until(
            lambda: self.server.committed(topic, self.group, queue) == offset,
            what=f"offset {offset} in queue {queue} of {topic}",
        )

    def put_retry(self, body, deliveries, queue=0, age_ms=0, **properties):
        """Stores what the broker would, after so many failed deliveries of a message of `home`."""
        properties |= {"RETRY_TOPIC": self.home, "UNIQ_KEY": body.hex()}
        text = "".join(f"{name}\x01{value}\x02" for name, value in properties.items())
        header = {"a": self.group, "b": self.retry, "c": "TBW102", "d": 1, "e": queue, "f": 0}
        born_ms = time.time_ns() // 10**6 - age_ms
        self.server.must(310, body, **header, g=born_ms, h=0, i=text, j=deliveries, l=99)


@pytest.fixture
def site(rocketmq4, deploy):
    return Site(rocketmq4, deploy)


def program(node, topic="home", prefetch=0):
    backend = Amqp(node.amqp_port, KEY, SECRET, heartbeat=0)
    backend.socket.settimeout(WAIT_S)
    backend.set_prefetch(prefetch)
    backend.consume(topic)
    return backend


def hold(backend, expected):
    number, body = backend.take()
    assert body == expected
    return number


def test_the_official_sdk_loses_nothing_when_its_node_is_killed(site):
    sent = ["before the first program", "reject me once"]
    lamp = site.far.client("GID_lamp@@@1")
    lamp.publish_acked("home/state", sent[0])
    wait_until(lambda: site.server.messages(site.home), what="RocketMQ has the message")
    balancer = Relay(site.near.amqp_port)
    with Sdk(balancer.port, "--topic", "home", "--status", "GID_lamp").ready() as sdk:
        first = wait_until(lambda: sdk.all("body"), what="a message")[0]
        assert (first["topic"], first["client"]) == ("home/state", "GID_lamp@@@1")
        assert wait_until(lambda: sdk.all("status"), what="an event")[0]["status"] == "ONLINE"
        lamp.publish_acked("home/state", sent[1])
        wait_until(
            lambda: sum(site.server.committed(site.home, site.group, q) for q in range(4)) == 2,
            what="the failed message holds no offset",
        )

        # Another program holds a message when the node dies.
        stuck = program(site.near)

        def holds_one():
            sent.append(str(len(sent)))
            lamp.publish_acked("home/state", sent[-1])
            return stuck.input or select.select([stuck.socket], [], [], 0.1)[0]

        wait_until(holds_one, what="a delivery to the other program")
        stuck.take()
        balancer.to = site.far.amqp_port
        site.near.kill9()
        if site.near is site.far:
            site.near.start()
        for queue in range(4):
            sent.append(f"later in {queue}")
            site.server.put(site.home, [sent[-1].encode()], queue, topic="home")
        wait_until(
            lambda: set(sdk.bodies()) == set(sent),
            what=lambda: f"missing: {set(sent) - set(sdk.bodies())}",
        )
        (failed,) = (m for m in site.server.messages(site.home) if m.body == b"reject me once")
        ids = {m["id"] for m in sdk.all("body") if m["body"] == "reject me once"}
        assert ids == {failed.properties["UNIQ_KEY"]}
        assert [m.body for m in site.server.messages(site.retry, 1)] == [b"reject me once"]
    balancer.cut()


@deployments(POSTGRESQL)
def test_queues_and_retries_go_only_to_nodes_that_consume_their_topic(site):
    site.count_disconnects()
    home, farm = program(site.near), program(site.far, "farm")
    site.await_members(2)
    for queue in range(4):
        site.server.put(site.home, [b"read"], queue)
        home.ack(hold(home, b"read"))
    site.server.put(site.home, [b"left", b"done"])
    hold(home, b"left")
    home.ack(hold(home, b"done"))
    home.close()
    site.await_members(1)
    site.await_committed(site.home, 3)

    # The retry waits for a program of its topic, although `farm` has read past it.
    site.await_committed(site.farm, 1, queue=1025)
    site.server.put(site.farm, [b"own"])
    hold(farm, b"own")
    moved = program(site.far)
    hold(moved, b"left")

    # A node that stops returns its messages too, and a released topic can be taken again.
    site.far.stop()
    home, farm = program(site.near), program(site.near, "farm")
    hold(home, b"left")
    hold(farm, b"own")
    for queue in range(4):
        site.server.put(site.home, [b"new"], queue)
        hold(home, b"new")


@deployments(DISK)
def test_the_sixteenth_failure_is_a_dead_letter_and_a_retry_renews_no_expiry(site):
    site.server.must(200, json.dumps({"groupName": site.group, "retryQueueNums": 2}).encode())
    site.server.topic(site.retry, queues=2)
    site.put_retry(b"expired", 1, queue=1, age_ms=700_000, mqtt5MsgExpireInterval=600)
    site.put_retry(b"15th", 14, queue=1)
    site.put_retry(b"16th", 15, queue=1)
    backend = program(site.near)
    backend.reject(hold(backend, b"15th"))
    backend.reject(hold(backend, b"16th"))
    site.await_committed(site.home, 3, queue=1026)
    dead = wait_until(lambda: site.server.messages(f"%DLQ%{site.group}", 1), what="a dead letter")
    assert [m.body for m in dead] == [b"16th"]
    site.near.await_log(f"amqp_dead_letter queue=home message_id={b'16th'.hex()}")
    assert site.near.api.metrics()[DEAD_LETTERS] == 1


def test_a_disconnect_does_not_use_up_the_last_delivery(site):
    site.server.topic(site.retry, queues=1)
    site.put_retry(b"last", 15)
    first = program(site.near)
    hold(first, b"last")
    second = program(site.near)
    first.close()
    hold(second, b"last")
    second.close()
    site.await_members(0)
    third = program(site.far)
    third.ack(hold(third, b"last"))
    site.await_committed(site.home, 1, queue=1025)
    assert len(site.server.messages(site.retry, 1)) == 1


@deployments(DISK)
def test_a_held_message_outlasts_a_reload_and_a_broker_that_does_not_take_it_back(site):
    site.count_disconnects()
    slow = program(site.near, prefetch=1)
    site.server.put(site.home, [b"held"])
    hold(slow, b"held")
    rewrite(site.near, rules=RULES[:2])
    assert reload(site.near)[0] == 200

    fast = program(site.near)
    for _ in range(5):  # more than an inbound rule would read ahead
        bodies = [b"%d" % n for n in range(1000)]
        site.server.put(site.home, bodies)
        for body in bodies:
            fast.ack(hold(fast, body))

    site.server.topic(site.retry, queues=1, perm=4)
    slow.close()
    number = hold(fast, b"held")
    assert site.server.committed(site.home, site.group) == 0
    fast.ack(number)
    site.await_committed(site.home, 5001)


@deployments(DISK)
def test_rocketmq_5_redelivers_without_its_proxy(rocketmq, deploy):
    site = Site(rocketmq, deploy)
    site.count_disconnects()
    site.server.put(site.home, [b"left"])
    for _ in range(2):
        backend = program(site.near)
        hold(backend, b"left")
        backend.close()
    site.await_committed(site.home, 1)
    site.await_committed(site.home, 1, queue=1025)


def test_the_configuration_check_names_the_group(dunlin_bin, tmp_path):
    config = {
        "access": {"anonymous": True},
        "listeners": [{"name": "sdk", "transport": "amqp", "address": "127.0.0.1:5672"}],
        "rocketmq": {"name_servers": ["127.0.0.1:9876"], "namespace": "n"},
        "product": PRODUCT,
    }
    done = check(dunlin_bin, tmp_path, config)
    assert done.returncode == 0 and "-g n%server-sdk\n" in done.stdout, done
    assert "rocketmq.endpoint" not in done.stdout + done.stderr
