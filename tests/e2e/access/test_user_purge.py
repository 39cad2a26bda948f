"""A purge deletes a user with its sessions and open commands."""

import json
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from kit.commands import Commands, search
from kit.deployment import DISK, NO_DATABASE, POSTGRESQL, both_clusters, deployments
from kit.node import wait_until
from kit.operator import dunlin, reload, rewrite
from kit.outside_logins import SECRET, base64url, token
from kit.permissions import ADMIN, KEPT, call, connack
from kit.slow import HANG_S

pytestmark = pytest.mark.dunlin
ROLES = [
    {"name": name, "client_id": "any", "topics": [{"filter": "#"}]}
    for name in ("default", "anonymous")
]
CONFIG = {
    "http": {"keys": [{"name": "admin", "role": "admin", "secret": ADMIN}]},
    "access": {"roles": ROLES, "users": [{"name": "root", "password": "pw"}]},
    "product": {
        "keys": [{"id": "LTAI5tTest", "secret": ADMIN}],
        "topics": ["home"],
        "device_role": "",
    },
    "commands": {"enabled": True},
}
WITHOUT_COMMANDS = CONFIG | {"commands": {"enabled": False}}  # they need a database in a cluster


def start(deploy, config=CONFIG):
    both = deploy.pair(config)
    for node in both:
        node.api.key = ADMIN
    return both


def add_user(nodes, name, password="pw"):
    call(nodes[0], "POST", "/users", {"name": name, "secret": password})
    wait_until(lambda: nodes[-1].api.get(f"/api/v1/users/{name}")[0] == 200, what="the user")


def phone(node, client_id, name, password="pw"):
    client = node.client(client_id, 5, user=name, password=password, **KEPT)
    client.subscribe(f"in/{name}", 1)
    return client


def purge(node, name, query=""):
    status, text = node.api.call("POST", f"/api/v1/users/{name}/purge{query}", timeout=HANG_S)
    return status, json.loads(text)


def has_session(node, client_id):
    status, text = node.api.get(f"/api/v1/clients/{client_id}")
    assert status in (200, 404), text
    return status == 200


def test_a_later_user_of_the_name_inherits_nothing(deploy):
    near, far = nodes = start(deploy)
    for name in ("ann", "bob"):
        add_user(nodes, name)
        phone(far, f"{name}-tablet", name).go_offline()
        Commands(near.api, f"{name}-tablet").put("1")
    connected = [phone(near, "bob-phone", "bob"), phone(far, "bob-watch", "bob")]
    for name in ("ann", "bob"):
        assert call(near, "POST", "/messages", {"topic": f"in/{name}", "payload": "x"})["received"]

    assert dunlin(near, "users", "remove", "bob", "--purge") == (
        0,
        "removed; sessions ended: 3, commands cancelled: 1\n",
        "",
    )
    assert not any(has_session(far, f"bob-{kind}") for kind in ("tablet", "phone", "watch"))
    for client in connected:
        client.expect_closed()
    assert Commands(far.api, "bob-tablet").get("1")["state"] == "cancelled"
    again = dunlin(far, "users", "remove", "bob", "--purge", "--json")
    assert json.loads(again[1]) == {"removed": False, "sessions": 0, "commands": 0, "next": ""}

    add_user(nodes, "bob", "new")
    wait_until(lambda: connack(far, "probe", user="bob", password="new") == 0, what="the new bob")
    heir = phone(far, "bob-tablet", "bob", "new")
    assert not heir.connack.session_present
    heir.expect_no_more_from(near.client("backend"), "in/bob")
    ann = far.client("ann-tablet", 5, user="ann", password="pw", **KEPT)
    assert {ann.take().topic, ann.take().topic} == {"in/ann", "lamp/set"}


