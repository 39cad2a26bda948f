"""The official Python SDK of the replaced product, with only the endpoint changed, over HTTPS."""

import base64
import hashlib
import hmac
import json
import time

import pytest
from alibabacloud_onsmqtt20200420 import models
from alibabacloud_onsmqtt20200420.client import Client
from alibabacloud_tea_openapi.models import Config
from Tea.exceptions import TeaException

from kit.certificates import Authority
from kit.node import free_ports, wait_until
from kit.product import INSTANCE, KEY, SECRET
from kit.wire import Wire

pytestmark = pytest.mark.dunlin


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("product"))


@pytest.fixture
def node(make_node, authority):
    pair, (port,) = authority.server(f"server{time.monotonic_ns()}"), free_ports(1)
    started = make_node(
        {
            "product": {
                "keys": [{"id": KEY, "secret": SECRET}],
                "device_role": "",
                "topics": ["home"],
                "instance": INSTANCE,
                "address": f"127.0.0.1:{port}",
                "tls": {"certificate": str(pair.certificate), "key": str(pair.key)},
            }
        }
    )
    started.openapi_port = port
    return started


def sdk(node, authority, secret=SECRET, **more):
    config = Config(
        access_key_id=KEY,
        access_key_secret=secret,
        endpoint=f"127.0.0.1:{node.openapi_port}",
        ca=str(authority.certificate),
        **more,
    )
    return Client(config)


def code_of(call, request):
    with pytest.raises(TeaException) as caught:
        call(request)
    return caught.value.code


@pytest.mark.parametrize("algorithm", [None, "v2"])
def test_a_backend_sends_a_message_and_sees_who_is_online(node, authority, algorithm):
    backend = sdk(node, authority, signature_algorithm=algorithm)
    name = "GID_a@@@<script>"
    asked = models.QuerySessionByClientIdRequest(instance_id=INSTANCE, client_id=name)
    assert backend.query_session_by_client_id(asked).body.online_status is False
    device = Wire.open(node.port, name)
    assert backend.query_session_by_client_id(asked).body.online_status is True
    both = models.BatchQuerySessionByClientIdsRequest(
        instance_id=INSTANCE, client_id_list=[name, "nobody"]
    )
    told = backend.batch_query_session_by_client_ids(both).body.online_status_list
    assert [(one.client_id, one.online_status) for one in told] == [(name, True), ("nobody", False)]
    sent = backend.send_message(
        models.SendMessageRequest(
            instance_id=INSTANCE, mqtt_topic=f"home/p2p/{name}", payload="a+b/c==é*~"
        )
    )
    assert sent.body.msg_id
    assert device.expect("publish").payload == "a+b/c==é*~".encode()
    closed = models.CloseConnectionRequest(instance_id=INSTANCE, client_id=name)
    assert backend.close_connection(closed).body.success is True
    wait_until(
        lambda: backend.query_session_by_client_id(asked).body.online_status is False,
        what="it is offline",
    )


def test_errors_have_the_form_that_the_sdk_reads(node, authority):
    backend = sdk(node, authority)
    ask = backend.query_session_by_client_id
    request = models.QuerySessionByClientIdRequest(instance_id=INSTANCE, client_id="a")
    stranger = sdk(node, authority, "WrongSecret0123456789")
    assert code_of(stranger.query_session_by_client_id, request) == "SignatureDoesNotMatch"
    assert code_of(ask, models.QuerySessionByClientIdRequest(instance_id=INSTANCE)) == (
        "ParameterCheckFailed"
    )
    other = models.QuerySessionByClientIdRequest(instance_id="mqtt-cn-other", client_id="a")
    assert code_of(ask, other) == "InstancePermissionCheckFailed"
    elsewhere = models.SendMessageRequest(instance_id=INSTANCE, mqtt_topic="other/a", payload="x")
    assert code_of(backend.send_message, elsewhere) == "PermissionCheckFailed"
    sni = models.SetSniConfigRequest(mqtt_instance_id=INSTANCE, default_certificate="1")
    assert code_of(backend.set_sni_config, sni) == "UnsupportedOperation"
    too_long = models.AddCustomAuthConnectBlackRequest(
        instance_id=INSTANCE, client_id="a" * 5_000_000
    )
    assert code_of(backend.add_custom_auth_connect_black, too_long) == "RequestEntityTooLarge"
    assert SECRET not in node.log()


@pytest.mark.parametrize("algorithm", [None, "v2"])
def test_a_message_may_have_the_64_kb_of_the_product(node, authority, algorithm):
    device, payload = Wire.open(node.port, "GID_a@@@1"), "é" * 32768
    request = models.SendMessageRequest(
        instance_id=INSTANCE, mqtt_topic="home/p2p/GID_a@@@1", payload=payload
    )
    for _ in range(2):
        sdk(node, authority, signature_algorithm=algorithm).send_message(request)
        assert device.take().payload == payload.encode()
        node.api.call("POST", "/api/v1/reload")


def test_a_token_lets_a_device_in(node, authority):
    backend = sdk(node, authority)
    applied = backend.apply_token(
        models.ApplyTokenRequest(
            instance_id=INSTANCE,
            resources="home/a,home/b/#",
            actions="R,W",
            expire_time=int(time.time() * 1000) + 3_600_000,
        )
    )
    token = applied.body.token
    state = models.QueryTokenRequest(instance_id=INSTANCE, token=token)
    assert backend.query_token(state).body.token_status is True
    assert (
        backend.query_token(
            models.QueryTokenRequest(instance_id=INSTANCE, token="x" + token)
        ).body.token_status
        is False
    )
    device = Wire.open(
        node.port, "GID_a@@@1", version=4, user=f"Token|{KEY}|{INSTANCE}", password=f"RW|{token}"
    )
    device.close()


def test_the_black_list_is_a_list_of_bans(node, authority):
    backend = sdk(node, authority)
    for name in ("GID_a@@@2", "GID_a@@@1"):
        backend.add_custom_auth_connect_black(
            models.AddCustomAuthConnectBlackRequest(client_id=name, instance_id=INSTANCE)
        )
    asked = models.QueryCustomAuthConnectBlackRequest(instance_id=INSTANCE, size=1)
    first = backend.query_custom_auth_connect_black(asked).body.data
    assert [one.client_id for one in first.results] == ["GID_a@@@1"]
    bans = json.loads(node.api.get("/api/v1/bans")[1])["bans"]
    assert {b["by"] for b in bans} == {KEY}
    backend.delete_custom_auth_connect_black(
        models.DeleteCustomAuthConnectBlackRequest(client_id="GID_a@@@1", instance_id=INSTANCE)
    )
    left = backend.query_custom_auth_connect_black(asked).body.data
    assert [one.client_id for one in left.results] == ["GID_a@@@2"]


def test_a_device_logs_in_with_the_credential_that_the_backend_made(node, authority):
    backend, name = sdk(node, authority), "GID_a@@@lamp"
    made = backend.register_device_credential(
        models.RegisterDeviceCredentialRequest(instance_id=INSTANCE, client_id=name)
    ).body.device_credential
    user = f"DeviceCredential|{made.device_access_key_id}|{INSTANCE}"
    signature = hmac.new(made.device_access_key_secret.encode(), name.encode(), hashlib.sha1)
    password = base64.b64encode(signature.digest()).decode()
    Wire.open(node.port, name, user=user, password=password).close()
    listed = backend.list_device_credential_client_id(
        models.ListDeviceCredentialClientIdRequest(
            instance_id=INSTANCE, group_id="GID_a", page_size="10"
        )
    ).body.device_credential_client_id_list
    assert listed.client_id_list == [name]
