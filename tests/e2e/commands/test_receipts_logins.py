"""Commands for devices that log in with the cloud product's tokens and device credentials."""

import pytest

from kit.commands import Commands
from kit.device_credentials import device_login
from kit.permissions import ADMIN, CONFIG, call, token, upload, with_token
from kit.receipts import await_withheld

pytestmark = pytest.mark.dunlin
CLIENT_ID = "GID_a@@@1"


@pytest.fixture
def node(make_node):
    """It has a command without a user, which a token for another topic does not get."""
    started = make_node(CONFIG | {"commands": {"enabled": True, "subscribe_wait_ms": 0}})
    started.api.key = ADMIN
    Commands(started.api, CLIENT_ID).put("1", topic="prod/set", requires="nothing")
    return started


@pytest.fixture
def denied(node):
    device = with_token(node, CLIENT_ID, token("prod/other"))
    await_withheld(node, CLIENT_ID)
    return device


def test_a_new_token_releases_a_withheld_command(denied):
    upload(denied, token("prod/#"))
    assert denied.take().payload == b"1"


def test_a_device_credential_gets_what_a_token_was_denied(node, denied):
    device, code = device_login(node, call(node, "POST", "/devices", {"clientId": CLIENT_ID}))
    assert code == 0 and device.take().payload == b"1"
    assert [p.kind for p in denied.expect_closed()] == ["disconnect"]
