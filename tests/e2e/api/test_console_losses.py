"""The console shows losses, and names what an action destroys. The cluster serves HTTPS."""

import kit.console
import kit.webhook
import pytest
from kit.client_history import HISTORY, get
from kit.console import (
    BASE,
    STAYS,
    await_column,
    column,
    deploy_console,
    expect_refusal,
    go_to,
    log_in,
    show,
)
from kit.node import await_equal, wait_until
from kit.wire import Wire
from kit.workers import connect, hold

pytestmark = pytest.mark.dunlin
page, hook = kit.console.page, kit.webhook.hook
GROUPS = [
    {"group": "kept", "filters": ["kept/#"]},
    {"group": "lossy", "filters": ["lossy/#"], "queue_messages_max": 5, "when_blocked": "drop"},
]


@pytest.fixture(scope="module")
def nodes(module_deploy):
    return deploy_console(module_deploy, BASE | {"topics": {"shared_groups": GROUPS}})


@pytest.fixture
def node(nodes):
    return nodes[0]


def subscriber(node, name, *filters, persistent=True):
    client = connect(node, name, persistent)
    for one in filters:
        assert client.subscribe(one, 1) == 1
    return client


def publish(node, topic, count):
    publisher = connect(node, "publisher", False)
    for n in range(count):
        publisher.publish(topic, str(n), 1)
    assert all(publisher.expect("puback").reason == 0 for _ in range(count))


def await_share(node, name, messages):
    """Until its members are offline, and their messages are counted."""

    def figures():
        (s,) = get(node, "shares", name)["shares"]
        return s["queuedMessages"] + s["heldMessages"], s["connectedMembers"]

    await_equal(figures, (messages, 0))


def losses(page, action):
    page.click(action)
    page.wait("document.querySelector('dialog .danger:enabled') !== null", "counted losses")
    return page.run("[...document.querySelectorAll('dialog li')].map((e) => e.innerText)")


def test_the_overview_shows_a_backlog_and_a_pool_that_drops(nodes, page):
    near, far = nodes
    subscriber(far, "billing", "bills").go_offline()
    publish(near, "bills", 600)
    publish(near, "lossy/1", 8)
    page.see("The queue of $share/lossy/lossy/# is full")
    await_equal(lambda: sorted(column(page, "Messages")), ["5", "600"])
    assert sorted(column(page, "Receiver")) == ["$share/lossy/lossy/#", "billing"]
    assert any(" min" in left for left in column(page, "Expires in"))
    wait_until(lambda: "3" in column(page, "Dropped"), what="the drops")


def test_the_end_of_a_last_member_names_the_messages_of_its_group(nodes, page, tmp_path):
    near, far = nodes
    for name in ("first", "last"):
        subscriber(far, name, "$share/pool/t/#", "$share/kept/kept/#", name).go_offline()
    publish(near, "t/1", 500)
    publish(near, "kept/1", 4)
    publish(near, "last", 3)
    await_share(near, "pool", 500)
    go_to(page, "clients/first")
    page.see("More messages may wait in its shared subscriptions")
    assert losses(page, "Delete session") == [
        "1 session, with 3 subscriptions",
        "0 queued or unacknowledged messages outside shared subscriptions",
    ]
    page.click("Delete session")
    page.see("This client has no session")
    await_share(near, "pool", 500)

    go_to(page, "clients/last")
    page.see("Session expiry")
    assert losses(page, "Delete session")[1:] == [
        "3 queued or unacknowledged messages outside shared subscriptions",
        "500 messages of $share/pool/t/#, which ends with its last member",
    ]
    show(page, tmp_path, "last-member")
    page.click("Delete session")
    await_equal(lambda: near.api.get("/api/v1/shares/pool")[0], 404)
    await_share(near, "kept", 4)


