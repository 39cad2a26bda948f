"""An error, a lock or a lack of connections in the database hurts only what it concerns."""

import pytest
from kit.node import wait_until
from kit.operator import dunlin
from kit.postgresql_nodes import await_refusal, get, member, troubles
from kit.sessions import STORED, clean, offline, stored
from kit.slow import WAIT_S
from kit.wire import Nothing, Wire, connect

pytestmark = pytest.mark.dunlin
SERVER_UNAVAILABLE = 0x88


def connack(node, client_id):
    client = Wire(node.port, 5, timeout=30)
    client.send(connect(client_id, 5, **STORED))
    return client.expect("connack").reason


def queue_of(database, client_id):
    return database.sql(f"SELECT queue FROM dunlin.session WHERE client_id = '{client_id}'")


def inject(database, event, table, sqlstate, when="true"):
    database.sql(f"""
        CREATE FUNCTION public.fault() RETURNS trigger LANGUAGE plpgsql AS
          $$ BEGIN RAISE 'injected fault' USING ERRCODE = '{sqlstate}'; END $$;
        CREATE TRIGGER fault BEFORE {event} ON dunlin.{table}
          FOR EACH ROW WHEN ({when}) EXECUTE FUNCTION public.fault()""")


def repair(database):
    database.sql("DROP FUNCTION public.fault CASCADE")


@pytest.mark.parametrize(
    "table, sqlstate",
    [("chunk", "XX000"), ("chunk", "55000"), ("chunk", "ZZ999"), ("retained", "23505")],
)
def test_an_error_of_all_sessions_is_reported_and_retried(database, make_node, table, sqlstate):
    node = make_node(database.config())
    subscriber, publisher = stored(node, "s"), clean(node, "p")
    subscriber.subscribe("t", 1)
    inject(database, "INSERT", table, sqlstate)
    publisher.publish("t", "x", 1, retain=True)
    wait_until(lambda: sqlstate in troubles(node), what=lambda: troubles(node))
    with pytest.raises(Nothing):
        publisher.recv(0.3)
    repair(database)
    assert publisher.expect("puback").reason == 0
    assert subscriber.take().payload == b"x"
    assert "session_call_failed" not in node.log()
    wait_until(lambda: sqlstate not in troubles(node), what=lambda: troubles(node))


def damage_page(server, database, queue, position):
    """Overwrites the page of the table `chunk` that has this message."""
    page, path = database.sql(f"""
        SELECT (ctid::text::point)[0], pg_relation_filepath('dunlin.chunk')
          FROM dunlin.chunk WHERE queue = {queue} AND last = {position}""").split("|")
    server.stop()
    with open(server.folder / str(server.primary) / path, "r+b") as table:
        table.seek(int(page) * 8192)
        table.write(b"\xff" * 8192)
    server.start()


@pytest.mark.parametrize("position", [1, 400], ids=["first-page", "later-page"])
def test_a_damaged_page_fails_one_session(make_postgresql, make_node, position):
    server = make_postgresql()
    database = server.database()
    node = make_node(database.config())
    offline(node, "victim", "v")
    offline(node, "bystander", "b")
    publisher = clean(node, "p")
    assert publisher.publish_acked("v", "x" * 500) == 0
    queue = queue_of(database, "victim")
    database.sql(f"""
        INSERT INTO dunlin.chunk(queue, last, expires_ms, count, size, messages)
          SELECT queue, n, expires_ms, count, size, messages
            FROM dunlin.chunk, generate_series(2, 500) n;
        UPDATE dunlin.session SET next = 500, messages = 500, bytes = bytes * 500
          WHERE queue = {queue};
        UPDATE dunlin.cluster SET bytes = bytes + 499 * (SELECT max(size) FROM dunlin.chunk)""")
    damage_page(server, database, queue, position)
    assert publisher.publish_acked("b", "unharmed") == 0

    if position > 1:  # the damage is found when the delivery reaches it
        victim = stored(node, "victim")
        while (packet := victim.recv()).kind == "publish":
            victim.ack("puback", packet.pid)
        assert packet.kind == "disconnect"
    assert [connack(node, "victim") for _ in range(2)] == [SERVER_UNAVAILABLE] * 2
    assert stored(node, "bystander").take().payload == b"unharmed"
    node.await_log("session_call_failed")
    wait_until(lambda: "session of victim" in troubles(node), what=lambda: troubles(node))
    assert "XX001" in troubles(node) and queue_of(database, "victim") == queue

    assert dunlin(node, "clients", "end", "victim")[0] == 0
    assert not stored(node, "victim").connack.session_present
    wait_until(lambda: "victim" not in troubles(node), what=lambda: troubles(node))


