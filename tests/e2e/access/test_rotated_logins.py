"""A session survives a rotated login, and passes to nobody else."""

import json
import random
import re

import pytest

from kit.commands import Commands
from kit.deployment import DISK, NO_DATABASE, POSTGRESQL, deployments
from kit.node import wait_until
from kit.outside_logins import SECRET, base64url
from kit.outside_logins import token as jwt
from kit.permissions import (
    ADMIN,
    BACKEND,
    CONFIG,
    KEPT,
    add_identity,
    call,
    change,
    device_login,
    signature_login,
    token,
    token_login,
    user,
)
from kit.seed import SEED
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
TOPICS = [{"filter": f} for f in ("open/#", "own/%u", "id/%c")]
ROLES = [{"name": name, "client_id": "any", "topics": TOPICS} for name in ("default", "other")]
ROLES += [BACKEND, BACKEND | {"name": "anonymous"}]  # the kit probes with anonymous clients
ONE_AT_A_TIME = {"clean": False, "props": KEPT["props"] | {"receive_maximum": 1}}


def start(deploy, commands=False, **access):
    access = CONFIG["access"] | {"anonymous": True, "roles": ROLES} | access
    nodes = deploy.pair(CONFIG | {"access": access, "commands": {"enabled": commands}})
    for node in nodes:
        node.api.key = ADMIN
    return nodes


def add_user(nodes, name, **fields):
    call(nodes[0], "POST", "/users", {"name": name, "secret": "pw"} | fields)
    wait_until(lambda: nodes[-1].api.get(f"/api/v1/users/{name}")[0] == 200, what="the user")


def log_in(node, client_id, name, **how):
    return Wire.open(node.port, client_id, 5, user=name, password="pw", **(how or KEPT))


def leave(client, *filters):
    for topic_filter in filters:
        assert client.subscribe(topic_filter, 1) == 1
    client.go_offline()


def rest_of_queue(client, publisher, client_id="c"):
    """The payloads before a last point-to-point message, which needs no subscription."""
    publisher.publish_acked(f"prod/p2p/{client_id}", "end")
    found = []
    while (payload := client.take().payload.decode()) != "end":
        found.append(payload)
    return found


def refused(nodes):
    return sum(node.api.metrics()["dunlin_messages_refused_total", ()] for node in set(nodes))


@deployments(DISK, POSTGRESQL, NO_DATABASE)
@pytest.mark.parametrize("former", ["offline", "connected"])
def test_a_user_of_the_same_role_resumes_the_session(deploy, former):
    near, far = nodes = start(deploy)
    add_user(nodes, "old")
    back, old = user(near, "back"), log_in(near, "c", "old", **ONE_AT_A_TIME)
    old.subscribe("open/#", 1)
    if former == "offline":
        old.go_offline()
    for i in range(20):
        back.publish_acked("open/p2p/c", "personal")
        back.publish_acked("open/a", str(i))
    new = log_in(far, "c", "ann", **ONE_AT_A_TIME)
    assert new.connack.session_present
    assert new.expect("publish").payload == b"0"
    new.go_offline()  # the next connection does not know whose the session was
    call(near, "POST", "/users/old/purge")
    new = log_in(near, "c", "ann")
    assert rest_of_queue(new, back) == [str(i) for i in range(20)]
    wait_until(lambda: refused(nodes) >= 20, what="the count of the dropped messages")


def leave_long_queue(node, rounds):
    leave(log_in(node, "c", "ann"), "open/a")
    back = user(node, "back")
    for _ in range(rounds):
        for topic in ["open/p2p/c", *["open/a"] * 500]:
            back.publish(topic, topic, 1)
        for _ in range(501):
            back.expect("puback")
    node.stop()
    node.start()


@pytest.mark.parametrize("ending", ["stop", "kill9"])
def test_a_long_queue_loses_its_point_to_point_messages_for_good(deploy, ending):
    node, _ = start(deploy)
    leave_long_queue(node, rounds=200)
    new = log_in(node, "c", "bob", **ONE_AT_A_TIME)
    assert new.subscribe("open/b", 1) == 1  # so the new user is stored
    getattr(node, ending)()
    back = user(node.start(), "back")
    assert rest_of_queue(log_in(node, "c", "bob"), back) == ["open/a"] * 100_000


