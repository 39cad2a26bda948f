"""Nodes of two releases on one database (broker/modes/postgresql/client/schema.hpp)."""

import itertools
from pathlib import Path

import pytest

from kit.history import Fleet
from kit.node import wait_until
from kit.postgresql_nodes import await_refusal, member
from kit.releases import RELEASED
from kit.sessions import clean, offline, stored
from kit.uploads import (
    SHORT_QUEUES,
    Backend,
    check_that_devices_of_both_nodes_pass_their_uploads,
    repeating,
    upload,
)
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(150)]

# The next release is this program with other SQL texts. It has a migration that the database has
# not seen, in place of 41_import.sql, and one function is spelled differently.
NEXT_RELEASE = {
    b"41_import.sql": b"42_import.sql",
    b"CREATE TABLE imported(": b"CREATE TABLE upgraded(",
    b"-- `dunlin store import` (broker/cli/": b"ALTER TABLE session ADD added int; --",
    b"RETURN check_settings() AND stored < s;": b"RETURN check_settings() and stored < s;",
}
SCHEMAS = "SELECT count(*) FROM pg_namespace WHERE nspname LIKE 'dunlin\\_v%'"
MEMBERS = "SELECT count(*) FROM dunlin.node"


@pytest.fixture
def next_release(dunlin_bin, tmp_path):
    program = Path(dunlin_bin).read_bytes()
    for old, new in NEXT_RELEASE.items():
        assert old in program and len(new) == len(old), f"adapt NEXT_RELEASE: {old}"
        program = program.replace(old, new)
    path = tmp_path / "dunlin-next"
    path.write_bytes(program)
    path.chmod(0o755)
    yield str(path)
    path.unlink()


@pytest.mark.no_schema
def test_a_rolling_upgrade_and_its_rollback_lose_nothing(next_release, database, make_cluster):
    old, new = nodes = make_cluster(2, database.config()).nodes
    fleet = Fleet(lambda: [node.port for node in nodes], pairs=4, wills=True).start()

    def restart(node, binary):
        with fleet.fault("stop", node.port):
            node.stop()
            node.binary = binary
            node.launch_only()
            node.await_ready()

    try:
        restart(new, next_release)
        assert database.sql(SCHEMAS) == "2"
        assert database.sql("SELECT count(*) FROM dunlin.migration WHERE name ^@ '42_'") == "1"
        assert database.sql("SELECT count(added) FROM dunlin.session") == "0"
        fleet.await_moves()
        fleet.await_progress()
        restart(new, old.binary)
        assert fleet.finish() == []
    finally:
        fleet.ended.set()
    assert not any("database_call_failed" in node.log() for node in nodes)


@pytest.mark.no_schema
def test_a_session_moves_between_releases(next_release, database, make_node):
    old = member(make_node, "old", database.config()).await_ready()
    offline(old, "s", "t")
    publisher = clean(old, "p")
    assert publisher.publish_acked("t", "before the upgrade") == 0
    new = member(make_node, "new", database.config(), next_release).await_ready()
    first = stored(new, "s")
    in_flight = first.expect("publish")
    assert in_flight.payload == b"before the upgrade"
    assert clean(new, "q").publish_acked("t", "after the upgrade") == 0

    second = stored(old, "s")
    again = second.take()
    assert (again.pid, again.payload, again.dup) == (in_flight.pid, in_flight.payload, True)
    assert second.take().payload == b"after the upgrade"


@pytest.mark.no_schema
def test_the_migration_that_waits_for_a_vacuum_holds_up_no_node(database, make_node):
    running = member(make_node, "running", database.config()).await_ready()
    options = """SELECT t.reloptions FROM pg_class t JOIN pg_class c ON t.oid = c.reltoastrelid
        WHERE c.oid = 'dunlin.chunk'::regclass"""
    # As before an upgrade from 0.8. The first migration that locks a table exclusively is due too.
    rename = "UPDATE dunlin.migration SET name = '{}' WHERE name = '{}'".format
    database.sql(rename("hidden", "99_d_backlogs.sql"))
    database.sql("""ALTER TABLE dunlin.chunk RESET (toast.autovacuum_vacuum_cost_delay);
        DELETE FROM dunlin.migration WHERE name ~ 'prompt_vacuum'""")
    locks = """SELECT string_agg(mode, ',') FROM pg_locks
        WHERE pid IN (SELECT pid FROM pg_locks WHERE relation = 'dunlin.chunk'::regclass
                        AND NOT granted AND mode = 'ShareUpdateExclusiveLock')
          AND relation IN ('dunlin.chunk'::regclass, 'dunlin.session'::regclass)"""
    with database.server.psql(database.name) as vacuum:
        lock = "BEGIN; LOCK dunlin.chunk IN SHARE UPDATE EXCLUSIVE MODE; SELECT 'locked';"
        print(lock, file=vacuum.stdin, flush=True)
        assert vacuum.stdout.readline() == "locked\n"
        starting = member(make_node, "starting", database.config())
        assert wait_until(lambda: database.sql(locks)) == "ShareUpdateExclusiveLock"
        offline(running, "s", "t")
        assert clean(running, "p").publish_acked("t", "x") == 0
        database.sql(rename("99_d_backlogs.sql", "hidden"))
    starting.await_ready()
    assert "cost_delay=0" in database.sql(options) and "threshold=20000" in database.sql(options)


