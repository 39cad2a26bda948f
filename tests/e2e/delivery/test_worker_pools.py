"""Groups with a queue of their own (topics.shared_groups), and the guide to worker pools."""

import re
import shlex
import signal
from contextlib import ExitStack

import pytest
import yaml

from kit.guides import DOCS, Running, python
from kit.node import await_equal, merge
from kit.operator import dunlin, reload, rewrite
from kit.rules import check
from kit.wire import ack
from kit.workers import JOBS, SOON, connect, figures, hold, holdings, send, shares, work, worker

pytestmark = pytest.mark.dunlin
GUIDE = (DOCS / "worker-pools.md").read_text()


def group(**keys):
    return {"topics": {"shared_groups": [{"group": "g"} | keys]}}


def dropping(**keys):
    return group(filters=["t/#"], when_blocked="drop", **keys)


def reconfigure(deploy, config):
    for node in deploy.nodes:
        rewrite(node, **config)
        assert reload(node)[0] == 200


class Pool:
    """The workers of the guide, and the jobs that were published for them."""

    def __init__(self, folder, stack):
        self.folder, self.stack, self.workers, self.jobs = folder, stack, [], 0

    def start(self, node):
        folder = self.folder / f"worker{len(self.workers)}"
        running = Running(folder, "worker-pools.md", "worker.py", {"1883": str(node.port)})
        self.workers.append(self.stack.enter_context(python(running)))
        return running

    def publish(self, node, count):
        publisher = connect(node, "publisher", False)
        for n in range(self.jobs, self.jobs + count):
            publisher.publish_acked("jobs/resize", str(n))
        self.jobs += count

    def undone(self):
        done = {int(n) for w in self.workers for n in re.findall(r"^done: (\d+)\n", w.log(), re.M)}
        return len(set(range(self.jobs)) - done)


def test_the_guide(deploy, tmp_path):
    config, scaler = map(yaml.safe_load, re.findall(r"^```yaml\n(.*?)^```", GUIDE, re.M | re.S))
    query = scaler["spec"]["triggers"][0]["metadata"]["query"]
    terms = re.findall(r'(\w+)\{[^}]*share="(\w+)"}', query)
    near, far = deploy.pair(merge(config, {"limits": {"will_grace_s": 1}}))

    def trigger():
        found = near.api.metrics()
        return sum(found.get((name, (("share", share),)), -1) for name, share in terms)

    def await_members(count):
        await_equal(lambda: figures(near, "workers")[2], count)

    with ExitStack() as stack:
        pool = Pool(tmp_path, stack)
        pool.publish(near, 100)  # before the first worker
        await_equal(trigger, 100)
        hung = pool.start(far)
        await_equal(trigger, 0)
        assert pool.undone() == 0

        hung.process.send_signal(signal.SIGSTOP)
        pool.publish(near, 100)
        await_equal(lambda: figures(near, "workers"), (68, 32, 1))
        old = pool.start(near)
        await_equal(trigger, 32)
        await_equal(lambda: sorted(holdings(near, "workers").values()), [(0, 0), (32, 32)])
        hung.kill9()
        await_equal(pool.undone, 0)

        old.process.send_signal(signal.SIGSTOP)  # so that it is replaced while it holds messages
        new = pool.start(far)
        await_members(2)
        pool.publish(far, 100)
        old.process.send_signal(signal.SIGTERM)
        old.process.send_signal(signal.SIGCONT)
        await_equal(pool.undone, 0)
        await_members(1)

        new.process.send_signal(signal.SIGSTOP)
        pool.publish(far, 100)
        far.kill9()
        new.kill9()
        far.start()
        await_members(0)
        pool.publish(near, 10)
        last = pool.start(far)
        await_equal(pool.undone, 0)
        await_equal(trigger, 0)
        last.kill9()

    await_members(0)
    pool.publish(near, 5)
    remove = shlex.split(re.findall(r"^```sh\ndunlin (.*)", GUIDE, re.M)[0])
    code, _, errors = dunlin(near, *remove)
    assert code == 1 and "declares" in errors
    reconfigure(deploy, {"topics": {}})
    assert dunlin(near, *remove)[:2] == (0, "deleted 5 messages, and ended 0 sessions\n")
    assert shares(far, "list") == []


@pytest.mark.parametrize("strategy", ["round_robin", "hash_topic"])
def test_a_reload_declares_a_group(deploy, strategy):
    near, far = deploy.pair()
    reconfigure(deploy, group(filters=["t/#"], strategy=strategy))
    await_equal(lambda: [s["declared"] for s in shares(far, "list")], [True])
    first = worker(far, "first", False)  # its SUBACK follows when every node has the route
    send(near, range(50))
    hold(first, 50)
    first.reset()
    assert work(worker(near, "second", False), 50) == list(range(50))


