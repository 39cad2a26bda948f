"""A database that is wrong, broken or another cluster's; readiness; what outlives all disks."""

import contextlib

import pytest
from kit.certificates import Authority
from kit.identities import BASE, add_registry
from kit.node import await_equal, free_ports, merge, wait_until
from kit.operator import dunlin
from kit.postgresql_nodes import (
    await_exits,
    await_refusal,
    end_connections,
    fill_catalog,
    get,
    log_in,
    member,
    troubles,
)
from kit.sessions import clean, offline, stored, wipe
from kit.slow import WAIT_S
from kit.wire import Nothing

pytestmark = pytest.mark.dunlin


def assert_secret_is_hidden(node, secret):
    shown = [node.api.get(f"/api/v1/{path}")[1] for path in ("node", "troubles", "config")]
    assert secret not in "".join([node.log(), *shown, *dunlin(node, "status")[1:]])


def address(node):
    return node.config["cluster"]["listen"]


@pytest.mark.no_schema
def test_a_node_says_what_to_correct_and_starts_when_it_is_corrected(database, make_node, tmp_path):
    password, sql, name = tmp_path / "password", database.server.sql, database.name
    config = database.config(password_file=str(password))
    config["store"]["postgresql"]["url"] = database.url.replace(f":{database.password}", "")
    sql(f"ALTER DATABASE {name} OWNER TO postgres")
    sql(f"ALTER DATABASE {name} RENAME TO other_{name}")
    node = make_node(config, start=False)
    password.write_text("a-wrong-password\n")
    node.launch_only()
    await_refusal(node, "check the user in store.postgresql.url")
    password.write_text(database.password)
    await_refusal(node, "create the role and the database")
    sql(f"ALTER DATABASE other_{name} RENAME TO {name}")
    await_refusal(node, "the role needs CREATE on the database")
    assert "no lease" in dunlin(node, "status")[1]
    sql(f"ALTER DATABASE {name} SET default_transaction_isolation = serializable")
    sql(f"ALTER DATABASE {name} OWNER TO {name}")
    await_refusal(node, "default_transaction_isolation is serializable")
    sql(f"ALTER DATABASE {name} RESET ALL")
    offline(node.await_ready(), "s", "t")
    for secret in ("a-wrong-password", database.password):
        assert_secret_is_hidden(node, secret)


def test_a_wrong_url_is_reported_without_its_password(make_node):
    def node_with(url):
        return make_node({"store": {"sessions": "postgresql", "postgresql": {"url": url}}}, False)

    node = node_with(f"postgresql://u:hidden-word@127.0.0.1:{free_ports(1)[0]}/d")
    node.launch_only()
    await_refusal(node, "check that PostgreSQL is running")
    assert_secret_is_hidden(node, "hidden-word")
    node.stop()
    node = node_with("postgresql://u:hidden-word@127.0.0.1:port/d")
    node.launch_only()
    assert node.process.wait(WAIT_S) == 2
    assert "not a valid connection string" in node.log() and "hidden-word" not in node.log()


DISK_FULL = """
CREATE FUNCTION public.no_space() RETURNS trigger LANGUAGE plpgsql AS
  $$ BEGIN RAISE 'could not extend file: No space left on device' USING ERRCODE = '53100'; END $$;
CREATE TRIGGER no_space BEFORE INSERT ON dunlin.chunk FOR EACH ROW EXECUTE FUNCTION no_space()"""