@pytest.mark.parametrize(
    "change, repair, message",
    [
        (
            "UPDATE dunlin.migration SET digest = 'x' || digest WHERE name = '21_inboxes.sql'",
            "UPDATE dunlin.migration SET digest = ltrim(digest, 'x')",
            "the tables of 21_inboxes.sql were created by an incompatible build of Dunlin",
        ),
        (
            "UPDATE dunlin.cluster SET oldest_reader = oldest_reader + 1",
            "UPDATE dunlin.cluster SET oldest_reader = oldest_reader - 1",
            "a newer release of Dunlin has upgraded the schema; upgrade this node",
        ),
    ],
    ids=["digest", "oldest-reader"],
)
@pytest.mark.no_schema
def test_an_incompatible_schema_is_refused(database, make_node, change, repair, message):
    make_node(database.config()).stop()
    members = database.sql(MEMBERS)
    database.sql(change)
    node = make_node(database.config(), start=False)
    node.launch_only()
    await_refusal(node, message)
    node.await_log(message)
    assert database.sql(MEMBERS) == members
    database.sql(repair)
    node.await_ready()


@pytest.mark.skipif(not RELEASED, reason="RELEASED_PROGRAM is not set")
def test_the_release_runs_beside_this_one_and_starts_on_its_schema(database, dunlin_bin, make_node):
    nodes = [member(make_node, name, database.config(), RELEASED) for name in ("n1", "n2")]
    for node in nodes:
        node.await_ready()
    fleet = Fleet(lambda: [node.port for node in nodes], pairs=4, wills=True).start()
    try:
        for binary, node in itertools.product((dunlin_bin, RELEASED), nodes):
            with fleet.fault("stop", node.port):
                node.stop()
                node.binary = str(binary)
                node.start()
            fleet.await_moves()
            fleet.await_progress()
        assert database.sql(SCHEMAS) == "2"
        assert fleet.finish() == []
    finally:
        fleet.ended.set()
    assert not any("call_failed" in node.log() for node in nodes)


@pytest.mark.skipif(not RELEASED, reason="RELEASED_PROGRAM is not set")
def test_an_upload_does_not_starve_the_publishers_of_the_release(database, make_cluster):
    old, new = make_cluster(2, database.config() | {"limits": {"queue_messages_max": 40_000}}).nodes
    old.stop()
    old.binary = RELEASED
    old.start()
    offline(new, "backend", "up/#")
    gateway, device = Wire.open(new.port, "gateway"), clean(old, "device")
    for _ in range(30):
        upload(gateway)
    backend = Backend(new)
    with repeating(backend.step), repeating(lambda: upload(gateway)):
        wait_until(lambda: backend.taken > 1000)
        assert [device.publish_acked("up/x", "x") for _ in range(3)] == [0, 0, 0]
        assert backend.taken < 20_000  # with nine tenths, it would be 80,000
    dropped = "dunlin_messages_dropped_total", (("reason", "queue_full"),)
    assert [node.api.metrics()[dropped] for node in (old, new)] == [0, 0]


@pytest.mark.skipif(not RELEASED, reason="RELEASED_PROGRAM is not set")
def test_a_device_of_the_release_passes_the_uploads_to_a_clean_session(database, make_cluster):
    old, new = make_cluster(2, database.config() | SHORT_QUEUES).nodes
    old.stop()
    old.binary = RELEASED
    old.start()
    check_that_devices_of_both_nodes_pass_their_uploads(old, new)
