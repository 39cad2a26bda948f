"""Workers behind a shared subscription that leave, restart or hang."""

from pathlib import Path
from urllib.parse import quote

import pytest

from kit.deployment import DISK, POSTGRESQL, Deployment, deployments
from kit.node import await_equal, merge
from kit.operator import dunlin
from kit.postgresql_nodes import get
from kit.wire import ack
from kit.workers import JOBS, SOON, connect, hold, holdings, send, work, worker

pytestmark = pytest.mark.dunlin
IN_GROUPS = "SELECT sum(messages) FROM dunlin.session WHERE client_id IS NULL"


def by_key(numbers: list[int], keys: int) -> list[int]:
    return sorted(numbers, key=lambda n: n % keys)


@pytest.mark.parametrize("persistent, unsubscribes", [(False, True), (True, False), (True, True)])
def test_a_worker_that_leaves_gives_its_work_back(
    deploy: Deployment, persistent: bool, unsubscribes: bool
) -> None:
    near, far = deploy.pair(SOON)
    old = worker(far, "old", persistent)
    send(near, range(100))
    hold(old, 100)
    new = worker(near, "new", persistent)
    if unsubscribes:
        old.unsubscribe(JOBS)
    old.reset()
    assert sorted(work(new, 100)) == list(range(100))
    connect(far, "old", persistent).expect_nothing()


@deployments(POSTGRESQL)
def test_the_workers_of_a_killed_node_give_their_work_back(deploy: Deployment) -> None:
    near, far = deploy.pair(merge(SOON, {"limits": {"will_grace_s": 1}}))
    new, old = worker(near, "new"), []
    for n, (persistent, unsubscribes) in enumerate([(True, True), (False, True), (True, False)]):
        old.append(worker(far, f"old{n}", persistent))
        new.unsubscribe(JOBS)
        send(near, range(10 * n, 10 * n + 10))
        hold(old[-1], 10)
        new.subscribe(JOBS, 1)
        if unsubscribes:
            old[-1].unsubscribe(JOBS)
    far.kill9()
    assert sorted(work(new, 30)) == list(range(30))


@deployments(POSTGRESQL)
def test_a_worker_that_has_unsubscribed_leaves_no_row_behind(deploy: Deployment) -> None:
    node, database = deploy.single(SOON), deploy.database
    assert database
    old = worker(node, "old")
    send(node, [0])
    hold(old, 1)
    old.unsubscribe(JOBS)
    old.go_offline()
    schema = database.sql("SELECT nspname FROM pg_namespace WHERE nspname ^@ 'dunlin_v'")

    def rows_after_sweeps() -> str:
        database.sql(f"""SET search_path = {schema}, dunlin;
            SELECT sweep_left_groups() FROM generate_series(1, 200)""")
        return database.sql("SELECT count(*) FROM dunlin.mail WHERE node < 0")

    await_equal(rows_after_sweeps, "1")
    assert work(worker(node, "new"), 1) == [0]
    await_equal(rows_after_sweeps, "0")


@deployments(DISK)
def test_work_returns_after_a_restart_of_the_node(deploy: Deployment) -> None:
    node = deploy.single(SOON)
    old = worker(node, "old")
    send(node, range(10))
    hold(old, 10)
    node.stop()
    node.start()
    assert work(worker(node, "new"), 10) == list(range(10))


@pytest.mark.parametrize("strategy", ["round_robin", "sticky", "hash_client", "hash_topic"])
def test_returned_work_keeps_its_order(deploy: Deployment, strategy: str) -> None:
    node = deploy.single(merge(SOON, {"topics": {"shared_strategy": strategy}}))
    old = worker(node, "old")
    send(node, range(300))
    hold(old, 300)
    old.go_offline()
    assert work(worker(node, "new"), 300) == list(range(300))


def test_a_connected_worker_may_acknowledge_late_and_in_batches(deploy: Deployment) -> None:
    node = deploy.single(SOON)
    batching = worker(node, "batching")
    send(node, range(1000))
    batch = [batching.expect("publish") for _ in range(1000)]
    other = worker(node, "other")
    other.expect_nothing(1)
    batching.send(b"".join(ack("puback", m.pid) for m in batch))
    batching.go_offline()
    other.expect_nothing(1)


