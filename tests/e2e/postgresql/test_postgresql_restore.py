"""The procedures of docs/operate/database.md, and the mistakes that a node catches.

POSTGRESQL_NEXT_BIN names the programs of a newer PostgreSQL to migrate and upgrade to.
"""

import json
import subprocess

import pytest
from kit.mock_backends import MockWebhook
from kit.node import wait_until
from kit.operator import dunlin
from kit.postgresql import TEST_SETTINGS
from kit.postgresql_moves import finish_move, next_programs, recreate, start_move, upgrade_server
from kit.postgresql_nodes import await_exits, await_refusal, member
from kit.sessions import clean, offline, stored, wipe

pytestmark = pytest.mark.dunlin


def fill(node, first):
    """Five sessions with one message each, and a retained and a delayed message."""
    publisher = clean(node, "p")
    for n in range(first, first + 5):
        offline(node, f"s{n}", f"private/{n}")
        assert publisher.publish_acked(f"private/{n}", "before") == 0
    publisher.publish_acked("state", "on", retain=True)
    assert publisher.publish_acked("$delayed/3600/later", "x") == 0
    publisher.disconnect()


def check(node, sessions, session_present=True):
    for n in range(sessions):  # with a sequence that is behind, these would take the old queues
        clean(node, f"clean{n}").disconnect()
    publisher = clean(node, "p")
    assert publisher.publish_acked("$delayed/3600/later", "x") == 0
    for n in range(sessions):
        assert publisher.publish_acked(f"private/{n}", "after") == 0
        client = stored(node, f"s{n}")
        assert client.connack.session_present == session_present
        assert [client.take().payload for _ in range(2)] == [b"before", b"after"]
    publisher.subscribe("state")
    assert publisher.take().payload == b"on"


def test_restoring_a_dump(database, make_node, tmp_path):
    node, server, dump = make_node(database.config()), database.server, tmp_path / "dump"
    fill(node, 0)
    meter = stored(node, "meter")
    offline(node, "backend", "meter")
    reused = meter.publish("meter", "first", 2)
    meter.expect("pubrec")
    server.client("pg_dump", "--format=custom", "--file", dump, database.name)
    meter.ack("pubrel", reused)
    meter.expect("pubcomp")
    node.stop()

    recreate(database)
    node.launch_only()  # as a supervisor would, too early
    await_refusal(node, "the database is empty, but this node has used another one")
    assert "restore the backup first" in dunlin(node, "database", "restored")[2]
    node.stop()
    server.client("pg_restore", "--single-transaction", "--dbname", database.name, dump)
    assert dunlin(node, "database", "restored")[0] == 0
    assert json.loads(dunlin(node, "database", "restored", "--json")[1]) == {"ok": True}

    check(node.start(), 5, session_present=False)
    assert stored(node, "s0").connack.session_present
    assert stored(node, "meter").publish_acked("meter", "second", 2, pid=reused) == 0
    backend = stored(node, "backend")
    assert [backend.take().payload for _ in range(2)] == [b"first", b"second"]


@pytest.mark.parametrize("how", ["restore", "move"])
def test_the_sequence_of_status_events_never_goes_back(database, make_node, tmp_path, how):
    with MockWebhook() as hook:
        rule = {"id": "status", "type": "status", "connector": "remote", "clients": ["*"]}
        node = make_node(database.config() | {"connectors": [hook.connector()], "rules": [rule]})
        database.server.client("pg_dump", "-Fc", "--file", tmp_path / "dump", database.name)

        def visit():
            hook.accepted.clear()
            clean(node, "lamp").disconnect()
            wait_until(lambda: len(hook.accepted) == 3, what="its three events")
            return [event["sequence"] for event in hook.accepted]

        for _ in range(2):
            before = visit() + visit()
            node.stop()
            if how == "restore":
                recreate(database)
                database.server.client("pg_restore", "--dbname", database.name, tmp_path / "dump")
                assert dunlin(node, "database", "restored")[0] == 0
            else:  # logical replication copies no sequences
                for name in ("claim_number", "node_id_seq"):
                    database.sql(f"ALTER SEQUENCE dunlin.{name} RESTART")
            node.start()
            assert all(isinstance(n, int) and max(before) < n < 2**53 for n in visit())


