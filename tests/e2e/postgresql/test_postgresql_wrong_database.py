"""A starting node joins the nodes that serve, or becomes ready when no seed says otherwise."""

import os
import signal
import socketserver
import threading

import pytest

from kit.certificates import Authority
from kit.node import await_equal, wait_until
from kit.operator import dunlin
from kit.pods import Pods, await_unready, readiness, resumes_session
from kit.postgresql import TEST_SETTINGS
from kit.postgresql_moves import finish_move, start_move, upgrade_server
from kit.postgresql_nodes import await_live_peers, get

pytestmark = [pytest.mark.dunlin, pytest.mark.no_schema]

RELEASED = os.environ.get("RELEASED_PROGRAM")
released = pytest.param(
    RELEASED, marks=pytest.mark.skipif(not RELEASED, reason="RELEASED_PROGRAM is not set")
)
both_releases = pytest.mark.parametrize("binary", [None, released], ids=["current", "release"])
NO_SEEDS = {"seeds": []}
COPY = "has no heartbeat in this node's database, which may be a copy"


def refusals(node):
    return node.api.metrics()["dunlin_cluster_refusals", ()]


def await_held(node, why):
    """The node says why in all three places, and does not advise stopping the others."""
    await_unready(node, why)
    node.await_log(why)
    assert refusals(node) > 0 and "scale to 0" not in readiness(node) + node.log()


@pytest.fixture
def pods(database, make_node):
    return Pods(make_node, database.config(), slots=4)


@pytest.fixture
def empty_database(database, postgresql_cleanup):
    other = database.server.database()
    postgresql_cleanup.callback(other.drop)
    return other


@pytest.fixture
def other_database(empty_database, make_node):
    make_node(empty_database.config()).stop()
    return empty_database


@pytest.fixture
def make_copy(database, empty_database, tmp_path):
    def make():
        database.server.client("pg_dump", "-Fc", "--file", tmp_path / "dump", database.name)
        owner = "--no-owner", "--role", empty_database.name
        database.server.client(
            "pg_restore", "-1", *owner, "--dbname", empty_database.name, tmp_path / "dump"
        )
        return empty_database

    return make


@both_releases
def test_two_nodes_stay_unready_until_their_seed_is_gone(pods, other_database, binary):
    (right,) = pods.start(0, binary=binary, cluster=NO_SEEDS)
    wrong = [pods.launch(slot, **other_database.config()) for slot in (1, 2)]
    for node in wrong:
        await_held(node, f"the seed at {pods.seeds[0]} does not use the same database")
    assert right.api.ready()

    right.stop()
    for node in wrong:
        assert refusals(node.await_ready()) == 0


def test_nodes_that_have_not_joined_hold_up_nobody(pods, other_database):
    pods.start(0)
    await_unready(pods.launch(1, **other_database.config()), pods.seeds[0])
    pods.start(2)


def test_a_ready_node_stays_ready_beside_another_cluster(pods, other_database):
    (right,) = pods.start(0)
    pods.start(1, cluster=NO_SEEDS, **other_database.config())
    await_equal(lambda: refusals(right), 1)
    assert right.api.ready()
    await_held(pods.launch(2), f"the seed at {pods.seeds[1]} does not use the same database")


@both_releases
def test_nodes_on_a_copy_wait_until_the_original_is_stopped(pods, make_copy, binary):
    (original,) = pods.start(0, binary=binary)
    assert not resumes_session(original)
    copy = make_copy()
    rows = "SELECT id, beat, expelled FROM dunlin.node"
    before = copy.sql(rows)
    # The second one has the original's address from the copy.
    new = [pods.launch(1, **copy.config()), pods.launch(2, cluster=NO_SEEDS, **copy.config())]
    for node in new:
        await_held(node, f"{pods.seeds[0]} {COPY}")
    assert copy.sql(rows) == before
    assert resumes_session(original) and get(original, "cluster")["others"] == []

    original.stop()
    for node in new:
        node.await_ready()
    await_live_peers(new, [1, 1])


@pytest.mark.parametrize("older", ["neither", "original", "copy"])
def test_a_node_that_serves_from_a_copy_does_not_disturb_the_original(pods, make_copy, older):
    if older != "neither" and not RELEASED:
        pytest.skip("RELEASED_PROGRAM is not set")
    (original,) = pods.start(0, binary=RELEASED if older == "original" else None)
    copy = make_copy()
    copy.sql("UPDATE dunlin.node SET expelled = true, expelled_at = now()")
    # With its name and a later start, it would also replace the original.
    own = {"node": original.config["node"] | {"data_dir": str(original.data_dir) + "-copy"}}
    binary = RELEASED if older == "copy" else None
    (stranger,) = pods.start(1, binary=binary, cluster=NO_SEEDS, **own, **copy.config())
    await_equal(lambda: refusals(original), 1)
    assert "copy" in dunlin(original, "cluster", "status")[1]
    for node in (original, stranger):
        assert node.api.ready() and get(node, "cluster")["others"] == []


