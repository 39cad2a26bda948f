"""Connecting clients that wait in a stage, give up, or overtake each other."""

import json
import signal
import socket
import ssl
import threading
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from kit import wire
from kit.certificates import Authority
from kit.deployment import POSTGRESQL, deployments
from kit.node import wait_until
from kit.rules import command
from kit.wire import Wire

pytestmark = pytest.mark.dunlin


class LoginHandler(BaseHTTPRequestHandler):
    def do_POST(self):  # noqa: N802
        asked = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.asked.append(asked["clientId"])
        if asked["password"] == "held":
            self.server.release.wait(60)
        time.sleep(self.server.delay_s)
        with suppress(OSError):
            self.wfile.write(b'HTTP/1.0 200 OK\r\nContent-Length: 14\r\n\r\n{"allow":true}')


@pytest.fixture
def service():
    """Admits everyone. A login with the password `held` waits for `release`."""
    with ThreadingHTTPServer(("127.0.0.1", 0), LoginHandler) as server:
        server.asked, server.release, server.delay_s = [], threading.Event(), 0
        url = f"http://127.0.0.1:{server.server_port}/"
        server.config = lambda **keys: {
            "access": {"anonymous": True, "http": {"url": url, "timeout_ms": 9000} | keys}
        }
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.release.set()
        server.shutdown()


def begin(node, client_id, password="secret", then=b""):
    client = Wire(node.port, 5)
    user = "device" if password else None
    client.send(wire.connect(client_id, 5, user=user, password=password) + then)
    return client


def await_count(node, name, stage, least):
    key = f"dunlin_connects_{name}", (("stage", stage),)
    wait_until(lambda: node.api.metrics()[key] >= least, what=f"{least} of {key}")


def test_an_older_connect_does_not_take_over(deploy, service):
    node = deploy.single(service.config())
    older = begin(node, "lamp", "held")
    wait_until(lambda: service.asked)
    newer = begin(node, "lamp")
    assert newer.expect("connack").reason == 0
    service.release.set()
    with pytest.raises(wire.Closed):
        older.recv()
    newer.ping()


def test_closed_clients_are_skipped_unless_packets_follow(deploy, service):
    node = deploy.single(service.config(connections_max=1))
    subscriber = node.client("subscriber")
    subscriber.subscribe("t", 1)
    first = begin(node, "first", "held")
    wait_until(lambda: service.asked)
    leaving = [begin(node, f"gone{n}") for n in range(20)]
    begin(node, "sensor", then=wire.publish("t", "report", 5)).close()
    await_count(node, "waiting", "login_service", 21)
    for client in leaving:
        client.close()
    await_count(node, "abandoned_total", "login_service", 20)
    service.release.set()
    assert first.expect("connack").reason == 0
    assert subscriber.take().payload == b"report"
    assert service.asked == ["first", "sensor"]


def test_the_nodes_own_queue_is_no_failure_of_the_service(deploy, service):
    service.delay_s = 0.1
    node = deploy.single(service.config(connections_max=1, timeout_ms=3000))
    clients = [begin(node, f"device{n}") for n in range(60)]
    codes = [client.expect("connack").reason for client in clients]
    assert set(codes) == {0, 0x88}
    assert codes.count(0) == len(service.asked)
    assert "login_service_failed" not in node.log()


def test_devices_that_give_up_on_a_stalled_node_do_not_lock_out_their_address(deploy, tmp_path):
    node = deploy.single({"limits": {"address_failures_per_s": 1}}, start=False)
    node.add_tls(Authority(tmp_path).server()).config["listeners"][-1]["proxy_protocol"] = "on"
    node.start()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE

    def shake_hands(timeout):
        with socket.create_connection(("127.0.0.1", node.tls_port)) as plain:
            plain.sendall(b"PROXY TCP4 192.0.2.30 198.51.100.1 4711 8883\r\n")
            plain.settimeout(timeout)
            return context.wrap_socket(plain)

    node.process.send_signal(signal.SIGSTOP)
    for _ in range(40):
        with suppress(TimeoutError):
            shake_hands(0.005).close()
    node.process.send_signal(signal.SIGCONT)
    node.await_log("tls_handshake_failed")
    wait_until(lambda: node.api.metrics()["dunlin_connections", ()] == 0)
    Wire.open(None, "late", sock=shake_hands(30)).ping()


