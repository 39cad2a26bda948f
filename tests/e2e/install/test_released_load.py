"""Load on nodes of two releases, and the load tests that the last release has documented."""

import concurrent.futures
import contextlib
import threading

import pytest

from kit.certificates import Authority
from kit.load_tool import LoadTool
from kit.node import await_equal, free_ports, wait_until
from kit.postgresql_nodes import member
from kit.postgresql_tables import retained_topics, retained_writes_fail
from kit.releases import RELEASED, needs_released
from kit.sessions import clean, stored
from kit.wire import Nothing, Wire, connect, subscribe

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(600)]
SLEEPERS = 1100  # a broadcast to more than 1,000 sessions is written in slices
BURST = 20


class Traffic:
    """Numbered QoS 1 messages for persistent subscribers and a shared group."""

    def __init__(self):
        self.sent, self.reports, self.jobs = {}, {}, []
        self.publishers_end, self.receivers_end = threading.Event(), threading.Event()
        self.pool = concurrent.futures.ThreadPoolExecutor(20)
        self.publishers, self.receivers = [], []

    def add_worker(self, node, name):
        self.jobs.append([])
        self._receive(stored(node, name, keep_alive=0), "$share/g/jobs/#", self.jobs[-1])

    def add_subscriber(self, node, name):
        self.reports[name] = []
        self._receive(stored(node, name, keep_alive=0), "state/#", self.reports[name])

    def add_publisher(self, node, name):
        def publish():
            while not self.publishers_end.wait(0.05):
                for n in range(self.sent[name], self.sent[name] + BURST):
                    client.publish(f"jobs/{name}", str(n), 1)
                    client.publish(f"state/{name}", str(n), 1, retain=True)
                assert {client.expect("puback").reason for _ in range(2 * BURST)} == {0}
                self.sent[name] += BURST

        client, self.sent[name] = clean(node, name), 0
        self.publishers.append(self.pool.submit(publish))

    def _receive(self, client, topic_filter, into):
        def receive():
            while not self.receivers_end.is_set():
                with contextlib.suppress(Nothing):
                    m = client.take(0.2)
                    into.append((m.topic.split("/")[1], int(m.payload)))

        client.subscribe(topic_filter, 1)
        self.receivers.append(self.pool.submit(receive))

    def _await(self, condition):
        def holds():
            for thread in self.publishers + self.receivers:
                if thread.done():
                    thread.result()
            return condition()

        wait_until(holds, 120)

    def await_progress(self):
        before = dict(self.sent)
        self._await(lambda: all(self.sent[name] >= n + 10 * BURST for name, n in before.items()))

    def finish(self):
        self.publishers_end.set()
        self._await(lambda: all(thread.done() for thread in self.publishers))
        sent = sorted((name, n) for name, count in self.sent.items() for n in range(count))
        self._await(lambda: sum(map(len, self.jobs)) >= len(sent))
        self._await(lambda: all(len(got) >= len(sent) for got in self.reports.values()))
        assert all(self.jobs) and sorted(job for got in self.jobs for job in got) == sent
        for got in self.reports.values():
            assert sorted(got, key=lambda report: report[0]) == sent  # keeps each sender's order

    def close(self):
        self.publishers_end.set()
        self.receivers_end.set()
        self.pool.shutdown()


def sleepers(nodes, packets=b""):
    """Connects the sessions, a hundred at a time, and disconnects each after its turn."""
    for first in range(0, SLEEPERS, 100):
        clients = {n: Wire(nodes[n % len(nodes)].port) for n in range(first, first + 100)}
        for n, client in clients.items():
            client.send(connect(f"sleeper{n}", clean=False) + packets)
        for client in clients.values():
            assert client.expect("connack").reason == 0
            yield client
            client.disconnect()


@needs_released
def test_nodes_of_both_releases_share_the_load(database, make_node):
    old = member(make_node, "old", database.config(), RELEASED).await_ready()
    for client in sleepers([old], subscribe(1, [("news", 1)])):
        assert client.expect("suback").codes == [1]
    with contextlib.closing(Traffic()) as traffic:
        traffic.add_subscriber(old, "first-subscriber")
        traffic.add_worker(old, "first-worker")
        traffic.add_publisher(old, "first")
        traffic.await_progress()
        new = member(make_node, "new", database.config()).await_ready()  # migrates under load
        traffic.await_progress()
        traffic.finish()
    clean(old, "first-subscriber").go_offline()
    clean(old, "first-worker").go_offline()
    clean(new, "eraser").publish_acked("state/first", "", retain=True)

    nodes = {"old": old, "new": new}
    with contextlib.closing(Traffic()) as traffic:
        for name, node in nodes.items():
            traffic.add_subscriber(node, f"{name}-subscriber")
            traffic.add_worker(node, f"{name}-worker")
        for name, node in nodes.items():
            traffic.add_publisher(node, name)
        senders = {name: clean(node, f"{name}-news") for name, node in nodes.items()}
        for name, sender in senders.items():
            for n in range(3):
                sender.publish("news", f"{name}{n}", 1)
        assert [s.expect("puback").reason for s in senders.values() for _ in range(3)] == [0] * 6
        nodes["late"] = member(make_node, "late", database.config(), RELEASED).await_ready()
        for client in sleepers(list(nodes.values())):
            news = sorted((client.take().payload for _ in range(6)), key=lambda text: text[:3])
            assert news == [b"new0", b"new1", b"new2", b"old0", b"old1", b"old2"]
        traffic.await_progress()
        traffic.finish()

    for node in nodes.values():
        assert retained_topics(node, "state") == ["state/new", "state/old"]
        reader = clean(node, "reader")
        for name, count in traffic.sent.items():
            reader.subscribe(f"state/{name}", 1)
            assert int(reader.take().payload) == count - 1
        assert "call_failed" not in node.log()