def test_a_queue_that_cannot_be_written_fails_alone_until_the_repair(database, make_node):
    node = make_node(database.config())
    clients = {name: stored(node, name) for name in ("a", "b", "victim", "c", "d")}
    for client in clients.values():
        client.subscribe("t", 1)
    inject(database, "INSERT", "chunk", "XX002", f"NEW.queue = {queue_of(database, 'victim')}")
    publisher = clean(node, "p")
    assert publisher.publish_acked("t", "first") == 0
    assert [p.kind for p in clients.pop("victim").expect_closed()] == ["disconnect"]
    assert connack(node, "victim") == SERVER_UNAVAILABLE
    repair(database)
    victim = stored(node, "victim")
    assert victim.connack.session_present
    assert publisher.publish_acked("t", "second") == 0
    assert victim.take().payload == b"second"
    for client in clients.values():
        assert [client.take().payload for _ in range(2)] == [b"first", b"second"]
    assert node.api.metrics()["dunlin_messages_dropped_total", (("reason", "session_failed"),)] == 1


def test_a_row_that_cannot_be_updated_fails_alone(database, make_node):
    node = make_node(database.config())
    victim = stored(node, "victim")
    for name in ("expired", "stuck"):
        offline(node, name, "t")
    wait_until(
        lambda: database.sql("SELECT count(node) FROM dunlin.session") == "1", what="offline"
    )
    database.sql("UPDATE dunlin.session SET expires = now() + '1 s', due = now() + '1 s'"
                 " WHERE node IS NULL")
    inject(database, "UPDATE OR DELETE", "session", "22000", "OLD.client_id IN ('victim', 'stuck')")
    victim.disconnect()
    assert connack(node, "victim") == SERVER_UNAVAILABLE
    wait_until(lambda: queue_of(database, "expired") == "", what="the sweep passes the failed row")
    offline(node, "bystander", "t")
    repair(database)
    wait_until(lambda: connack(node, "victim") == 0, what="the session is accepted again")


def make_unreadable(database, table, when):
    database.sql(f"""
        CREATE FUNCTION public.fault() RETURNS bool LANGUAGE plpgsql AS
          $$ BEGIN RAISE 'injected fault' USING ERRCODE = 'XX001'; END $$;
        ALTER TABLE dunlin.{table} ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
        CREATE POLICY everything ON dunlin.{table} USING (true);
        CREATE POLICY fault ON dunlin.{table} AS RESTRICTIVE
          USING (CASE WHEN {when} THEN public.fault() ELSE true END)""")


@pytest.mark.parametrize("table", ["subscription", "received"])
def test_the_will_of_a_damaged_session_is_published_or_counted(database, make_node, table):
    node = make_node(database.config())
    watcher = clean(node, "watcher")
    watcher.subscribe("will", 1)
    victim = stored(node, "victim", will={"topic": "will", "qos": 1, "props": {"will_delay": 500}})
    victim.subscribe("t", 1, no_local=True)
    victim.publish("t", "x", 2)
    victim.expect("pubrec")
    victim.close()
    wait_until(
        lambda: database.sql("SELECT count(node) FROM dunlin.session") == "1", what="offline"
    )
    make_unreadable(database, table, f"queue = {queue_of(database, 'victim')}")
    database.sql("UPDATE dunlin.session SET will_due = now(), due = now() WHERE node IS NULL")
    if table == "subscription":
        assert watcher.take().topic == "will"
    else:
        dropped = "dunlin_messages_dropped_total", (("reason", "session_failed"),)
        wait_until(lambda: node.api.metrics().get(dropped) == 1, what=node.log_tail)