def test_a_plain_removal_says_what_remains(deploy):
    near, far = nodes = start(deploy)
    add_user(nodes, "bob")
    phone(far, "tablet", "bob").go_offline()
    code, output, notice = dunlin(near, "users", "remove", "bob")
    assert (code, output) == (0, "removed\n")
    assert "sessions, queued messages and open commands remain" in notice and "--purge" in notice
    purged = dunlin(near, "users", "remove", "bob", "--purge")
    assert purged[1] == "not in the catalog; sessions ended: 1, commands cancelled: 0\n"

    for name in ("root", "LTAI5tTest"):
        assert purge(near, name)[0] == 409
    assert purge(near, "")[0] == 404
    assert purge(near, "bob", "?from=%25")[0] == 400


@deployments(DISK, POSTGRESQL, NO_DATABASE)
def test_a_purge_needs_no_catalog_and_survives_a_crash(deploy):
    near, far = start(deploy, {"http": CONFIG["http"]})
    leaving = [phone(far, f"phone{n}", "bob") for n in range(120)]
    phone(far, "taken", "bob").go_offline()
    phone(far, "taken", "ann").go_offline()
    clean = far.client("clean", 5, user="bob")
    for client in leaving:  # their node may still be writing them to the database
        client.disconnect()
    done = {"removed": False, "sessions": 121, "commands": 0, "next": ""}
    assert purge(near, "bob") == (200, done)
    assert clean.expect_closed()[-1].reason == 0x98

    far.kill9()
    far.start()
    assert not any(has_session(far, f"phone{n}") for n in range(120))
    assert far.client("taken", 5, user="ann", **KEPT).connack.session_present


def test_the_command_follows_the_pages_of_open_commands(deploy):
    node = deploy.single(CONFIG)
    node.api.key = ADMIN
    for n in range(130):
        Commands(node.api, f"phone{n}").put("1", requires="nothing", user="bob" if n else "ann")
    Commands(node.api, "phone1").put("2", requires="nothing")
    assert json.loads(dunlin(node, "users", "remove", "bob", "--purge", "--json")[1]) == {
        "removed": False,
        "sessions": 0,
        "commands": 129,
        "next": "",
    }
    left = {(c["clientId"], c["commandId"]) for c in search(node.api, open="true")}
    assert left == {("phone0", "1"), ("phone1", "2")}


@deployments(POSTGRESQL)
def test_a_purge_finds_the_sessions_of_a_dead_node(deploy):
    near, far = start(deploy, CONFIG | {"limits": {"will_grace_s": 600}})
    add_user((near, far), "bob")
    phone(far, "tablet", "bob")
    far.kill9()

    def is_purged():
        status, body = purge(near, "bob")
        assert status in (200, 503), body
        return status == 200

    wait_until(is_purged, what="the purge", every=0.5)
    assert not has_session(near, "tablet")


@deployments(NO_DATABASE)
def test_a_leaving_node_refuses_a_purge(deploy):
    near, _ = start(deploy, WITHOUT_COMMANDS)
    name = near.config["node"]["name"]
    call(near, "POST", f"/cluster/nodes/{name}/empty")
    wait_until(lambda: call(near, "GET", "/cluster")["self"]["leaving"], what="the departure")
    status, body = purge(near, "bob")
    assert status == 503 and f"node {name} is leaving" in str(body)


def test_a_purge_keeps_the_denials_of_a_token(deploy, tmp_path):
    near, far = start(deploy, CONFIG | {"access": with_jwt(tmp_path)})
    denial = {"filter": "rooms/8", "deny": "publish"}
    for grant in ({"filter": "rooms/7", "allow": "subscribe"}, denial):
        call(near, "POST", "/users/ann/grants", grant)
    phone(far, "tablet", "ann", token(seconds=3600)).go_offline()

    assert purge(near, "ann")[1]["sessions"] == 1
    assert [g["filter"] for g in call(near, "GET", "/users/ann/grants")["grants"]] == ["rooms/8"]
    again = phone(near, "tablet", "ann", token(seconds=3600))
    assert not again.connack.session_present
    assert again.publish_acked("rooms/8") == 0x87


