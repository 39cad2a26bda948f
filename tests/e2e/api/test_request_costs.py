"""Requests that must neither poll nor read everything, and their results."""

import itertools
import os
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from kit.commands import Commands
from kit.node import wait_until
from kit.operator import Traffic, dunlin
from kit.permissions import call
from kit.postgresql import TEST_SETTINGS
from kit.wire import subscribe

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


def test_a_topic_with_more_subscribers_than_its_shard_names_has_the_same_pages(deploy):
    node = deploy.single()
    names = [f"c{n}" for n in range(12)]
    for name in names:  # 1,200 matching subscriptions
        client = node.client(name)
        client.send(subscribe(1, [(f"$share/{name}-{n}/a/b", 0) for n in range(100)]))
        client.expect("suback")
    node.client("other").subscribe("a/c")
    listed = all_pages(node, "/clients?topic=a/b&max=5", "clients", "clientId")
    assert sorted(listed) == sorted(names)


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


@pytest.fixture
def counted(make_postgresql, make_cluster):
    """Two nodes, their database, and a function that counts their statements with a text."""
    settings = f"{TEST_SETTINGS}\nshared_preload_libraries = pg_stat_statements"
    server = make_postgresql(settings=settings)
    server.sql("CREATE EXTENSION pg_stat_statements")
    database = server.database()
    near, far = make_cluster(2, database.config() | {"commands": {"enabled": True}}).nodes

    def calls(text):
        # The statement that installs the functions contains every text.
        statements = f"pg_stat_statements WHERE query LIKE '%{text}%' AND query NOT LIKE 'DO %'"
        return int(server.sql(f"SELECT coalesce(sum(calls), 0) FROM {statements} AND userid <> 10"))

    return near, far, database, calls


def test_a_node_reports_a_finished_command_to_a_request_that_waits_elsewhere(counted):
    """The report names only the client, so it also makes a request for another command read.
    That read is confirmed by a standby, unlike those of the timer."""
    near, far, _, calls = counted
    far.client("lamp", clean=False).go_offline()
    here, there, names = Commands(near.api, "lamp"), Commands(far.api, "lamp"), itertools.count()
    there.put("open")

    def confirmed_reads_after_another_command():
        name = str(next(names))
        there.put(name)
        there.cancel(name)
        return calls("load_commands%confirm()")

    assert confirmed_reads_after_another_command() == 0
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(here.outcome, "open")
        try:
            wait_until(
                lambda: confirmed_reads_after_another_command() > 1 and not waiting.done(),
                what="reads that follow the reports",
            )
        finally:
            there.cancel("open")
        assert waiting.result()[0] == "cancelled"


def test_waiting_requests_do_not_poll_the_database(counted):
    near, far, database, calls = counted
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
