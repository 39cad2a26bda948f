"""rules[].when_blocked: what publishers see at a full spool, and while a `delivered` rule lags."""

import re
import time
from collections import Counter

import pytest

from kit import wire
from kit.deployment import DISK, deployments
from kit.mock_backends import MockBroker, MockWebhook
from kit.node import wait_until
from kit.rules import FAST, await_rule, change_rule, check, command, fill_spool
from kit.wire import Nothing

pytestmark = pytest.mark.dunlin
QUOTA_EXCEEDED = 0x97
EMBEDDED = {"id": "up", "type": "outbound", "topic": "up", "queue": "up"}
REPORTS = [f"report {n}" for n in range(10)]


class Site:
    """A node with two rules for `up`. The endpoint of `blocked` is down, and also takes `old`."""

    def __init__(self, deploy, blocked, healthy, limits, keys):
        self.blocked, self.healthy = blocked, healthy
        blocked.answer = lambda payloads: 503
        hooks = {"blocked": blocked, "healthy": healthy}
        connectors = [hook.connector() | {"name": name} for name, hook in hooks.items()]
        common = FAST | {"type": "outbound", "order": "device", "spool_bytes_max": "1MiB"}
        rules = [
            common | {"id": "blocked", "connector": "blocked", "topics": ["up", "old"]} | keys,
            common | {"id": "healthy", "connector": "healthy", "topics": ["up"]},
        ]
        self.node = deploy.single({"connectors": connectors, "rules": rules, "limits": limits})

    def rule(self):
        return self.node.api.rule("blocked")

    def fill_spool(self):
        """Until not even an empty message fits."""
        filler = self.node.client("filler", 5)
        for exponent in range(19, 6, -1):
            filler.publish_acked("old", "x" * 2**exponent)

        def is_full():
            before = self.rule()["taken"]
            return filler.publish_acked("old") == QUOTA_EXCEEDED or self.rule()["taken"] == before

        wait_until(is_full, every=0)

    def make_rule_lag(self):
        """Returns the number of messages in the spool, more than its next request would take."""
        early = self.node.client("early")
        early.send(b"".join(wire.publish("old", "x", 4, 1, pid) for pid in range(100, 110)))
        gate = "dunlin_gate_waiting_publishers"
        wait_until(lambda: any(name == gate for name, _ in self.node.api.metrics()), what=gate)
        return self.rule()["lag"]

    def end_outage(self):
        self.blocked.answer = lambda payloads: 200


@pytest.fixture
def make_site(deploy):
    with MockWebhook() as blocked, MockWebhook() as healthy:
        yield lambda limits=None, **keys: Site(deploy, blocked, healthy, limits or {}, keys)


def received(hook, last):
    """What the endpoint has accepted on `up`, once that includes `last`."""
    wait_until(lambda: last in hook.payloads(), what=f"{last[:20]!r} at the endpoint")
    return [m["payload"] for m in hook.accepted if m["topic"] == "up"]


def test_a_full_spool_forgets_the_messages_of_a_device_that_leaves(make_site):
    site = make_site({"forget_waiting_after_ms": "1h"})
    site.fill_spool()
    assert "forgotten" not in command(site.node, "status")
    device = site.node.client("device")
    for report in REPORTS:
        device.publish("up", report, 1)
    device.expect_nothing()
    device.ping()
    device.close()
    wait_until(lambda: site.node.api.metrics()["dunlin_messages_forgotten_total", ()] == 10)
    assert re.search(r"^forgotten messages +10,", command(site.node, "status"), re.MULTILINE)
    assert site.node.api.rule("healthy")["taken"] == 0


@pytest.mark.parametrize(("keys", "qos"), [({}, 1), ({}, 2), ({"when_blocked": "wait"}, 1)])
def test_an_mqtt3_device_waits_at_a_full_spool(make_site, keys, qos):
    site = make_site(**keys)
    site.fill_spool()
    device = site.node.client("device")
    device.subscribe("down", 1)
    pids = [device.publish("up", report, qos) for report in REPORTS]
    device.expect_nothing()
    device.ping()
    site.node.client("operator").publish_acked("down", "command")
    assert device.take().payload == b"command"
    assert site.healthy.payloads() == []

    site.end_outage()
    assert [device.expect("puback" if qos == 1 else "pubrec").pid for _ in pids] == pids
    assert received(site.blocked, REPORTS[-1]) == REPORTS
    assert received(site.healthy, REPORTS[-1]) == REPORTS