@pytest.mark.parametrize(
    "fault, repair, advice",
    [
        (
            "ALTER DATABASE {0} SET default_transaction_read_only = on",
            "BEGIN READ WRITE; ALTER DATABASE {0} RESET ALL; COMMIT",
            "promote",
        ),
        (
            "REVOKE INSERT ON dunlin.chunk FROM {0}",
            "GRANT INSERT ON dunlin.chunk TO {0}",
            "must own the schemas",
        ),
        (
            "ALTER DATABASE {0} SET default_transaction_isolation = serializable",
            "ALTER DATABASE {0} RESET ALL",
            "default_transaction_isolation is serializable; set it to read committed",
        ),
        (
            DISK_FULL,
            "DROP TRIGGER no_space ON dunlin.chunk",
            "the database's disk is full: free space or enlarge the volume",
        ),
    ],
    ids=["read-only", "privilege", "isolation", "disk-full"],
)
def test_nothing_is_acknowledged_until_the_repair(database, make_node, fault, repair, advice):
    node = make_node(database.config())
    subscriber, publisher = stored(node, "s"), clean(node, "p")
    subscriber.subscribe("t", 1)
    database.sql(fault.format(database.name))
    end_connections(database)
    publisher.publish("t", "x", 1)
    wait_until(lambda: advice in troubles(node), what=lambda: troubles(node))
    await_equal(lambda: node.api.metrics()["dunlin_database_failing", ()], 1)
    node.await_log(advice)
    with pytest.raises(Nothing):
        publisher.recv(0.3)
    database.sql(repair.format(database.name))
    assert publisher.expect("puback").reason == 0
    assert subscriber.take().payload == b"x"
    wait_until(lambda: advice not in troubles(node), what=lambda: troubles(node))
    assert_secret_is_hidden(node, database.password)


@pytest.mark.parametrize(
    "loss",
    [
        "UPDATE dunlin.node SET beat = beat - 1000 WHERE name = 'n1'",
        # Lane 0 stores messages. One row only, since a second lock could deadlock with the node.
        """UPDATE dunlin.lane SET serial = serial - 1
             WHERE lane = 0 AND node = (SELECT id FROM dunlin.node WHERE name = 'n1')""",
    ],
    ids=["heartbeat", "write"],
)
def test_all_nodes_exit_when_one_finds_that_commits_are_lost(database, make_cluster, loss):
    nodes = make_cluster(2, database.config()).nodes
    offline(nodes[1], "s", "t")
    publisher = clean(nodes[0], "p")
    assert publisher.publish_acked("t", "before") == 0
    database.sql(loss)
    with contextlib.suppress(OSError):
        publisher.publish("t", "after", 1)
    await_exits(nodes)
    assert "database_lost_commits" in nodes[0].log()
    assert stored(nodes[1].start(), "s").take().payload == b"before"


def test_a_restored_backup_ends_the_node_and_serves_after_a_restart(make_postgresql, make_node):
    server = make_postgresql()
    node = make_node(server.database().config())
    offline(node, "s", "t")
    publisher = clean(node, "p")
    assert publisher.publish_acked("t", "in the backup") == 0
    server.back_up()
    assert publisher.publish_acked("t", "lost") == 0
    server.stop()
    publisher.publish("t", "never acknowledged", 1)
    server.restore()
    await_exits([node])
    assert "database_lost_commits" in node.log() and "a backup was restored" in node.log()
    assert publisher.expect_closed() == []
    subscriber = stored(node.start(), "s")
    assert clean(node, "p").publish_acked("t", "new") == 0
    assert [subscriber.take().payload for _ in range(2)] == [b"in the backup", b"new"]


def test_only_a_node_that_alone_has_lost_the_database_is_unready(make_postgresql, make_node):
    server = make_postgresql()
    database = server.database()
    link = database.link()
    nodes = [member(make_node, "n1", link.config()), member(make_node, "n2", database.config())]
    for node in nodes:
        wait_until(lambda n=node: n.api.ready() and get(n, "cluster")["others"], what=node.log_tail)
    link.cut()
    await_refusal(nodes[0], "other nodes can")
    assert nodes[1].api.ready()
    link.heal()
    nodes[0].await_ready()

    server.kill()

    def ages():
        assert all(n.api.ready() and n.api.get("/healthz")[0] == 200 for n in nodes)
        return heartbeat_ages(nodes)

    wait_until(lambda: min(ages()) > 6000, what="the leases have been over for a while")
    wait_until(lambda: "check that PostgreSQL is running" in troubles(nodes[1]), what="the advice")
    code, _, errors = dunlin(nodes[1], "clients", "end", "s")
    assert code == 1 and "the database is unavailable" in errors
    server.start()
    wait_until(lambda: max(heartbeat_ages(nodes)) < 2000, what="the leases are back")
    assert get(nodes[1], "clients")["clients"] == []