def test_the_new_user_keeps_its_own_point_to_point_messages(deploy):
    node, _ = start(deploy)
    leave_long_queue(node, rounds=4)
    log_in(node, "c", "bob", **ONE_AT_A_TIME).go_offline()
    if not deploy.database:
        node.await_log("messages_purged client_id=c")
    user(node, "back").publish_acked("open/p2p/c", "for bob")
    node.stop()
    back = user(node.start(), "back")
    assert rest_of_queue(log_in(node, "c", "bob"), back) == [*["open/a"] * 2000, "for bob"]


def test_only_the_relabeled_messages_of_a_subscription_pass_to_the_new_user(deploy):
    rules = [{"id": "down", "type": "inbound", "topic": "open", "queue": "down"}]
    access = CONFIG["access"] | {"anonymous": True, "roles": ROLES}
    node = deploy.single(CONFIG | {"access": access, "rules": rules})
    node.api.key = ADMIN
    leave(log_in(node, "c", "ann"), "open/a")
    for route in ("/p2p/c", "/a"):
        properties = {"mqttSecondTopic": route, "mqttRealTopic": "shown", "qoslevel": "1"}
        node.api.queue_put("down", route, properties)
    wait_until(lambda: call(node, "GET", "/clients/c")["queuedMessages"] == 2, what="both wait")
    node.stop()
    back = user(node.start(), "back")
    assert rest_of_queue(log_in(node, "c", "bob"), back) == ["/a"]


def test_the_commands_of_the_former_user_are_dropped(deploy):
    near, far = start(deploy, commands=True)
    leave(log_in(near, "c", "ann"), "open/a")
    commands = Commands(near.api, "c")
    commands.put("1", topic="open/a")
    new = log_in(far, "c", "bob")
    assert new.connack.session_present
    assert commands.outcome("1") == ("dropped", "not_authorized", 0)
    commands.put("2", topic="open/a")
    assert new.take().payload == b"2"


def test_other_logins_gain_nothing(deploy, tmp_path):
    keys = tmp_path / "keys.json"
    keys.write_text(json.dumps({"keys": [{"kty": "oct", "k": base64url(SECRET)}]}))
    near, far = nodes = start(deploy, jwt={"keys_file": str(keys), "issuer": "", "audience": ""})
    back = user(near, "back")
    add_identity(near, "identity", "prod/#")
    call(near, "POST", "/devices", {"clientId": "of-device", "key": "d", "secret": "pw"})
    add_user(nodes, "removed")
    ann, bob, removed, identity = (
        {"user": name, "password": "pw"} for name in ("ann", "bob", "removed", "identity")
    )
    eve, device = {"password": jwt(sub="eve")}, device_login("of-device", "d", "pw")
    pairs = {
        "to-jwt": (ann, eve, "open/a"),
        "of-jwt": (eve, ann, "open/a"),
        "of-removed": (removed, ann, "open/a"),
        "of-unlisted": (bob, ann, "open/a"),
        "to-identity": (signature_login("to-identity"), identity, "prod/a"),
        "of-identity": (identity, signature_login("of-identity"), "prod/a"),
        "of-device": (device, signature_login("of-device"), "prod/a"),
        "to-token": (identity, token_login(token("prod/#")), "prod/a"),
    }
    for client_id, (former, _, topic) in pairs.items():
        leave(Wire.open(near.port, client_id, 5, **former, **KEPT), topic)
        back.publish_acked(topic, "private")
    call(near, "DELETE", "/users/removed")
    for node in set(nodes):
        change(node, "access", users=[u for u in CONFIG["access"]["users"] if u["name"] != "bob"])
        wait_until(lambda n=node: n.api.get("/api/v1/users/removed")[0] == 404, what="the removal")
    for client_id, (_, later, _) in pairs.items():
        new = Wire.open(far.port, client_id, 5, **later, **KEPT)
        assert not new.connack.session_present, client_id
        assert rest_of_queue(new, back, client_id) == [], client_id


@pytest.mark.parametrize("login", ["signature", "device", "token"])
def test_who_resumes_the_session_of_an_access_key(deploy, login):
    near, far = nodes = start(deploy, commands=True)
    former = {"id": "LTAI5tFormer", "secret": CONFIG["product"]["keys"][0]["secret"]}
    for node in set(nodes):
        change(node, "product", keys=[*CONFIG["product"]["keys"], former])
    old = signature_login("c") | {"user": "Signature|LTAI5tFormer|i"}
    leave(Wire.open(near.port, "c", 5, **old, **KEPT), "prod/a")
    back, commands = user(near, "back"), Commands(near.api, "c")
    back.publish_acked("prod/a", "subscribed")
    back.publish_acked("prod/p2p/c", "personal")
    commands.put("command", topic="prod/a")
    if login == "device":
        call(far, "POST", "/devices", {"clientId": "c", "key": "d", "secret": "pw"})
    new = {
        "signature": signature_login("c"),
        "device": device_login("c", "d", "pw"),
        "token": token_login(token("prod/#")),
    }[login]
    new = Wire.open(far.port, "c", 5, **new, **KEPT)
    assert new.connack.session_present == (login != "token")
    if login == "token":
        assert commands.outcome("command")[:2] == ("dropped", "not_authorized")
    else:
        assert {new.take().payload for _ in range(3)} == {b"subscribed", b"personal", b"command"}
    assert rest_of_queue(new, back) == []


