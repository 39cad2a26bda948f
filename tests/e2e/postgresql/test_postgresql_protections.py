"""A node with a new data directory does not open a protected cluster by omission."""

import os
import subprocess

import pytest

from kit import wire
from kit.node import await_equal, free_ports, wait_until
from kit.operator import reload, rewrite
from kit.pods import Pods
from kit.wire import Wire

pytestmark = pytest.mark.dunlin

CLOSED = {"anonymous": False, "users": [{"name": "ann", "password": "right"}]}
OPEN = {"anonymous": True, "users": []}
RELEASED = os.environ.get("RELEASED_PROGRAM")


def pods_of(make_node, database):
    """Without seeds: nodes find each other through the database."""
    return Pods(make_node, database.config() | {"cluster": {"seeds": []}}, slots=4)


def lets_in(node):
    client = Wire(node.port)
    client.send(wire.connect("stranger"))
    code = client.expect("connack").reason
    client.close()
    return code == 0


def refusal(node):
    wait_until(lambda: not node.running() or node.api.ready(), what=node.log_tail)
    assert node.process.returncode == 2, node.log_tail()
    return node.log()


def record(database):
    nil = "00000000-0000-0000-0000-000000000000"
    query = f"SELECT convert_from(value, 'UTF8') FROM dunlin.item WHERE key = '{nil}'"
    return database.sql(query).split()


def test_a_new_node_that_omits_a_protection_does_not_start(database, make_node):
    pods = pods_of(make_node, database)
    (old,) = pods.start(0, access=CLOSED, cluster={"secret": "of-the-cluster"})
    keys = [{"name": "ops", "role": "admin", "secret": "an-operator-of-this-test-0123456789"}]
    new = pods.launch(1, http={"keys": keys}, cluster={"secret": None})
    said = refusal(new)
    for line in ("access: {users: []}", "access: {anonymous: true}", 'cluster: {secret: ""}'):
        assert f"To disable this protection, write {line}" in said
    assert f"\n{new.config_path}: access.anonymous: has protected the cluster" in "\n" + said

    old.stop()
    new.launch_only()
    refusal(new)
    assert database.sql("SELECT count(*) FROM dunlin.node") == "1"
    assert database.sql("SELECT count(*) FROM dunlin.cluster_secret") == "1"

    del new.config["http"]["keys"]  # which the refused starts have not recorded
    new.config["access"] = CLOSED
    new.config["cluster"]["secret"] = "of-the-cluster"
    assert not lets_in(new.start())


def test_the_record_follows_an_explicit_line_once_no_protected_node_runs(database, make_node):
    pods = pods_of(make_node, database)
    reloaded, stopped = pods.start(0, 1, access=CLOSED)
    await_equal(lambda: record(database), ["access.anonymous", "access.users"])
    (opened,) = pods.start(2, access=OPEN)
    rewrite(reloaded, access=OPEN)
    assert reload(reloaded)[0] == 200 and lets_in(reloaded) and lets_in(opened)
    refusal(pods.launch(3))

    opened.stop()
    del opened.config["access"]  # it has joined, so its own record counts
    assert lets_in(opened.start())

    stopped.stop()
    await_equal(lambda: record(database), [])
    assert lets_in(pods.start(3)[0])


def test_only_what_all_running_nodes_share_is_recorded(database, make_node):
    pods = pods_of(make_node, database)
    (first,) = pods.start(0)
    pods.start(1, access=CLOSED)
    (third,) = pods.start(2)
    third.stop()
    rewrite(first, access={"anonymous": True, "users": CLOSED["users"]})
    assert reload(first)[0] == 200
    await_equal(lambda: record(database), ["access.users"])
    assert "access.anonymous" not in refusal(pods.launch(2))


def test_the_protection_of_a_listener_binds_only_nodes_that_have_it(database, make_node):
    first, second = (
        {"name": "in", "transport": "tcp", "address": f"127.0.0.1:{port}"} for port in free_ports(2)
    )
    pods = pods_of(make_node, database)
    (usable,) = free_ports(1)
    other = {"name": "other", "address": f"127.0.0.1:{usable}"}
    pods.start(0, listeners=[first | {"anonymous": False}, other])
    assert "listeners.in.anonymous: has protected" in refusal(pods.launch(1, listeners=[second]))
    assert lets_in(pods.start(2)[0])


def test_the_record_survives_a_failover(make_postgresql, make_node):
    server = make_postgresql(standbys=2)
    pods = Pods(make_node, server.database().config(), slots=2)
    (old,) = pods.start(0, access=CLOSED)
    server.kill()
    new = pods.launch(1, access=CLOSED)
    new.await_log("database_unavailable")
    server.failover()
    assert not lets_in(new.await_ready()) and not lets_in(old.await_ready())
    new.stop()
    refusal(pods.launch(1))


@pytest.mark.skipif(not RELEASED, reason="RELEASED_PROGRAM is not set")
def test_a_rollback_to_the_release_keeps_the_record(database, make_node):
    pods = pods_of(make_node, database)
    (new,) = pods.start(0, access=CLOSED)
    (released,) = pods.start(1, binary=RELEASED, access=CLOSED)
    new.stop()
    new.binary = RELEASED
    assert not lets_in(new.start()) and not lets_in(released)
    pods.start(2, access=OPEN)
    refusal(pods.launch(3))


@pytest.mark.parametrize("text, code", [("", 2), ("# users: []\n", 2), ("{}", 0)])
def test_an_empty_access_file_is_rejected(dunlin_bin, tmp_path, text, code):
    env = os.environ | {"DUNLIN_ACCESS": text}
    done = subprocess.run(
        [dunlin_bin, "check"], cwd=tmp_path, env=env, capture_output=True, text=True, timeout=60
    )
    assert done.returncode == code, done.stderr
    assert ("environment DUNLIN_ACCESS: access: is empty" in done.stderr) == bool(code)
