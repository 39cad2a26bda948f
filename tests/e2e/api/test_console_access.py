"""Users, bans and subscribers in the console, on one node and in a PostgreSQL cluster."""

import kit.console
import pytest
from kit.browser import PHONE
from kit.client_history import get
from kit.console import BASE, ROLES, SECRET, STAYS, STRANGER, await_column, column, log_in, show
from kit.node import wait_until
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
NOT_AUTHORIZED = 0x87


@pytest.fixture
def nodes(deploy):
    return kit.console.deploy_console(deploy, BASE)


def test_the_life_of_a_user(nodes, window, tmp_path):
    node, page, name = nodes[0], window, f"a/{STRANGER}"

    def connect(password):
        return Wire.open(node.port, "phone", 5, user=name, password=password)

    log_in(page, node)
    page.click("Access")
    for password, words in (("first", "Added"), ("second", "already exists")):
        page.click("Add user")
        page.write("Name", name)
        page.write("Password", password)
        page.click("Add")
        page.see(words)
    show(page, tmp_path, "add-user")
    page.click("Cancel")
    phone = connect("first")
    assert phone.publish_acked("rooms/7", "x") == NOT_AUTHORIZED

    page.click(name)
    page.click("Add grant")
    page.write("Topic filter", "rooms/#")
    page.click("Add")
    await_column(page, "Topic filter", ["home/#", "rooms/#"])
    await_column(page, "Client ID", ["phone"])
    show(page, tmp_path, "user")
    wait_until(lambda: phone.publish_acked("rooms/7", "x") < 0x80, what="the grant")

    page.click("Reset password")
    page.click("Reset")
    generated = page.wait("document.querySelector('dialog pre')?.innerText", "password")
    page.click("Close")
    phone.expect_closed()
    page.click("Change role")
    page.choose("Role", "meter")
    page.click("Change")
    await_column(page, "Topic filter", ["m/#", "rooms/#"])
    phone = connect(generated)
    assert phone.publish_acked("m/1", "x") < 0x80
    assert phone.publish_acked("home/1", "x") == NOT_AUTHORIZED

    page.click("Ban user")
    page.choose("Duration", "0")
    page.click("Ban")
    page.see("is banned permanently.")
    phone.expect_closed()
    for step in ("Access", "Bans", f"Lift the ban of {name}"):
        page.click(step)
    page.see("No bans.")
    connect(generated).disconnect()

    page.click("Audit log")
    await_column(page, "Subject", ["", name, "meter", "", "rooms/#", name])
    show(page, tmp_path, "audit")
    assert get(nodes[1], "audit", cluster="true", kind="secret_read")["changes"] == []
    assert page.run("document.images.length") == 1 and page.failed_requests == []
    assert node.api.call("PUT", "/api/v1/users/nobody/password", {"secret": "x"})[0] == 404
    assert node.api.call("PUT", "/api/v1/users/nobody/role", {"role": "none"})[0] == 400


def test_a_user_is_purged(nodes, window):
    node, page, name = nodes[0], window, f"a/{STRANGER}"
    assert node.api.call("POST", "/api/v1/users", {"name": name, "secret": "pw"})[0] == 201
    phone = Wire.open(node.port, "phone", 5, user=name, password="pw", clean=False, props=STAYS)
    log_in(page, node)
    for step in ("Access", name, "Remove this user"):
        page.click(step)
    page.see("open commands remain")
    page.click("Cancel")
    for sessions in (1, 0):  # the second time, the user is not in the catalog
        page.click("Purge this user")
        page.click("Purge")
        page.see(f"The user is purged. Sessions ended: {sessions}.")
        page.see("There is no such user.")
    phone.expect_closed()
    await_column(page, "Client ID", [])
    assert page.failed_requests == []


def test_users_and_bans_are_searched_and_paged(make_node, window, tmp_path):
    node, page = make_node({**BASE, "access": {"roles": ROLES}}), window
    node.api.key = SECRET
    names = [f"meter-{n:04}" for n in range(3000)]
    users = [{"name": name, "secret": "x" * 400} for name in names]
    for at in range(0, 3000, 1000):
        batch = {"users": users[at : at + 1000]}
        assert node.api.call("POST", "/api/v1/import/users", batch, 60)[0] == 200
    assert node.api.call("DELETE", f"/api/v1/users/{names.pop(7)}")[0] == 200
    for name in names[:52]:
        node.api.call("POST", "/api/v1/bans", {"userName": name})
    log_in(page, node)
    page.click("Access")
    for tab, title, search, every in (
        ("Users", "User", "Name contains", names),
        ("Bans", "Banned", "Name, address", names[:52]),
    ):
        if tab != "Users":
            page.click(tab)
        await_column(page, title, every[:50])
        page.click("Next page")
        await_column(page, title, every[50:100])
        page.click("Previous page")
        await_column(page, title, every[:50])
        page.write(search, "042")
        page.press("Enter")
        await_column(page, title, [name for name in every if "042" in name])
        show(page, tmp_path, tab)
    show(page, tmp_path, "bans-phone", PHONE)
    found = get(node, "users", prefix="meter-2", max=1000)
    assert [u["name"] for u in found["users"]] == names[-1000:] and found["next"] == ""
    assert not any(u["secret"] for u in found["users"])


def test_subscribers_are_found_in_one_search(nodes, window):
    filters = ["#", "$SYS/x", "$share/g/a/b", "+/b/c", "a", "x.(é\\/#", "xy(é\\/1"]
    away, here = (
        Wire.open(nodes[0].port, c, 5, clean=False, props=STAYS) for c in ("away", "here")
    )
    for one in filters:
        away.subscribe(one, 1)
        here.subscribe(one, 1)
    away.disconnect()

    def found(search):
        clients = get(nodes[1], "clients", filter=search)["clients"]
        return {c["clientId"]: sorted(f["filter"] for f in c["filters"]) for c in clients}

    def is_released():
        c = get(nodes[1], "clients", "away")
        return not c["connected"] and (nodes[0] is nodes[1] or not c["node"])

    wait_until(is_released, what="an offline session")
    for search, matches in (
        ("a/#", (0, 2, 3, 4)),
        ("a/+", (0, 2)),
        ("+", (0, 4, 5)),
        ("$SYS/#", (1,)),
        ("x.(é\\/+", (0, 5)),
        ("q/p2p/+", (0,)),
        ("+/" * 31 + "+", (0, 5)),
    ):
        expected = [filters[i] for i in matches]
        assert found(search) == {"away": expected, "here": expected}, search
    assert found("$none/#") == {}

    log_in(window, nodes[1])
    window.click("Topics")
    window.write("Topic or filter", "$SYS/+")
    window.press("Enter")
    await_column(window, "Topic filter", ["$SYS/x"] * 2)
    assert sorted(column(window, "State")) == ["connected", "offline"]
    for step in ("away", "Disconnect", "Disconnect"):
        window.click(step)
    window.see("The client was not connected.")
