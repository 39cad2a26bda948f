"""What the official Python SDK changes in the catalog, and what devices and backends notice."""

import base64
import hmac
import json
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from alibabacloud_onsmqtt20200420 import models
from alibabacloud_onsmqtt20200420.client import Client
from alibabacloud_tea_openapi.models import Config, OpenApiRequest, Params
from alibabacloud_tea_util.models import RuntimeOptions
from Tea.exceptions import TeaException

from kit import wire
from kit.amqp import Amqp
from kit.api import Api
from kit.deployment import both_clusters
from kit.node import free_ports, wait_until
from kit.operator import reload, rewrite
from kit.product import INSTANCE, KEY, SECRET, act
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
ADMIN = "the-key-of-an-administrator"
BASE = {
    "product": {
        "keys": [{"id": KEY, "secret": SECRET}],
        "topics": ["home"],
        "device_role": "",
        "instance": INSTANCE,
    },
    "http": {"keys": [{"name": "admin", "role": "admin", "secret": ADMIN}]},
    "access": {"anonymous": False, "roles": [{"name": "default", "topics": [{"filter": "#"}]}]},
}
CLOSE = (10, 50)  # of an AMQP connection


@pytest.fixture
def node(make_node):
    openapi, amqp = free_ports(2)
    product = {**BASE["product"], "address": f"127.0.0.1:{openapi}"}
    rules = [{"id": "home", "type": "outbound", "topic": "home", "queue": "up"}]
    node = make_node({**BASE, "product": product, "rules": rules}, start=False)
    node.config["listeners"].append(
        {"name": "sdk", "transport": "amqp", "address": f"127.0.0.1:{amqp}"}
    )
    node.amqp_port, node.api.key = amqp, ADMIN
    node.sdk = Client(Config(KEY, SECRET, endpoint=product["address"], protocol="http"))
    return node.start()


def sign(client_id, secret):
    return base64.b64encode(hmac.digest(secret.encode(), client_id.encode(), "sha1")).decode()


def comes_in(node, client_id, user, password):
    c = Wire(node.port, 5)
    c.send(wire.connect(client_id, 5, user=user, password=password))
    return c if c.expect("connack").reason == 0 else None


def with_token(node, client_id, token):
    return comes_in(node, client_id, f"Token|{KEY}|{INSTANCE}", f"R|{token}")


def expect_revocation(device):
    notice = device.expect("publish")
    assert notice.topic == "$SYS/tokenInvalidNotice"
    assert json.loads(notice.payload) == {"code": 3, "type": "R"}
    device.expect_closed()


def in_an_hour():
    return int(time.time() + 3600) * 1000


def test_a_revoked_token_ends_for_good_and_others_stay(node):
    wanted = {"actions": "R", "expire_time": in_an_hour()}
    first, second = (act(node, "apply_token", resources="home/a", **wanted).token for _ in "12")
    one, other = with_token(node, "one", first), with_token(node, "other", second)
    assert act(node, "revoke_token", token=first).request_id
    expect_revocation(one)
    other.ping()
    other.publish("$SYS/uploadToken", json.dumps({"token": first, "type": "R"}), 1)
    expect_revocation(other)
    node.kill9()
    node.start()
    assert not with_token(node, "one", first) and with_token(node, "other", second)
    assert act(node, "query_token", token=first).token_status is False
    assert act(node, "revoke_token", token=first[:-8]) == "ParameterCheckFailed"
    assert first not in node.log()


@pytest.mark.parametrize("resources", ["other/a", "#", "home/a\0#", "home/#/a"])
def test_a_token_stays_below_the_topics_of_the_product(node, resources):
    answer = act(node, "apply_token", resources=resources, actions="R", expire_time=in_an_hour())
    assert answer == "PermissionCheckFailed"


@both_clusters
def test_a_revocation_holds_at_every_node(deploy):
    n1, n2 = deploy({**BASE, "access": {}})
    n1.api.key = ADMIN
    wanted = {"key": KEY, "filters": ["home/a"], "subscribe": True, "untilMs": in_an_hour()}
    made = json.loads(n1.api.call("POST", "/api/v1/tokens", wanted)[1])
    device = with_token(n2, "one", made["token"])
    assert n1.api.call("POST", "/api/v1/tokens/revoke", made)[0] == 200
    expect_revocation(device)


