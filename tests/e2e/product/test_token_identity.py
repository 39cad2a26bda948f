"""A token of the cloud product is valid for any client ID, so it proves no identity."""

import pytest

from kit.commands import Commands
from kit.permissions import (
    KEPT,
    KEY,
    SECRET,
    call,
    connack,
    signature_login,
    token,
    token_login,
    upload,
    with_token,
)
from kit.product import sign
from kit.receipts import DONE, reload
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
DOOR = "GID_a@@@door"
ADMIN_KEY = {"name": "admin", "secret": "0123456789abcdef0123", "role": "admin"}
CONFIG = {
    "commands": {"enabled": True, "subscribe_wait_ms": 0},
    "product": {"keys": [{"id": KEY, "secret": SECRET}], "topics": ["home"], "device_role": ""},
}


@pytest.mark.parametrize("fields", [{}, {"user": KEY}], ids=["recorded user", "named user"])
def test_a_command_waits_for_a_token_that_allows_its_topic(deploy, fields):
    near, far = deploy.pair(CONFIG)
    with_token(near, DOOR, token("home/door/#"), **KEPT).go_offline()
    door = Commands(near.api, DOOR)
    door.put("direct", topic=f"home/p2p/{DOOR}", **fields)
    door.put("pin", topic="home/door/pin", **fields)
    client = with_token(far, DOOR, token("home/lamp/#"), **KEPT)
    assert client.take().payload == b"direct"
    far.await_log("command_withheld")
    assert door.get("pin")["state"] == "queued"
    upload(client, token("home/door/#"))
    assert client.take().payload == b"pin" and door.outcome("pin") == DONE


def test_a_device_credential_can_reserve_its_client_id(deploy):
    node = deploy.single(CONFIG | {"http": {"keys": [ADMIN_KEY]}})
    node.api.key = ADMIN_KEY["secret"]
    credential = call(node, "POST", "/devices", {"clientId": DOOR})
    lamp = token_login(token("home/lamp/#"))
    assert connack(node, DOOR, **lamp) == 0x87
    reload(node, {"product": {"reserve_credential_ids": False}})
    assert connack(node, DOOR, **lamp) == 0
    reload(node, {"product": {"reserve_credential_ids": True}})
    user, password = f"DeviceCredential|{credential['key']}|i", sign(DOOR, credential["secret"])
    device = Wire.open(node.port, DOOR, 5, user=user, password=password)
    assert connack(node, DOOR, **lamp) == 0x87
    Commands(node.api, DOOR).put("open", topic=f"home/p2p/{DOOR}")
    assert device.take().payload == b"open"

    assert connack(node, "GID_a@@@lamp", **lamp) == 0
    assert connack(node, DOOR, **signature_login(DOOR)) == 0
    call(node, "DELETE", f"/devices/{DOOR}")
    assert connack(node, DOOR, **lamp) == 0