def test_an_absent_member_returns_its_work_to_clean_members_of_a_declared_group(deploy):
    near, far = deploy.pair(merge(SOON, group(filters=["t/#"])))
    old = worker(far, "old")
    send(near, range(20))
    hold(old, 20)
    old.go_offline()
    assert sorted(work(worker(near, "new", False), 20)) == list(range(20))


@pytest.mark.parametrize("persistent", [False, True])
def test_added_workers_help_at_once(deploy, persistent):
    near, far = deploy.pair(group(member_messages_max=10))
    busy = worker(far, "busy", persistent)
    busy.subscribe("own", 1)  # these messages do not count toward the bound
    other = connect(near, "other", False)
    for _ in range(15):
        other.publish_acked("own", "-1")
    hold(busy, 15)
    send(near, range(1000))
    held = [busy.expect("publish") for _ in range(10)]
    await_equal(lambda: figures(near), (990, 10, 1))
    busy.send(b"".join(ack("puback", m.pid) for m in held[5:8]))
    assert hold(busy, 3) == [10, 11, 12]
    busy.subscribe(JOBS, 1)
    assert work(worker(near, "added", persistent), 987) == list(range(13, 1000))
    busy.expect_nothing()


@pytest.mark.parametrize("queue_full", ["drop_new", "drop_oldest"])
def test_a_group_has_its_own_capacity(deploy, queue_full):
    limits = {"limits": {"queue_messages_max": 100, "queue_full": queue_full}}
    node = deploy.single(merge(limits, dropping(queue_messages_max=1000)))
    send(node, range(1005))
    (share,) = shares(node, "list")
    assert (share["queuedMessages"], share["dropped"]) == (1000, 5)

    reconfigure(deploy, dropping(queue_messages_max=10))
    send(node, [2000])
    kept = list(range(1000)) if queue_full == "drop_new" else [*range(6, 1005), 2000]
    assert work(worker(node, "worker", False), 1000) == kept


def test_the_capacity_in_bytes(deploy):
    config = dropping(queue_bytes_max="1MiB")
    node = deploy.single(merge({"limits": {"queue_bytes_max": "128KiB"}}, config))
    publisher = connect(node, "publisher", False)
    for _ in range(30):
        publisher.publish_acked("t/0", "x" * 50_000)
    (share,) = shares(node, "list")
    assert share["queuedMessages"] in (20, 21) and share["dropped"] == 30 - share["queuedMessages"]


DISK_CLUSTER = {"store": {"sessions": "disk"}, "cluster": {"listen": "127.0.0.1:7946"}}
DATABASE = {"store": {"sessions": "postgresql", "postgresql": {"url": "postgresql://127.0.0.1/x"}}}


@pytest.mark.parametrize(
    "config, key, text",
    [
        (group(filters=["a/#/b"]), "filters.0", "is not a topic filter"),
        (group(filters=["$share/g/a"]), "filters.0", "omit $share/GROUP/"),
        (group(filters=["a", "a"]), "filters.1", "listed twice"),
        (group(member_messages_max=0), "member_messages_max", "1"),
        *(
            (group(member_messages_max=8, strategy=s), "member_messages_max", "cannot work with")
            for s in ("sticky", "hash_client", "hash_topic")
        ),
    ],
)
def test_check_rejects_a_key_that_cannot_work(dunlin_bin, tmp_path, config, key, text):
    done = check(dunlin_bin, tmp_path, DATABASE | config)
    assert done.returncode == 2
    assert f"topics.shared_groups.0.{key}" in done.stderr and text in done.stderr


@pytest.mark.parametrize("mode", [{"store": {"sessions": "memory"}}, DISK_CLUSTER])
def test_check_rejects_the_keys_in_a_mode_without_queues(dunlin_bin, tmp_path, mode):
    keys = {
        "filters": ["a"],
        "member_messages_max": 1,
        "queue_messages_max": 1,
        "queue_bytes_max": 1,
    }
    done = check(dunlin_bin, tmp_path, mode | group(**keys))
    assert done.returncode == 2
    for key in keys:
        assert f"shared_groups.0.{key}: a shared subscription has no queue" in done.stderr


@pytest.mark.parametrize(
    "entry, warns",
    [
        ({}, False),
        ({"member_messages_max": 8}, True),
        ({"member_messages_max": 8, "strategy": "round_robin"}, False),
    ],
)
def test_check_warns_of_an_entry_that_overrides_the_strategy(dunlin_bin, tmp_path, entry, warns):
    done = check(
        dunlin_bin, tmp_path, merge(group(**entry), {"topics": {"shared_strategy": "sticky"}})
    )
    assert done.returncode == 0
    assert ("uses round_robin instead of sticky" in done.stdout + done.stderr) == warns
