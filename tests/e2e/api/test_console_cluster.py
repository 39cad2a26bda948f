"""The nodes, charts and audit log of a PostgreSQL cluster."""

import contextlib
import shutil

import pytest
from kit.client_history import get
from kit.console import BASE, SECRET, STAYS, await_column, deploy_console, go_to, log_in, show
from kit.deployment import POSTGRESQL, both_clusters, deployments
from kit.node import wait_until
from kit.receipts import ON
from kit.webhook import rule
from kit.workers import connect

pytestmark = pytest.mark.dunlin


def test_nodes_are_shown_drained_and_removed(make_cluster, database, browser, tmp_path):
    (n1, n2, n3), page = make_cluster(3, BASE | database.config()).nodes, browser
    clients = [node.client(f"c{i}", keep_alive=0) for i, node in enumerate((n2, n2, n3))]
    log_in(page, n1)
    page.click("New rule")
    page.see("Rules of a cluster need a backend.")
    page.click("Overview")
    await_column(page, "Connections", ["0", "2", "1"])
    page.wait("document.querySelector('.tile strong').innerText === '3'", "sum in the chart", 60)
    page.see(" %")
    page.click("Listeners")
    await_column(page, "Listener", ["cluster"] * 3 + ["tcp"] * 3)

    for step in ("Overview", "Drain n2", "Drain"):
        page.click(step)
    clients[0].expect_closed()
    page.see("Node n2 is ")
    page.run("document.querySelector('#nodes [role=status]').replaceChildren()")
    page.click("Check n2")
    page.see("Node n2 is ")
    assert "is not draining" not in page.text()
    n3.kill9()
    page.see("n3 is dead", 60)
    await_column(page, "State", ["ready", "draining", "dead"])
    page.see("Samples may be missing: no response from n3.")
    show(page, tmp_path, "nodes")
    page.click("Remove n3")
    page.click("Remove")
    page.see("Node n3 is removed.")


@deployments(POSTGRESQL)
def test_no_page_guesses_during_an_outage(deploy, database, browser, tmp_path):
    connector = {"name": "hook", "webhook": {"url": "http://127.0.0.1:1/"}}
    with contextlib.closing(database.link()) as link:
        config = BASE | ON | link.config() | {"connectors": [connector], "rules": [rule()]}
        (near, far), page = deploy_console(deploy, config), browser
        here = near.client("here", 5, clean=False, props=STAYS, keep_alive=0)
        connect(far, "away").go_offline()
        wait_until(lambda: not get(near, "clients", "away")["node"], what="an offline session")
        log_in(page, near)
        link.cut()
        page.see("The database is unavailable. Figures may be outdated")
        wait_until(lambda: not get(near, "node")["database"]["lease"], what="no lease")
        for place, words in (
            ("", "has no lease on the database"),
            ("clients", "The search is incomplete: the database is unavailable"),
            ("clients/away", "the database is unavailable"),
            ("commands", "the command store did not respond"),
            ("shares", "the database is unavailable"),
            ("rules/up", "try again"),
            ("audit", "Older entries are missing"),
            ("clients/here", "Its queue and its drops are unknown"),
        ):
            go_to(page, place)
            page.see(words)
            show(page, tmp_path, f"outage-{place.replace('/', '-')}")
            for guess in ("No alerts", "No messages", "no session", "None. Clients", "matches.\n"):
                assert guess not in page.text(), place
        page.click("Delete session")
        page.see("possibly more: not everything could be counted")
        page.click("Cancel")
        go_to(page, "clients")
        await_column(page, "Queued", ["at least 0"])
        link.heal()
        wait_until(lambda: "Figures may be outdated" not in page.text(), what="no warning")
        go_to(page, "clients/away")
        page.see("Offline, with 0 queued messages.")
        here.close()
        near.cluster.stop()


def act(node, name):
    """A request that is audited, and needs no database."""
    node.api.key = SECRET
    assert node.api.call("POST", f"/api/v1/connectors/{name}/test")[0] == 404


def audited(node, **query):
    """-> (node, name) of all pages, the oldest first"""
    found = []
    while True:
        page = get(node, "audit", cluster="true", max=2, **query)
        found += [(e["node"], e["path"].split("/")[4]) for e in page["changes"]]
        if "next" not in page:
            return found[::-1]
        query["from"] = page["next"]


def await_rows(database, count):
    def rows():
        return int(database.sql("SELECT count(*) FROM dunlin.audit"))

    wait_until(lambda: rows() == count, 60, lambda: f"{count} rows, not {rows()}", every=0.2)


@both_clusters
def test_the_audit_log_is_the_clusters(deploy):
    n1, n2 = deploy(BASE)
    cluster, database = n1.cluster, deploy.database
    expected = [("n1", "a1"), ("n1", "b2"), ("n2", "a3"), ("n2", "b4"), ("n2", "a5")]
    for node, name in expected:
        act(n1 if node == "n1" else n2, name)
    assert sorted(audited(n1)) == sorted(audited(n2)) == sorted(expected)
    if database:
        await_rows(database, 5)
        assert cluster.end() == []
        for node in cluster.nodes:
            shutil.rmtree(node.data_dir)
        cluster.start()
    assert audited(n1, contains="n2 POST") == expected[2:]
    assert audited(n2, contains="n1 POST") == expected[:2]
    assert audited(n2, kind="token") == []


def test_the_audit_log_during_an_outage(make_node, database):
    with contextlib.closing(database.link()) as link:
        node = make_node(BASE | link.config())
        link.cut()
        wait_until(
            lambda: "dunlin_database_lease 0" in node.api.get("/metrics")[1], what="no lease"
        )
        act(node, "meanwhile")
        page = get(node, "audit", cluster="true")
        assert page["databaseError"] and len(page["changes"]) == 1
        link.heal()
        await_rows(database, 1)
        node.stop()


def test_the_database_keeps_the_newest_entries_of_each_kind(make_node, database):
    node = make_node(BASE | database.config())
    database.sql("""INSERT INTO dunlin.audit SELECT 'token', lpad(n::text, 17, '0')::bytea, '', ''
                    FROM generate_series(1, 100002) n""")
    act(node, "a")
    await_rows(database, 100_001)
    assert int(database.sql("SELECT min(encode(id, 'escape')) FROM dunlin.audit")) == 3
