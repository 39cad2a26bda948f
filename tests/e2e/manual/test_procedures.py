"""The manual's procedures, with devices and a backend that keep their state through them.

Each command is killed once, and then repeated.
"""

import contextlib
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest
from kit.certificates import Authority
from kit.deployment import DISK, POSTGRESQL, deployments
from kit.guides import online_after
from kit.interrupted import (
    kill_before_response,
    kill_before_sync,
    kill_in_database,
    kill_when,
    kill_while_writing,
)
from kit.mock_backends import MockWebhook
from kit.node import await_equal, wait_until
from kit.operator import dunlin, rewrite
from kit.paho_device import Device
from kit.postgresql import TEST_SETTINGS
from kit.postgresql_moves import finish_move, recreate, start_move, upgrade_server

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]
ADMIN = "a1" * 32


class Application:
    """Devices that subscribe only after Session Present 0, and a backend that tracks presence."""

    def __init__(self, hook):
        self.hook, self.sent = hook, []
        self.devices = [Device(f"d{n}", 4 + n % 2) for n in range(4)]
        self.config = {
            "http": {"keys": [{"name": "admin", "role": "admin", "secret": ADMIN}]},
            "connectors": [hook.connector()],
            "rules": [
                {"id": "up", "type": "outbound", "topic": "sensors", "connector": "remote"},
                {"id": "status", "type": "status", "clients": ["d*"], "connector": "remote"},
            ],
        }

    def online(self):
        return online_after(e for e in list(self.hook.accepted) if "eventType" in e)

    def send(self, node):
        self.sent.append(f"order {len(self.sent)}")
        publisher = node.client("backend", 5)
        for device in self.devices:
            assert publisher.publish_acked(f"home/{device.name}", self.sent[-1]) == 0
        publisher.disconnect()

    def leave(self, node):
        """The devices go offline, and a message waits for each."""
        for device in self.devices:
            device.disconnect()
        await_equal(self.online, set())
        self.send(node)

    def connect(self, node, session_present=True):
        for device in self.devices:
            device.connect(node)
            assert device.session_present[-1] == session_present
        self.check(node)

    def check(self, node):
        """Everything so far has arrived in both directions, and the backend sees all devices."""
        for device in self.devices:
            device.report(2)
            device.await_acknowledgements()
        self.send(node)
        reports = {report for device in self.devices for report in device.reports}
        await_equal(lambda: reports - {m.get("payload") for m in self.hook.accepted}, set())
        for device in self.devices:
            await_equal(lambda d=device: set(d.handled), set(self.sent))
        await_equal(self.online, {device.name for device in self.devices})

    def start(self, deploy, config=None, count=1):
        nodes = deploy(self.config | (config or {}), count)
        for node in nodes:
            node.api.key = ADMIN
        self.connect(nodes[0], session_present=False)
        return nodes


@pytest.fixture
def app(deploy):
    with MockWebhook() as hook:
        application = Application(hook)
        yield application
        for device in application.devices:
            device.disconnect()
        for node in deploy.nodes:  # while their rules can still send
            if node.running():
                node.stop()


def run(node, *arguments):
    code, output, error = dunlin(node, *arguments)
    assert code == 0, error
    return output


@contextlib.contextmanager
def restoring(app, node):
    """Moves on from the backup, and stops the node for the restore."""
    for _ in range(2):
        app.connect(node)
    node.stop()
    yield
    app.connect(node.start(), session_present=False)
    node.stop()
    app.connect(node.start())


@deployments(DISK)
@pytest.mark.parametrize("method", ["online", "archive"])
def test_restore_a_node(deploy, app, tmp_path, method):
    (node,) = app.start(deploy)
    app.leave(node)
    backup = tmp_path / "backup"
    if method == "online":
        kill_while_writing(1000, node, "store", "backup", backup)
        run(node, "store", "backup", backup)
        run(node, "store", "check", "--set", f"node.data_dir={backup}")
    else:
        node.stop()
        shutil.copytree(node.data_dir, backup)
        node.start()
    with restoring(app, node):
        shutil.rmtree(node.data_dir)
        shutil.copytree(backup, node.data_dir)
        if method == "archive":
            kill_before_sync(node, "store", "restored")
            run(node, "store", "restored")


@deployments(POSTGRESQL)
def test_restore_the_database(deploy, app, tmp_path):
    (node,) = app.start(deploy)
    app.leave(node)
    database, dump = deploy.database, tmp_path / "dump"
    database.server.client("pg_dump", "--format=custom", "--file", dump, database.name)
    with restoring(app, node):
        recreate(database)
        database.server.client("pg_restore", "--single-transaction", "-d", database.name, dump)
        kill_in_database(database, node, "database", "restored")
        run(node, "database", "restored")


@deployments(DISK)
def test_repair_a_store(deploy, app):
    (node,) = app.start(deploy)
    app.leave(node)
    node.stop()
    (node.data_dir / "sessions/CURRENT").write_text("damaged")
    kill_while_writing(1000, node, "store", "repair")
    assert "sessions: repaired" in run(node, "store", "repair")
    app.connect(node.start())


