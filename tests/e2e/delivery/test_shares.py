"""What operators see of shared subscriptions, and how they remove one."""

import pytest

from kit.console import KEYS, SECRET, STRANGER, await_column, log_in
from kit.deployment import DISK, NO_DATABASE, POSTGRESQL, deployments
from kit.node import await_equal
from kit.operator import dunlin
from kit.wire import subscribe
from kit.workers import connect, figures, hold, holdings, send, shares, worker

pytestmark = pytest.mark.dunlin
everywhere = deployments(DISK, POSTGRESQL, NO_DATABASE)


@everywhere
@pytest.mark.parametrize("persistent", [False, True])
def test_every_node_shows_what_each_member_holds(deploy, persistent):
    near, far = deploy.pair()
    hung = worker(far, "hung", persistent)
    hung.subscribe("own", 1)
    connect(near, "other", False).publish_acked("own", "0")
    send(near, range(30))
    hold(hung, 31)
    idle = worker(near, "idle", persistent)
    for node in near, far:
        await_equal(lambda node=node: figures(node), (0, 30, 2))
        assert holdings(node) == {"hung": (30, 30), "idle": (0, 0)}
    lines = [line.split() for line in dunlin(near, "shares", "show", "g")[1].splitlines()]
    assert lines[1] == "g t/# 0 0 B 30 2 0 0 round_robin no".split()
    kind = "persistent" if persistent else "clean"
    assert lines[4] == [
        "hung",
        "t/#",
        "connected",
        kind,
        "1",
        "30",
        "30",
        far.config["node"]["name"],
    ]
    idle.ping()


@everywhere
def test_an_abandoned_group_shows_its_backlog_and_is_removed(deploy):
    near, far = deploy.pair()
    members = [worker(node, f"pod{n}") for n, node in enumerate([near, far, far])]
    bystander = connect(far, "bystander")
    bystander.subscribe("$share/g/other", 1)
    remove = "shares", "remove", "g", "--filter", "t/#"
    code, _, errors = dunlin(near, *remove)
    assert code == 1 and "has connected members" in errors
    for member in members:
        member.go_offline()
    await_equal(lambda: figures(near), (0, 0, 1))
    send(near, range(500))
    await_equal(lambda: figures(far), (500, 0, 1))
    assert shares(far, "list")[1]["queuedBytes"] > 500

    assert dunlin(near, *remove)[:2] == (0, "deleted 500 messages, and ended 3 sessions\n")
    await_equal(lambda: [s["filter"] for s in shares(far, "list")], ["other"])
    assert far.api.get("/api/v1/clients/pod1")[0] == 404
    code, _, errors = dunlin(near, *remove)
    assert code == 1 and 'no shared subscription "$share/g/t/#"' in errors
    assert near.api.get("/api/v1/shares/g%2Fother")[0] == 404
    assert near.api.call("DELETE", "/api/v1/shares/g")[0] == 400
    bystander.ping()


def test_drops_count_for_the_group(deploy):
    near, far = deploy.pair({"limits": {"queue_messages_max": 20, "back_pressure": "none"}})

    def dropped():
        return near.api.metrics().get(("dunlin_share_dropped_total", (("share", "g"),)))

    worker(far, "away").go_offline()
    await_equal(lambda: figures(near), (0, 0, 0))
    send(near, range(25))
    await_equal(dropped, 5)
    small = far.client("small", 5, props={"maximum_packet_size": 100})
    small.subscribe("$share/g/large", 1)
    connect(near, "camera", False).publish_acked("large", "x" * 200)
    await_equal(dropped, 6)


def connected_members(node):
    found = node.api.metrics().items()
    return {at[0][1]: n for (name, at), n in found if name == "dunlin_share_connected_members"}


def test_lists_have_pages_and_metrics_have_a_bound(deploy):
    listed = [{"group": name} for name in ("zz", "unused")]
    near, far = deploy.pair({"topics": {"shared_groups": listed}})
    places = [f"g{n:03}/t" for n in range(150)] + [f"h/{n}" for n in range(900)] + ["zz/+/t"]
    clients = [connect(node, f"c{n}", False) for n, node in enumerate([near, far])]
    for n, client in enumerate(clients):
        client.send(subscribe(1, [(f"$share/{p}", 1) for p in places[n::2]], 5))
        client.expect("suback")
    assert [f"{s['name']}/{s['filter']}" for s in shares(far, "list", "--max", "2000")] == sorted(
        places
    )
    assert len(shares(near, "show", "h", "--max", "7")) == 7
    expected = {f"g{n:03}": 1 for n in range(100)} | {"zz": 1, "unused": 0}
    await_equal(lambda: connected_members(near), expected)


def test_metrics_show_the_groups_after_one_with_many_filters(deploy):
    near, far = deploy.pair()
    client = connect(far, "member", False)
    client.send(subscribe(1, [(f"$share/a/{n}", 1) for n in range(300)] + [("$share/b/t", 1)], 5))
    client.expect("suback")
    await_equal(lambda: connected_members(near), {"a": 300, "b": 1})


def test_the_console_shows_and_removes_a_group(deploy, browser):
    (near, far), page = deploy.pair(KEYS), browser
    near.api.key = SECRET
    name = STRANGER.translate(str.maketrans("", "", "/+#"))
    member = connect(far, STRANGER)
    member.subscribe(f"$share/{name}/t/#", 1)
    member.go_offline()
    send(near, range(7))
    log_in(page, near)
    page.click("Topics")
    page.click("Shared subscriptions")
    await_column(page, "Queued", ["7"])
    page.click(name)
    await_column(page, "Member", [STRANGER])
    assert page.run("document.querySelectorAll('main img').length") == 0
    page.click("Remove t/#")
    page.click("Remove")
    page.see("7 messages deleted, 1 session ended.")
    page.see("There is no such shared subscription.")