@deployments(POSTGRESQL)
def test_a_hung_worker_does_not_stop_a_hash_group(deploy: Deployment) -> None:
    # A member gets 503 messages, or 1,000 while another one waits.
    limits = {"queue_messages_max": 2000, "inflight_max": 10}
    node = deploy.single({"limits": limits, "topics": {"shared_strategy": "hash_topic"}})
    database, keys = deploy.database, 20
    assert database
    hung, healthy = worker(node, "hung"), worker(node, "healthy")

    def held() -> int:
        return int(database.sql("SELECT messages FROM dunlin.session WHERE client_id = 'hung'"))

    send(node, range(keys), keys)
    await_equal(lambda: database.sql(IN_GROUPS), "0")
    served = work(healthy, keys - held())
    stuck = sorted(set(range(keys)) - set(served))
    assert served and stuck

    def of(key: int, first: int, count: int) -> list[int]:
        return [key + keys * n for n in range(first, first + count)]

    send(node, of(stuck[0], 1, 900) + of(served[0], 1, 50), keys)
    assert work(healthy, 50) == of(served[0], 1, 50)

    # At the bound, its keys wait until it has made no progress for 30 s.
    late = of(stuck[0], 901, 200)
    send(node, late + of(served[0], 51, 50), keys)
    assert work(healthy, 50) == of(served[0], 51, 50)
    await_equal(held, 1000)
    database.sql(
        "UPDATE dunlin.session SET acked_at = now() - interval '31 s' WHERE client_id = 'hung'"
    )
    taken = 1000 - 900 - len(stuck)
    assert work(healthy, len(late) - taken) == late[taken:]
    assert work(hung, 1000) == stuck + of(stuck[0], 1, 900) + late[:taken]


@pytest.mark.parametrize("leaves", [False, True])
def test_a_slow_worker_does_not_starve_a_hash_group(deploy: Deployment, leaves: bool) -> None:
    # With PostgreSQL, a member gets at most 1,000 messages, and the others stay in the group.
    limits = {"queue_messages_max": 2000, "inflight_max": 10, "back_pressure": "none"}
    group = {"group": "g", "strategy": "hash_topic", "queue_messages_max": 100_000}
    config = {"limits": limits, "topics": {"shared_groups": [group]}}
    if deploy.kind == DISK:  # there, each member has its own queue
        config = {"topics": {"shared_strategy": "hash_topic"}}
    near, far = deploy.pair(config)
    keys, total = 20, 12_000
    slow, fast = worker(far, "slow", persistent=not leaves), worker(near, "fast")
    send(near, range(keys), keys)
    await_equal(lambda: sum(held for held, _ in holdings(near).values()), keys)
    served = work(fast, int(holdings(near)["fast"][0]))
    assert 0 < len(served) < keys

    send(near, range(keys, total), keys)
    of_fast = [n for n in range(keys, total) if n % keys in served]
    of_slow = [n for n in range(total) if n % keys not in served]
    assert by_key(work(fast, len(of_fast)), keys) == by_key(of_fast, keys)
    if leaves:
        slow.disconnect()
    rest = work(fast if leaves else slow, len(of_slow))
    assert by_key(rest, keys) == by_key(of_slow, keys)


@deployments(POSTGRESQL)
def test_a_young_hash_group_keeps_its_order_when_its_workers_leave(deploy: Deployment) -> None:
    limits = {"queue_messages_max": 2000, "inflight_max": 10, "back_pressure": "none"}
    group = {"group": "g", "filters": ["t/#"], "strategy": "hash_topic", "queue_messages_max": 9000}
    node = deploy.single({"limits": limits, "topics": {"shared_groups": [group]}})
    keys, a, b = 20, worker(node, "a", False), worker(node, "b", False)
    send(node, range(keys), keys)
    await_equal(lambda: sum(held for held, _ in holdings(node).values()), keys)
    of_a, of_b = (work(w, int(holdings(node)[name][0]))[0] for name, w in [("a", a), ("b", b)])

    # `a` gets 1,000 from the front, and `b` gets its own from behind the rest of those.
    early, late = [of_a + keys * n for n in range(1200)], [of_b + keys * n for n in range(100)]
    send(node, early + late, keys)
    await_equal(lambda: [holdings(node)[name][0] for name in "ab"], [1000, 100])
    b.disconnect()
    await_equal(lambda: list(holdings(node)), ["a"])
    a.disconnect()
    await_equal(lambda: holdings(node), {})
    assert by_key(work(worker(node, "c"), 1300), keys) == by_key(early + late, keys)


