"""Rules that speak TLS with a real RocketMQ."""
import time

import pytest

from kit.certificates import Authority
from kit.node import wait_until
from kit.operator import reload, rewrite
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]
QUEUE = f"e2e_tls_{int(time.time()) % 1_000_000:x}"


def test_a_wrong_authority_is_told_once_and_a_reload_mends_it(rocketmq, rocketmq_authority, make_node, tmp_path, uid):
    rocketmq.topics(QUEUE, groups=["DUNLIN_back"])
    stranger = Authority(tmp_path, "stranger")

    def connection(authority):
        return rocketmq.config(tls={"ca": str(authority.certificate)})

    node = make_node({"rocketmq": connection(stranger), "rules": [
        {"id": "up", "type": "outbound", "topic": "sensors", "queue": QUEUE, "retry_max_ms": 200},
        {"id": "back", "type": "inbound", "topic": "commands", "queue": QUEUE, "retry_max_ms": 200}]})
    p, s = Wire.open(node.port, f"{uid}p", 5), Wire.open(node.port, f"{uid}s", 5)
    s.subscribe("commands/#", 1)
    for n in range(20):
        assert p.publish_acked("sensors/a", str(n)) == 0
    for rule in ("up", "back"):
        wait_until(lambda: (r := node.api.rule(rule))["state"] == "misconfigured" and "rocketmq.tls.ca" in r["lastError"],
                   20, lambda: str(node.api.rules()))

    def told():
        return [line for line in node.log().splitlines() if "certificate" in line]

    wait_until(lambda: len(told()) >= 2, 90, node.log_tail)
    time.sleep(3)  # each rule tries again and again meanwhile
    assert len(told()) == 2, "one line for each rule\n" + node.log_tail()

    rewrite(node, rocketmq=connection(rocketmq_authority))
    status, answer = reload(node)
    assert status == 200 and [c["key"] for c in answer["changed"]] == ["rocketmq.tls.ca"], answer
    assert sorted(int(s.take(30).payload) for _ in range(20)) == list(range(20))