@needs_released
def test_a_node_of_the_last_release_still_sends_copies_of_retained_messages(database, make_node):
    make_node(database.config()).stop()  # migrates, which the lock below could block
    old = member(make_node, "old", database.config(), RELEASED).await_ready()
    with retained_writes_fail(database):
        publisher = clean(old, "p")
        publisher.publish("state/a", "x", retain=True)
        await_equal(lambda: retained_topics(old, "state"), ["state/a"])
        new = member(make_node, "new", database.config()).await_ready()
        await_equal(lambda: retained_topics(new, "state"), ["state/a"])


# From the manual and the manifests of the last release, with local targets, smaller and shorter.
BRIEF = "--seconds 2 --late-max 60"
JOB = (
    f"fleet --devices=25 --rate=25 --command-rate=2.5 --reconnect-rate=2.5 {BRIEF}"
    " --connect-rate=500 --setup-max=300 --metrics=127.0.0.1:{metrics} --allow-remote --reconnect"
    " --quiet --workers=2 --worker={worker} --first-worker=127.0.0.1:{first}"
)
FAN_IN = f"fan-in --qos 1 --rate 1000 {BRIEF}"
DOCUMENTED = [
    ("{one}", FAN_IN),
    ("{wss}", FAN_IN + " --ca {ca} --allow-remote"),
    ("{one},{two}", FAN_IN + " --subscribers 3 --allow-remote"),
    ("{one}", FAN_IN + " --subscriber-target {two}"),
    ("{tls}", FAN_IN + " --ca {ca} --allow-remote --user reports"),
    ("{one}", f"fleet --devices 100 --rate 100 --command-rate 20 --reconnect-rate 5 {BRIEF}"),
    (
        "{tls}",
        f"fleet --devices 100 {BRIEF} --backend-user reports --allow-remote"
        " --credentials {devices} --ca {ca}",
    ),
    ("{one},{two}", f"failover --pairs 50 --abandon 3 --allow-remote {BRIEF}"),
    ("{one}", JOB),
    ("{tls}", JOB + " --ca={ca} --user=device%n --backend-user=reports"),
]


@needs_released
def test_the_documented_load_tests_of_the_last_release_pass(deploy, tmp_path, monkeypatch):
    users = [{"name": f"device{n}", "password": f"secret-{n}"} for n in range(100)]
    users.append({"name": "reports", "password": "three"})
    nodes = deploy({"access": {"users": users}}, start=False)
    authority = Authority(tmp_path)
    listeners = nodes[0].add_tls(authority.server()).add_websocket().config["listeners"]
    listeners[-1] |= {"transport": "websocket_tls", "tls": listeners[-2]["tls"]}
    deploy.start()
    devices = tmp_path / "devices.csv"
    devices.write_text("name,password\n" + "".join(f"device{n},secret-{n}\n" for n in range(100)))
    places = {
        "one": f"127.0.0.1:{nodes[0].port}",
        "two": f"127.0.0.1:{nodes[-1].port}",
        "tls": f"tls://127.0.0.1:{nodes[0].tls_port}",
        "wss": f"wss://127.0.0.1:{nodes[0].web_port}/mqtt",
        "ca": authority.certificate,
        "devices": devices,
    }
    for target, command in DOCUMENTED:
        with monkeypatch.context() as environment, contextlib.ExitStack() as stack:
            if "--user" in command:
                environment.setenv("MQTT_PASSWORD", "secret-%n" if "%n" in command else "three")
            if "--backend-user" in command:
                environment.setenv("MQTT_BACKEND_PASSWORD", "three")
            first, *ports = free_ports(3 if "--workers" in command else 2)
            workers = []
            for n, port in enumerate(ports):
                words = command.format(**places, worker=n, first=first, metrics=port).split()
                tool = LoadTool(nodes, *words, targets=target.format(**places))
                workers.append(stack.enter_context(tool))
            for worker in workers:
                _, report = worker.process.communicate()
                assert worker.process.returncode == 0, f"{command}\n{report}"