def test_a_new_node_waits_for_the_end_of_a_restore(database, make_node, tmp_path):
    node, server, dump = make_node(database.config()), database.server, tmp_path / "dump"
    fill(node, 0)
    wipe(node)
    server.client("pg_dump", "--format=custom", "--file", dump, database.name)
    recreate(database)
    restore = "pg_restore", "--dbname", database.name, dump
    server.client(*restore, "--section=pre-data", "--section=data")
    node.launch_only()
    await_refusal(node, "complete the restore")
    server.client(*restore, "--section=post-data")
    check(node.await_ready(), 5)


def test_a_restore_under_a_running_node_needs_no_command(make_postgresql, make_node):
    server = make_postgresql()
    database = server.database()
    node = make_node(database.config())
    fill(node, 0)
    server.back_up()
    offline(node, "s0", "lost/with/the/restore")
    server.restore()
    await_exits([node])
    check(node.start(), 5, session_present=False)


@pytest.mark.no_schema
def test_an_empty_database_is_accepted_when_the_node_is_told(database, make_node):
    node = make_node(database.config())
    node.stop()
    recreate(database)
    node.launch_only()
    await_refusal(node, str(node.data_dir / "database-id"))
    (node.data_dir / "database-id").unlink()
    node.await_ready()


def test_a_logical_migration(make_postgresql, make_node, tmp_path, monkeypatch):
    old = make_postgresql(settings=TEST_SETTINGS + "\nwal_level = logical").database()
    node = make_node(old.config())
    fill(node, 0)

    monkeypatch.setenv("POSTGRESQL_BIN", str(next_programs()))
    new = make_postgresql().database()
    start_move(old, new, tmp_path)
    fill(node, 5)
    finish_move(old, new, lambda: wipe(node))

    node.config |= new.config()
    check(node.start(), 10)


def test_a_major_upgrade_under_a_running_node(make_postgresql, make_node, monkeypatch):
    server = make_postgresql()
    node = make_node(server.database().config())
    fill(node, 0)
    publisher = clean(node, "waiting")
    with upgrade_server(server, monkeypatch):
        publisher.publish("state", "on", 1, retain=True)
    assert publisher.expect("puback").reason < 0x80
    check(node, 5)


def test_a_second_cluster_is_refused_and_a_rotated_secret_is_not(database, make_node):
    owner = member(make_node, "owner", database.config(), secret="old").await_ready()
    offline(owner, "s", "t")
    stranger = member(make_node, "stranger", database.config(), secret="another")
    await_refusal(stranger, "a cluster with another cluster.secret")
    stranger.stop()
    rotated = member(make_node, "rotated", database.config(), secret="new", accepted_secret="old")
    rotated.await_ready()
    owner.stop()
    member(make_node, "owner", database.config(), secret="new").await_ready().stop()
    rotated.stop()

    stranger.launch_only()
    await_refusal(stranger, "a cluster with another cluster.secret")
    await_refusal(stranger, "DELETE FROM dunlin.cluster_secret WHERE NOT accepted")
    assert "stranger" not in database.sql("SELECT name FROM dunlin.node")
    # All nodes are down and have lost their disks, and the secret is generated anew.
    member(make_node, "fresh", database.config(), secret="newer").await_ready().kill9()
    newest = member(make_node, "fresh", database.config(), secret="newest").await_ready()
    assert stored(newest, "s").connack.session_present


@pytest.mark.no_schema
def test_a_dba_installs_the_schema_for_a_role_without_create(database, make_node, tmp_path):
    database.sql(f"ALTER DATABASE {database.name} OWNER TO postgres")
    node = make_node(database.config(), start=False)
    node.launch_only()
    await_refusal(node, "dunlin database schema")
    script = tmp_path / "schema.sql"
    command = [node.binary, "database", "schema", database.name]
    script.write_bytes(subprocess.check_output(command))
    assert json.loads(subprocess.check_output([*command, "--json"])) == {"sql": script.read_text()}
    for _ in range(2):
        database.server.script("sql", "--dbname", database.name, "--file", script)
    fill(node.await_ready(), 0)
    check(node, 5)
