"""dunlin store import: from the disk mode to PostgreSQL."""

import hashlib
import shutil

import pytest
from kit import workers
from kit.certificates import Authority
from kit.identities import BASE, add_registry
from kit.leftovers import ADMIN, call
from kit.node import free_ports, merge, wait_until
from kit.operator import dunlin
from kit.postgresql_nodes import DISK, fill_catalog, run_import
from kit.sessions import clean, offline, stored

pytestmark = [pytest.mark.dunlin, pytest.mark.no_schema]


def imported(target, *sources):
    code, reports, errors = run_import(target, *(node.data_dir for node in sources))
    assert code == 0, errors
    return reports


def contents(folder):
    return {f: hashlib.sha256(f.read_bytes()).digest() for f in folder.rglob("*") if f.is_file()}


def test_sessions_and_messages_arrive_once_however_often_they_are_imported(database, make_node):
    old, new = make_node(DISK), make_node(database.config(), start=False)
    lamp = stored(old, "lamp")
    lamp.subscribe("home/+/lamp", 1, props={"subscription_id": 7})
    offline(old, "worker", "$share/g/jobs")
    offline(old, "watcher", "events/#")
    offline(old, "exact", "twice", 2)
    publisher = clean(old, "p")
    for n in range(150):
        publisher.publish_acked("home/1/lamp", str(n), props={"content_type": "number"})
    lamp.expect("publish")  # and is not acknowledged
    publisher.publish_acked("jobs", "job")
    publisher.publish_acked("twice", "two", 2)
    publisher.publish_acked("state", "on", retain=True, props={"message_expiry": 600})
    publisher.publish_acked("$delayed/4/events/later", "later")
    with_will = clean(old, "mortal", will={"topic": "events/will", "payload": "dead", "qos": 1})
    publisher.publish_acked("jobs", "synced")
    old.kill9()
    with_will.close()
    before = contents(old.data_dir)

    (report,) = imported(new, old)
    expected = {"sessions": 4, "subscriptions": 4, "messages": 153, "wills": 1}
    expected |= {"retainedMessages": 1, "delayedMessages": 1}
    assert {name: report[name] for name in expected} == expected
    assert [imported(new, old)[0][name] for name in expected] == [0] * len(expected)
    assert contents(old.data_dir) == before

    publisher = clean(new.start(), "p")
    publisher.publish_acked("home/2/lamp", "150")
    lamp = stored(new, "lamp")
    assert lamp.connack.session_present
    got = [lamp.take() for _ in range(151)]
    assert [int(m.payload) for m in got] == list(range(151))
    assert got[0].dup and got[0].props["content_type"] == "number"
    assert all(m.props["subscription_id"] == [7] for m in got)
    publisher.publish_acked("jobs", "new")
    worker, watcher = stored(new, "worker"), stored(new, "watcher")
    assert [worker.take().payload for _ in range(3)] == [b"job", b"synced", b"new"]
    assert {watcher.take().payload for _ in range(2)} == {b"later", b"dead"}
    assert stored(new, "exact").take().payload == b"two"
    publisher.subscribe("state")
    assert 0 < publisher.take().props["message_expiry"] <= 600
    for name in ("exact", "worker"):
        assert dunlin(new, "clients", "end", name)[0] == 0
    size = "SELECT (SELECT bytes FROM dunlin.cluster) + (SELECT sum(bytes) FROM dunlin.lane)"
    wait_until(lambda: database.sql(size) == "0", what=lambda: database.sql(size))

    new.stop()
    assert [imported(new, old)[0][name] for name in expected] == [0] * len(expected)


@pytest.mark.parametrize("order", [1, -1])
def test_the_later_of_two_copies_wins_in_any_order(database, make_node, order):
    # The two sides of a partition.
    sides = [{"cluster": {"listen": f"127.0.0.1:{port}"}} for port in free_ports(2)]
    sources = [make_node(DISK | side) for side in sides]
    for node, name in zip(sources, ("earlier", "later"), strict=True):
        offline(node, "both", name)
        offline(node, f"only-{name}", "all")
        clean(node, "p").publish_acked(name, name)
        clean(node, "p").publish_acked("state", name, retain=True)
        node.stop()
    new = make_node(database.config(), start=False)
    imported(new, *sources[::order])
    sizes = "SELECT (SELECT bytes FROM dunlin.cluster) = (SELECT sum(size) FROM dunlin.chunk)"
    assert database.sql(sizes) == "t"
    publisher = clean(new.start(), "p")
    for topic in ("earlier", "all"):
        publisher.publish_acked(topic, "new")
    both = stored(new, "both")
    assert both.take().payload == b"later"
    both.expect_nothing()
    assert [stored(new, f"only-{n}").take().payload for n in ("earlier", "later")] == [b"new"] * 2
    publisher.subscribe("state")
    assert publisher.take().payload == b"later"


