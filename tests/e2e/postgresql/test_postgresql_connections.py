"""What lies between a node and PostgreSQL: lists of hosts, TLS, proxies and PgBouncer."""

import contextlib
import os
import select
import shutil
import socket
import socketserver
import ssl
import subprocess
import threading
from pathlib import Path

import pytest
from kit.certificates import Authority
from kit.firewall import await_beats, fenced
from kit.node import free_ports, port_open, wait_until
from kit.postgresql import as_server_user
from kit.postgresql_nodes import await_refusal, end_connections, member, troubles
from kit.sessions import clean, offline, stored
from kit.slow import WAIT_S

pytestmark = pytest.mark.dunlin


def url_at(database, *ports, options=""):
    hosts = ",".join(f"127.0.0.1:{port}" for port in ports)
    return f"postgresql://{database.name}:{database.password}@{hosts}/{database.name}{options}"


def assert_delivers(first, second):
    offline(first, "s", "t")
    assert clean(second, "p").publish_acked("t", "x", 2) == 0
    subscriber = stored(second, "s")
    assert subscriber.take().payload == b"x"
    subscriber.disconnect()


def test_a_host_that_refuses_the_login_does_not_hide_the_next(database, make_postgresql, make_node):
    url = url_at(database, make_postgresql().primary, database.server.primary)
    node = make_node(database.config(url=url, asynchronous_commit=True))
    assert_delivers(node, node)


def test_a_rotated_password_and_closed_idle_connections_go_unnoticed(database, make_node, tmp_path):
    password = tmp_path / "password"
    password.write_text(database.password)
    url = database.url.replace(f":{database.password}", "")
    node = make_node(database.config(url=url, password_file=str(password)))
    database.sql(f"ALTER ROLE {database.name} PASSWORD 'rotated'")
    password.write_text("rotated")
    end_connections(database)
    assert_delivers(node, node)
    assert "database_call_retried" not in node.log()


@pytest.fixture
def tls_proxy(database, tmp_path):
    """Ends TLS, and sends each response in records of 16 KiB. Yields its port and its CA file."""
    ca = Authority(tmp_path)
    pair = ca.server(san="IP:127.0.0.1", cn="proxy")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pair.certificate, pair.key)
    upstream = "127.0.0.1", database.server.primary

    def relay(plain, *_):
        with contextlib.suppress(OSError), socket.create_connection(upstream) as server:
            plain.recv(8)
            plain.sendall(b"S")
            client, response = context.wrap_socket(plain, server_side=True), b""
            while data := (source := select.select([client, server], [], [])[0][0]).recv(1 << 16):
                if source is client:
                    server.sendall(data)
                    continue
                response += data
                if response[:1] in (b"R", b"E") or response[-6:-1] == b"Z\0\0\0\5":
                    client.sendall(response)
                    response = b""

    (port,) = free_ports(1)
    socketserver.ThreadingTCPServer.allow_reuse_address = True
    with socketserver.ThreadingTCPServer(("127.0.0.1", port), relay) as proxy:
        proxy.daemon_threads = True
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        yield port, ca.certificate
        proxy.shutdown()


def test_tls_with_large_records(tls_proxy, database, make_node, tmp_path, monkeypatch):
    port, ca = tls_proxy
    trusted = tmp_path / "trusted.pem"
    options = "?sslmode=verify-full&channel_binding=disable&gssencmode=disable&sslrootcert="
    url = url_at(database, port, options=f"{options}{trusted}")
    node = make_node(database.config(url=url), start=False)
    node.launch_only()
    await_refusal(node, "set sslrootcert")
    shutil.copy(ca, trusted)
    offline(node.await_ready(), "s", "t")
    node.stop()

    monkeypatch.setenv("SSL_CERT_FILE", str(ca))
    node = make_node(database.config(url=url_at(database, port, options=f"{options}system")))
    publisher = clean(node, "p")
    for size in range(6_000, 16_000, 1_500):
        payloads = [os.urandom(size) for _ in range(3)]
        for payload in payloads:
            assert publisher.publish_acked("t", payload) == 0
        subscriber = stored(node, "s")
        assert [subscriber.take().payload for _ in payloads] == payloads
        subscriber.disconnect()
    assert "database_call_retried" not in node.log()


