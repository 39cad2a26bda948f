"""How the database is set up: its standbys, and the roles that the manual creates."""

import os
import re
import subprocess
from pathlib import Path

import pytest
from kit.node import await_equal, free_ports, wait_until
from kit.postgresql import programs
from kit.postgresql_nodes import await_refusal, member, troubles
from kit.sessions import clean, offline, stored

pytestmark = pytest.mark.dunlin

MANUAL = Path(__file__).resolve().parents[3] / "docs/operate/database.md"


def name_standbys(server, names):
    change = f"ALTER SYSTEM SET synchronous_standby_names = '{names}'"
    server.script("sql", "-c", change, "-c", "SELECT pg_reload_conf()")
    await_equal(lambda: server.sql("SHOW synchronous_standby_names"), names)


def await_trouble(node, text):
    wait_until(lambda: text in troubles(node), what=lambda: troubles(node))


def has_standby(node):
    return node.api.metrics()["dunlin_database_synchronous_standby", ()] == 1


def test_only_the_first_start_waits_for_a_synchronous_standby(make_postgresql, make_node):
    server = make_postgresql(standbys=1)
    database = server.database()
    name_standbys(server, "")
    first = member(make_node, "first", database.config())
    await_refusal(first, "no standby is synchronous")
    name_standbys(server, f"s{server.standbys[0]}")
    first.await_ready().stop()
    name_standbys(server, "")
    await_trouble(member(make_node, "second", database.config()).await_ready(), "no synchronous")


@pytest.mark.parametrize("key", ["replicated_storage", "asynchronous_commit"])
def test_a_key_accepts_several_servers_without_a_synchronous_standby(database, make_node, key):
    own = f"127.0.0.1:{database.server.primary}"
    url = database.url.replace(own, f"{own},127.0.0.1:{free_ports(1)[0]}")
    assert make_node(database.config(url=url, **{key: True})).api.ready()


@pytest.mark.parametrize("receiver", ["subscriber", "archiver", "archiver-with-statistics"])
def test_a_wildcard_that_another_receiver_satisfies_is_a_trouble(
    make_postgresql, make_node, postgresql_cleanup, tmp_path, receiver
):
    server = make_postgresql(standbys=1, settings="fsync = off\nwal_level = logical")
    database = server.database()
    if receiver == "archiver-with-statistics":
        server.sql(f"GRANT pg_read_all_stats TO {database.name}")
    name_standbys(server, "ANY 1 (*)")
    node = make_node(database.config())
    wait_until(lambda: has_standby(node), what="a wildcard alone is no trouble")
    if receiver == "subscriber":
        database.sql("SELECT pg_create_logical_replication_slot('move', 'pgoutput')")
    else:
        login = f"host=127.0.0.1 port={server.primary} user=postgres"
        if receiver == "archiver-with-statistics":
            login += " application_name=vault"
        (tmp_path / "wal").mkdir()
        archiver = subprocess.Popen(
            [programs() / "pg_receivewal", "--synchronous", "-D", tmp_path / "wal", "-d", login],
            env=os.environ | {"PGPASSWORD": server.password},
        )
        postgresql_cleanup.callback(archiver.wait)
        postgresql_cleanup.callback(archiver.kill)
    await_trouble(node, "replace * with the names")
    assert not has_standby(node) and node.api.ready()
    name_standbys(server, f"s{server.standbys[0]}")
    wait_until(lambda: has_standby(node), what="the named standby counts")
    assert "replace *" not in troubles(node)


def test_the_manual_creates_a_database_and_its_logins_without_a_superuser(
    make_postgresql, make_node
):
    server = make_postgresql()
    server.sql(f"""CREATE ROLE master LOGIN CREATEROLE CREATEDB PASSWORD '{server.password}';
                   GRANT pg_read_all_stats TO master WITH ADMIN OPTION""")
    create, login = re.findall(r"```sql\n(CREATE ROLE.*?)```", MANUAL.read_text(), re.S)
    script = server.folder / "create.sql"
    commands = create + login + login.replace("blue", "green")
    script.write_text(commands.replace("'PASSWORD'", "'pw'"))
    server.script("sql", "-U", "master", "-d", "postgres", "-f", script)

    def start(user):
        url = f"postgresql://{user}:pw@127.0.0.1:{server.primary}/dunlin"
        return make_node({"store": {"sessions": "postgresql", "postgresql": {"url": url}}})

    blue = start("blue")
    offline(blue, "s", "t")
    blue.stop()
    server.sql("DROP ROLE blue")
    green = start("green")
    assert clean(green, "p").publish_acked("t", "x") == 0
    assert stored(green, "s").take().payload == b"x"

    # A node leaves although a connection of its login is stuck in a transaction.
    psql = [programs() / "psql", "-qAtX", green.config["store"]["postgresql"]["url"]]
    with subprocess.Popen(psql, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as stuck:
        lock = "BEGIN; SELECT 'locked' FROM dunlin.lane WHERE lane = 4 FOR UPDATE;"
        print(lock, file=stuck.stdin, flush=True)
        assert stuck.stdout.readline() == "locked\n"
        green.stop()
        assert server.sql("SELECT count(*) FROM dunlin.node WHERE NOT expelled", "dunlin") == "0"
