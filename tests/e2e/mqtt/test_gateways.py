"""Mosquitto as a gateway, and brokers that the bridge has to suit."""

import ssl

import pytest

from kit import wire
from kit.certificates import Authority
from kit.mock_backends import MockBroker
from kit.node import wait_until
from kit.operator import reload, rewrite
from kit.rules import FAST, await_rule
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
STATE = "$SYS/broker/connection/{}/state"
IS_CA = "basicConstraints = critical, CA:TRUE\nkeyUsage = keyCertSign\n"
UP = {"id": "up", "type": "outbound", "connector": "remote", "topics": ["up/#"], **FAST}


def monitor_on(node):
    monitor = node.client("monitor", 5)
    monitor.subscribe("$SYS/broker/connection/#", 1)
    return monitor


def will_on(topic):
    return {"topic": topic, "payload": b"0", "qos": 1, "retain": True}


def test_a_mosquitto_gateway_reports_its_state(deploy, make_mosquitto):
    near, far = deploy.pair()
    monitor = monitor_on(far)
    bridge = "connection site7", f"address 127.0.0.1:{near.port}", "remote_clientid site7"
    gateway = make_mosquitto(*bridge, "topic site/# out 1")
    got = monitor.take()
    assert (got.topic, got.payload) == (STATE.format("site7"), b"1")
    gateway.kill9()
    assert monitor.take().payload == b"0"

    far.stop()
    got = monitor_on(far.start()).take()
    assert (got.topic, got.payload, got.retain) == (STATE.format("site7"), b"0", True)


def test_only_its_own_state_and_only_if_its_role_allows_it(deploy):
    def role(name, *filters):
        return {"name": name, "client_id": "any", "topics": [{"filter": f} for f in filters]}

    roles = [role("default", "#"), role("anonymous", "$SYS/broker/connection/#")]
    node = deploy.single({"access": {"roles": roles, "users": [{"name": "u", "password": "pw"}]}})
    monitor = monitor_on(node)
    for client_id, topic, login in [
        ("a", STATE.format("b"), {}),
        ("a", "$SYS/broker/connection/a/other", {}),
        ("a", STATE.format("a"), {"user": "u", "password": "pw"}),
    ]:
        gateway = node.client(client_id, 5, will=will_on(topic), **login)
        assert gateway.publish_acked(topic, "1", retain=True) == 0x87
        gateway.reset()
    monitor.expect_nothing()
    node.client("c", 5, will=will_on(STATE.format("c"))).reset()
    assert monitor.take().topic == STATE.format("c")


def test_a_state_counts_toward_the_limit_on_retained_messages(deploy):
    node = deploy.single({"limits": {"retained_messages_max": 1}})
    codes = [node.client(n, 5).publish_acked(STATE.format(n), "1", retain=True) for n in "ab"]
    assert codes[0] < 0x80 and codes[1] == 0x97


def test_a_listener_without_subscription_identifiers(deploy):
    node = deploy.single(start=False)
    node.config["listeners"][0]["subscription_identifiers"] = False
    flows = node.start().client("flows", 5)
    assert flows.connack.props["subscription_ids_available"] == 0
    for topic_filter in ("home/door", "#"):
        flows.subscribe(topic_filter, 1)
    node.client("door").publish_acked("home/door", "open")
    assert flows.take().props == {}
    flows.expect_nothing()
    flows.send(wire.subscribe(9, [("a", 1)], 5, props={"subscription_id": [1]}))
    assert flows.expect_closed()[-1].reason == 0xA1


class OldBroker(MockBroker):
    """Ignores an MQTT 5 CONNECT, and closes the connection at QoS 1."""

    def _respond(self, connection, first, body):
        if wire.NAMES[first >> 4] == "connect" and body[6] == 5:
            return True
        if wire.NAMES[first >> 4] != "publish":
            return super()._respond(connection, first, body)
        publish = wire.decode(first, body, 4)
        if publish.qos == 0:
            self.accepted.append(publish)
        return publish.qos == 0


@pytest.mark.parametrize(
    "keys, hint",
    [({}, "mqtt.version"), ({"version": "v3_1_1"}, "mqtt.qos_max"), (None, None)],
    ids=["version", "qos", "both"],
)
def test_the_bridge_suits_an_old_broker_or_names_the_key(deploy, keys, hint):
    with OldBroker(version=4) as remote:
        keys = {"version": "v3_1_1", "qos_max": 0} if keys is None else keys
        connector = remote.connector(request_timeout_ms=1000, **keys)
        node = deploy.single({"connectors": [connector], "rules": [UP]})
        node.client("meter").publish_acked("up/1", "x")
        if hint:
            wait_until(lambda: hint in await_rule(node, "up").get("lastError", ""))
        else:
            wait_until(lambda: remote.payloads() == ["x"])


def test_a_changed_qos_max_reaches_the_subscription(deploy):
    with MockBroker(version=4) as remote:
        down = UP | {"type": "inbound"}
        node = deploy.single({"connectors": [remote.connector(qos_max=0)], "rules": [down]})
        await_rule(node, "up", state="running")
        wait_until(lambda: remote.subscribes)
        rewrite(node, connectors=[remote.connector()])
        assert reload(node)[0] == 200
        wait_until(lambda: len(remote.subscribes) == 2)


@pytest.mark.parametrize("name", ["12345", "appliance.example"])
def test_the_bridge_verifies_the_configured_name(deploy, tmp_path, name):
    ca, requested = Authority(tmp_path), []
    pair = ca.issue("appliance", name)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pair.certificate, pair.key)
    context.sni_callback = lambda _, asked, __: requested.append(asked)
    with MockBroker(tls=context) as remote:
        tls = {"ca": str(ca.certificate)}
        connectors = [
            remote.connector(client_id=c, tls=tls | {"server_name": expected}) | {"name": c}
            for c, expected in (("right", name), ("wrong", "1" + name))
        ]
        rules = [UP | {"id": c["name"], "connector": c["name"]} for c in connectors]
        node = deploy.single({"connectors": connectors, "rules": rules})
        node.client("meter").publish_acked("up/1", "x")
        await_rule(node, "right", sent=1)
        await_rule(node, "wrong", state="misconfigured")
        assert remote.payloads() == ["x"] and name in requested


def test_a_listener_trusts_an_intermediate_ca_but_not_its_siblings(deploy, tmp_path):
    root = Authority(tmp_path)
    issuers = [Authority(tmp_path, name) for name in ("devices", "others")]
    for ca in issuers:
        pair = root.issue(ca.folder.name, ca.folder.name, "DNS:ca", extensions=IS_CA)
        ca.certificate, ca.key = pair.certificate, pair.key
    node = deploy.single(start=False)
    node.add_tls(root.server(), ca=str(issuers[0].certificate), client_certificate="required")
    node.start()

    def connect(ca):
        context = root.client_context(ca.issue("meter", "meter"))
        plain = Wire.dial(node.tls_port, 10)
        Wire.open(None, "meter", sock=context.wrap_socket(plain, server_hostname="localhost"))

    connect(issuers[0])
    with pytest.raises((wire.Closed, OSError)):
        connect(issuers[1])
