"""A node with a new data directory does not end the wait for a restore."""

import datetime
import re

import pytest

from kit.node import wait_until
from kit.operator import dunlin
from kit.pods import Pods, await_unready, resumes_session
from kit.slow import SLOW

pytestmark = [pytest.mark.dunlin, pytest.mark.no_schema]

WAITS = "the database is empty, but this node has used another one"
START_OVER = "scale to 0, then up"


def recreate(database):
    database.drop()
    database.server.sql(f"CREATE DATABASE {database.name} OWNER {database.name}")


def is_untouched(database):
    return database.sql("SELECT count(*) FROM pg_namespace WHERE nspname ^@ 'dunlin'") == "0"


def lose_database(database, node):
    node.kill9()
    recreate(database)
    node.launch_only()
    await_unready(node, WAITS, "database-id")


def add_waiting_pod(pods, database):
    new = pods.launch(1)
    told = f"the seed at {pods.seeds[0]} waits for a restore"
    await_unready(new, "but a seed has used another one", told, START_OVER)
    assert is_untouched(database)
    return new


@pytest.fixture
def pods(database, make_node):
    return Pods(make_node, database.config(), slots=2)


@pytest.fixture
def old(pods):
    (node,) = pods.start(0, cluster={"seeds": []})
    assert not resumes_session(node)
    return node


def test_old_and_new_nodes_wait_for_a_restore(database, pods, old, tmp_path):
    database.server.client("pg_dump", "-Fc", "--file", tmp_path / "dump", database.name)
    lose_database(database, old)
    new = add_waiting_pod(pods, database)
    assert new.api.metrics()["dunlin_cluster_refusals", ()] == 1
    database.server.client("pg_restore", "-1", "--dbname", database.name, tmp_path / "dump")
    assert resumes_session(new.await_ready()) and resumes_session(old.await_ready())


def test_old_and_new_nodes_accept_an_import(database, pods, old, make_node):
    source = make_node({"store": {"sessions": "disk"}})
    resumes_session(source)
    source.stop()
    lose_database(database, old)
    new = add_waiting_pod(pods, database)
    for node in (new, old):
        node.stop()
    code, _, error = dunlin(new, "store", "import", source.data_dir)
    assert code == 0, error
    assert resumes_session(new.start()) and resumes_session(old.start())


def test_the_wait_outlasts_the_nodes_that_began_it(database, pods, old):
    lose_database(database, old)
    new = add_waiting_pod(pods, database)
    old.stop()
    newer = pods.launch(0)
    await_unready(newer, f"the seed at {pods.seeds[1]} waits for a restore", START_OVER)
    assert is_untouched(database)
    for node in (new, newer):
        node.stop()
    assert not resumes_session(pods.start(0)[0])


def test_deleting_the_file_on_each_running_node_ends_the_wait(database, pods, old):
    lose_database(database, old)
    new = add_waiting_pod(pods, database)
    (new.data_dir / "database-id").unlink()
    await_unready(new, "the database is empty, and the other nodes refuse this one")
    (old.data_dir / "database-id").unlink()
    for node in (old, new):
        node.await_ready()


def test_nobody_is_told_to_stop_a_cluster_that_serves(database, pods, postgresql_cleanup):
    serving, moved = pods.start(0, 1)
    empty = database.server.database()
    postgresql_cleanup.callback(empty.drop)
    moved.stop()
    moved.config |= empty.config()
    moved.launch_only()
    await_unready(moved, WAITS, f"the seed at {pods.seeds[0]} does not use the same database")
    assert START_OVER not in moved.log() and serving.api.ready()


def test_a_new_node_does_not_write_while_a_seed_serves_from_another_database(
    database, pods, old, postgresql_cleanup
):
    empty = database.server.database()
    postgresql_cleanup.callback(empty.drop)
    new = pods.launch(1, **empty.config())
    await_unready(new, f"the seed at {pods.seeds[0]} does not use the same database")
    assert START_OVER not in new.log()
    assert is_untouched(empty) and old.api.ready()


def test_a_waiting_node_refuses_a_database_that_another_node_has_begun(database, pods, old):
    lose_database(database, old)
    (new,) = pods.start(1, cluster={"seeds": []})
    await_unready(old, "the database was empty when another node began to use it")
    assert START_OVER not in old.log()
    old.kill9()
    assert dunlin(new, "bans", "add", "--client", "intruder")[0] == 0
    old.launch_only()
    await_unready(old, "the database was empty when another node began to use it")
    (old.data_dir / "database-id").unlink()
    old.await_ready()


def test_a_waiting_seed_with_a_wrong_url_holds_up_nobody(database, pods, old, postgresql_cleanup):
    empty = database.server.database()
    postgresql_cleanup.callback(empty.drop)
    old.stop()
    old.config |= empty.config()
    old.launch_only()
    await_unready(old, WAITS)
    assert resumes_session(pods.start(1)[0])


def logged_at(node, event):
    node.await_log(f" {event} ")
    stamp = re.search(rf"^(\S+)Z \w+ {event} ", node.log(), re.MULTILINE)[1]
    return datetime.datetime.fromisoformat(stamp).replace(tzinfo=datetime.UTC).timestamp()


RECORD_SCHEMA_CHANGES = """
    CREATE TABLE public.changed(at timestamptz);
    CREATE FUNCTION public.record() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER
      AS 'BEGIN INSERT INTO public.changed VALUES (now()); END';
    CREATE EVENT TRIGGER record ON ddl_command_start WHEN TAG IN ('CREATE SCHEMA')
      EXECUTE FUNCTION public.record()"""


def peers_seen(node):
    """A peer that was briefly suspected is logged as alive twice."""
    return set(re.findall(r"node_alive node=(\S+)", node.log()))


@pytest.mark.parametrize("absent", [0, 1])
def test_a_first_installation_starts_together(database, make_node, absent):
    database.sql(RECORD_SCHEMA_CHANGES)
    nodes = Pods(make_node, database.config(), slots=3 + absent).start(0, 1, 2)
    for node in nodes:
        wait_until(lambda n=node: len(peers_seen(n)) == 2, what=node.log_tail)
        assert "refused" not in node.log() and "the seed at" not in node.log()
    # The wait for the seeds takes up to 2 s. The time to install the schema depends on the load.
    began = float(database.sql("SELECT extract(epoch FROM min(at)) FROM public.changed"))
    assert began - max(logged_at(node, "http_listening") for node in nodes) < 2 + 2.5 * SLOW