def test_the_removal_of_a_group_counts_all_that_its_members_hold(nodes, page):
    near, far = nodes
    member = subscriber(far, "member", "$share/old/jobs", "$share/second/more", "own")
    publish(near, "jobs", 10)
    hold(member, 10)
    member.go_offline()
    for topic, count in (("jobs", 90), ("own", 50), ("more", 5)):
        publish(near, topic, count)
    await_share(near, "old", 100)
    go_to(page, "shares/old")
    assert losses(page, "Remove jobs") == [
        "100 messages of $share/old/jobs",
        "1 session, with 3 subscriptions",
        "50 queued or unacknowledged messages outside shared subscriptions",
        "5 messages of $share/second/more, which ends with its last member",
    ]
    page.click("Remove")
    page.see("155 messages deleted, 1 session ended.")


def test_a_disconnect_names_the_session_that_ends_with_it(nodes, page):
    near, far = nodes
    stays, ends = (subscriber(far, f"c-{p}", "news", persistent=p) for p in (True, False))
    publish(near, "news", 2)
    lost = ["1 session, with 1 subscription", "2 queued or unacknowledged messages"]
    for client, name, expected in ((stays, "c-True", []), (ends, "c-False", lost)):
        hold(client, 2)
        go_to(page, f"clients/{name}")
        page.see(name)
        assert losses(page, "Disconnect") == expected
        page.click("Disconnect")
        client.expect_closed()


def test_a_purge_names_the_sessions_and_messages_of_the_user(nodes, page):
    near, far = nodes
    assert far.api.call("POST", "/api/v1/users", {"name": "ann", "secret": "pw"})[0] == 201
    for name in ("phone", "tablet"):
        client = Wire.open(far.port, name, 5, user="ann", password="pw", clean=False, props=STAYS)
        client.subscribe("home/ann", 1)
        client.subscribe("$share/anns/home/jobs", 1)
        client.go_offline()
    publish(near, "home/ann", 3)
    publish(near, "home/jobs", 7)
    await_share(near, "anns", 7)
    go_to(page, "access/ann")
    assert losses(page, "Purge this user") == [
        "2 sessions, with 4 subscriptions",
        "6 queued or unacknowledged messages outside shared subscriptions",
        "7 messages of $share/anns/home/jobs, which ends with its last member",
    ]


def test_a_shorter_ban_leaves_the_longer_one(node, page):
    assert node.api.call("POST", "/api/v1/bans", {"clientId": "thief"})[0] == 201
    go_to(page, "clients/thief")
    page.click("Ban client")
    page.click("Ban")
    page.see("is already banned for longer")
    expect_refusal(page, 409)
    assert get(node, "bans", contains="thief")["bans"][0]["untilMs"] == 0


def test_a_grant_says_what_it_replaces(node, page):
    user = {"name": "guest", "grants": [{"filter": "safe", "deny": "all"}]}
    assert node.api.call("POST", "/api/v1/users", user)[0] == 201

    def grant(effect):
        page.click("Add grant")
        page.write("Topic filter", "safe")
        page.choose("Effect", effect)
        page.choose("Action", "publish")
        page.click("Add")

    go_to(page, "access/guest")
    grant("deny")
    page.see('Replace the grant "deny publish and subscribe" for safe with "deny publish"?')
    page.see("no longer denies subscribing")
    page.click("Cancel")
    page.see("The grant is unchanged")
    assert get(node, "users", "guest", "grants")["grants"][0]["deny"] == "all"
    page.click("Add")
    page.click("Replace")
    page.see("The grant for safe is replaced.")
    grant("allow")
    page.see('Its grant "deny publish" stays, and a denial wins.')


