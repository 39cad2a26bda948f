"""A reload forbids a shared subscription that is not declared."""

import json
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from kit.bursts import before_end, burst, numbered, take_from_all
from kit.node import await_equal
from kit.cluster import Node
from kit.deployment import POSTGRESQL, Deployment, deployments
from kit.operator import reload, rewrite
from kit.permissions import await_suspended
from kit.postgresql_nodes import run_import
from kit.releases import RELEASED, needs_released
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
GROUP = "$share/g/jobs/#"


def permissions(of_worker: str | None = "jobs/#") -> dict[str, Any]:
    """None: the user `worker` is missing."""
    topics = {"worker": of_worker or "jobs/#", "other": "jobs/#", "anonymous": "#"}
    names = ["worker", "other"] if of_worker else ["other"]
    return {
        "anonymous": True,
        "users": [{"name": name, "password": "pw", "role": name} for name in names],
        "roles": [
            {"name": name, "client_id": "any", "topics": [{"filter": own}, {"filter": "news"}]}
            for name, own in topics.items()
        ],
    }


def start(deploy: Deployment, **topics: str) -> tuple[Node, Wire]:
    node = deploy.single({"access": permissions(), "topics": topics, "node": {"reactors": 4}})
    return node, Wire.open(node.port, "p", 5)


def permit(node: Node, access: dict[str, Any]) -> None:
    rewrite(node, access=access)
    assert reload(node)[0] == 200


def connect(node: Node, client_id: str, user: str = "worker", expiry: int = 600) -> Wire:
    props = {"session_expiry": expiry, "receive_maximum": 20}
    return Wire.open(node.port, client_id, 5, clean=False, props=props, user=user, password="pw")


def join(node: Node, client_id: str, user: str = "worker", qos: int = 1, **more: int) -> Wire:
    c = connect(node, client_id, user, **more)
    assert c.subscribe(GROUP, qos) == qos
    assert c.subscribe("news", 1) == 1
    return c


def jobs(numbers: range) -> list[tuple[str, str]]:
    """On topics of all shards."""
    return [(f"jobs/{n % 16}", str(n)) for n in numbers]


def numbers_of(members: list[Wire], count: int) -> list[int]:
    return sorted(int(m.payload) for got in take_from_all(members, count) for m in got)


def expect_no_job(c: Wire, publisher: Wire) -> None:
    publisher.publish_acked("news", "end")
    assert before_end(c) == []


def groups(node: Node) -> list[int]:
    """The backlog of each group."""
    shares = json.loads(node.api.get("/api/v1/shares")[1]).get("shares", [])
    return [int(s.get("queuedMessages", 0)) for s in shares]


@pytest.mark.parametrize("ending", ["none", "kill9", "stop"])
@pytest.mark.parametrize("is_offline", [False, True], ids=["connected", "offline"])
def test_the_backlog_outlasts_a_typing_error(
    deploy: Deployment, is_offline: bool, ending: str
) -> None:
    node, p = start(deploy)
    members = [join(node, name) for name in ("a", "b")]
    if is_offline:
        for c in members:
            c.go_offline()
    burst(p, jobs(range(1500)))  # more than a node on disk keeps in memory
    permit(node, permissions("job/#"))
    if not is_offline:
        for name in ("a", "b"):
            await_suspended(node, name, GROUP)
    members = [connect(node, name) for name in ("a", "b")]
    for c in members:
        assert c.connack.session_present
        assert c.subscribe(GROUP, 1) == 0x87
    burst(p, jobs(range(1500, 1600)))
    p.publish_acked("news", "end")
    assert [before_end(c) for c in members] == [[], []]
    await_equal(lambda: groups(node), [1600])

    if ending != "none":
        getattr(node, ending)()
        p = Wire.open(node.start().port, "p", 5)
    burst(p, jobs(range(1600, 1700)))
    permit(node, permissions())
    if ending != "none":
        members = [connect(node, name) for name in ("a", "b")]
    got = []
    while len(got) < 1700:
        taken = take_from_all(members, 1)
        got += [int(m.payload) for own in taken for m in own if m.topic != "news"]
    assert sorted(got) == list(range(1700))