def test_an_unknown_parameter_of_the_url_is_named(make_node):
    url = "postgresql://u:hidden-word@127.0.0.1/d?ssl_mode=require"
    node = make_node({"store": {"sessions": "postgresql", "postgresql": {"url": url}}}, False)
    node.launch_only()
    assert node.process.wait(WAIT_S) == 2
    assert "ssl_mode" in node.log() and "hidden-word" not in node.log()


@pytest.fixture
def pgbouncer(postgresql_cleanup):
    """pgbouncer(database, mode, pool_size, server_port) -> a node's configuration."""

    def start(database, mode, pool_size, server_port=None):
        (port,) = free_ports(1)
        users, config = (database.server.folder / f"{name}-{port}" for name in ("users", "pooler"))
        users.write_text(f'"{database.name}" "{database.password}"\n')
        config.write_text(
            f"[databases]\n* = host=127.0.0.1 port={server_port or database.server.primary}\n"
            f"[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {port}\nunix_socket_dir =\n"
            f"auth_type = scram-sha-256\nauth_file = {users}\n"
            f"pool_mode = {mode}\ndefault_pool_size = {pool_size}\n"
        )
        program = shutil.which("pgbouncer", path=os.environ["PATH"] + ":/usr/sbin")
        assert program, "PgBouncer is not installed: run tools/setup.sh test"
        process = subprocess.Popen(as_server_user(program, "--quiet", config))
        postgresql_cleanup.callback(process.wait)
        postgresql_cleanup.callback(process.kill)
        wait_until(lambda: port_open(port), what="PgBouncer listens")
        return database.config(url=url_at(database, port))

    return start


def test_pgbouncer_in_transaction_mode(database, pgbouncer, make_cluster):
    assert_delivers(*make_cluster(2, pgbouncer(database, "transaction", 5)).nodes)


@pytest.mark.parametrize("mode", ["session", "transaction"])
def test_no_node_behind_pgbouncer_is_fenced(database, pgbouncer, make_firewall, mode):
    wall = make_firewall(database)
    pooled, direct = wall.add(pgbouncer(database, mode, 10)), wall.add()
    wall.await_watching()
    locked = "SELECT name FROM dunlin.node WHERE locked_on IS NOT NULL"
    assert database.sql(locked) == "n2"
    wall.reject_cluster_port()
    await_beats(database)
    assert fenced(database) == []
    assert_delivers(pooled, direct)


def test_pgbouncer_in_session_mode_with_room_for_one_node(database, pgbouncer, make_node):
    config = pgbouncer(database, "session", 10)
    first = member(make_node, "first", config).await_ready()
    await_refusal(member(make_node, "second", config), "a pooler in session mode needs 7")
    assert_delivers(first, first)


def test_pgbouncer_reaches_a_standby_before_its_promotion(make_postgresql, pgbouncer, make_node):
    server = make_postgresql(standbys=1)
    (standby,), database = server.standbys, server.database()
    node = make_node(pgbouncer(database, "transaction", 5, standby), start=False)
    node.launch_only()
    await_refusal(node, "promote a standby")
    promote = "ALTER SYSTEM SET synchronous_standby_names = ''", "SELECT pg_reload_conf()"
    server.script("sql", "-p", standby, *(f"-c{s}" for s in (*promote, "SELECT pg_promote()")))
    assert_delivers(node.await_ready(), node)
    assert "read-only" not in troubles(node)


def on_each_append(database, statement):
    """Runs it in the backend of the node's connection."""
    database.sql(f"""CREATE FUNCTION public.probe() RETURNS trigger LANGUAGE plpgsql
          SECURITY DEFINER AS $$ BEGIN EXECUTE '{statement}'; RETURN NULL; END $$;
        CREATE TRIGGER probe AFTER INSERT ON dunlin.chunk
          FOR EACH ROW EXECUTE FUNCTION public.probe()""")


@pytest.mark.parametrize("pool_mode", [None, "session", "transaction"])
def test_statements_are_prepared_on_each_direct_connection(
    database, pgbouncer, make_node, pool_mode
):
    node = make_node(pgbouncer(database, pool_mode, 10) if pool_mode else database.config())
    database.sql("CREATE TABLE public.uses(backend int)")
    used = "SELECT pg_backend_pid() FROM pg_prepared_statements WHERE custom_plans > 0"
    on_each_append(database, f"INSERT INTO public.uses {used}")
    offline(node, "s", "t")
    publisher = clean(node, "p")
    for n in range(6):
        if n == 3:
            end_connections(database)
        assert publisher.publish_acked("t", "x") == 0
    backends = int(database.sql("SELECT count(DISTINCT backend) FROM public.uses"))
    assert backends == (0 if pool_mode else 2)