@pytest.mark.parametrize("added_by", ["request", "import"])
def test_only_the_same_password_finds_the_sessions_of_a_removed_user(deploy, added_by):
    near, far = nodes = start(deploy)
    passwords = {"ann": "pw", "bob": "of another person"}
    for name in passwords:
        add_user(nodes, name)
        phone(far, f"{name}-tablet", name).go_offline()
        Commands(near.api, f"{name}-tablet").put("1")
        assert call(near, "POST", "/messages", {"topic": f"in/{name}", "payload": "x"})["received"]
        call(near, "DELETE", f"/users/{name}")

    users = [{"name": name, "secret": password} for name, password in passwords.items()]
    if added_by == "import":
        assert call(far, "POST", "/import/users", {"users": users})["added"] == 2
    else:
        for user in users:
            call(far, "POST", "/users", user)

    assert not has_session(far, "bob-tablet")
    assert Commands(far.api, "bob-tablet").get("1")["state"] == "cancelled"
    assert Commands(far.api, "ann-tablet").get("1")["state"] == "queued"
    assert call(far, "GET", "/clients/ann-tablet")["queuedMessages"] == 1

    phone(far, "bob-tablet", "bob", passwords["bob"]).go_offline()
    add_user(nodes, "bob", "a new password")
    assert has_session(far, "bob-tablet")


@pytest.mark.parametrize("change", ["reload", "restart"])
@pytest.mark.parametrize("former", ["file", "catalog"])
def test_a_later_user_of_the_file_inherits_nothing(deploy, former, change):
    node = deploy.single(CONFIG)
    node.api.key = ADMIN

    def configure(**passwords):
        users = [{"name": name, "password": text} for name, text in passwords.items()]
        access = CONFIG["access"] | {"users": [*CONFIG["access"]["users"], *users]}
        if change == "restart":
            node.stop()
            node.config["access"] = access
            node.start().api.key = ADMIN
        else:
            rewrite(node, access=access)
            assert reload(node)[0] == 200
        add_user([node], "last")  # the catalog makes its changes in order

    names = ["ann", "bob"]
    if former == "file":
        configure(ann="pw", bob="pw")
    for name in names:
        if former == "catalog":
            add_user([node], name)
        phone(node, f"{name}-tablet", name).go_offline()
        Commands(node.api, f"{name}-tablet").put("1")
        assert call(node, "POST", "/messages", {"topic": f"in/{name}", "payload": "x"})["received"]
        if former == "catalog":
            call(node, "DELETE", f"/users/{name}")
    configure()

    configure(ann="pw", bob="of another person")
    node.await_log("former_user_purged user=bob")
    assert not has_session(node, "bob-tablet")
    assert Commands(node.api, "bob-tablet").get("1")["state"] == "cancelled"
    assert Commands(node.api, "ann-tablet").get("1")["state"] == "queued"
    assert call(node, "GET", "/clients/ann-tablet")["queuedMessages"] == 1

    phone(node, "bob-tablet", "bob", "of another person").go_offline()
    add_user([node], "last")
    configure(ann="a new password", bob="a new password")
    assert has_session(node, "ann-tablet") and has_session(node, "bob-tablet")


def with_jwt(tmp_path, **more):
    keys = tmp_path / "keys.json"
    keys.write_text(json.dumps({"keys": [{"kty": "oct", "k": base64url(SECRET)}]}))
    jwt = {"keys_file": str(keys), "issuer": "", "audience": ""}
    return CONFIG["access"] | {"jwt": jwt} | more


@pytest.mark.parametrize("former", ["file", "catalog"])
def test_a_later_user_with_a_token_inherits_nothing(deploy, tmp_path, former):
    access = with_jwt(tmp_path)
    users = [*access["users"], {"name": "ann", "password": "pw"}]
    at_first = access | {"users": users} if former == "file" else access
    node = deploy.single(CONFIG | {"access": at_first})
    node.api.key = ADMIN
    if former == "catalog":
        add_user([node], "ann")
    phone(node, "tablet", "ann").go_offline()
    Commands(node.api, "tablet").put("1")
    if former == "catalog":
        call(node, "DELETE", "/users/ann")
    else:
        rewrite(node, access=access)
        assert reload(node)[0] == 200

    login = {"user": "ann", "password": token(seconds=3600)}
    assert connack(node, "other", **login) == 0x88
    wait_until(lambda: connack(node, "other", **login) == 0, what="the purge")
    node.await_log("former_user_purged user=ann")
    assert Commands(node.api, "tablet").get("1")["state"] == "cancelled"
    successor = phone(node, "tablet", "ann", login["password"])
    assert not successor.connack.session_present
    successor.go_offline()
    assert phone(node, "tablet", "ann", login["password"]).connack.session_present