@pytest.mark.parametrize("mistake", ["job/#", None], ids=["filter", "user"])
@pytest.mark.parametrize("qos", [1, 2])
def test_a_single_member_keeps_what_was_in_flight(
    deploy: Deployment, qos: int, mistake: str | None
) -> None:
    node, p = start(deploy, shared_strategy="sticky")
    c = join(node, "a", qos=qos)
    for topic, payload in numbered("jobs/1", 30):
        p.publish_acked(topic, payload, qos)
    unacknowledged = [c.expect("publish").pid for _ in range(20)]
    permit(node, permissions(mistake))
    if not mistake:
        assert c.expect_closed()[-1].reason == 0x87
    else:
        await_suspended(node, "a", GROUP)
        c = connect(node, "a")
        assert c.connack.session_present
        for pid in unacknowledged if qos == 2 else []:
            assert c.expect("pubrel").pid == pid
            c.ack("pubcomp", pid)
        expect_no_job(c, p)
        c.go_offline()
    permit(node, permissions())
    c = connect(node, "a")
    assert c.connack.session_present == bool(mistake)
    got = [int(c.take().payload) for _ in range(30)]
    # A member that stays connected returns what it has received later than the rest.
    assert got == list(range(30)) or (mistake and got == [*range(20, 30), *range(20)])


def test_messages_that_arrive_during_the_reload_are_kept(deploy: Deployment) -> None:
    node, p = start(deploy)
    members = [join(node, name) for name in ("a", "b")]
    with ThreadPoolExecutor(1) as pool:
        sending = pool.submit(burst, p, jobs(range(4000)))
        members[0].expect("publish")
        permit(node, permissions("job/#"))
        sending.result()
    for name in ("a", "b"):
        await_suspended(node, name, GROUP)
    permit(node, permissions())
    assert numbers_of([connect(node, name) for name in ("a", "b")], 4000) == list(range(4000))


@pytest.mark.parametrize("strategy", ["round_robin", "hash_topic", "sticky"])
def test_the_other_members_get_everything(deploy: Deployment, strategy: str) -> None:
    node, p = start(deploy, shared_strategy=strategy)
    c = join(node, "a")
    burst(p, jobs(range(100)))
    permit(node, permissions("job/#"))
    await_suspended(node, "a", GROUP)
    c = connect(node, "a")
    other = join(node, "b", "other", expiry=0)
    burst(p, jobs(range(100, 200)))
    assert numbers_of([other], 200) == list(range(200))
    other.ping()
    other.go_offline()
    burst(p, jobs(range(200, 300)))
    other = connect(node, "b", "other")
    assert other.subscribe(GROUP, 1) == 1
    assert numbers_of([other], 100) == list(range(200, 300))
    expect_no_job(c, p)


@pytest.mark.parametrize("how", ["unsubscribe", "clean_start", "expiry", "remove"])
def test_a_forbidden_group_ends_with_its_members(deploy: Deployment, how: str) -> None:
    node, p = start(deploy)
    c = join(node, "a")
    burst(p, jobs(range(100)))
    permit(node, permissions("job/#"))
    await_suspended(node, "a", GROUP)
    c = connect(node, "a")
    await_equal(lambda: groups(node), [100])
    if how == "unsubscribe":
        c.unsubscribe(GROUP)
    elif how == "clean_start":
        Wire.open(node.port, "a", 5, user="worker", password="pw")
    elif how == "expiry":
        c.go_offline({"session_expiry": 1})
    else:
        c.go_offline()
        path = "/api/v1/shares/g?filter=jobs/%23"
        await_equal(lambda: node.api.call("DELETE", path)[0], 200)
    await_equal(lambda: groups(node), [])
    if how != "remove":
        node.await_log("share_queue_ended")


def test_purge_on_reload_ends_the_group(deploy: Deployment) -> None:
    node, p = start(deploy)
    c = join(node, "a")
    burst(p, jobs(range(100)))
    permit(node, permissions("job/#") | {"purge_on_reload": True})
    c.expect_closed()
    await_equal(lambda: groups(node), [])


def test_a_client_cannot_make_itself_a_withheld_member(deploy: Deployment) -> None:
    c = Wire.open(deploy.single({}).port, "a", 5, props={"session_expiry": 600})
    assert c.subscribe(f"$withheld/9999999999999/{GROUP}", 1) == 0x8F


def test_a_connected_withheld_member_counts_as_offline(deploy: Deployment) -> None:
    node, p = start(deploy)
    c = join(node, "a")
    burst(p, jobs(range(100)))
    permit(node, permissions("job/#"))
    await_suspended(node, "a", GROUP)
    c = connect(node, "a")
    await_equal(lambda: groups(node), [100])
    path = "/api/v1/shares/g?filter=jobs/%23"
    [share] = json.loads(node.api.get(path)[1])["shares"]
    assert (share["connectedMembers"], share["offlineMembers"]) == (0, 1)
    assert node.api.metrics()["dunlin_share_connected_members", (("share", "g"),)] == 0
    assert node.api.call("DELETE", path)[0] == 409  # it would end the client's session
    expect_no_job(c, p)


