"""Fixtures of the end-to-end tests.

DUNLIN_BIN names the binary (default: what `bazel build //broker:dunlin` left). E2E_BROKER=mosquitto runs what is plain MQTT
against Debian's Mosquitto, which proves the tests themselves. E2E_STRICT=1: what is missing is a failure, not a skip.
E2E_SESSIONS=postgresql: nodes keep their sessions in PostgreSQL (kit/postgresql.py).
"""
import contextlib
import itertools
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from kit.browser import Browser
from kit.certificates import Authority
from kit.cluster import Cluster
from kit.deployment import DEPLOYMENTS, Deployment
from kit.interruption import tear_down_on_sigterm
from kit.kafka import Kafka
from kit.missing import missing
from kit.node import Dunlin, Mosquitto
from kit.parts import assign_parts
from kit.pool import assign_groups, stop_unused_servers
from kit.postgresql import PostgreSQL
from kit.remote_broker import RemoteBroker
from kit.rocketmq import OFFSET, RocketMQ
from kit.rocketmq4 import rocketmq4  # noqa: F401
from kit.samples import unused_patterns
from kit.slow import SLOW
from kit.template import drop_databases_below, fresh_database

ROOT = Path(__file__).resolve().parents[2]
STAND_IN = os.environ.get("E2E_BROKER", "dunlin") == "mosquitto"
BINARY = os.environ.get("DUNLIN_BIN") or os.environ.get("E2E_BINARY")  # the latter in a worker
os.environ["E2E_BINARY"] = BINARY or ""  # kit/checker.py finds its programs beside it
BAZEL_STARTUP = os.environ.get("DUNLIN_BAZEL_STARTUP", "").split()
os.environ["PATH"] += ":/usr/sbin"  # Mosquitto is there, and only root has it in the PATH
numbers = itertools.count(1)
for _name in [n for n in os.environ if n.startswith("DUNLIN_")]:
    del os.environ[_name]  # Dunlin takes DUNLIN_... for its configuration
# Container images often set PYTHONDONTWRITEBYTECODE. Each worker of each stage would then rewrite
# all assertions again, which takes most of the time of its collection.
sys.dont_write_bytecode = False
# A failed assert in these modules of the kit shows its values, as in a test.
EXPLAINED = """accounting bursts client_certificates client_history console grants guides identities
    listeners permissions postgresql_nodes postgresql_tables receipts roamer sessions uploads
    waiting_requests workers"""
pytest.register_assert_rewrite(*(f"kit.{name}" for name in EXPLAINED.split()))


def pytest_sessionstart(session):
    tear_down_on_sigterm()
    # Linux shares CPU time among sessions (sched_autogroup), and each Java server and PostgreSQL
    # backend has its own. In one session, all workers and their nodes would starve together.
    if hasattr(session.config, "workerinput"):
        os.setsid()


@pytest.hookimpl(tryfirst=True)  # before -m and pytest-xdist read the markers
def pytest_collection_modifyitems(items):
    assign_groups(items)
    assign_parts(items)
    if os.environ.get("E2E_CHECK_SAMPLES") and (unused := unused_patterns(items)):
        raise pytest.UsageError(*(f"kit/samples.py: no test matches {each}" for each in unused))
    for item in items:
        if limit := item.get_closest_marker("timeout"):
            item.add_marker(pytest.mark.timeout(limit.args[0] * SLOW), append=False)
        if STAND_IN and (item.get_closest_marker("dunlin") or item.get_closest_marker("rocketmq")):
            item.add_marker(pytest.mark.skip(reason="about Dunlin alone"))


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_teardown(item, nextitem):
    stop_unused_servers(item, nextitem)


@pytest.fixture(scope="session")
def dunlin_bin():
    given = BINARY
    if not given:
        folder = subprocess.run(["bazel", *BAZEL_STARTUP, "info", "bazel-bin"], cwd=ROOT, capture_output=True, text=True,
                                timeout=120).stdout.strip()
        given = f"{folder}/broker/dunlin"
    if not os.access(given, os.X_OK):
        missing(f"no binary at {given}: bazel build //broker:dunlin, or set DUNLIN_BIN")
    return given


@pytest.fixture(scope="module")
def broker(request, tmp_path_factory):
    """One broker for all tests of a file; a file may set CONFIG."""
    folder = tmp_path_factory.mktemp("broker")
    config = getattr(request.module, "CONFIG", None)
    if STAND_IN:
        node = Mosquitto(folder, config)
    else:
        node = Dunlin(request.getfixturevalue("dunlin_bin"), folder, config)
    node.start()
    yield node
    node.stop()


@pytest.fixture
def make_node(dunlin_bin, tmp_path, postgresql_cleanup):
    """make_node(config) -> a started Dunlin of this test alone; stopped (exit code 0) at its end if it still runs."""
    nodes = []

    def make(config=None, start=True):
        node = Dunlin(dunlin_bin, tmp_path / f"node{len(nodes)}", config)
        nodes.append(node)
        return node.start() if start else node

    yield make
    faults = [fault for node in nodes if (fault := node.unnoticed_exit())]
    for node in nodes:
        if node.running():
            try:
                node.stop()
            except AssertionError as e:
                faults.append(str(e))
        if fault := node.fault():  # it may have died in the middle of a test that saw only a connection end
            faults.append(fault)
    assert not faults, "\n".join(faults)


def wants_schema(request: pytest.FixtureRequest) -> bool:
    return not request.node.get_closest_marker("no_schema")


@pytest.fixture(params=DEPLOYMENTS)
def deploy(request, dunlin_bin, tmp_path, postgresql_cleanup):
    """deploy(config) -> the ready nodes of each deployment in turn (kit/deployment.py)."""
    with Deployment(request.param, dunlin_bin, tmp_path, wants_schema(request)) as deployment:
        yield deployment