@deployments(POSTGRESQL)
@pytest.mark.parametrize("unsubscribes", [False, True])
def test_the_sweep_locks_a_worker_and_its_group_in_the_order_of_an_append(
    deploy: Deployment, unsubscribes: bool
) -> None:
    node, database = deploy.single(), deploy.database
    assert database
    workers = [worker(node, f"old{n}") for n in range(8)]
    group = database.sql("SELECT id FROM dunlin.session WHERE client_id IS NULL")
    name = database.sql(f"""SELECT encode(client_id, 'escape') FROM dunlin.session
        WHERE id > '{group}' LIMIT 1""")
    old = workers.pop(int(name.removeprefix("old")))
    for other in workers:
        other.unsubscribe(JOBS)
    send(node, [0])
    hold(old, 1)
    workers[0].subscribe(JOBS, 1)
    if unsubscribes:
        old.unsubscribe(JOBS)
    old.go_offline()
    row = f"FROM dunlin.session WHERE client_id = '{name}'"
    await_equal(lambda: database.sql(f"SELECT node IS NULL {row}"), "t")

    waiting = """SELECT count(*) FROM pg_stat_activity WHERE datname = current_database()
        AND wait_event_type = 'Lock' AND query LIKE '%sweep%'"""
    with database.server.psql(database.name) as append:

        def ask(statement: str) -> str:
            print(statement, file=append.stdin, flush=True)
            return append.stdout.readline().strip()

        assert ask(f"BEGIN; SELECT 1 FROM dunlin.session WHERE id = '{group}' FOR UPDATE;") == "1"
        database.sql(f"""UPDATE dunlin.session SET expires = now(), due = now()
            WHERE client_id = '{name}'""")
        await_equal(lambda: database.sql(waiting), "1")
        assert ask(f"SELECT count(*) FROM (SELECT {row} FOR UPDATE SKIP LOCKED) s;") == "1"
    assert work(workers[0], 1) == [0]
    await_equal(lambda: database.sql(f"SELECT count(*) {row}"), "0")


@deployments(POSTGRESQL)
def test_the_drops_of_a_group_are_named(deploy: Deployment, tmp_path: Path) -> None:
    group = {"group": "g", "queue_messages_max": 5}
    near, far = deploy.pair({"topics": {"shared_groups": [group]}, "commands": {"enabled": True}})
    worker(far, "away").go_offline()
    send(near, range(8))

    def worst() -> list[tuple]:
        found = get(far, "slow-subscribers", by="dropped")["subscribers"]
        return [(s["clientId"], s["isGroup"], s["dropped"]) for s in found]

    def events() -> list[tuple]:
        found = get(far, f"clients/{quote(JOBS, safe='')}/events")["events"]
        return [(e["what"], e["reason"], e["count"]) for e in found]

    await_equal(worst, [(JOBS, True, 3)])
    listing = dunlin(far, "slow", "--by", "dropped")[1]
    assert JOBS in listing
    (tmp_path / "slow").write_text(listing)
    told = dunlin(far, "commands", "send", "--clients", tmp_path / "slow", "--id", "1", "t", "x")
    assert "a row without a client" in told[2] and get(far, "commands")["commands"] == [], told
    assert events() == [("messages_dropped", "queue_full", 3)]
    assert any("messages_dropped" in line and JOBS in line for line in near.log().splitlines())

    assert far.api.call("DELETE", "/api/v1/clients/away/session")[0] == 200
    await_equal(lambda: "share_queue_ended" in near.log() + far.log(), True)
