"""Rules on a RocketMQ that asks for credentials (ACL 2.0)."""
import time

import pytest

from kit.node import wait_until
from kit.operator import reload
from kit.rules import FAST, await_rule
from kit.slow import HANG_S
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.rocketmq, pytest.mark.timeout(240)]
RUN = f"{int(time.time()) % 1_000_000:x}"


@pytest.fixture
def guarded(guarded_rocketmq):
    return guarded_rocketmq


def test_a_refused_credential_is_told_and_made_good(guarded, make_node, uid):
    queue = f"e2e_auth_{RUN}"
    guarded.topics(queue, groups=["DUNLIN_back"])
    config = {"rocketmq": guarded.config(access_key="admin", secret_key="wrong"),
              "rules": [{"id": "report", "type": "outbound", "topic": "sensors", "queue": queue}]}
    node = make_node(config)
    p = Wire.open(node.port, f"{uid}p", 5)
    for n in range(5):
        p.publish_acked("sensors/x", f"{uid}:{n}")  # stored: the device does not feel it
    rule = wait_until(lambda: (r := node.api.rule("report"))["state"] == "misconfigured" and r, HANG_S,
                      lambda: f"misconfigured; seen {node.api.rule('report')}")
    assert rule["lag"] == 5 and rule["sent"] == 0 and rule["lastError"], rule
    # Not always the first line: a proxy that has just started may be too slow for a connection.
    wait_until(lambda: "state=misconfigured" in node.log(), 90, node.log_tail)
    told = [line for line in node.log().splitlines() if "report" in line and line.split()[1] in ("warn", "error")]
    assert 1 <= len(told) <= 3, node.log_tail()  # one clear line, not one for every try
    assert any("access_key" in line or "credential" in line for line in told), told
    persistent = {"clean": False, "props": {"session_expiry": 600}}
    Wire.open(node.port, f"{uid}s", 5, **persistent).subscribe("back/#", 1)
    node.stop()
    # The operator mends the configuration: what was stored arrives, and comes back through an inbound rule.
    node.config["rocketmq"]["secret_key"] = "admin-secret"
    node.config["rules"].append({"id": "back", "type": "inbound", "queue": queue, "topic": "back"})
    s = None
    node.start()
    try:
        s = Wire.open(node.port, f"{uid}s", 5, **persistent)
        got = {s.take(60).payload for _ in range(5)}
        assert got == {f"{uid}:{n}".encode() for n in range(5)}
        wait_until(lambda: node.api.rule("report")["state"] == "running" and node.api.rule("report")["lag"] == 0, HANG_S,
                   lambda: f"running again; seen {node.api.rule('report')}")
    finally:
        if s:
            s.close()


@pytest.mark.parametrize("key", ["endpoint", "name_servers"])
def test_a_reload_reads_the_secret_key_file_again(guarded, make_node, tmp_path, key):
    queue, secret = f"e2e_{key}_{RUN}", tmp_path / "secret"
    guarded.topics(queue, groups=[queue])
    secret.write_text("wrong\n")
    servers = {"endpoint": guarded.endpoint, "name_servers": [f"127.0.0.1:{guarded.name_server}"]}
    section = {key: servers[key], "access_key": "admin", "secret_key_file": str(secret)}
    rules = [
        {"id": "up", "type": "outbound", "topic": "up", "queue": queue, **FAST},
        {"id": "back", "type": "inbound", "topic": "back", "queue": queue, "group": queue, **FAST},
    ]
    node = make_node({"rocketmq": section, "rules": rules})
    device = Wire.open(node.port, "device", 5)
    device.publish_acked("up", "x")
    for rule in ("up", "back"):
        await_rule(node, rule, state="misconfigured")
    secret.write_text("admin-secret\n")
    assert reload(node)[0] == 200
    await_rule(node, "up", sent=1)

    def comes_back():  # a new group skips what is older than its start
        device.publish_acked("up", "x")
        return node.api.rule("back")["taken"]

    wait_until(comes_back, 90, lambda: str(node.api.rules()), every=0.3)