@deployments(POSTGRESQL)
def test_a_slow_database_serves_a_new_client_before_its_backlog(deploy):
    node, other = deploy.pair()
    deploy.database.sql("""
        CREATE FUNCTION dunlin.slow() RETURNS trigger LANGUAGE plpgsql
          AS $$ BEGIN PERFORM pg_sleep(0.05); RETURN NEW; END $$;
        CREATE TRIGGER slow BEFORE INSERT ON dunlin.session
          FOR EACH ROW EXECUTE FUNCTION dunlin.slow()""")
    crowd = []
    for size in (1, 20):  # the node measures the database
        crowd += [begin(node, f"early{size}-{n}", None) for n in range(size)]
        assert all(client.expect("connack").reason == 0 for client in crowd[-size:])
    crowd += [begin(node, f"device{n}", None) for n in range(700)]
    node.await_log("connects_waiting")
    node.client("newest")
    await_count(node, "waiting", "session", 100)
    assert "CONNECTs wait for their sessions" in command(node, "status")
    assert [n.api.get("/readyz")[0] for n in (node, other)] == [200, 200]
    for client in crowd:
        client.close()
    await_count(node, "abandoned_total", "session", 50)


@deployments(POSTGRESQL)
def test_a_database_that_turns_slow_commits_batches_in_parts(deploy):
    """A long transaction would keep other nodes from the sessions that it has locked."""
    node, _ = deploy.pair()
    deploy.database.sql("""
        CREATE TABLE dunlin.changed(event text, transaction bigint);
        CREATE FUNCTION dunlin.slow() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
          INSERT INTO dunlin.changed VALUES (TG_OP, txid_current());
          PERFORM pg_sleep(0.05); RETURN coalesce(NEW, OLD); END $$;
        CREATE TRIGGER slow BEFORE INSERT OR DELETE ON dunlin.session
          FOR EACH ROW EXECUTE FUNCTION dunlin.slow()""")
    node.process.send_signal(signal.SIGSTOP)
    crowd = [begin(node, f"device{n}", None) for n in range(100)]
    node.process.send_signal(signal.SIGCONT)
    assert all(client.expect("connack").reason == 0 for client in crowd)
    for client in crowd:
        client.close()
    wait_until(lambda: deploy.database.sql("SELECT count(*) FROM dunlin.session") == "0")
    for event in ("INSERT", "DELETE"):
        query = f"SELECT count(*) FROM dunlin.changed WHERE event = '{event}' GROUP BY transaction"
        batches = [int(rows) for rows in deploy.database.sql(query).split()]
        assert sum(batches) == 100
        assert max(batches) <= 21


@deployments(POSTGRESQL)
def test_in_the_rest_of_a_slow_batch_clients_that_have_closed_go_first(deploy):
    node, other = deploy.pair({"limits": {"connect_timeout_ms": 60_000}})
    watcher = other.client("watcher")
    watcher.subscribe("t")
    deploy.database.sql("""
        CREATE TABLE dunlin.go();
        CREATE TABLE dunlin.claimed(turn serial, client_id bytea);
        CREATE FUNCTION dunlin.slow() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
          LOOP PERFORM pg_sleep(0.1); EXIT WHEN EXISTS (SELECT FROM dunlin.go); END LOOP;
          INSERT INTO dunlin.claimed(client_id) VALUES (NEW.client_id);
          RETURN NEW; END $$;
        CREATE TRIGGER slow BEFORE INSERT ON dunlin.session
          FOR EACH ROW EXECUTE FUNCTION dunlin.slow()""")
    clients = [begin(node, "first", None)]  # the others form one batch behind it
    sleeps = "SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"
    wait_until(lambda: deploy.database.sql(f"{sleeps} AND datname = current_database()"))
    names = [f"device{n}" for n in range(30)]
    for name in names:
        with socket.create_connection(("127.0.0.1", node.port)) as device:
            device.sendall(wire.connect(name, 4) + wire.publish("t", name, version=4))
    await_count(node, "waiting", "session", len(names))
    deploy.database.sql("INSERT INTO dunlin.go DEFAULT VALUES")
    arrived = [watcher.take()]
    clients += [begin(node, f"newer{n}", None) for n in range(100)]
    arrived += [watcher.take() for _ in names[1:]]
    assert sorted(m.payload.decode() for m in arrived) == sorted(names)
    last = deploy.database.sql("SELECT max(turn) FROM dunlin.claimed WHERE client_id LIKE 'dev%'")
    assert int(last) < len(names) + 30
    for client in clients:
        client.close()
