"""No sender is told to repeat a message that the node still holds."""

import contextlib
import json
import time
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait

import pytest
from alibabacloud_onsmqtt20200420 import models
from alibabacloud_onsmqtt20200420.client import Client
from alibabacloud_tea_openapi.models import Config

import kit.sites
import kit.waiting_requests
from kit.node import free_ports, merge, wait_until
from kit.product import INSTANCE, KEY, SECRET
from kit.rules import await_rule
from kit.sessions import stored
from kit.sites import inbound
from kit.waiting_requests import answered, await_one_refusal
from kit.wire import Wire

deploy_both = kit.sites.deploy_both
begin = kit.waiting_requests.begin
pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(600)]
HELD = {"topic": "home/lamp", "payload": "on"}
UNRELATED = {"topic": "other", "payload": "on"}
WAITS_MAX = 18  # three quarters of http.connections_max


@pytest.fixture
def node(make_node, database):
    """Messages for node.lamp wait until node.link.heal()."""
    address = f"127.0.0.1:{free_ports(1)[0]}"
    keys = [{"id": KEY, "secret": SECRET}]
    config = {
        "store": {"postgresql": {"lease_ms": 60_000}},
        "http": {"connections_max": 24, "bodies_bytes_max": 150_000},
        "product": {"keys": keys, "topics": ["home"], "device_role": "", "address": address},
    }
    with contextlib.closing(database.link()) as link:
        node = make_node(merge(link.config(), config))
        node.link, node.lamp = link, stored(node, "lamp")
        node.sdk = Client(
            Config(access_key_id=KEY, access_key_secret=SECRET, endpoint=address, protocol="http")
        )
        node.lamp.subscribe("home/lamp", 1)
        link.cut()
        yield node
        link.heal()
        node.kill9()


def send_message(node):
    request = models.SendMessageRequest(instance_id=INSTANCE, mqtt_topic="home/lamp", payload="on")
    return node.sdk.send_message(request)


def check_unconfirmed(call):
    response = call.getresponse()
    body = json.load(response)
    assert (response.status, response.getheader("Retry-After")) == (503, None)
    assert f"{body['messageId']} may still arrive" in body["hint"]
    assert "again" not in body["hint"]


def check_unconfirmed_action(error):
    assert (error.code, error.data["statusCode"]) == ("ServiceUnavailable", 503)
    assert f"{error.data['MsgId']} may still arrive" in error.message


def test_a_publish_waits_8_s_and_then_names_its_message(node, begin):
    with ThreadPoolExecutor() as pool:
        began = time.monotonic()
        call, action = begin(node, "POST", "messages", HELD), pool.submit(send_message, node)
        check_unconfirmed(call)
        assert time.monotonic() - began > 7.5
        check_unconfirmed_action(action.exception())
    node.link.heal()
    assert [node.lamp.take(60).payload for _ in range(2)] == [b"on"] * 2
    assert "messageId" not in node.api.call("POST", "/api/v1/messages", {})[1]


@pytest.mark.parametrize("count, size", [(WAITS_MAX, 1), (1, 100_000)], ids=["requests", "bodies"])
def test_the_longest_wait_makes_room_for_another_publish(node, begin, count, size):
    payload = {"payload": "x" * size}
    calls = [begin(node, "POST", "messages", HELD | payload) for _ in range(count)]
    time.sleep(3)  # longer than the shortest wait
    assert answered(calls) == []
    assert node.api.call("POST", "/api/v1/messages", UNRELATED | payload)[0] == 200
    # The two responses travel on different connections, in either order.
    wait_until(lambda: answered(calls), what="the end of the longest wait")
    (ended,) = answered(calls)
    check_unconfirmed(ended)


def test_a_waiting_batch_holds_memory_for_its_copies(node, begin):
    body = {"topics": ["home/lamp", *(f"other/{n}" for n in range(99))], "payload": "x" * 100}
    held = begin(node, "POST", "messages/batch", body)
    unmatched = ("dunlin_messages_dropped_total", (("reason", "no_subscriber"),))
    wait_until(lambda: node.api.metrics()[unmatched] >= 99, what="the batch's other topics")
    later = body | {"topics": [f"later/{n}" for n in range(100)]}

    def has_made_room():
        status, text = node.api.call("POST", "/api/v1/messages/batch", later)
        assert status == 200 or "http.bodies_bytes_max" in text, text
        return status == 200 and answered([held])

    wait_until(has_made_room, what="the end of the longest wait")
    assert json.load(held.getresponse())["results"][0]["status"] == "unconfirmed"