def heartbeat_ages(nodes):
    return [get(node, "node")["database"]["heartbeatAgeMs"] for node in nodes]


@pytest.mark.no_schema
def test_nodes_create_the_schema_at_once_and_find_each_other_without_seeds(database, make_node):
    nodes = [member(make_node, f"n{n}", database.config()) for n in range(4)]
    for node in nodes:
        node.await_ready()
        wait_until(lambda n=node: len(get(n, "cluster")["others"]) == 3, what=node.log_tail)
        assert "database_call_failed" not in node.log()
    assert database.sql("SELECT count(*) FROM dunlin.cluster") == "1"
    subscriber = clean(nodes[0], "s")
    subscriber.subscribe("t")
    late = member(make_node, "late", database.config()).await_ready()
    clean(late, "p").publish("t", "at once")
    assert subscriber.take().payload == b"at once"


def test_nodes_and_databases_of_other_clusters_are_refused(database, make_node, postgresql_cleanup):
    other = database.server.database()
    postgresql_cleanup.callback(other.drop)
    first = member(make_node, "first", database.config()).await_ready()
    seeds = [address(first)]
    renamed = member(make_node, "renamed", database.config(), name="staging")
    elsewhere = member(make_node, "elsewhere", other.config(), seeds=seeds)
    on_disk = member(make_node, "on-disk", {"store": {"sessions": "disk"}}, seeds=seeds)
    await_refusal(renamed, "give each cluster its own database")
    for node in (elsewhere, on_disk):
        await_refusal(node, "the other nodes refuse this one")
        assert "postgresql" in dunlin(node, "cluster", "status")[1]
    assert get(first, "cluster")["others"] == []
    assert database.sql("SELECT name FROM dunlin.node") == "first"


def test_users_rules_and_certificates_survive_the_data_directory(database, make_node, tmp_path):
    ca = Authority(tmp_path, serial=1)
    node = add_registry(make_node(merge(BASE, database.config()), start=False), ca).start()
    check = fill_catalog(node, ca)
    wipe(node)
    check(node.start())

    database.sql(f"REVOKE INSERT ON dunlin.item FROM {database.name}")
    with pytest.raises(TimeoutError):
        node.api.call("POST", "/api/v1/users", {"name": "bob", "secret": "of-bob"}, timeout=1)
    database.sql(f"GRANT INSERT ON dunlin.item TO {database.name}")
    assert node.api.call("POST", "/api/v1/users", {"name": "eve", "secret": "of-eve"})[0] < 300
    wipe(node)
    node.start()
    assert (log_in(node, "bob", "of-bob"), log_in(node, "eve", "of-eve")) == (0, 0)


def test_a_backup_from_before_the_start_of_the_node(make_postgresql, make_node):
    server = make_postgresql()
    node = make_node(server.database().config())
    node.stop()
    server.back_up()
    offline(node.start(), "s", "t")
    server.restore()
    await_exits([node])
    assert "a backup was restored" in node.log(), node.log_tail(3)


def test_a_dropped_schema(database, make_node):
    node = make_node(database.config())
    subscriber = stored(node, "s")
    subscriber.subscribe("t", 1)
    # If this deadlocks with a call of the node, PostgreSQL must cancel that call.
    database.sql("SET deadlock_timeout = '60s'; DROP SCHEMA dunlin CASCADE")
    await_exits([node])
    assert "report this" not in node.log(), node.log_tail(3)
    assert "database_lost_commits" in node.log()
