"""What applications use to manage permissions: grants, limited API keys, chosen passwords."""

import copy
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

import pytest
from kit.grants import BACKEND, KEYS, PLAIN, ROOMS, filters_of, with_key
from kit.identities import run
from kit.node import wait_until
from kit.operator import dunlin
from kit.permissions import ADMIN, CONFIG, OPEN, call, change, connack, is_thrown_out, user
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
NEWS = [{"filter": "news/#", "allow": "subscribe"}]


def config():
    return copy.deepcopy(CONFIG) | {"http": {"keys": KEYS}, "access": CONFIG["access"] | OPEN}


@pytest.fixture
def node(make_node):
    started = make_node(config())
    started.api.key = ADMIN
    return started


@pytest.fixture
def nodes(deploy):
    """The node for the API and the node for clients: one disk node, or two with PostgreSQL."""
    both = deploy.pair(config())
    for one in both:
        one.api.key = ADMIN
    return both


def test_a_grant_comes_and_goes_while_its_user_is_connected(nodes):
    api, broker = nodes
    call(api, "POST", "/users", {"name": "carl", "secret": "pw"})
    call(api, "POST", "/users", {"name": "dora", "secret": "pw", "topics": NEWS})
    wait_until(lambda: connack(broker, "dora", user="dora", password="pw") == 0, what="the users")
    carl, dora = user(broker, "carl"), user(broker, "dora")

    def becomes(client, topic, allowed):
        if api is broker:  # the response says that it is in force
            assert (client.publish_acked(topic) != 0x87) == allowed
        wait_until(lambda: (client.publish_acked(topic) != 0x87) == allowed, what=topic)

    for client, name in ((carl, "carl"), (dora, "dora")):
        becomes(client, "rooms/7/a", False)
        run(api, "users", "grant", name, "rooms/7/#")
        becomes(client, "rooms/7/a", True)
    becomes(carl, "home/carl/a", True)  # its role stays
    run(api, "users", "grant", "carl", "home/carl/a", "--deny", "publish")
    becomes(carl, "home/carl/a", False)
    change(broker, "access", hash_passwords=True)  # a reload keeps the grants
    becomes(carl, "rooms/7/a", True)
    run(api, "users", "revoke", "carl", "home/carl/a", "--deny")
    becomes(carl, "home/carl/a", True)
    run(api, "users", "revoke", "dora", "rooms/7/#")
    becomes(dora, "rooms/7/a", False)
    becomes(dora, "home/dora/a", False)  # never the role "default"
    assert dunlin(api, "users", "revoke", "dora", "rooms/7/#")[0] == 1
    assert carl.subscribe("rooms/7/a") == 0
    run(api, "users", "revoke", "carl", "rooms/7/#")
    assert is_thrown_out(carl)  # MQTT has no other way to end a subscription
    assert connack(broker, "carl", user="carl", password="pw") == 0


def test_concurrent_grants_are_all_kept_and_bring_no_user_back(nodes):
    call(nodes[0], "POST", "/users", {"name": "carl"})

    def grant(n):
        return with_key(nodes[n % 2], ROOMS, "POST", "/users/carl/grants", {"filter": f"rooms/{n}"})

    with ThreadPoolExecutor(8) as pool:
        assert {status for status, _ in pool.map(grant, range(24))} == {201}
        wanted = {f"rooms/{n}" for n in range(24)}
        wait_until(lambda: all(filters_of(n, "carl") == wanted for n in nodes), what="all grants")
        later = pool.map(grant, range(24, 48))
        call(nodes[1], "DELETE", "/users/carl")
        assert {status for status, _ in later} <= {201, 404}
    assert [grant(n)[0] for n in (0, 1)] == [404, 404]


def test_a_key_that_is_limited_to_grants(node):
    of_admin = [{"filter": "plant/#"}, {"filter": "rooms/9", "deny": "all"}, {"filter": "rooms/#"}]
    call(node, "POST", "/users", {"name": "carl", "grants": of_admin})
    path = "/users/carl/grants"
    for refused in (
        {"filter": "plant/a"},
        {"filter": "+/7"},
        {"filter": "#", "allow": "subscribe"},
        {"filter": "rooms/7", "deny": "all"},
        {"filter": "rooms/%u"},
        {"filter": "rooms/7/%c"},
        {"filter": "$SYS/open/#"},
        {"filter": "$share/g/rooms/7"},
        {"filter": "rooms/p2p/bob", "allow": "subscribe"},
        {"filter": "rooms/+/bob", "allow": "publish"},
        {"filter": "rooms/#", "allow": "subscribe"},  # it would replace the administrator's
    ):
        assert with_key(node, ROOMS, "POST", path, refused)[0] == 403, refused
    for query in ("plant/%23", "rooms/9&deny=true", "rooms/%23"):
        assert with_key(node, ROOMS, "DELETE", f"{path}?filter={query}")[0] == 403, query
    assert with_key(node, ROOMS, "DELETE", f"{path}?filter=rooms/9")[0] == 404
    allowed = [{"filter": "rooms/+/title", "allow": "subscribe"}, {"filter": "a/open/#"}]
    assert [with_key(node, ROOMS, "POST", path, grant)[0] for grant in allowed] == [201, 201]
    seen = with_key(node, ROOMS, "GET", path)[1]["grants"]
    assert [g["filter"] for g in seen] == ["rooms/+/title", "a/open/#"]
    assert with_key(node, ROOMS, "DELETE", f"{path}?filter=a/open/%23")[0] == 200
    assert filters_of(node, "carl") == {"plant/#", "rooms/9", "rooms/#", "rooms/+/title"}
    assert with_key(node, ROOMS, "GET", "/users/carl")[0] == 403
    assert with_key(node, BACKEND, "POST", path, allowed[0])[0] == 403
    assert with_key(node, ROOMS, "POST", "/users/ann/grants", allowed[0])[0] == 409
    assert with_key(node, ADMIN, "POST", path, {"filter": "a/#/b"})[0] == 400
    many = [{"filter": f"rooms/{n}"} for n in range(1000)]
    call(node, "POST", "/users", {"name": "full", "grants": many})
    assert with_key(node, ROOMS, "POST", "/users/full/grants", allowed[0])[0] == 507