def test_publishes_and_long_polls_leave_a_quarter_to_others(node, begin):
    poll = "queues/empty/messages?group=g&wait=1m"
    await_one_refusal([begin(node, "GET", poll) for _ in range(WAITS_MAX + 1)])
    await_one_refusal([begin(node, "POST", "messages", HELD) for _ in range(7)])
    stalled = [begin(node, "GET", "clients/unknown") for _ in range(6)]
    for path in ("/healthz", "/metrics", "/api/v1/troubles"):
        assert node.api.get(path)[0] == 200
    node.link.heal()
    assert not any(b"too many" in call.getresponse().read() for call in stalled)


def test_send_message_leaves_other_actions_open(node):
    with ThreadPoolExecutor(WAITS_MAX + 2) as pool:
        calls = [pool.submit(send_message, node) for _ in range(WAITS_MAX + 1)]
        _, waiting = wait(calls, return_when=FIRST_COMPLETED)
        query = models.QuerySessionByClientIdRequest(instance_id=INSTANCE, client_id="lamp")
        assert node.sdk.query_session_by_client_id(query).body.online_status

        time.sleep(2.5)  # longer than the shortest wait
        pool.submit(send_message, node)
        ended, _ = wait(waiting, return_when=FIRST_COMPLETED)
        check_unconfirmed_action(ended.pop().exception())
        node.link.heal()


def test_a_grpc_rule_holds_messages_beyond_their_invisible_time(rocketmq, deploy_both):
    topic = rocketmq.topic(queues=1)
    sites = deploy_both(
        rocketmq,
        lambda group: [inbound(topic, group, commands=True)],
        grpc=True,
        commands={"enabled": True, "open_max": 1},
        limits={"receiver_stall_ms": "1h"},
    )

    def all_consume():
        rocketmq.put_aged(topic, b"probe", 0)
        return all(any(n.api.rule("down")["sent"] for n in site.nodes) for site in sites)

    wait_until(all_consume, 90, "the new groups consume", every=1)
    gateways = [Wire.open(site.nodes[0].port, "gateway", 5, keep_alive=0) for site in sites]
    for name in ("a", "b"):
        rocketmq.put_aged(topic, name.encode(), 0, UNIQ_KEY=name, mqttSecondTopic="/p2p/gateway")
    time.sleep(70)  # two renewals
    for site in sites:
        assert sum(node.api.rule("down")["lag"] for node in site.nodes) == 1

    for site, gateway in zip(sites, gateways, strict=True):
        assert {gateway.take().payload for _ in range(2)} == {b"a", b"b"}
        rules = [await_rule(node, "down", lag=0) for node in site.nodes]
        assert not any("acknowledging" in rule["lastError"] for rule in rules)


def test_a_renewed_batch_arrives_once(local_rocketmq, deploy_both):
    topic = local_rocketmq.topic(queues=1)
    sites = deploy_both(
        local_rocketmq,
        lambda group: [inbound(topic, group, commands=True)],
        grpc=True,
        commands={"enabled": True, "open_max": 1},
        limits={"receiver_stall_ms": "1h"},
    )

    def all_consume():
        local_rocketmq.put_aged(topic, b"probe", 0)
        return all(any(n.api.rule("down")["sent"] for n in site.nodes) for site in sites)

    def totals(field):
        return [sum(node.api.rule("down")[field] for node in site.nodes) for site in sites]

    wait_until(all_consume, 90, "the new groups consume", every=1)
    gateways = [Wire.open(site.nodes[0].port, "gateway", 5, keep_alive=0) for site in sites]
    batch = [str(n).encode() for n in range(10)]
    local_rocketmq.put(topic, batch, mqttSecondTopic="/p2p/gateway")
    time.sleep(35)  # one renewal
    assert totals("lag") == [len(batch) - 1] * 2
    for gateway in gateways:
        assert sorted(gateway.take().payload for _ in batch) == batch
    wait_until(lambda: totals("lag") == [0, 0], what="all are acknowledged")

    # A copy of a command that has ended does not reach the device, so count at the rule.
    before = totals("taken")
    time.sleep(65)  # the renewed invisible time
    assert totals("taken") == before