@pytest.fixture(scope="module", params=DEPLOYMENTS)
def module_deploy(request, dunlin_bin, tmp_path_factory):
    """Like deploy, for nodes that all tests of a file share."""
    with Deployment(request.param, dunlin_bin, tmp_path_factory.mktemp("deploy")) as deployment:
        yield deployment


@pytest.fixture
def make_cluster(dunlin_bin, tmp_path, postgresql_cleanup):
    """make_cluster(3, database.config()) -> a Cluster whose nodes are ready, and end with the test.

    For tests of one kind of cluster, which they name: by store.sessions, or by no_database=True.
    """
    clusters = []

    def make(count=3, config=None, *, no_database=False):
        named = no_database or "sessions" in (config or {}).get("store", {})
        assert named, "make_cluster needs database.config() or no_database=True; or use deploy"
        clusters.append(Cluster(dunlin_bin, tmp_path / f"cluster{len(clusters)}", count, config))
        return clusters[-1].start()

    yield make
    faults = [fault for cluster in clusters for fault in cluster.end()]
    assert not faults, "\n".join(faults)


@pytest.fixture(scope="session")
def chromium():
    return shutil.which("chromium") or missing("chromium is not installed: tools/setup.sh test")


@pytest.fixture
def browser(tmp_path, chromium):
    """A page in Chromium that must have no script errors."""
    with Browser(chromium, tmp_path / "profile") as page:
        yield page
        assert page.faults == []


@pytest.fixture(scope="module")
def module_browser(tmp_path_factory, chromium):
    with Browser(chromium, tmp_path_factory.mktemp("profile")) as shared:
        yield shared


@pytest.fixture
def window(module_browser):
    """Like browser, but a new window in the one Chromium of its file, which is faster."""
    module_browser.add_window()
    module_browser.faults, module_browser.failed_requests = [], []
    yield module_browser
    faults = list(module_browser.faults)
    module_browser.close_window()
    assert faults == []


@pytest.fixture
def postgresql_cleanup(tmp_path):
    """Fixtures of nodes depend on this one, so that databases are removed after their nodes."""
    with contextlib.ExitStack() as stack:
        stack.callback(drop_databases_below, tmp_path)
        yield stack


@pytest.fixture
def database(request, dunlin_bin, postgresql_cleanup):
    """A fresh database on the PostgreSQL server that tests share."""
    fresh = fresh_database(dunlin_bin, wants_schema(request))
    postgresql_cleanup.callback(fresh.drop)
    return fresh


@pytest.fixture
def make_postgresql(postgresql_cleanup):
    """make_postgresql(standbys=2) -> running servers of this test alone, for faults."""

    def make(standbys=0, **more):
        server = PostgreSQL(standbys, **more)
        postgresql_cleanup.callback(server.remove)
        return server.start()

    return make


@pytest.fixture
def make_firewall(make_node, postgresql_cleanup):
    """make_firewall(database) -> a Firewall that outlasts its nodes."""
    from kit.firewall import Firewall  # after register_assert_rewrite()

    def make(database):
        wall = Firewall(make_node, database)
        postgresql_cleanup.callback(wall.close)
        return wall

    return make


@pytest.fixture(scope="session")
def java_tools():
    missing_tools = [tool for tool in ("java", "javac", "mvn") if shutil.which(tool) is None]
    if missing_tools:
        missing(f"{missing_tools} not installed: tools/setup.sh rocketmq")


@pytest.fixture(scope="session")
def rocketmq_authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("rocketmq"), "rocketmq-ca")


@pytest.fixture(scope="session")
def rocketmq(java_tools, rocketmq_authority):
    """A real RocketMQ of this run's own, in three processes."""
    server = RocketMQ(tls=rocketmq_authority.server())
    if os.environ.get("E2E_RMQ_KEEP") == "1":  # while a test is being written: a start takes half a minute
        yield server.start()
        return
    with server.running():
        yield server


@pytest.fixture(scope="session")
def local_rocketmq(java_tools):
    """A RocketMQ whose broker and proxy are one process."""
    with RocketMQ(OFFSET + 100, mode="local").running() as server:
        yield server


@pytest.fixture(scope="session")
def guarded_rocketmq(java_tools):
    """A RocketMQ that asks for credentials (ACL 2.0)."""
    with RocketMQ(OFFSET + 200, mode="local", auth=True).running() as server:
        yield server


@pytest.fixture(scope="session")
def kafka(java_tools, tmp_path_factory):
    """A real Kafka of this run's own."""
    server = Kafka(tmp_path_factory.mktemp("kafka"))
    try:
        yield server.start()
    finally:
        server.remove()


@pytest.fixture
def make_mosquitto(tmp_path):
    """make_mosquitto(lines of mosquitto.conf) -> the started remote broker of a bridge."""
    brokers = []

    def make(*lines):
        brokers.append(RemoteBroker(tmp_path / f"mosquitto{len(brokers)}", *lines))
        return brokers[-1].start()

    yield make
    for one in brokers:
        if one.running():
            one.kill9()


@pytest.fixture
def fault_seconds():
    """How long a killed process stays away: E2E_FAULT_SECONDS, 30 for the whole story."""
    return float(os.environ.get("E2E_FAULT_SECONDS", "10"))


@pytest.fixture
def uid():
    """A part for client IDs and topics that no other test uses."""
    return f"t{next(numbers)}"


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    """A failed test shows the end of its broker's log."""
    report = (yield).get_result()
    if report.when == "call" and report.failed:
        node = item.funcargs.get("broker")
        if node is not None:
            report.sections.append(("broker log", node.log_tail(30)))