@pytest.mark.parametrize("is_offline", [False, True], ids=["connected", "offline"])
def test_a_member_that_may_still_read_the_topic_gets_nothing(
    deploy: Deployment, is_offline: bool
) -> None:
    node, p = start(deploy)
    c = join(node, "a")
    if is_offline:
        c.go_offline()
    burst(p, jobs(range(1500)))
    access = permissions()
    access["roles"][1]["topics"][0] = {"filter": GROUP, "allow": "subscribe"}
    permit(node, access)
    if not is_offline:
        await_suspended(node, "a", GROUP)
    c = connect(node, "a")
    burst(p, jobs(range(1500, 1600)))
    expect_no_job(c, p)
    other = connect(node, "b", "other")
    assert other.subscribe(GROUP, 1) == 1
    assert numbers_of([other], 1600) == list(range(1600))
    expect_no_job(c, p)


@deployments(POSTGRESQL)
def test_an_import_keeps_a_withheld_member(
    deploy: Deployment, make_node: Callable[..., Node]
) -> None:
    old = make_node({"store": {"sessions": "disk"}, "access": permissions()})
    c = join(old, "a")
    burst(Wire.open(old.port, "p", 5), jobs(range(100)))
    permit(old, permissions("job/#"))
    await_suspended(old, "a", GROUP)
    c.go_offline()
    connect(old, "a")
    await_equal(lambda: groups(old), [100])
    old.stop()
    new = deploy.single({"access": permissions()}, start=False)
    assert run_import(new, old.data_dir)[0] == 0
    burst(Wire.open(new.start().port, "p", 5), jobs(range(100, 200)))
    assert numbers_of([connect(new, "a")], 200) == list(range(200))


def start_two(deploy: Deployment, strategy: str, second: str | None = None) -> list[Node]:
    """`second`: the program of the second node."""
    config = {"access": permissions(), "topics": {"shared_strategy": strategy}}
    nodes = deploy(config, start=False)
    nodes[1].binary = second or nodes[1].binary
    deploy.start()
    return nodes


@deployments(POSTGRESQL)
@pytest.mark.parametrize("strategy", ["round_robin", "hash_topic"])
def test_a_member_moves_between_nodes_during_a_rolling_reload(
    deploy: Deployment, strategy: str
) -> None:
    near, far = start_two(deploy, strategy)
    p = Wire.open(far.port, "p", 5)
    c = join(near, "a")
    burst(p, jobs(range(100)))
    permit(near, permissions("job/#"))
    await_suspended(near, "a", GROUP)
    c.go_offline()
    burst(p, jobs(range(100, 200)))
    c = connect(far, "a")  # which still allows it
    assert numbers_of([c], 200) == list(range(200))
    c.ping()
    permit(far, permissions("job/#"))
    await_suspended(far, "a", GROUP)
    burst(p, jobs(range(200, 300)))
    for node in (far, near):
        c = connect(node, "a")
        expect_no_job(c, p)
        c.ping()
    permit(far, permissions())
    burst(p, jobs(range(300, 400)))
    expect_no_job(c, p)
    c.ping()
    c.go_offline()  # stores the acknowledgement, which the crash could lose
    c = connect(near, "a")
    near.kill9()
    assert numbers_of([connect(far, "a")], 200) == list(range(200, 400))


@needs_released
@deployments(POSTGRESQL)
@pytest.mark.parametrize("strategy", ["hash_topic", "sticky"])
def test_the_last_release_deals_nothing_to_a_withheld_member(
    deploy: Deployment, strategy: str
) -> None:
    new, old = start_two(deploy, strategy, RELEASED)
    p = Wire.open(old.port, "p", 5)
    c = join(new, "a")
    permit(new, permissions("job/#"))
    await_suspended(new, "a", GROUP)
    c = connect(new, "a")
    other = join(old, "b", "other")
    burst(p, jobs(range(100)))
    assert numbers_of([other], 100) == list(range(100))
    expect_no_job(c, p)


@needs_released
def test_a_withheld_member_rejoins_after_a_downgrade(deploy: Deployment) -> None:
    node, p = start(deploy)
    c = join(node, "a")
    permit(node, permissions("job/#"))
    await_suspended(node, "a", GROUP)
    node.stop()
    node.binary = RELEASED
    rewrite(node, access=permissions())
    p = Wire.open(node.start().port, "p", 5)
    c = join(node, "a")
    c.go_offline()
    burst(p, jobs(range(100)))
    c = connect(node, "a")
    assert c.connack.session_present
    assert numbers_of([c], 100) == list(range(100))