def test_a_token_keeps_its_sessions_when_the_entry_for_its_grants_is_removed(deploy, tmp_path):
    node = deploy.single(CONFIG | {"access": with_jwt(tmp_path, external_grants=False)})
    node.api.key = ADMIN
    add_user([node], "ann")
    phone(node, "tablet", "ann", token(seconds=3600)).go_offline()
    call(node, "DELETE", "/users/ann")
    rewrite(node, access=with_jwt(tmp_path))
    assert reload(node)[0] == 200
    assert phone(node, "tablet", "ann", token(seconds=3600)).connack.session_present


def test_a_user_of_the_file_can_move_to_a_token(deploy, tmp_path):
    during = with_jwt(tmp_path, external_grants=False)
    users = [*during["users"], {"name": "ann", "password": "pw"}]
    node = deploy.single(CONFIG | {"access": during | {"users": users}})
    node.api.key = ADMIN
    phone(node, "tablet", "ann").go_offline()
    for access in (during, with_jwt(tmp_path)):
        rewrite(node, access=access)
        assert reload(node)[0] == 200
        add_user([node], "last")  # the catalog makes its changes in order
    assert phone(node, "tablet", "ann", token(seconds=3600)).connack.session_present


def test_a_later_user_inherits_nothing_without_roles(deploy):
    def with_users(**passwords):
        users = [{"name": name, "password": text} for name, text in passwords.items()]
        return {"users": users}

    node = deploy.single({"access": with_users(ann="pw", bob="pw")})
    phone(node, "tablet", "bob").go_offline()
    for access in (with_users(ann="pw"), with_users(ann="pw", bob="of another person")):
        rewrite(node, access=access)
        assert reload(node)[0] == 200
    node.await_log("former_user_purged user=bob")
    assert not phone(node, "tablet", "bob", "of another person").connack.session_present


def test_a_user_moves_from_the_file_to_the_catalog_and_back(deploy):
    with_bob = CONFIG["access"] | {"users": [{"name": "bob", "password": "pw"}]}
    node = deploy.single(CONFIG | {"access": with_bob})
    node.api.key = ADMIN
    phone(node, "tablet", "bob").go_offline()
    add_user([node], "bob", "in the catalog")
    for access in (CONFIG["access"], with_bob):
        rewrite(node, access=access)
        assert reload(node)[0] == 200
        add_user([node], "last")
    call(node, "DELETE", "/users/bob")
    assert phone(node, "tablet", "bob").connack.session_present


def listing(access=CONFIG["access"], **passwords):
    users = [{"name": name, "password": text} for name, text in passwords.items()]
    return access | {"users": [*access["users"], *users]}


def restart(node, access, has_empty_disk=False):
    node.stop()
    if has_empty_disk:
        shutil.rmtree(node.data_dir)
    node.config["access"] = access
    node.start().api.key = ADMIN


def replace(node, access):
    """Like a pod of a Deployment, the new node has another name and an empty disk."""
    node.config["node"]["name"] += "x"
    restart(node, access, has_empty_disk=True)


def stop(node, witness):
    node.stop()

    def has_left():
        return all(n["standing"] == "left" for n in call(witness, "GET", "/cluster")["others"])

    wait_until(has_left, what="the departure")


def await_records(*nodes):
    for node in nodes:  # the catalog makes its changes in order
        add_user([node], "last")