def test_groups_and_tags(node):
    north = json.dumps([{"key": "site", "value": "north"}])
    act(node, "create_group_id", group_id="GID_lamps", tags=north)
    act(node, "create_group_id", group_id="GID_doors")
    assert act(node, "create_group_id", group_id="GID_doors") == "GroupIdAlreadyExsited"
    assert act(node, "delete_group_id", group_id="instance") == "ParameterCheckFailed"
    assert act(node, "list_group_id", tags="{") == "ParameterCheckFailed"
    instance = {"resource_type": "instance", "resource_id": [INSTANCE]}
    tags = [models.TagResourcesRequestTag("site", "north"), models.TagResourcesRequestTag("a", "b")]
    assert act(node, "list_instances", tags=north).instances == []
    assert act(node, "tag_resources", tag=tags, **instance).data is True
    (lamps,) = act(node, "list_group_id", tags=north).data
    assert (lamps.group_id, lamps.tags[0].tag_value) == ("GID_lamps", "north")
    act(node, "delete_group_id", group_id="GID_lamps")
    assert [g.group_id for g in act(node, "list_group_id").data] == ["GID_doors"]
    assert len(act(node, "list_instances", tags=north).instances[0].mqtt_tags) == 2
    act(node, "untag_resources", tag_key=["site"], **instance)
    (left,) = act(node, "list_tag_resources", **instance).tag_resources
    assert (left.resource_id, left.tag_key, left.tag_value) == (INSTANCE, "a", "b")
    act(node, "untag_resources", all=True, **instance)
    assert act(node, "list_tag_resources", **instance).tag_resources == []


def test_the_messages_of_a_client_while_it_is_traced(node):
    def query(**page):
        window = {"client_id": "lamp", "begin_time": 0, "end_time": in_an_hour(), "page_size": 2}
        return act(node, "query_mqtt_trace_message_of_client", **window, **page)

    assert query(current_page=1) == "ResourceNotFound"
    assert node.api.call("POST", "/api/v1/traces", {"clientId": "lamp"})[0] == 201
    lamp = comes_in(node, "lamp", f"Signature|{KEY}|{INSTANCE}", sign("lamp", SECRET))
    for _ in range(1200):  # more than a page of the trace
        lamp.publish("home/a", "x")
    lamp.ping()
    act(node, "send_message", mqtt_topic="home/p2p/lamp", payload="on")
    lamp.take()
    lamp.ping()
    last = query(current_page=1, reverse=True)
    assert last.total == 1201
    assert [m.action for m in last.message_of_client_list] == ["sub", "pub_mqtt"]
    assert [len(query(current_page=n).message_of_client_list) for n in (601, 602)] == [1, 0]


def add_identity(node, name, mode="ORIGIN", secret="s", client_id=None):
    kind = {"identity_type": "CLIENT" if client_id else "USER", "client_id": client_id}
    return act(
        node, "add_custom_auth_identity", username=name, secret=secret, sign_mode=mode, **kind
    )


def permit(node, identity, topic, kind="USER", effect="ALLOW"):
    right = {"topic": topic, "permit_action": "PUB_SUB", "effect": effect}
    return act(node, "add_custom_auth_permission", identity=identity, identity_type=kind, **right)


def test_an_identity_has_its_sign_mode_and_no_right_but_its_own(node):
    add_identity(node, "plain")
    add_identity(node, "signs", "SIGNED")
    assert comes_in(node, "c", "signs", sign("c", "s")) and not comes_in(node, "c", "signs", "s")
    assert not comes_in(node, "c", "plain", sign("c", "s"))
    client = comes_in(node, "c", "plain", "s")
    assert client.subscribe("home/a", 1) == 0x87
    permit(node, "plain", "home/#")
    client.expect_closed()
    assert comes_in(node, "c", "plain", "s").subscribe("home/a", 1) == 1


def test_a_key_does_not_lift_a_denial_outside_its_topics(node):
    entry = {"clientId": "meter", "topics": [{"filter": "factory/safe", "deny": "all"}]}
    assert node.api.call("POST", "/api/v1/identities", entry)[0] == 201
    denial = {"identity": "meter", "identity_type": "CLIENT", "topic": "factory/safe"}
    assert act(node, "delete_custom_auth_permission", **denial) == "PermissionCheckFailed"
    assert "factory/safe" in node.api.get("/api/v1/identities/meter")[1]