def test_a_backend_key_asks_who_is_online_and_reads_its_retained_messages(nodes):
    api, broker = nodes

    def online(path):
        return with_key(api, PLAIN, "GET", f"/{path}/online")[1]["online"]

    assert not online("users/back")
    back = Wire.open(broker.port, "b1", 5, user="back", password="pw")
    assert (online("users/back"), online("clients/b1"), online("users/ann")) == (True, True, False)
    for topic in ("state/7/public/on", "state/7/pin"):
        back.publish_acked(topic, "x", retain=True)
    listed = with_key(broker, BACKEND, "GET", "/retained?filter=" + quote("state/+/public/#"))[1]
    assert [m["topic"] for m in listed["messages"]] == ["state/7/public/on"]
    one = "/retained/message?topic=state/7/public/on"
    assert with_key(broker, BACKEND, "GET", one)[0] == 200
    assert with_key(broker, PLAIN, "GET", one)[0] == 403
    for path in ("", "?filter=", "?filter=state/%23", "/message?topic=state/7/pin"):
        assert with_key(broker, BACKEND, "GET", "/retained" + path)[0] == 403, path
    assert with_key(broker, BACKEND, "DELETE", "/retained?filter=state/7/public/on")[0] == 403
    back.disconnect()
    wait_until(lambda: not online("users/back"), what="the user is offline")


def test_a_chosen_password_and_an_import_keep_the_grants(node):
    def add(password, *more):
        return dunlin(node, "users", "add", "carl", "--password-stdin", *more, given=password)

    assert add("first one\r\n") == (0, "carl  role default\n", "")
    assert connack(node, "carl", user="carl", password="first one") == 0
    assert add("")[0] == 2
    run(node, "users", "grant", "carl", "rooms/7", "--allow", "subscribe")
    assert add("second", "--role", "backend")[0] == 0
    assert run(node, "users", "show", "carl").splitlines() == [
        "name       carl",
        "password   stored as a hash",
        "role       backend",
        "grant      allow subscribe  rooms/7",
    ]
    assert "second" not in run(node, "users", "show", "carl", "--json")
    file = node.folder / "users.csv"
    file.write_text("name,password,role\ncarl,third,default\n")
    run(node, "users", "import", file)
    assert filters_of(node, "carl") == {"rooms/7"}
    for exported in (file, node.folder / "users.jsonl"):
        run(node, "users", "export", exported)
        run(node, "users", "grant", "carl", "rooms/8")
        run(node, "users", "import", exported)
        assert filters_of(node, "carl") == {"rooms/7"}


def test_grants_that_would_mislead_are_refused(nodes):
    for *grants, why in (
        ({"filter": "a", "allow": "publish"}, {"filter": "a", "allow": "subscribe"}, "two grants"),
        ({"filter": "$share/g/a", "deny": "all"}, "only allow subscribing"),
        ({"filter": "$share/g/a", "allow": "publish"}, "only allow subscribing"),
        ({"filter": "a" * 1025}, "1024 bytes"),
    ):
        carl = {"name": "carl", "secret": "pw", "grants": grants}
        for path, body in (("/users", carl), ("/import/users", {"users": [carl]})):
            status, answer = with_key(nodes[0], ADMIN, "POST", path, body)
            assert status == 400 and why in answer["error"]
    grants = [{"filter": "a"}, {"filter": "a", "deny": "publish"}, {"filter": "$share/g/a"}]
    call(nodes[0], "POST", "/users", {"name": "carl", "grants": grants})


def test_a_json_line_changes_only_the_grants_of_its_own_user(nodes):
    node, names = nodes[0], ("keeps", "loses", "gains")
    for name in names:
        call(node, "POST", "/users", {"name": name, "grants": [{"filter": "old", "deny": "all"}]})
    file = node.folder / "users.jsonl"
    file.write_text(
        '{"name": "loses", "password": "pw", "grants": []}\n'
        '{"name": "keeps", "password": "pw"}\n'
        '{"name": "gains", "password": "pw", "grants": [{"filter": "new"}]}\n'
    )
    run(node, "users", "import", file)
    assert [filters_of(node, name) for name in names] == [{"old"}, set(), {"new"}]
    run(node, "users", "export", file)
    run(node, "users", "grant", "loses", "later")
    run(node, "users", "import", file)
    assert filters_of(node, "loses") == set()


def test_a_password_file_may_have_a_byte_order_mark(node):
    assert dunlin(node, "users", "add", "carl", "--password-stdin", given="\ufeffpw\r\n")[0] == 0
    assert connack(node, "carl", user="carl", password="pw") == 0


def test_a_new_password_for_a_configured_user_gets_a_warning(node):
    code, _, warning = dunlin(node, "users", "add", "ann")
    assert code == 0 and 'no effect while access.users has a user "ann"' in warning