def test_a_token_inherits_nothing_from_a_user_that_left_the_file_at_a_restart(deploy, tmp_path):
    access = with_jwt(tmp_path)
    node = deploy.single(CONFIG | {"access": listing(access, ann="pw")})
    phone(node, "tablet", "ann").go_offline()
    node.api.key = ADMIN
    call(node, "POST", "/import/users", {"users": []})  # follows the record, and stores no user
    restart(node, access)
    login = {"user": "ann", "password": token(seconds=3600)}
    assert connack(node, "other", **login) == 0x88
    wait_until(lambda: connack(node, "other", **login) == 0, what="the purge")
    assert not phone(node, "tablet", "ann", token(seconds=3600)).connack.session_present


@both_clusters
@pytest.mark.parametrize("other_node", ["never had it", "drops it", "is new"])
def test_a_user_that_only_one_node_lists_keeps_its_session(deploy, other_node):
    own, other = deploy(WITHOUT_COMMANDS, start=False)
    for node in (own, other) if other_node == "drops it" else (own,):
        node.config["access"] = listing(backend="pw")
    deploy.start()
    own.api.key = other.api.key = ADMIN
    await_records(own, other)
    restart(other, CONFIG["access"], has_empty_disk=other_node == "is new")
    await_records(other, own, own)
    phone(own, "reader", "backend").go_offline()

    restart(own, listing(backend="a new password"))
    login = {"user": "backend", "password": "a new password"}
    wait_until(lambda: connack(own, "probe", **login) == 0, what="the new password")
    assert own.client("reader", 5, **login, **KEPT).connack.session_present


@deployments(POSTGRESQL)
def test_a_node_that_missed_a_removal_gives_the_later_user_nothing(deploy):
    running, away = nodes = start(deploy, CONFIG | {"access": listing(ann="pw")})
    phone(running, "tablet", "ann").go_offline()
    await_records(*nodes)
    stop(away, witness=running)
    rewrite(running, access=CONFIG["access"])
    assert reload(running)[0] == 200
    await_records(running, running)

    away.config["access"] = listing(ann="another")
    away.start().await_log("former_user_purged user=ann")
    assert not phone(away, "tablet", "ann", "another").connack.session_present


@both_clusters
def test_a_token_does_not_purge_a_user_that_another_node_lists(deploy, tmp_path):
    access = with_jwt(tmp_path)
    own, other = nodes = start(deploy, WITHOUT_COMMANDS | {"access": listing(access, ann="pw")})
    phone(own, "tablet", "ann").go_offline()
    await_records(*nodes)
    rewrite(other, access=access)
    assert reload(other)[0] == 200
    await_records(other, own, own, other)  # `own` may learn the removal only from its first change
    assert connack(other, "other", user="ann", password=token(seconds=3600)) == 0x88
    other.await_log("access.users of node n1")
    assert has_session(own, "tablet")


@both_clusters
def test_a_token_purges_a_user_that_all_nodes_have_dropped(deploy, tmp_path):
    access = with_jwt(tmp_path)
    near, far = nodes = start(deploy, WITHOUT_COMMANDS | {"access": listing(access, ann="pw")})
    phone(far, "tablet", "ann").go_offline()
    await_records(*nodes)
    for node in nodes:
        rewrite(node, access=access)
    with ThreadPoolExecutor() as pool:
        assert [status for status, _ in pool.map(reload, nodes)] == [200, 200]
    login = {"user": "ann", "password": token(seconds=3600)}
    wait_until(lambda: connack(near, "other", **login) == 0, what="the purge")
    assert not has_session(near, "tablet")


@both_clusters
@pytest.mark.parametrize("claim", ["token", "catalog", "new node"])
def test_nothing_purges_the_user_of_a_node_that_is_down(deploy, tmp_path, claim):
    access = with_jwt(tmp_path)
    own, other = deploy(WITHOUT_COMMANDS | {"access": access}, start=False)
    own.config["access"] = listing(access, ann="pw")
    deploy.start()
    own.api.key = other.api.key = ADMIN
    phone(own, "tablet", "ann").go_offline()
    await_records(own, other)
    stop(own, witness=other)
    restart(other, access, has_empty_disk=deploy.kind == POSTGRESQL)
    await_records(other)

    if claim == "token":
        assert connack(other, "other", user="ann", password=token(seconds=3600)) == 0x88
    elif claim == "catalog":
        assert other.api.call("POST", "/api/v1/users", {"name": "ann", "secret": "new"})[0] == 503
    else:
        restart(other, listing(access, ann="new"), has_empty_disk=deploy.kind == POSTGRESQL)
        assert connack(other, "other", user="ann", password="new") == 0x88
    await_records(other, other, other)  # a purge would have ended by now
    own.start()
    assert phone(own, "tablet", "ann").connack.session_present