def test_the_end_of_a_session_is_no_second_disconnect(node):
    login = {"user": f"Signature|{KEY}|{INSTANCE}", "password": sign("lamp", SECRET)}
    Wire.open(node.port, "lamp", 5, props={"session_expiry": 1}, **login).disconnect()
    wait_until(
        lambda: "session_ended" in node.api.get("/api/v1/clients/lamp/events")[1], what="it ends"
    )
    window = {"begin_time": 0, "end_time": in_an_hour(), "page_size": 9, "current_page": 1}
    trace = act(node, "query_mqtt_trace_device", client_id="lamp", **window)
    assert [e.action for e in trace.device_info_list] == ["connect", "disconnect", "close"]


def test_a_header_field_of_over_64_kib_is_refused(node):
    port = int(node.config["product"]["address"].split(":")[1])
    status, text = Api(port).call("GET", "/", headers={"X": "a" * 70_000})
    assert (status, json.loads(text)["Code"]) == (413, "RequestEntityTooLarge")


def test_an_sdk_at_the_port_of_the_api_hears_where_to_go(node):
    sdk = Client(Config(KEY, SECRET, endpoint=f"127.0.0.1:{node.http_port}", protocol="http"))
    with pytest.raises(TeaException, match=r"product\.address"):
        sdk.list_instances(models.ListInstancesRequest())


def test_a_client_id_has_a_secret_and_rights_of_its_own(node):
    add_identity(node, "fleet")
    permit(node, "fleet", "home/#")
    add_identity(node, "fleet", secret="own", client_id="c1")
    assert not comes_in(node, "c2", "fleet", "own") and not comes_in(node, "c1", "fleet", "s")
    client = comes_in(node, "c1", "fleet", "own")
    permit(node, "c1", "home/door", "CLIENT", "DENY")
    client.expect_closed()
    client = comes_in(node, "c1", "fleet", "own")
    assert (client.subscribe("home/a", 1), client.subscribe("home/door", 1)) == (1, 0x87)
    act(
        node,
        "delete_custom_auth_identity",
        username="fleet",
        identity_type="CLIENT",
        client_id="c1",
    )
    assert not comes_in(node, "c1", "fleet", "own")
    assert comes_in(node, "c1", "fleet", "s").subscribe("home/door", 1) == 0x87


def test_a_key_of_the_product_gets_no_more_rights_by_identities(node):
    node.api.call("POST", "/api/v1/users", {"name": "boss", "secret": "b"})
    assert act(node, "query_custom_auth_identity", size=9, username="boss").data.results == []
    assert add_identity(node, "boss") == "PermissionCheckFailed"
    add_identity(node, "boss", client_id="boss")
    assert not comes_in(node, "boss", "boss", "s")
    add_identity(node, "mine")
    assert permit(node, "mine", "#") == "PermissionCheckFailed"


def test_changes_at_the_same_time_all_stay_and_lists_have_pages(node):
    for n in range(7):
        add_identity(node, f"u{n}", client_id=f"c{n}" if n > 3 else None)
    with ThreadPoolExecutor(10) as threads:
        list(threads.map(lambda n: permit(node, "u0", f"home/{n}"), range(40)))
    assert len(act(node, "query_custom_auth_permission", size=100).data.results) == 40
    pages, token = [], None
    while token != "":
        page = act(node, "query_custom_auth_identity", size=3, next_token=token).data
        pages.append([one.username for one in page.results])
        token = page.next_token
    assert [len(page) for page in pages] == [3, 3, 1]
    assert len(set().union(*pages)) == 7


def test_identities_are_found_by_user_name_and_by_client_id(node):
    def find(**query):
        results = act(node, "query_custom_auth_identity", size=9, **query).data.results
        return sorted((one.username, one.client_id) for one in results)

    add_identity(node, "ann")
    for user, client_id in [("ann", "c1"), ("ann", "c2"), ("bob", "c3"), ("bob", "c2")]:
        add_identity(node, user, client_id=client_id)
    assert find(username="ann") == [("ann", ""), ("ann", "c1")]
    assert find(username="bob") == [("bob", "c2"), ("bob", "c3")]
    assert find(client_id="c2") == [("bob", "c2")]


def test_an_identity_reads_over_amqp_while_it_has_the_right(node):
    add_identity(node, "reader")
    permit(node, "reader", "home/#")
    with pytest.raises(AssertionError, match="signature is wrong"):
        Amqp(node.amqp_port, "reader", "wrong", custom=True, instance=INSTANCE)
    backend = Amqp(node.amqp_port, "reader", "s", custom=True, instance=INSTANCE)
    backend.consume("home")
    comes_in(node, "lamp", "reader", "s").publish_acked("home/a", "x")
    assert backend.take()[1] == b"x"
    permit(node, "reader", "home/door", effect="DENY")
    assert b"lost a permission" in backend.expect(CLOSE)