class Model:
    """The session of one client ID, which the users take from each other."""

    FILTERS = ("open/a", "open/+", "open/b", "$share/g/open/jobs/x", "id/c", "granted", "own/%u")
    # For each: its role, and what its grants allow and deny.
    USERS = {  # noqa: RUF012
        "ann": ("default", None, None),
        "plain": ("default", None, None),
        "granted": ("default", "granted", None),
        "granted2": ("default", "granted", None),
        "denied": ("default", None, "open/b"),
        "c": ("other", None, None),  # owns the client ID, so it is never refused
    }

    def __init__(self):
        self.user, self.filters, self.queue = None, set(), []

    @staticmethod
    def matches(topic_filter, topic):
        pattern = topic_filter.removeprefix("$share/g/").replace("+", "[^/]+")
        return re.fullmatch(pattern, topic) is not None

    def may_subscribe(self, name, topic_filter):
        _, granted, denied = self.USERS[name]
        if denied and self.matches(topic_filter, denied):
            return False
        return topic_filter != "granted" or granted is not None

    def publish(self, topic, payload):
        if topic == "open/p2p/c" or any(self.matches(f, topic) for f in self.filters):
            self.queue.append((topic, payload))

    def log_in(self, name):
        """Whether the session is resumed."""
        former, self.user = self.user, name
        if former == name:
            return True
        if (
            former
            and self.USERS[former][0] == self.USERS[name][0]
            and all("open/" in f and self.may_subscribe(name, f) for f in self.filters)
        ):
            self.queue = [m for m in self.queue if m[0] != "open/p2p/c"]
            return True
        self.filters, self.queue = set(), []
        return False


def test_nothing_forbidden_is_delivered_and_nothing_permitted_is_lost(deploy):
    nodes, model, chance = start(deploy), Model(), random.Random(SEED)
    for name, (role, granted, denied) in list(Model.USERS.items())[1:]:
        grants = [{"filter": granted}] if granted else []
        grants += [{"filter": denied, "deny": "subscribe"}] if denied else []
        add_user(nodes, name, role=role, grants=grants)
    back, handovers = user(nodes[0], "back"), 0
    for step in range(80):
        former, name = model.user, chance.choice(list(Model.USERS))
        if former == "c" and name != "c":  # another role would be refused
            call(nodes[0], "DELETE", "/clients/c/session")
            model, former = Model(), None
        client = log_in(chance.choice(nodes), "c", name, **ONE_AT_A_TIME)
        resumes, where = model.log_in(name), f"step {step}: {former} to {name}"
        if model.filters or not resumes:  # an empty session may be replaced
            assert client.connack.session_present == resumes, where
        handovers += resumes and former != name and bool(model.queue)
        if chance.random() < 0.6:
            got = rest_of_queue(client, back)
            # A group's messages have no order among the others.
            got += [client.take().payload.decode() for _ in model.queue[len(got) :]]
            assert sorted(got) == sorted(payload for _, payload in model.queue), where
            ordered = [p for topic, p in model.queue if "jobs" not in topic]
            assert [p for p in got if p in ordered] == ordered, where
            model.queue = []
            wanted = chance.choice(Model.FILTERS).replace("%u", name)
            allowed = model.may_subscribe(name, wanted)
            assert client.subscribe(wanted, 1) == (1 if allowed else 0x87), where
            model.filters |= {wanted} if allowed else set()
            if chance.random() < 0.7:
                client.go_offline()
        topics = ["open/a", "open/b", "open/jobs/x", "open/p2p/c", "id/c", "granted", f"own/{name}"]
        for i in range(chance.randrange(6)):
            topic = chance.choice(topics)
            back.publish_acked(topic, f"{step}.{i}")
            model.publish(topic, f"{step}.{i}")
    assert handovers > 0