@pytest.mark.parametrize(
    "pool_mode, setting, accepted, expected",
    [
        (None, "remote_write", False, "on"),
        ("transaction", "off", False, "on"),
        (None, "remote_apply", False, "remote_apply"),
        (None, "off", True, "off"),
    ],
)
def test_a_node_raises_synchronous_commit_unless_it_accepts_less(
    database, pgbouncer, make_node, pool_mode, setting, accepted, expected
):
    database.sql(f"ALTER ROLE {database.name} SET synchronous_commit = {setting}")
    config = pgbouncer(database, pool_mode, 10) if pool_mode else database.config()
    config["store"]["postgresql"]["asynchronous_commit"] = accepted
    node = make_node(config)
    # A deferred trigger sees the setting with which the transaction commits.
    database.sql("""CREATE TABLE public.levels(of_table text, level text);
        CREATE FUNCTION public.note() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
          INSERT INTO public.levels VALUES (TG_TABLE_NAME, current_setting('synchronous_commit'));
          RETURN NULL; END $$""")
    for table in ("chunk", "node", "subscription"):
        database.sql(f"""CREATE CONSTRAINT TRIGGER note AFTER INSERT OR UPDATE ON dunlin.{table}
            INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION public.note()""")
    assert_delivers(node, node)
    wait_until(lambda: database.sql("SELECT count(DISTINCT of_table) FROM public.levels") == "3")
    assert database.sql("SELECT DISTINCT level FROM public.levels") == expected
    assert "synchronous_commit" not in troubles(node)


def test_a_connection_that_loses_a_statement_stops_preparing(database, make_node):
    node = make_node(database.config())
    on_each_append(database, "DEALLOCATE ALL")
    offline(node, "s", "t")
    publisher = clean(node, "p")
    for n in range(30):
        assert publisher.publish_acked("t", str(n)) == 0
    subscriber = stored(node, "s")
    assert [int(subscriber.take().payload) for _ in range(30)] == list(range(30))
    assert 1 <= node.api.metrics()["dunlin_database_retries_total", ()] < 5


def pass_large_messages(node):
    publisher, subscriber = clean(node, "p"), stored(node, "s")
    subscriber.subscribe("t", 1)
    payload = os.urandom(900_000)
    for _ in range(5):
        assert publisher.publish_acked("t", payload) == 0
        assert subscriber.take().payload == payload


def test_a_backend_keeps_the_memory_of_large_calls(database, make_node):
    node = make_node(database.config())
    offline(node, "s", "t")
    publisher, page = clean(node, "p"), 4096

    def faults_after(messages, pages):
        for _ in range(messages):
            assert publisher.publish_acked("t", os.urandom(pages * page)) == 0
        backend = database.sql("""SELECT pid FROM pg_stat_activity
            WHERE datname = current_database() AND application_name = 'dunlin messages'
            ORDER BY backend_start DESC LIMIT 1""")
        return int(Path(f"/proc/{backend}/stat").read_text().rpartition(")")[2].split()[7])

    for _ in ("the first connection", "the next one"):
        faults_after(10, 25)  # fills the backend's caches, which could otherwise pin its heap
        before = faults_after(4, 75)
        # One fault for each page is that of a shared buffer. Returned memory would add four.
        assert faults_after(8, 75) - before < 3 * 8 * 75
        end_connections(database)


@pytest.mark.parametrize("pool_mode", [None, "transaction"])
def test_large_messages_pass_if_a_backend_cannot_keep_its_memory(
    database, pgbouncer, make_node, pool_mode
):
    node = make_node(pgbouncer(database, pool_mode, 10) if pool_mode else database.config())
    database.sql("REVOKE EXECUTE ON FUNCTION repeat FROM PUBLIC")
    error = "permission denied for function repeat"
    before = database.server.log().count(error)
    pass_large_messages(node)
    assert 1 <= database.server.log().count(error) - before <= 2  # to append, and to fetch
    assert "database_call_retried" not in node.log()


def test_large_messages_pass_pgbouncer(database, pgbouncer, make_node):
    pass_large_messages(make_node(pgbouncer(database, "transaction", 5)))
