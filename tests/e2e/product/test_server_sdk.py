"""Backends of Alibaba Cloud's "Message Queue for MQTT": its official Java server-sdk over AMQP."""

import socket
import time

import pytest
from kit.amqp import Amqp
from kit.node import free_ports, wait_until
from kit.operator import reload, rewrite
from kit.server_sdk import KEY, SECRET, Sdk
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]
RULES = [
    {"id": "home", "type": "outbound", "topic": "home", "queue": "home_up"},
    {"id": "presence", "type": "status", "group": "GID_lamp", "queue": "presence"},
]


@pytest.fixture
def node(java_tools, make_node):
    node = make_node(
        {
            "product": {
                "keys": [{"id": KEY, "secret": SECRET}],
                "topics": ["home"],
                "device_role": "",
            },
            "rules": RULES,
        },
        start=False,
    )
    (node.amqp_port,) = free_ports(1)
    node.config["listeners"].append(
        {"name": "backends", "transport": "amqp", "address": f"127.0.0.1:{node.amqp_port}"}
    )
    return node.start()


def test_the_official_sdk_sends_receives_and_loses_nothing_in_a_restart(node, uid):
    lamp = Wire.open(node.port, "GID_lamp@@@1", 4)
    lamp.subscribe("home/cmd", 1)
    with Sdk(node.amqp_port, "--topic", "home", "--status", "GID_lamp").ready() as sdk:
        # To devices: by topic, and to one of them without a subscription. Other topics are refused.
        assert sdk.send("home/cmd", "on") and lamp.take().payload == b"on"
        assert (
            sdk.send("home/p2p/GID_lamp@@@1", "only you") and lamp.take().payload == b"only you"
        )
        assert not sdk.send("other/cmd", "no")

        # From devices, with who has sent it and when. What the program refuses comes again.
        lamp.publish_acked("home/state/lamp", "1")
        got = wait_until(lambda: sdk.all("body"), what="a message of a device")[0]
        assert (got["topic"], got["client"], got["body"]) == (
            "home/state/lamp",
            "GID_lamp@@@1",
            "1",
        ), got
        assert abs(int(got["born"]) / 1000 - time.time()) < 60
        lamp.close()
        wait_until(
            lambda: "OFFLINE" in [m["status"] for m in sdk.all("status")],
            what=lambda: str(sdk.lines),
        )
        assert (
            "ONLINE" in [m["status"] for m in sdk.all("status")]
            and sdk.all("status")[0]["client"] == "GID_lamp@@@1"
        )

        # The node ends in the middle of the stream. The SDK comes back by itself, with the
        # signature of its first start.
        sent, pub = [], Wire.open(node.port, f"{uid}p", 4)
        for n in range(200):
            pub.publish_acked("home/state/x", f"{n}")
            sent.append(f"{n}")
            if n == 100:
                node.kill9()
                node.start()
                pub = Wire.open(node.port, f"{uid}p", 4)
        wait_until(
            lambda: set(sdk.bodies()) >= set(sent),
            60,
            lambda: f"all come; missing {set(sent) - set(sdk.bodies())}",
        )


def test_what_the_program_refuses_comes_again(node, uid):
    pub = Wire.open(node.port, f"{uid}p", 4)
    with Sdk(node.amqp_port, "--topic", "home").ready() as sdk:
        pub.publish_acked("home/x", "reject me once")
        pub.publish_acked("home/x", "fine")
        wait_until(lambda: sdk.bodies() == ["fine"], what=lambda: str(sdk.lines))
        wait_until(lambda: sdk.bodies() == ["fine", "reject me once"], what=lambda: str(sdk.lines))


def test_a_wrong_secret_and_a_topic_without_a_rule_are_told(node):
    with Sdk(node.amqp_port, secret="wrong") as sdk:
        wait_until(lambda: sdk.process.poll() is not None, what="it gives up")
        assert "AuthenticationFailure" in "".join(sdk.errors), sdk.errors
    with Sdk(node.amqp_port, "--topic", "other") as sdk:
        wait_until(lambda: sdk.process.poll() is not None, what="it gives up")
        assert sdk.errors, sdk.errors


def test_a_program_that_never_acknowledges_and_strangers_hold_up_nobody(node, uid):
    pub = Wire.open(node.port, f"{uid}p", 4)
    for n in range(1500):
        pub.publish("home/x", f"{n}", 1)
    for _ in range(1500):
        pub.expect("puback")
    strangers = [socket.create_connection(("127.0.0.1", node.amqp_port)) for _ in range(500)]
    silent, other = (Amqp(node.amqp_port, KEY, SECRET) for _ in range(2))
    silent.consume("home")
    got = {silent.take()[1] for _ in range(1000)}
    silent.socket.settimeout(1)
    with pytest.raises(TimeoutError):
        silent.take()  # 1,000 are the limit
    other.consume("home")
    number = 0
    for _ in range(500):
        number, body = other.take()
        got.add(body)
    assert len(got) == 1500
    other.ack(number, multiple=True)
    silent.close()  # what it had comes again at once, to who is there
    again = [other.take()[1] for _ in range(1000)]
    assert len(set(again)) == 1000
    for s in strangers:
        s.close()


def test_programs_that_have_gone_do_not_use_up_the_deliveries_of_a_message(node, uid):
    for _ in range(20):
        gone = Amqp(node.amqp_port, KEY, SECRET)
        gone.consume("home")
        gone.close()
    there = Amqp(node.amqp_port, KEY, SECRET)
    there.consume("home")
    Wire.open(node.port, uid, 4).publish_acked("home/x", "1")
    assert there.take()[1] == b"1"


def test_the_password_of_a_device_is_none_of_a_backend(node):
    with pytest.raises(AssertionError, match="the signature is wrong"):
        Amqp(node.amqp_port, KEY, SECRET, signed=b"GID_lamp@@@1")


def test_a_program_does_not_read_a_queue_that_has_other_topics_too(node):
    billing = {"id": "billing", "type": "outbound", "topic": "billing", "queue": "home_up"}
    rewrite(node, rules=[*RULES, billing])
    assert reload(node)[0] == 200
    with pytest.raises(AssertionError, match="a dedicated queue"):
        Amqp(node.amqp_port, KEY, SECRET).consume("home")
