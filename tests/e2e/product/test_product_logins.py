"""Logins with hashed passwords, and as clients of Alibaba Cloud's product do it."""

import base64
import hashlib
import json
import subprocess

import pytest

from kit import wire
from kit.product import SECRET, sign
from kit.slow import WAIT_S
from kit.wire import Wire

pytestmark = pytest.mark.dunlin


def mosquitto_hash(password, salt=b"0123456789ab", rounds=101):
    """What mosquitto_passwd writes behind the name."""
    digest = hashlib.pbkdf2_hmac("sha512", password.encode(), salt, rounds)
    return f"$7${rounds}${base64.b64encode(salt).decode()}${base64.b64encode(digest).decode()}"


CONFIG = {
    "access": {
        "users": [
            {"name": "plain", "password": "pw"},
            {"name": "hashed", "hash": mosquitto_hash("pw")},
        ]
    },
    "product": {
        "keys": [{"id": "LTAI5tTest", "secret": SECRET}],
        "topics": ["home"],
        "device_role": "",
    },
}


def log_in(broker, client_id, user, password):
    """Version 3.1.1, as these clients."""
    c = Wire(broker.port, 4)
    c.send(wire.connect(client_id, 4, user=user, password=password))
    return c, c.expect("connack").reason


def token(broker, topic, actions="RW", seconds=3600):
    done = subprocess.run(
        [
            broker.binary,
            "access",
            "token",
            "--config",
            str(broker.config_path),
            "LTAI5tTest",
            topic,
            "--actions",
            actions,
            "--seconds",
            str(seconds),
        ],
        capture_output=True,
        text=True,
        timeout=WAIT_S,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout.strip()


@pytest.mark.parametrize("farm, warnings", [({}, 1), ({"order": "device"}, 0)])
def test_a_request_for_order_without_an_ordered_rule_logs_one_warning(make_node, farm, warnings):
    rules = [
        {"id": topic, "type": "outbound", "topic": topic, "queue": topic} | order
        for topic, order in (("home", {"order": "device"}), ("farm", farm))
    ]
    node = make_node(CONFIG | {"rules": rules})
    for name in ("GID_test@@@1", "GID_test@@@2"):
        c, _ = log_in(node, name, "Signature|LTAI5tTest|mqtt-cn-1", sign(name))
        assert c.publish_acked("$SYS/enableOrderMsg", '{"order":"true"}') == 0
        c.disconnect()
    node.stop()
    assert node.log().count("order_request_ignored") == warnings


def test_a_signature_is_good_for_its_client_id_alone(broker):
    user = "Signature|LTAI5tTest|mqtt-cn-1"
    c, code = log_in(broker, "GID_test@@@1", user, sign("GID_test@@@1"))
    assert code == 0
    assert c.subscribe("home/#", 1) == 1
    assert c.publish_acked("$SYS/enableOrderMsg", '{"order":"true"}') == 0
    c.publish("elsewhere", "x", 1)
    c.expect_closed()
    assert log_in(broker, "GID_test@@@2", user, sign("GID_test@@@1"))[1] == 4
    assert log_in(broker, "x", "Signature|nobody|i", sign("x", ""))[1] == 4


def test_a_token_opens_its_topics_and_can_be_replaced(broker):
    user = "Token|LTAI5tTest|mqtt-cn-1"
    c, code = log_in(
        broker, "any", user, f"R|{token(broker, 'home/a/#', 'R')}|W|{token(broker, 'home/b', 'W')}"
    )
    assert (code, c.subscribe("home/a/x", 1)) == (0, 1)
    c.publish_acked(
        "$SYS/uploadToken", json.dumps({"type": "R", "token": token(broker, "home/a/+", "R")})
    )
    assert c.subscribe("home/a/y", 1) == 1
    c.publish("$SYS/uploadToken", json.dumps({"type": "R", "token": "wrong"}), 1)
    told = [(p.topic, json.loads(p.payload)) for p in c.expect_closed() if p.kind == "publish"]
    assert told == [("$SYS/tokenInvalidNotice", {"code": 1})]


def test_a_client_hears_that_its_token_ends_soon(broker):
    c, code = log_in(broker, "any", "Token|LTAI5tTest|i", "RW|" + token(broker, "a", seconds=60))
    assert code == 0 and c.expect("publish").topic == "$SYS/tokenExpireNotice"


@pytest.mark.parametrize("password", ["", "x", "R|", "R|x|W", "||||||", "RW|" + sign("x")])
def test_a_bad_token_is_refused(broker, password):
    assert log_in(broker, "any", "Token|LTAI5tTest|i", password)[1] == 4


@pytest.mark.parametrize("user", ["plain", "hashed"])
def test_passwords_that_are_hashed(broker, user):
    assert log_in(broker, "c", user, "pw")[1] == 0
    assert log_in(broker, "c", user, "no")[1] == 4


def test_a_user_may_sign_with_the_password(broker):
    assert log_in(broker, "mine", "plain", sign("mine", "pw"))[1] == 0
    assert log_in(broker, "other", "plain", sign("mine", "pw"))[1] == 4


def test_no_secret_is_shown(broker):
    shown = subprocess.run(
        [broker.binary, "show-config", "--config", str(broker.config_path)],
        capture_output=True,
        text=True,
        timeout=WAIT_S,
    )
    assert "LTAI5tTest" in shown.stdout
    for secret in (SECRET, mosquitto_hash("pw"), sign("mine", "pw")):
        assert secret not in shown.stdout + broker.log()


def test_a_reload_reads_the_secret_of_a_key_again(make_node, tmp_path):
    file = tmp_path / "secret"
    file.write_text(SECRET)
    keys = [{"id": "LTAI5tTest", "secret_file": str(file)}]
    node = make_node({"product": {"keys": keys, "topics": ["home"], "device_role": ""}})
    user = "Signature|LTAI5tTest|any"
    assert log_in(node, "c1", user, sign("c1"))[1] == 0
    file.write_text("AnotherSecret0123456789")
    assert "product.keys" in node.api.call("POST", "/api/v1/reload")[1]
    assert log_in(node, "c1", user, sign("c1"))[1] == 4
    assert log_in(node, "c1", user, sign("c1", "AnotherSecret0123456789"))[1] == 0
