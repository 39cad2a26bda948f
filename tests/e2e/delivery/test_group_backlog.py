"""The backlog of a shared subscription on a single disk node, across restarts."""

import json

import pytest

from kit.deployment import DISK, deployments
from kit.node import await_equal
from kit.operator import dunlin
from kit.workers import JOBS, connect, figures, hold, send, work, worker

pytestmark = pytest.mark.dunlin
DECLARED = {
    "topics": {"shared_groups": [{"group": "g", "filters": ["t/#"], "member_messages_max": 20}]}
}


def restart(node, how):
    getattr(node, how)()
    node.start()


@deployments(DISK)
def test_offline_members_keep_more_than_fits_into_memory(deploy):
    node = deploy.single({"limits": {"kept_memory_bytes": "16MiB"}})
    worker(node, "away").go_offline()
    publisher = connect(node, "publisher", False)
    for n in range(600):
        publisher.publish_acked("t/0", f"{n:<50000}")
    restart(node, "stop")
    await_equal(lambda: figures(node), (600, 0, 0))
    assert work(worker(node, "new", False), 600) == list(range(600))


@deployments(DISK)
@pytest.mark.parametrize("old_session_ends", [False, True])
def test_a_crash_loses_no_backlog_that_a_clean_member_has_begun(deploy, old_session_ends):
    node = deploy.single()
    worker(node, "old").go_offline()
    send(node, range(6000))
    worker(node, "idle").go_offline()
    clean = worker(node, "clean", False)
    hold(clean, 4096)
    if old_session_ends:
        connect(node, "old", False).disconnect()
    restart(node, "kill9")
    assert sorted(work(connect(node, "idle"), 6000)) == list(range(6000))


@deployments(DISK)
@pytest.mark.parametrize("how", ["stop", "kill9"])
def test_a_declared_group_loses_nothing_in_restarts_while_it_drains(deploy, how):
    node, left = deploy.single(DECLARED), set(range(4000))
    send(node, sorted(left))
    for n in range(4):
        member = worker(node, f"worker{n}", persistent=n == 1)
        left -= set(work(member, 500))
        restart(node, how)
    member = worker(node, "last", False)
    while left:
        left -= set(work(member, 1))
    await_equal(lambda: node.api.metrics()["dunlin_sessions", ()], 2)  # the queue is none


@deployments(DISK)
def test_the_statistics_of_the_store_name_the_queue_of_a_group(deploy):
    node = deploy.single(DECLARED)
    send(node, range(10))
    node.stop()
    stats = json.loads(dunlin(node, "store", "stats", "--json")[1])
    assert stats["sessions"] == 0
    assert [(q["clientId"], q["messages"]) for q in stats["longestQueues"]] == [(JOBS, 10)]