def test_save_and_load_the_catalog(deploy, app, make_node, tmp_path):
    everything = {"client_id": "any", "topics": [{"filter": "#"}]}
    config = {"access": {"roles": [{"name": n, **everything} for n in ("anonymous", "default")]}}
    (node,) = app.start(deploy, config)
    file, source = tmp_path / "fleet.json", make_node(config | {"http": app.config["http"]})
    source.api.key = ADMIN
    assert source.api.call("POST", "/api/v1/users", {"name": "ann", "secret": "of-ann"})[0] < 300
    run(source, "catalog", "save", file)
    kill_while_writing(10, source, "catalog", "save", file)  # it keeps the former file
    kill_before_response(lambda: "ann" in run(node, "users", "list"), node, "catalog", "load", file)
    run(node, "catalog", "load", file)
    app.check(node)


def test_reload_and_drain(deploy, app):
    (node,) = app.start(deploy)
    rewrite(node, limits={"inflight_max": 7})
    kill_before_response(lambda: "reload_changed" in node.log(), node, "reload")
    assert "0 changed" in run(node, "reload")
    app.check(node)
    assert "its sessions are" in run(node, "drain")
    await_equal(node.process.poll, 0)
    app.send(node.start())
    app.connect(node)


@deployments(DISK)
@pytest.mark.no_schema
def test_migrate_to_postgresql(database, deploy, app, make_node, tmp_path):
    make_node(database.config()).stop()  # the interruption needs a table to lock
    (node,) = app.start(deploy)
    app.leave(node)
    wait_until(lambda: not any(rule["lag"] for rule in node.api.rules().values()))
    node.stop()
    old = node.data_dir.rename(tmp_path / "old")
    rewrite(node, **database.config())
    kill_in_database(database, node, "store", "import", old)
    run(node, "store", "import", old)
    app.connect(node.start())


@deployments(POSTGRESQL)
def test_stop_remove_and_replace_nodes(deploy, app):
    first, second = app.start(deploy, {"node": {"drain_clients_per_s": 1}}, count=2)
    kill_when(lambda: not first.api.ready(), first, "drain")
    await_equal(first.process.poll, 0)
    app.connect(second)

    first.start()
    kill_when(lambda: not second.api.ready(), first, "cluster", "remove", "n2")
    assert "it is empty" in run(first, "cluster", "remove", "n2")
    second.stop()
    app.connect(first)

    first.kill9()
    shutil.rmtree(first.data_dir)
    first.config["node"]["name"] = "n3"
    app.connect(first.start())


@deployments(POSTGRESQL)
def test_rebalance(deploy, app):
    first, second = app.start(deploy, count=2)

    def follow():
        for device in app.devices:
            if not device.is_connected():
                device.connect(second)
                assert device.session_present[-1]
        return sum(device.node is second for device in app.devices)

    kill_when(follow, first, "cluster", "rebalance", "--rate", "1")
    with ThreadPoolExecutor() as pool:
        again = pool.submit(run, first, "cluster", "rebalance")
        wait_until(lambda: follow() >= 2 and again.done())
        again.result()
    app.check(first)


@deployments(POSTGRESQL)
def test_rotate_the_cluster_secret_and_enable_tls(deploy, app, tmp_path):
    nodes = app.start(deploy, {"cluster": {"secret": "old"}}, count=2)
    ca = Authority(tmp_path)
    pair = ca.server()
    tls = {"certificate": str(pair.certificate), "key": str(pair.key), "ca": str(ca.certificate)}
    for transition in {"accepted_secret": "old", "tls_required": False}, {}:
        for node, other in nodes, nodes[::-1]:
            node.stop()
            app.send(other)
            app.connect(other)
            listen = node.config["cluster"]["listen"]
            node.config["cluster"] = {"listen": listen, "secret": "new", "tls": tls, **transition}
            app.check(node.start())


@deployments(POSTGRESQL)
def test_rotate_the_database_password(deploy, app, tmp_path):
    database, file = deploy.database, tmp_path / "password"
    file.write_text(database.password)
    url = database.url.replace(f":{database.password}", "")
    (node,) = app.start(deploy, database.config(url=url, password_file=str(file)))
    database.sql(f"ALTER ROLE {database.name} PASSWORD 'rotated'")
    file.write_text("rotated")
    database.sql(
        f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '{database.name}'"
    )
    app.check(node)


@deployments(POSTGRESQL)
def test_move_the_database(deploy, app, make_postgresql, tmp_path):
    old = make_postgresql(settings=TEST_SETTINGS + "\nwal_level = logical").database()
    new = make_postgresql().database()
    (node,) = app.start(deploy, old.config())
    start_move(old, new, tmp_path)
    app.connect(node)
    app.leave(node)
    finish_move(old, new, node.stop)
    node.config |= new.config()
    app.connect(node.start())


@deployments(POSTGRESQL)
def test_upgrade_the_database(deploy, app, make_postgresql, monkeypatch):
    server = make_postgresql()
    (node,) = app.start(deploy, server.database().config())
    with upgrade_server(server, monkeypatch):
        app.devices[0].report(2)
    app.check(node)
    app.connect(node)