def test_a_restart_leaves_no_false_facts(deploy, window):
    config = BASE | HISTORY | {"limits": {"queue_messages_max": 2}}
    node, page = deploy.single(config), window
    node.api.key = kit.console.SECRET
    subscriber(node, "lamp", "lamps").go_offline()
    publish(node, "lamps", 5)
    fan = connect(node, "fan")
    log_in(page, node)
    go_to(page, "clients/lamp")
    page.see("3 messages dropped in this session")
    page.see("at its last recorded disconnect")
    if not deploy.database:
        page.see("MQTT version\n5.0")
    await_equal(lambda: get(node, "clients", "fan", "events")["notHeard"], [])  # it is stored
    go_to(page, "topics")
    node.kill9()
    node.start()
    fan.close()

    go_to(page, "clients/fan")
    page.see("Last seen: unknown. It connected at")
    page.see("MQTT version\nunknown until it connects")
    if not deploy.database:
        page.see("No messages were dropped in this session since the node started")
    go_to(page, "clients/lamp")
    page.see("3 messages dropped in this session." if deploy.database else "show earlier losses")
    await_column(page, "Topic filter", ["lamps"])


def test_a_rule_is_saved_only_on_purpose(deploy, hook, window):
    (near, far), page = deploy_console(deploy, BASE | {"connectors": [hook.connector]}), window
    assert near.api.call("PUT", "/api/v1/rules/up", kit.webhook.rule())[0] == 200

    def topics():
        return get(near, "rules", "up", "definition")["topics"]

    log_in(page, near)
    go_to(page, "edit-rule/up")
    page.write("Topic filters", " mine/# ")
    for field in ("Test payload", "Test topic"):
        page.write(field, "mine/1")
        page.press("Enter")
        page.see("Enter a test topic." if field == "Test payload" else "The rule matches.")
    assert topics() == ["a/#"]

    assert far.api.call("PUT", "/api/v1/rules/up", kit.webhook.rule(topics=["theirs"]))[0] == 200
    page.click("Save")
    page.see("the rule was changed after you read it")
    expect_refusal(page, 412)
    await_equal(topics, ["theirs"])
    page.click("Discard my changes")
    page.wait("document.querySelector('textarea')?.value === 'theirs'", "their change")
    page.write("Topic filters", " mine/# ")
    page.click("Save")
    page.see("Accepted")
    assert topics() == ["mine/#"]

    for header in ({"If-None-Match": "*"}, {"If-Match": '"1"'}):
        assert far.api.call("PUT", "/api/v1/rules/up", kit.webhook.rule(), headers=header)[0] == 412
    page.click("Edit")
    page.see("Edit rule")
    assert far.api.call("DELETE", "/api/v1/rules/up")[0] == 200
    page.click("Save")
    page.see("the rule was removed after you read it")


def test_the_dead_letters_of_a_removed_rule_stay_in_reach(deploy, hook, window, tmp_path):
    (near, far), page = deploy_console(deploy, BASE | {"connectors": [hook.connector]}), window
    hook.status_for = lambda items: 422
    assert near.api.call("PUT", "/api/v1/rules/up", kit.webhook.rule())[0] == 200
    publish(near, "a/1", 5)
    await_equal(lambda: len(near.api.dead_letters("up")), 5)
    log_in(page, near)
    page.click("up")
    page.see("Dead letters\n5")
    hook.status_for = lambda items: 200
    page.click("Retry all", times=2)
    await_equal(lambda: near.api.dead_letters("up"), [])
    page.see("5 messages retried.")
    publish(near, "a/1", 1)  # it follows the retried ones
    assert sorted(m["payload"] for m in kit.webhook.accepted(hook, "up", 6)) == [*"001234"]

    hook.status_for = lambda items: 422
    publish(near, "a/kept", 3)
    await_equal(lambda: len(far.api.dead_letters("up")), 3)
    page.see("Dead letters\n3")
    assert "keeps 3 dead letters" in losses(page, "Remove rule")[0]
    page.click("Remove")
    await_column(page, "State", ["removed"])
    page.click("up")
    await_column(page, "Topic or queue", ["a/kept"] * 3)
    show(page, tmp_path, "removed-rule")
    assert "Accepted" not in page.text(), "its counters are gone"
    assert losses(page, "Delete all") == ["3 dead letters"]
    page.click("Delete")
    page.see("3 messages deleted.")