@deployments(POSTGRESQL)
@pytest.mark.parametrize("successor", ["token", "file"])
def test_a_rollout_to_empty_disks_gives_a_later_user_nothing(deploy, tmp_path, successor):
    access = with_jwt(tmp_path)
    near, far = nodes = start(deploy, CONFIG | {"access": listing(access, ann="pw")})
    phone(far, "tablet", "ann").go_offline()
    await_records(*nodes)
    for node in nodes:
        replace(node, access)
        await_records(node)
    login = {"user": "ann", "password": token(seconds=3600) if successor == "token" else "new"}
    if successor == "file":
        for node in nodes:
            replace(node, listing(access, ann="new"))
            node.await_log("former_user_not_purged user=ann")
    assert [connack(node, "other", **login) for node in nodes] == [0x88, 0x88]
    assert has_session(near, "tablet")

    assert purge(near, "ann")[1]["sessions"] == 1
    wait_until(lambda: connack(far, "other", **login) == 0, what="the later user")
    assert not has_session(far, "tablet")


@deployments(POSTGRESQL)
@pytest.mark.parametrize("rollout", ["is rolled back", "changes a password", "moves to a token"])
def test_a_rollout_to_empty_disks_keeps_the_sessions_of_a_user(deploy, tmp_path, rollout):
    access = with_jwt(tmp_path)
    near, far = nodes = start(deploy, CONFIG | {"access": listing(access, ann="pw")})
    phone(far, "tablet", "ann").go_offline()
    await_records(*nodes)
    password = "new"
    if rollout == "is rolled back":
        replace(near, access)
        await_records(near)
        replace(near, listing(access, ann=password))
    elif rollout == "changes a password":
        far.stop()
        replace(near, listing(access, ann=password))
    else:
        for node in nodes:
            replace(node, with_jwt(tmp_path, external_grants=False))
            await_records(node)
        replace(near, access)
        password = token(seconds=3600)
    wait_until(lambda: connack(near, "other", user="ann", password=password) == 0, what="the login")
    assert phone(near, "tablet", "ann", password).connack.session_present


@pytest.mark.parametrize("source", ["file", "catalog"])
def test_an_unfinished_purge_admits_no_later_user(deploy, tmp_path, source):
    access = with_jwt(tmp_path)
    before = listing(access, ann="pw") if source == "file" else access
    node = deploy.single(CONFIG | {"access": before})
    node.api.key = ADMIN
    if source == "catalog":
        add_user([node], "ann")
    for n in range(101):
        Commands(node.api, f"phone{n}").put("1", requires="nothing", user="ann")
    rewrite(node, access=access)
    assert reload(node)[0] == 200
    await_records(node)
    assert purge(node, "ann")[1]["next"]
    assert connack(node, "other", user="ann", password=token(seconds=3600)) == 0x88


def test_a_repeated_import_spares_the_new_users(deploy):
    node = deploy.single(CONFIG)
    node.api.key = ADMIN
    names = [f"user{n:03}" for n in range(100)]

    def import_users(some, password):
        body = {"users": [{"name": name, "secret": password} for name in some]}
        status, text = node.api.call("POST", "/api/v1/import/users", body, timeout=HANG_S)
        assert status == 200, text

    import_users(names, "pw")
    phone(node, "first", names[0]).go_offline()
    for name in names:
        call(node, "DELETE", f"/users/{name}")
    with ThreadPoolExecutor() as pool:
        slow = pool.submit(import_users, names, "new")
        wait_until(lambda: not has_session(node, "first"), what="the first purge", every=0.001)
        import_users(names[-1:], "new")
        phone(node, "tablet", names[-1], "new").go_offline()
        slow.result()
    assert has_session(node, "tablet")
