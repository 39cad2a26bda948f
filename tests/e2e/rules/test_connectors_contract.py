"""What every connector promises, against real backends: nothing acknowledged is lost in either
direction when the backend or the node is killed under load, a device's order holds, text stays
text, and a dead backend stalls nobody else. A backlog waits for a slow receiver, keeps the rule's
rate, and loses no message without a dead letter. All of it holds in both deployments.

E2E_OUTAGE_SECONDS (tests/long.sh connectors sets 30) is the length of an outage. Only with it
are RocketMQ 5, and the outage of Kafka, part of the tests, since their starts take too long for
the default round.
"""

import contextlib
import json
import os
import threading
import time

import pytest

import kit.backends
from kit.backends import persistent_reader, start_node
from kit.deployment import DISK, POSTGRESQL, Deployment, both_clusters
from kit.mock_backends import MockWebhook
from kit.node import MANY_REACTORS, wait_until
from kit.rules import await_rule, change_rule
from kit.wire import Wire, publish

backend = kit.backends.backend
pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(900)]
LONG = "E2E_OUTAGE_SECONDS" in os.environ
OUTAGE_S = float(os.environ.get("E2E_OUTAGE_SECONDS", "0"))
DEVICES = ['d"0\\', "d,1=é", "<d2>%s"]


class Writer(threading.Thread):
    """Calls write(payloads) with numbered payloads, and repeats a call that fails."""

    def __init__(self, name, write, pause_s, at_once=1):
        super().__init__(daemon=True)
        self.prefix, self.write, self.at_once = name, write, at_once
        self.pause_s, self.writing = pause_s, threading.Lock()
        self.acked, self.ending, self.error = [], threading.Event(), None
        self.start()

    def run(self):
        while not self.ending.wait(self.pause_s):
            payloads = [
                f"{self.prefix}:{len(self.acked) + n}".encode() for n in range(self.at_once)
            ]
            try:
                with self.writing:
                    self.write(payloads)
                    self.acked += payloads
            except Exception as e:  # each client has errors of its own for a server that is away
                self.error = e


def device_writer(node, client_id, pause_s):
    connection = []

    def write(payloads):
        c = connection.pop() if connection else Wire.open(node.port, client_id, 5)
        try:
            assert c.publish_acked(f"up/{client_id}", payloads[0]) == 0
        except BaseException:
            c.close()
            raise
        connection.append(c)

    return Writer(client_id, write, pause_s)


class Traffic:
    def __init__(self, backend, node):
        self.backend, self.node, self.delivered = backend, node, set()
        self.reader = persistent_reader(node.port, "down")
        if backend.has_inbound:
            backend.await_reader()
        self.devices = [device_writer(node, name, backend.pause_s) for name in DEVICES]
        self.commands = [Writer("command", backend.put, 0.1, 10)] if backend.has_inbound else []
        self.await_progress(self.devices + self.commands)

    def await_progress(self, writers):
        for writer, before in [(w, len(w.acked)) for w in writers]:
            wait_until(
                lambda w=writer, n=before: len(w.acked) >= n + 30,
                120,
                lambda w=writer: f"acknowledgements for {w.prefix}: {w.error!r}",
            )

    def end(self):
        for writer in self.devices + self.commands:
            writer.ending.set()
        for writer in self.devices + self.commands:
            writer.join()

    def missing_commands(self):
        self.delivered |= {m.payload for m in self.reader.get_many(self.reader.messages.qsize())}
        return {p for w in self.commands for p in w.acked} - self.delivered

    @contextlib.contextmanager
    def devices_paused(self):
        with contextlib.ExitStack() as stack:
            for writer in self.devices:
                stack.enter_context(writer.writing)
            yield

    def await_reports(self):
        """Until the backend has every acknowledged message; returns all that it has."""
        acked, got = {p for w in self.devices for p in w.acked}, []

        def missing():
            got[:] = self.backend.received()
            return acked - {payload for _, _, payload in got}

        wait_until(
            lambda: not missing(),
            180,
            lambda: f"lost: {sorted(missing())[:10]}; {self.node.api.rules()}",
            every=0.3,
        )
        return got

    def check(self):
        self.await_progress(self.devices + self.commands)
        self.end()
        got = self.await_reports()
        wait_until(
            lambda: not self.missing_commands(),
            180,
            lambda: f"lost: {sorted(self.missing_commands())[:10]}; {self.node.api.rules()}",
        )
        for writer in self.devices:
            own = [m for m in got if m[2].decode().startswith(writer.prefix)]
            assert {(topic, client or writer.prefix) for topic, client, _ in own} == {
                (f"up/{writer.prefix}", writer.prefix)
            }
            first_copies = list(dict.fromkeys(payload for _, _, payload in own))
            assert first_copies[: len(writer.acked)] == writer.acked
        assert [r["deadLetters"] for r in self.node.api.rules().values() if r["deadLetters"]] == []