def test_a_subscription_does_not_overtake_the_waiting_messages_of_its_client(make_site):
    site = make_site(when_blocked="wait", acknowledge="delivered", in_flight_max=1)
    site.make_rule_lag()
    device = site.node.client("device")
    device.subscribe("known", 0)
    device.publish("up", "waits", 1)
    device.publish("known", "behind it", 1)
    device.subscribe("known", 0)  # as after a reconnect
    device.expect_nothing()
    assert site.healthy.payloads() == []

    device.subscribe("up", 0)
    assert received(site.healthy, "waits") == ["waits"]
    assert device.take().payload == b"behind it"
    device.expect_nothing()


@pytest.mark.parametrize("end", ["close", "disconnect"])
def test_waiting_messages_keep_their_order_when_the_connection_ends(make_site, end):
    site = make_site({"forget_waiting_after_ms": 0}, when_blocked="wait")
    site.fill_spool()
    backend = site.node.client("backend", clean=False)
    backend.subscribe("up", 1)
    device = site.node.client("device")
    device.publish("up", "first", 1)
    device.publish("up", "second", 0)
    device.ping()
    getattr(device, end)()
    assert [backend.take().payload for _ in range(2)] == [b"first", b"second"]


def test_the_device_that_fills_the_spool_stays_connected(make_site):
    site = make_site()
    device = site.node.client("device")
    reports = [str(n).ljust(100_000) for n in range(15)]  # ten of them fit
    for report in reports[:9]:
        device.publish_acked("up", report)
    with pytest.raises(Nothing):
        for count in range(10, len(reports) + 1):
            device.publish("up", reports[count - 1], 1)
            device.expect("puback", 0.5)

    site.end_outage()
    device.expect("puback")
    assert received(site.blocked, reports[count - 1]) == reports[:count]
    assert received(site.healthy, reports[count - 1]) == reports[:count]


@pytest.mark.parametrize("keys", [{}, {"when_blocked": "wait"}, {"acknowledge": "delivered"}])
def test_what_a_full_spool_refuses_reaches_nobody(make_site, keys):
    site = make_site(when_blocked=keys.get("when_blocked", "refuse"))
    site.fill_spool()
    change_rule(site.node, "blocked", **keys)
    watcher = site.node.client("watcher", clean=False)
    watcher.subscribe("up", 2)
    device = site.node.client("device", 5)
    before = site.rule()["refused"]
    for qos in (1, 2):
        assert device.publish_acked("up", "refused", qos, retain=True) == QUOTA_EXCEEDED
    device.publish("up", "at most once", 0)
    assert watcher.take().payload == b"at most once"
    wait_until(lambda: site.rule()["refused"] >= before + 3, what="the count")
    watcher.subscribe("up", 2)
    watcher.expect_nothing()

    site.end_outage()
    await_rule(site.node, "blocked", lag=0, state="running")
    assert device.publish_acked("up", "accepted") == 0
    assert received(site.blocked, "accepted") == ["accepted"]
    assert received(site.healthy, "accepted") == ["at most once", "accepted"]


def test_a_full_spool_stores_wills_and_due_delayed_messages(make_site):
    site = make_site()
    site.fill_spool()
    site.node.client("device", will={"topic": "up", "payload": "will", "qos": 1}).close()
    received(site.healthy, "will")
    assert site.node.client("timer", 5).publish_acked("$delayed/1/up", "delayed") == 0
    received(site.healthy, "delayed")
    site.end_outage()
    wait_until(lambda: {"will", "delayed"} <= set(site.blocked.payloads()), what="both")


@deployments(DISK)
def test_a_spool_is_still_blocked_after_a_restart(make_site):
    site = make_site()
    site.fill_spool()
    site.node.stop()
    site.node.start()
    wait_until(lambda: "its spool is full" in command(site.node, "status"), what="the status")