def test_the_damaged_row_of_a_member_stops_no_other_group(database, make_node):
    node = make_node(database.config())
    victim, bystander, publisher = stored(node, "victim"), stored(node, "b"), clean(node, "p")
    victim.subscribe("$share/v/t", 1)
    bystander.subscribe("$share/b/t", 1)
    make_unreadable(database, "session", "client_id = 'victim'")
    assert publisher.publish_acked("t", "x") == 0
    node.await_log("session_call_failed")
    assert bystander.take().payload == b"x"
    repair(database)
    assert victim.take().payload == b"x"
    database.sql("UPDATE dunlin.failed_session SET noted = now() - interval '4 min'")
    listed = "SELECT count(*) FROM dunlin.failed_session"
    wait_until(lambda: database.sql(listed) == "0", what="the group is no longer listed")


def test_the_damaged_row_of_a_member_does_not_keep_messages_from_other_groups(database, make_node):
    node = make_node(database.config() | {"topics": {"shared_return_after_ms": 300}})
    victim, old = stored(node, "victim"), stored(node, "old")
    victim.subscribe("$share/v/other", 1)
    old.subscribe("$share/b/t", 1)
    assert clean(node, "p").publish_acked("t", "x") == 0
    old.expect("publish")
    new = stored(node, "new")
    new.subscribe("$share/b/t", 1)
    make_unreadable(database, "session", "client_id = 'victim'")
    old.close()
    assert new.take().payload == b"x"
    repair(database)


@pytest.mark.no_schema
def test_the_schema_installs_without_standard_conforming_strings(database, make_node):
    database.sql(f"ALTER ROLE {database.name} SET standard_conforming_strings = off")
    offline(make_node(database.config()), "s", "t")


def test_every_table_can_be_published(database, make_node):
    node = make_node(database.config())
    without_key = """SELECT relname FROM pg_class c
        WHERE relnamespace = 'dunlin'::regnamespace AND relkind = 'r'
          AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary)"""
    assert database.sql(without_key) == ""
    database.sql("CREATE PUBLICATION everything FOR ALL TABLES")
    offline(node, "s", "t")
    assert clean(node, "p").publish_acked("t", "x", retain=True) == 0


def test_dropped_functions_are_installed_again(database, make_node):
    node = make_node(database.config())
    schema = database.sql("SELECT nspname FROM pg_namespace WHERE nspname ^@ 'dunlin_v'")
    database.sql(f"DROP SCHEMA {schema} CASCADE")
    offline(node, "s", "t")


def backends(database):
    query = f"SELECT count(*) FROM pg_stat_activity WHERE usename = '{database.name}'"
    return int(database.server.sql(query))


def test_a_node_joins_only_with_all_its_connections(database, make_node):
    first = member(make_node, "first", database.config()).await_ready()
    wait_until(lambda: backends(database) == 7, what="the node has all its connections")
    database.sql(f"ALTER ROLE {database.name} CONNECTION LIMIT 10")
    late = member(make_node, "late", database.config())
    await_refusal(late, "raise max_connections")
    assert database.sql("SELECT name FROM dunlin.node") == "first"
    offline(first, "s", "t")
    database.sql(f"ALTER ROLE {database.name} CONNECTION LIMIT -1")
    late.await_ready()


def test_a_node_with_only_its_heartbeat_gives_up_its_lease(database, make_node):
    role = f"{database.name}_second"
    database.sql(f"CREATE ROLE {role} LOGIN PASSWORD '{database.password}' IN ROLE {database.name}")
    healthy = member(make_node, "healthy", database.config()).await_ready()
    url = database.url.replace(f"//{database.name}:", f"//{role}:")
    broken = member(make_node, "broken", database.config(url=url)).await_ready()
    stored(broken, "s").subscribe("t", 1)

    def lock_out(lane):
        database.sql(f"""ALTER ROLE {role} PASSWORD 'another';
            COMMIT; SELECT pg_terminate_backend(pid) FROM pg_stat_activity
              WHERE usename = '{role}' AND application_name = 'dunlin {lane}'""")
        await_refusal(broken, "cannot open all its connections")

    lock_out("reader1")  # which loads the routes
    offline(healthy, "other", "a/new/route")
    assert database.sql("SELECT count(*) FROM dunlin.node WHERE expelled") == "0"
    database.sql(f"ALTER ROLE {role} PASSWORD '{database.password}'")
    broken.await_ready()
    lock_out("sessions")
    assert Wire.open(healthy.port, "s", 5, timeout=90, **STORED).connack.session_present
    assert broken.process.wait(WAIT_S) == 1