@pytest.fixture
def side_by_side(request, backend, dunlin_bin, tmp_path):
    """A backend with a node in each deployment, so that a Java server restarts only once.

    The nodes also have the rule `other`, with a destination that stays up.
    """
    with (
        contextlib.closing(type(backend)(request)) as second,
        MockWebhook() as hook,
        Deployment(DISK, dunlin_bin, tmp_path) as disk,
        Deployment(POSTGRESQL, dunlin_bin, tmp_path) as cluster,
    ):
        other = {"id": "other", "type": "outbound", "topic": "other"}
        backend.node_config["rules"].append(other | {"queue": "other"})
        second.node_config["rules"].append(other | {"connector": "other"})
        second.node_config["connectors"].append(hook.connector() | {"name": "other"})
        start_node(backend, disk)
        start_node(second, cluster)
        yield backend, second


@pytest.fixture
def start_traffic(backend):
    started = []

    def start(node, backend=backend):
        backend.node = node
        started.append(Traffic(backend, node))
        return started[-1]

    yield start
    for traffic in started:
        traffic.end()
        traffic.reader.disconnect()


@pytest.mark.parametrize(
    "backend",
    ["embedded", "kafka", "webhook", "mosquitto", "rocketmq4"] + ["rocketmq"] * LONG,
    indirect=True,
)
def test_the_node_is_killed_under_load(backend, deploy, start_traffic):
    node = start_node(backend, deploy)
    traffic = start_traffic(node)
    node.kill9()
    time.sleep(OUTAGE_S)
    if deploy.database:
        # Messages that are sent before the former spool is adopted may overtake it
        # (docs/reference/postgresql.md).
        with traffic.devices_paused():
            node.start()
            traffic.await_reports()
    else:
        node.start()
    traffic.check()


@pytest.mark.parametrize(
    "backend", ["webhook", "mosquitto", "rocketmq4"] + ["kafka", "rocketmq"] * LONG, indirect=True
)
def test_the_backend_is_killed_under_load(side_by_side, start_traffic):
    both = [start_traffic(backend.node, backend) for backend in side_by_side]
    for backend in {b.server: b for b in side_by_side}.values():  # each server once
        backend.kill()
    end = time.monotonic() + OUTAGE_S
    for traffic in both:
        traffic.await_progress(traffic.devices)
        bystander = Wire.open(traffic.node.port, "bystander", 5)
        assert [bystander.publish_acked("other", "x") for _ in range(20)] == [0] * 20
        await_rule(traffic.node, "other", sent=20)
        assert await_rule(traffic.node, "up", state="retrying")["lastError"]
    time.sleep(max(0, end - time.monotonic()))
    for backend in side_by_side:
        backend.start()
    for traffic in both:
        traffic.check()
        for rule in traffic.backend.node_config["rules"]:
            await_rule(traffic.node, rule["id"], state="running")


@both_clusters
@pytest.mark.parametrize("backend", ["kafka"], indirect=True)
def test_a_node_is_killed_during_a_rebalance(backend, deploy, start_traffic):
    stays, dies, leaves = deploy(backend.node_config, count=3)
    traffic = start_traffic(stays)
    wait_until(lambda: dies.api.rule("down")["taken"] > 0, 60, "the node has a partition")
    leaves.process.terminate()  # its consumer leaves the group at once
    wait_until(
        lambda: backend.server.group_state(f"g.{backend.down}") != "Stable" or not leaves.running(),
        60,
        "a rebalance",
        every=0,
    )
    dies.kill9()
    leaves.process.wait(60)
    time.sleep(OUTAGE_S)
    dies.start()
    traffic.check()


SOURCES = ["embedded", "kafka", "mosquitto", "rocketmq4"] + ["rocketmq"] * LONG


def start_reading(backend, deploy, limits, **keys):
    """A node whose rule `down` has these keys, and has taken its position in the backend."""
    backend.node_config["rules"][1].update(keys)
    start_node(backend, deploy, limits=limits)
    backend.await_reader()
    return backend.node