def test_a_full_bridge_refuses_the_api_and_another_full_rule_does_not(deploy):
    def post(topic, payload, qos=1):
        message = {"topic": topic, "payload": payload, "qos": qos}
        return node.api.call("POST", "/api/v1/messages", message)[0]

    full = {"type": "outbound", "paused": True, "spool_bytes_max": "1MiB"}
    with MockBroker() as remote:
        bridge = full | {"id": "bridge", "connector": "remote", "topics": ["far"]}
        rules = [bridge, EMBEDDED | full]
        node = deploy.single({"connectors": [remote.connector()], "rules": rules})
        for topic in ("far", "up"):
            fill_spool(node, topic)
        watcher = node.client("watcher")
        watcher.subscribe("+", 1)
        assert post("far", "refused") == post("far", "refused", 2) == 422
        assert post("up", "not for that rule") == 200
        assert watcher.take().payload == b"not for that rule"

        change_rule(node, "bridge", paused=False)
        await_rule(node, "bridge", lag=0)
        assert post("far", "accepted") == 200
        assert watcher.take().payload == b"accepted"
        wait_until(lambda: remote.payloads()[-1] == "accepted", what="the bridge delivers")
        assert "refused" not in remote.payloads()


def test_with_wait_retries_do_not_grow_the_spool_of_a_delivered_rule(make_site):
    limits = {"forget_waiting_after_ms": 50}
    site = make_site(limits, when_blocked="wait", acknowledge="delivered", in_flight_max=1)
    before = site.make_rule_lag()

    def attempt():
        device = site.node.client("device")
        pids = [device.publish("up", report, 1) for report in REPORTS]
        device.ping()
        return device, pids

    for _ in range(4):
        device, _ = attempt()
        device.expect_nothing(0.2)
        device.close()
    device, pids = attempt()
    assert site.rule()["lag"] == before

    site.end_outage()
    assert [device.expect("puback").pid for _ in pids] == pids
    assert device.publish_acked("up", "last") == 0
    for hook in (site.blocked, site.healthy):
        copies = Counter(received(hook, "last"))
        assert list(copies) == [*REPORTS, "last"] and max(copies.values()) == 1


def test_with_wait_mqtt5_is_refused_when_a_delivered_rule_lags_for_too_long(make_site):
    limits = {"rule_timeout_ms": 500}
    site = make_site(limits, when_blocked="wait", acknowledge="delivered", in_flight_max=1)
    before = site.make_rule_lag()
    old, new = site.node.client("old"), site.node.client("new", 5)
    old.publish("up", "waits", 1)
    began = time.monotonic()
    assert new.publish_acked("up", "refused") == QUOTA_EXCEEDED
    assert time.monotonic() - began > 0.4
    assert site.rule()["lag"] == before
    old.expect_nothing()
    old.ping()
    assert site.healthy.payloads() == []


def test_with_drop_only_the_full_rule_misses_messages(make_site):
    site = make_site(when_blocked="drop")
    site.fill_spool()
    before = site.rule()["dropped"]
    subscriber = site.node.client("subscriber")
    subscriber.subscribe("up", 1)
    devices = [site.node.client(f"device{version}", version) for version in (4, 5)]
    reports = []
    for device in devices:
        for qos in (1, 2):
            reports.append(f"version {device.version}, QoS {qos}")
            assert device.publish_acked("up", reports[-1], qos) == 0
            assert subscriber.take().payload.decode() == reports[-1]
            assert received(site.healthy, reports[-1]) == reports
    await_rule(site.node, "blocked", dropped=before + len(reports))

    site.end_outage()
    await_rule(site.node, "blocked", lag=0, state="running")
    assert devices[0].publish_acked("up", "accepted") == 0
    assert received(site.blocked, "accepted") == ["accepted"]


def checked(binary, folder, **keys):
    return check(binary, folder, {"access": {"anonymous": True}, "rules": [EMBEDDED | keys]})


def test_a_delivered_rule_cannot_drop(dunlin_bin, tmp_path):
    assert checked(dunlin_bin, tmp_path, when_blocked="drop").returncode == 0
    done = checked(dunlin_bin, tmp_path, when_blocked="drop", acknowledge="delivered")
    assert done.returncode != 0
    assert "when_blocked" in done.stderr and "delivered" in done.stderr


def test_check_warns_about_a_delivered_rule_without_the_key(dunlin_bin, tmp_path):
    def warns(**keys):
        done = checked(dunlin_bin, tmp_path, **keys)
        assert done.returncode == 0, done.stderr
        return any("warning" in s and "when_blocked" in s for s in done.stderr.splitlines())

    assert not warns()
    assert not warns(acknowledge="delivered", when_blocked="wait")
    assert not warns(acknowledge="delivered", when_blocked="refuse")
    assert warns(acknowledge="delivered")