def test_long_queues_are_deleted_in_steps(database, make_node):
    database.sql(f"ALTER ROLE {database.name} SET statement_timeout = '1s'")
    node = make_node(database.config())
    for name in ("expires", "starts-clean"):
        offline(node, name, "t")
    assert clean(node, "p").publish_acked("t", "x") == 0
    # Deleting a whole queue takes 2 s, however fast the machine is.
    database.sql("""
        INSERT INTO dunlin.chunk(queue, last, expires_ms, count, size, messages)
          SELECT queue, n, expires_ms, count, size, messages
            FROM dunlin.chunk, generate_series(2, 5000) n;
        UPDATE dunlin.cluster SET bytes = bytes + 4999 * (SELECT sum(bytes) FROM dunlin.session);
        UPDATE dunlin.session SET next = 5000, messages = 5000, bytes = bytes * 5000 WHERE stored;
        CREATE FUNCTION public.slow() RETURNS trigger LANGUAGE plpgsql AS
          $$ BEGIN PERFORM pg_sleep(0.1); RETURN OLD; END $$;
        CREATE TRIGGER slow BEFORE DELETE ON dunlin.chunk
          FOR EACH ROW WHEN (OLD.last % 250 = 0) EXECUTE FUNCTION public.slow();
        UPDATE dunlin.session SET expires = now(), due = now() WHERE client_id = 'expires'""")
    clean(node, "starts-clean")
    wait_until(lambda: database.sql("SELECT count(*) FROM dunlin.chunk") == "0", 60, node.log_tail)
    wait_until(lambda: get(node, "node")["database"]["queuedBytes"] == 0, what="nothing counts")


def test_a_table_lock_is_reported_and_leaves_no_backends(database, make_node):
    node = make_node(database.config())
    subscriber, publisher = stored(node, "s"), clean(node, "p")
    subscriber.subscribe("t", 1)
    with database.server.psql(database.name) as locker:
        print("BEGIN; LOCK dunlin.chunk; SELECT 'locked';", file=locker.stdin, flush=True)
        assert locker.stdout.readline() == "locked\n"
        publisher.publish("t", "x", 1)
        wait_until(lambda: "holds a lock" in troubles(node), what=lambda: troubles(node))
        assert backends(database) <= 7 and node.api.ready()
    assert publisher.expect("puback").reason == 0
    assert subscriber.take().payload == b"x"


def test_a_cancelled_wait_for_the_standby_is_no_commit(make_postgresql, make_node):
    server = make_postgresql()
    database = server.database()
    database.sql(f"ALTER ROLE {database.name} SET client_min_messages = error")
    node = make_node(database.config())
    offline(node, "s", "t")
    publisher = clean(node, "p")

    def require_standby(names):
        server.script("sql", "-c", f"ALTER SYSTEM SET synchronous_standby_names = '{names}'",
                      "-c", "SELECT pg_reload_conf()")

    def cancel_waits():
        return server.sql("SELECT application_name, pg_cancel_backend(pid) FROM pg_stat_activity"
                          " WHERE wait_event = 'SyncRep'")

    require_standby("absent")
    wait_until(cancel_waits, what="a commit waits")
    publisher.publish("t", "x", 1)
    wait_until(lambda: "dunlin messages" in cancel_waits(), what="the message waits")
    wait_until(lambda: cancel_waits() and "before a standby confirmed" in node.log(), what=node.log)
    with pytest.raises(Nothing):
        publisher.recv(0.3)
    require_standby("")
    assert publisher.expect("puback").reason == 0
    subscriber = stored(node, "s")
    assert subscriber.take().payload == b"x"
    subscriber.expect_nothing()


def test_unsafe_settings_are_reported_but_replicated_storage_is_not(database, make_node):
    node = make_node(database.config())
    wait_until(lambda: "fsync = off" in troubles(node), what=lambda: troubles(node))
    node.await_log("fsync = off")
    node.stop()
    node = make_node(database.config(replicated_storage=True))
    wait_until(lambda: node.api.metrics()["dunlin_database_synchronous_standby", ()] == 1)
    for text in ("standby", "fsync"):
        assert text not in troubles(node) + node.log()