@pytest.mark.parametrize("backend", SOURCES, indirect=True)
def test_a_backlog_waits_for_a_receiver_that_acknowledges_slowly(backend, deploy):
    node = start_reading(backend, deploy, {"queue_messages_max": 40, "inflight_max": 2})
    device = Wire.open(node.port, "slow", 4, clean=False)
    device.subscribe("down", 1)
    backlog, got = {b"%d" % n for n in range(200)}, set()
    backend.put(sorted(backlog))
    while not backlog <= got:
        got.add(device.take(60).payload)
        time.sleep(0.005)
    await_rule(node, "down", lag=0, refused=0, deadLetters=0)


@pytest.mark.parametrize("backend", SOURCES, indirect=True)
def test_a_full_queue_makes_dead_letters_and_full_dead_letters_pause_the_rule(backend, deploy):
    node = start_reading(backend, deploy, {"queue_messages_max": 10}, dead_letters_max=5)
    device = Wire.open(node.port, "away", 4, clean=False)
    device.subscribe("down", 1)
    device.disconnect()
    wait_until(
        lambda: not json.loads(node.api.get("/api/v1/clients/away")[1])["connected"], what="offline"
    )
    backlog, got = {b"%d" % n for n in range(30)}, set()
    backend.put(sorted(backlog))
    rule = await_rule(node, "down", state="blocked", deadLetters=5, deadLettersKept=5)
    assert "dead_letters_full" in rule["lastError"]
    blocked = ("dunlin_rule_state", (("rule", "down"), ("state", "blocked")))
    assert node.api.metrics()[blocked] == 1
    device = Wire.open(node.port, "away", 4, clean=False)
    got |= {device.take(60).payload for _ in range(10)}
    assert node.api.call("POST", "/api/v1/rules/down/dead-letters/retry")[0] == 200
    while not backlog <= got:
        got.add(device.take(90).payload)
    await_rule(node, "down", state="running", deadLettersKept=0)


@pytest.mark.parametrize("backend", SOURCES[:4], indirect=True)
def test_a_stalled_rule_reports_its_age_and_backlog(backend, deploy):
    limits = {"queue_messages_max": 10, "inflight_max": 1, "receiver_stall_ms": 600_000}
    node = start_reading(backend, deploy, limits)
    device = Wire.open(node.port, "stalled", 4)
    device.subscribe("down", 1)
    backend.put([b"%d" % n for n in range(50)])

    def metric(name):
        return node.api.metrics()[f"dunlin_rule_{name}", (("rule", "down"),)]

    wait_until(lambda: metric("oldest_seconds") > 0.5 and 10 <= metric("backlog") <= 50)
    for _ in range(50):
        device.take(60)
    await_rule(node, "down", oldestMs=0, backlog=0)


@pytest.mark.parametrize("backend", ["embedded", "rocketmq4"], indirect=True)
def test_drop_oldest_keeps_a_rule_with_full_dead_letters_running(backend, deploy):
    node = start_reading(backend, deploy, {}, unroutable="dead_letter", dead_letters_max=5)
    backend.put([b"old"] * 30)
    await_rule(node, "down", state="blocked", deadLettersDropped=0)
    change_rule(node, "down", dead_letters_full="drop_oldest")
    await_rule(node, "down", state="running", deadLetters=30, deadLettersDropped=25)
    backend.put([b"new"])
    await_rule(node, "down", deadLetters=31, deadLettersDropped=26)
    assert [d["body"] for d in node.api.dead_letters("down")] == ["old"] * 4 + ["new"]


@pytest.mark.parametrize("backend", [*SOURCES, "webhook"], indirect=True)
def test_a_spool_drains_in_order_at_the_given_rate_without_expired_messages(backend, deploy):
    backend.node_config["rules"][0].update(paused=True, messages_per_second_max=20)
    node = start_node(backend, deploy, **MANY_REACTORS)
    device, backlog = Wire.open(node.port, "d", 5), [b"%d" % n for n in range(45)]
    device.publish_acked("up/d", "stale", props={"message_expiry": 1})
    device.send(b"".join(publish(f"up/{n % 5}", p, 5, 1, n + 1) for n, p in enumerate(backlog)))
    assert all(device.expect("puback").reason < 0x80 for _ in backlog)
    wait_until(lambda: node.api.rule("up")["oldestMs"] > 1100, what="the expiry")
    began = time.monotonic()
    change_rule(node, "up", paused=False)
    await_rule(node, "up", sent=45, expired=1, lag=0)
    assert time.monotonic() - began > 2
    wait_until(lambda: len(backend.received()) >= 45, 60, "the backlog")
    assert [payload for _, _, payload in backend.received()] == backlog
