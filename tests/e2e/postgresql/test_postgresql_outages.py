"""An outage of the database is reported at once, and does not count against clients."""

import time

import pytest
from kit.commands import Commands
from kit.node import await_equal, wait_until
from kit.postgresql_nodes import get, troubles
from kit.sessions import clean
from kit.wire import Wire, connect

pytestmark = pytest.mark.dunlin

DELAY_S = 8


def session_of(name, expiry_s):
    will = {"topic": "gone", "payload": name, "qos": 1, "props": {"will_delay": DELAY_S}}
    return {"clean": False, "props": {"session_expiry": expiry_s}, "will": will}


@pytest.mark.parametrize("fault", ["stop", "freeze"])
def test_a_client_that_tries_to_return_in_time_keeps_its_session_and_has_no_will(
    make_postgresql, make_node, fault
):
    server = make_postgresql()
    database = server.database()
    node = make_node(database.config())
    watcher = clean(node, "watcher")
    watcher.subscribe("gone", 1)
    expiries = {"waits": DELAY_S, "retries": DELAY_S, "lasting": 600, "absent": DELAY_S}
    for client in [Wire.open(node.port, n, 5, **session_of(n, s)) for n, s in expiries.items()]:
        client.close()
    await_equal(lambda: database.sql("SELECT count(*) FROM dunlin.session WHERE node IS NULL"), "4")
    due = time.monotonic() + DELAY_S

    def knock(name):
        client = Wire(node.port, 5, timeout=30)
        client.send(connect(name, 5, **session_of(name, expiries[name])))
        return client

    getattr(server, fault)()
    waiting, impatient = knock("waits"), knock("retries")
    wait_until(lambda: time.monotonic() > due, what="the deadlines have passed")
    impatient.close()
    server.thaw() if fault == "freeze" else server.start()
    assert waiting.expect("connack").session_present
    returned = [knock("retries"), knock("lasting")]
    assert all(client.expect("connack").session_present for client in returned)
    assert watcher.take().payload == b"absent"
    watcher.expect_nothing(1)
    assert not knock("absent").expect("connack").session_present


def test_an_extended_session_exists_before_the_sweep_has_reached_it(database, make_node):
    node = make_node(database.config() | {"commands": {"enabled": True}})
    for name in ("extended", "ended"):
        Wire.open(node.port, name, 5, clean=False, props={"session_expiry": 600}).disconnect()
    await_equal(lambda: database.sql("SELECT count(*) FROM dunlin.session WHERE node IS NULL"), "2")
    # The sweep goes by `due`, which stays ten minutes ahead.
    database.sql("""
        INSERT INTO dunlin.outage VALUES (now() - interval '1 hour', now());
        UPDATE dunlin.session SET expires = now() - interval '1 s' WHERE client_id = 'extended';
        UPDATE dunlin.session SET expires = now() - interval '2 h' WHERE client_id = 'ended'""")
    assert Commands(node.api, "extended").put("1")["state"] == "queued"
    assert Commands(node.api, "ended").put("1")["reason"] == "no_session"
    assert node.api.get("/api/v1/clients/extended")[0] == 200
    assert node.api.get("/api/v1/clients/ended")[0] == 404


def test_a_silent_database_is_a_trouble_before_the_lease_ends(make_postgresql, make_node):
    server = make_postgresql()
    node = make_node(server.database().config(lease_ms=60_000))
    server.freeze()
    wait_until(lambda: "database does not respond" in troubles(node), 20, lambda: troubles(node))
    assert get(node, "node")["database"]["lease"] and node.api.ready()
    server.thaw()
    wait_until(lambda: "not respond" not in troubles(node), what=lambda: troubles(node))
