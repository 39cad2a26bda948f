"""Requests that must neither poll nor read everything, and their results."""

import os
import threading

import pytest

from kit.commands import Commands
from kit.node import wait_until
from kit.operator import Traffic, dunlin
from kit.permissions import call
from kit.postgresql import TEST_SETTINGS

pytestmark = pytest.mark.dunlin


def all_pages(node, path, items, key):
    found, place = [], ""
    while True:
        page = call(node, "GET", f"{path}&from={place}")
        found += [item.get(key) for item in page[items]]
        if not (place := page.get("next")):
            return found


def test_the_node_knows_the_rates_that_status_shows(deploy):
    node = deploy.single()

    def shown():
        lines = dunlin(node, "status")[1].splitlines()
        return next(line for line in lines if line.startswith("messages a second")).split()[3::3]

    def rates():
        facts = call(node, "GET", "/node")
        return facts["messagesIn"], facts["messagesOut"]

    traffic = Traffic(node, "rates")
    try:
        wait_until(lambda: min(rates()) > 0, what="the rates of the traffic")
        wait_until(lambda: "0" not in shown(), what=shown)
    finally:
        traffic.stop()
    wait_until(lambda: shown() == ["0", "0"], what=shown)


def test_the_subscribers_of_a_topic_come_in_pages(deploy):
    near, far = deploy.pair()
    filters = ["a/b/c", "a/b/#", "a/+/c", "#", "$share/g/a/b/c", "$share/g/+/b/+", "a/b", "a/x/#"]
    for n in range(3 * len(filters)):
        client = (near, far)[n % 2].client(f"c{n}", clean=False)
        client.subscribe(filters[n % len(filters)], 1)
        if n >= 2 * len(filters):
            client.go_offline()
    expected = sorted(f"c{n}" for n in range(3 * len(filters)) if n % len(filters) < 6)

    def listed(query):
        return sorted(all_pages(near, f"/clients?{query}", "clients", "clientId"))

    wait_until(lambda: listed("topic=a/b/c&max=4") == expected, what=lambda: listed("topic=a/b/c"))
    assert listed("topic=a/b/c&prefix=c2") == ["c2", "c20", "c21"]
    assert listed("topic=a/p2p/c7") == ["c7"]
    assert listed("topic=$other/b/c") == []


def test_a_new_ban_is_appended_and_a_lifted_one_leaves_the_file(make_node):
    node = make_node()
    file = node.data_dir / "bans"
    call(node, "POST", "/bans", {"userName": "first"})
    with file.open() as opened:
        for n in (3, 1, 4, 2):
            call(node, "POST", "/bans", {"clientId": f"c{n}"})
        call(node, "POST", "/bans", {"address": "10.1.2.3/8"})
        assert os.fstat(opened.fileno()).st_ino == file.stat().st_ino
    call(node, "DELETE", "/bans/clientId/c4")
    assert file.read_text().count("\tc4\t") == 1
    file.unlink()
    for name in ("c5", "c0"):
        call(node, "POST", "/bans", {"clientId": name})
    node.kill9()
    node.start()
    listed = all_pages(node, "/bans?max=2", "bans", "clientId")
    assert listed == ["c0", "c1", "c2", "c3", "c5", None, None]
    assert "error bans_" not in node.log()


def test_waiting_requests_do_not_poll_the_database(make_postgresql, make_cluster):
    settings = f"{TEST_SETTINGS}\nshared_preload_libraries = pg_stat_statements"
    server = make_postgresql(settings=settings)
    server.sql("CREATE EXTENSION pg_stat_statements")
    database = server.database()
    near, far = make_cluster(2, database.config() | {"commands": {"enabled": True}}).nodes

    def calls(function):
        statements = f"pg_stat_statements WHERE query LIKE '%{function}%'"
        return int(server.sql(f"SELECT coalesce(sum(calls), 0) FROM {statements} AND userid <> 10"))

    device, lamp = far.client("lamp", clean=False), Commands(near.api, "lamp")
    lamp.put("1")
    sent = device.expect("publish")
    before = calls("load_commands")
    assert lamp.get("1", wait="2s")["state"] == "sent"
    assert calls("load_commands") - before < 25  # every 20 ms would be 100

    threading.Timer(0.1, device.ack, ("puback", sent.pid)).start()
    assert lamp.outcome("1") == ("acknowledged", "", 1)

    device.go_offline()
    wait_until(lambda: database.sql("SELECT count(node) FROM dunlin.session") == "0")
    before = calls("find_session")
    call(near, "DELETE", "/clients/lamp/session")
    assert calls("find_session") - before <= 2
    assert far.api.get("/api/v1/clients/lamp")[0] == 404