def test_the_catalog_and_the_bans_are_imported(database, make_node, tmp_path):
    ca = Authority(tmp_path, serial=1)
    old = add_registry(make_node(merge(BASE, DISK), start=False), ca).start()
    check = fill_catalog(old, ca)
    old.stop()
    new = add_registry(make_node(merge(BASE, database.config()), start=False), ca)
    imported(new, old)
    shutil.rmtree(old.data_dir)
    check(new.start())


def test_an_import_that_would_lose_something_is_refused(database, make_node, tmp_path):
    rule = {"id": "up", "type": "outbound", "topic": "home", "queue": "up"}
    nowhere = {"endpoint": f"127.0.0.1:{free_ports(1)[0]}"}
    old = make_node({**DISK, "rules": [rule], "rocketmq": nowhere})
    new = make_node(database.config())
    offline(old, "s", "t")
    assert clean(old, "p").publish_acked("home/a", "spooled") == 0

    def refused(target, *arguments):
        code, reports, errors = run_import(target, *arguments)
        assert code != 0 and reports == []
        return errors

    assert "name a node's node.data_dir" in refused(new, tmp_path)
    assert "a node is using this directory" in refused(new, old.data_dir)
    old.kill9()
    assert "store.sessions is not postgresql" in refused(old, old.data_dir)
    assert "waiting for these rules: up" in refused(new, old.data_dir)
    assert "a node is using the database" in refused(new, "--force", old.data_dir)
    new.stop()
    assert database.sql("SELECT count(*) FROM dunlin.session") == "0"
    assert run_import(new, "--force", old.data_dir)[1][0]["sessions"] == 1


def test_a_qos_2_session_is_present_after_an_orderly_stop(database, make_node):
    old, new = make_node(DISK), make_node(database.config(), start=False)
    offline(old, "exact", "t", 2)
    clean(old, "p").publish_acked("t", "once", 2)
    old.stop()
    imported(new, old)
    exact = stored(new.start(), "exact")
    assert exact.connack.session_present
    got = exact.take()
    assert (got.payload, got.dup) == (b"once", False)


def test_a_damaged_store_is_not_taken_for_a_missing_one(database, make_node):
    old, new = make_node(DISK), make_node(database.config(), start=False)
    offline(old, "s", "t")
    assert dunlin(old, "bans", "add", "--client", "x")[0] == 0
    old.stop()
    (old.data_dir / "sessions/CURRENT").unlink()
    code, _, errors = run_import(new, old.data_dir)
    assert code == 1 and "dunlin store repair" in errors


def test_a_repeated_import_does_not_restore_a_deleted_user(database, make_node):
    access = {"roles": [{"name": "default", "topics": [{"filter": "#"}]}]}
    old = make_node(DISK | {"http": {"keys": [ADMIN]}, "access": access})
    call(old, "POST", "/users", {"name": "gone", "secret": "s" * 20})
    assert old.terminate() == 0
    new = make_node(database.config(), start=False)
    imported(new, old)
    assert int(database.sql("SELECT count(*) FROM dunlin.item")) == 1
    database.sql("DELETE FROM dunlin.item")  # as 30 days after the user's deletion
    imported(new, old)
    assert int(database.sql("SELECT count(*) FROM dunlin.item")) == 0


def test_an_import_keeps_the_queue_of_a_group(database, make_node):
    declared = {"topics": {"shared_groups": [{"group": "g", "filters": ["t/#"]}]}}
    old = make_node({"store": {"sessions": "disk"}} | declared)
    workers.send(old, range(100))
    old.stop()
    workers.send(old.start(), range(100, 200))
    old.stop()
    new = make_node(database.config() | declared, start=False)
    assert [imported(new, old)[0]["messages"] for _ in range(2)] == [200, 0]
    member = workers.worker(new.start(), "worker", False)
    assert workers.work(member, 200) == list(range(200))