@pytest.mark.parametrize("how", ["secret", "ban"])
def test_an_amqp_connection_ends_with_its_key(node, how):
    backend = Amqp(node.amqp_port, KEY, SECRET, instance=INSTANCE)
    if how == "ban":
        node.api.call("POST", "/api/v1/bans", {"userName": KEY})
    else:
        rewrite(node, product={**node.config["product"], "keys": [{"id": KEY, "secret": "x" * 20}]})
        assert reload(node)[0] == 200
    backend.expect(CLOSE)


def raw_action(node, action, **query):
    """For parameters that this version of the SDK lacks, and for the JSON as it is."""
    params = Params(action, "2020-04-20", "HTTP", "/", "POST", "AK", "json", "formData", "RPC")
    request = OpenApiRequest(query={"InstanceId": INSTANCE, **query})
    return node.sdk.call_api(params, request, RuntimeOptions())["body"]


def test_groups_take_tags_as_a_list(node):
    north = {"Tag.1.Key": "site", "Tag.1.Value": "north"}
    raw_action(node, "CreateGroupId", GroupId="GID_north", **north)
    raw_action(node, "CreateGroupId", GroupId="GID_other")
    assert [g["GroupId"] for g in raw_action(node, "ListGroupId", **north)["Data"]] == ["GID_north"]
    assert raw_action(node, "ListInstances", **north)["Instances"] == []


def test_lists_have_their_frame_and_no_wrong_total(node):
    for action in ("ConnectBlack", "Identity", "Permission"):
        assert raw_action(node, "QueryCustomAuth" + action, Size="10")["Data"]["Results"] == []
    for n in range(3):
        act(node, "register_device_credential", client_id=f"GID_a@@@{n}")

    def page(**query):
        listed = raw_action(node, "ListDeviceCredentialClientId", GroupId="GID_a", **query)
        return listed["DeviceCredentialClientIdList"]

    first = page(PageSize="2")
    assert "Total" not in first and "Total" not in page(PageSize="2", NextToken=first["NextToken"])
    assert page(PageSize="2", PageNo="2")["Total"] == page(PageSize="3")["Total"] == 3


def test_a_device_trace_has_the_channel_of_the_status_events(node):
    status = {"id": "status", "type": "status", "group": "GID_a", "queue": "status"}
    rewrite(node, rules=[status])
    assert reload(node)[0] == 200
    name = "GID_a@@@1"
    comes_in(node, name, f"Signature|{KEY}|{INSTANCE}", sign(name, SECRET)).disconnect()
    channel = json.loads(node.api.queue_get("status", "g")[0].body)["channelId"]
    window = {"begin_time": 0, "end_time": in_an_hour(), "current_page": 1, "page_size": 10}

    def channels():
        trace = act(node, "query_mqtt_trace_device", client_id=name, **window)
        return [event.channel_id for event in trace.device_info_list]

    wait_until(lambda: channels() == [channel] * 3, what=channels)


def test_a_key_does_not_lift_the_ban_of_an_operator(node):
    assert node.api.call("POST", "/api/v1/bans", {"clientId": "bad"})[0] == 201
    for action in ("add", "delete"):
        black = action + "_custom_auth_connect_black"
        assert act(node, black, client_id="bad") == "PermissionCheckFailed"
        assert act(node, black, client_id="own").success
    assert [b["clientId"] for b in json.loads(node.api.get("/api/v1/bans")[1])["bans"]] == ["bad"]


def test_an_identity_does_not_take_the_name_of_another_login(node):
    rewrite(node, access={**BASE["access"], "users": [{"name": "ann", "password": "pw"}]})
    assert reload(node)[0] == 200
    assert node.api.call("POST", "/api/v1/users", {"name": "bob"})[0] == 201
    for name in ("ann", "bob", KEY):
        for kind in ({"identity_type": "USER"}, {"identity_type": "CLIENT", "client_id": "c"}):
            login = {"username": name, "secret": "s", "sign_mode": "ORIGIN", **kind}
            assert act(node, "add_custom_auth_identity", **login) == "PermissionCheckFailed", login