def test_a_seed_without_a_lease_tells_its_database_from_a_copy(database, pods, make_copy):
    link = database.link()
    (cut_off,) = pods.start(0, **link.config())
    copy = make_copy()
    beat = "SELECT beat FROM dunlin.node"
    wait_until(lambda: int(database.sql(beat)) > int(copy.sql(beat)) + 1, what="later heartbeats")
    link.cut()
    wait_until(lambda: not get(cut_off, "node")["database"]["lease"], what="the lease has ended")
    await_held(pods.launch(1, **copy.config()), COPY)
    # As after a failover to a server that only the new node's URL names.
    (new,) = pods.start(2)
    assert [node["name"] for node in get(new, "cluster")["others"]] == ["pod1"]
    if cut_off.running():
        cut_off.kill9()  # it would exit with an error when it hears of its expulsion


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
def test_a_seed_that_hangs_holds_up_a_restart_only_until_it_is_expelled(pods, host):
    (hung,) = pods.start(0, cluster={"advertise": pods.seeds[0].replace("127.0.0.1", host)})
    hung.process.send_signal(signal.SIGSTOP)
    try:
        pods.start(1)
    finally:
        hung.kill9()


def test_a_node_waits_for_the_end_of_a_logical_move(make_postgresql, make_node, tmp_path):
    old = make_postgresql(settings=TEST_SETTINGS + "\nwal_level = logical").database()
    pods = Pods(make_node, old.config(), slots=2)
    (source,) = pods.start(0)
    assert not resumes_session(source)
    new = make_postgresql().database()
    start_move(old, new, tmp_path)
    wait_until(lambda: new.sql("SELECT count(*) FROM dunlin.cluster_name") == "1", what="the copy")
    early = pods.launch(1, **new.config())
    await_unready(early, "logical replication still writes")
    finish_move(old, new, source.stop)
    assert resumes_session(early.await_ready())


@pytest.mark.parametrize("event", ["failover", "pg_upgrade"])
def test_a_node_joins_after_the_server_has_changed(make_postgresql, make_node, monkeypatch, event):
    server = make_postgresql(standbys=2 if event == "failover" else 0)
    pods = Pods(make_node, server.database().config(), slots=2)
    (old,) = pods.start(0)
    assert not resumes_session(old)
    if event == "failover":
        server.kill()
        new = pods.launch(1)
        server.failover()
    else:
        with upgrade_server(server, monkeypatch):
            new = pods.launch(1)
    assert resumes_session(new.await_ready())
    await_live_peers([old, new], [1, 1])


@pytest.fixture
def tls(tmp_path):
    ca = Authority(tmp_path, "ca")
    pair = ca.server()
    return {"certificate": str(pair.certificate), "key": str(pair.key), "ca": str(ca.certificate)}


def test_a_proxy_without_a_node_does_not_hold_up_a_first_start(pods):
    with socketserver.TCPServer(("127.0.0.1", 0), socketserver.BaseRequestHandler) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        try:
            seeds = [f"127.0.0.1:{proxy.server_address[1]}"]
            await_live_peers(pods.start(0, 1, cluster={"seeds": seeds}), [1, 1])
        finally:
            proxy.shutdown()


@pytest.mark.parametrize("setting", ["tls", "name"])
def test_two_nodes_that_the_seeds_refuse_stay_unready(pods, empty_database, tls, setting):
    (right,) = pods.start(0)
    if setting == "tls":
        mistake, why = {"cluster": {"tls": tls}}, "is cluster.tls the same on both nodes?"
    else:
        mistake = {"cluster": {"name": "staging"}, **empty_database.config()}
        why = "it belongs to the cluster"
    wrong = [pods.launch(slot, **mistake) for slot in (1, 2)]
    for node in wrong:
        node.await_log("node_alive")
    # Each is asked again after the time that a node waits for absent seeds.
    asks = 6 if setting == "tls" else 2
    failed = "tls_handshake_failed" if setting == "tls" else "node_refused"
    wait_until(lambda: all(n.api.ready() or n.log().count(failed) >= asks for n in wrong))
    for node in wrong:
        await_unready(node, pods.seeds[0], why)
        assert "node_waits" in node.log()

    pods.start(3)  # it joins the node that serves, so the two hold up nobody
    assert right.api.ready()


def test_two_nodes_without_the_tls_of_their_seed_stay_unready(pods, tls):
    pods.start(0, cluster={"tls": tls})
    for node in [pods.launch(slot) for slot in (1, 2)]:
        node.await_log("node_alive")
        await_held(node, "is cluster.tls the same on both nodes?")
        assert "cluster_joined" not in node.log()
