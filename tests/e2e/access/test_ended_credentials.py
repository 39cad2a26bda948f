"""A connection ends with its credential. Its session stays."""

import json
import time

import pytest

from kit.certificates import Authority, openssl, plain_certificate
from kit.client_certificates import connect
from kit.node import free_ports, wait_until
from kit.operator import reload, rewrite
from kit.outside_logins import SECRET, base64url, token
from kit.permissions import ADMIN, CONFIG, KEPT, call, change, is_thrown_out, user, will_to
from kit.slow import SLOW
from kit.wire import Wire

pytestmark = pytest.mark.dunlin


def start(deploy, tmp_path, **jwt):
    keys = tmp_path / "keys.json"
    keys.write_text(json.dumps({"keys": [{"kty": "oct", "k": base64url(SECRET)}]}))
    jwt = {"keys_file": str(keys), "issuer": "", "audience": ""} | jwt
    access = CONFIG["access"] | {"jwt": jwt}
    return deploy.single(CONFIG | {"access": access, "limits": {"will_grace_s": 2 * int(SLOW)}})


def with_jwt(node, name, seconds):
    login = {"user": name, "password": token(sub=name, seconds=seconds)}
    return Wire.open(node.port, name, 5, will=will_to(f"home/{name}/will"), **login, **KEPT)


def start_with_tls(deploy, ca, /, **tls):
    node = deploy.single(json.loads(json.dumps(CONFIG)), start=False)
    tls = {
        "ca": str(ca.certificate),
        "client_certificate": "required",
        "user_name_from": "cn",
    } | tls
    node.add_tls(ca.server(), **tls).start().api.key = ADMIN
    return node


def test_an_expired_token_ends_the_connection_and_a_return_cancels_the_will(deploy, tmp_path):
    node = start(deploy, tmp_path)
    back = user(node, "back")
    back.subscribe("home/+/will", 1)
    returns, stays_away = (with_jwt(node, name, 3 * SLOW) for name in ("returns", "away"))
    returns.subscribe("home/returns/in", 1)
    assert is_thrown_out(returns)
    assert back.publish_acked("home/returns/in", "missed") == 0
    returns = with_jwt(node, "returns", 600)
    assert returns.take().payload == b"missed"
    assert is_thrown_out(stays_away)
    assert back.take().topic == "home/away/will"
    back.expect_nothing(1)


def test_a_connection_may_outlive_its_token(deploy, tmp_path):
    node = start(deploy, tmp_path, disconnect_on_expiry=False)
    client = with_jwt(node, "eve", 2 * SLOW)
    client.expect_nothing(2 * SLOW + 0.5)
    client.ping()


def test_a_new_password_in_the_file_ends_the_connection(deploy):
    node = deploy.single(CONFIG)
    node.api.key = ADMIN
    ann, bob, back = user(node, "ann", **KEPT), user(node, "bob"), user(node, "back")
    ann.subscribe("home/ann/in", 1)
    users = CONFIG["access"]["users"]
    change(node, "access", users=[{"name": "ann", "password": "new"}, *users[1:]])
    assert is_thrown_out(ann)
    bob.ping()
    assert back.publish_acked("home/ann/in", "missed") == 0
    ann = Wire.open(node.port, "ann", 5, user="ann", password="new", **KEPT)
    assert ann.take().payload == b"missed"


def test_a_revoked_certificate_ends_the_connection(deploy, tmp_path):
    ca = Authority(tmp_path)
    pairs = {name: ca.issue(name, name) for name in ("first", "second", "good")}
    node = start_with_tls(deploy, ca)
    first, second, good = (connect(node, ca, pair, name)[0] for name, pair in pairs.items())

    ca.revoke(pairs["first"])
    listeners = json.loads(json.dumps(node.config["listeners"]))
    listeners[-1]["tls"]["crl"] = str(ca.write_crl())
    rewrite(node, listeners=listeners)
    assert reload(node)[0] == 200
    assert is_thrown_out(first)
    second.ping()

    ca.revoke(pairs["second"])
    ca.write_crl()  # without a reload
    assert is_thrown_out(second)

    past = ("-crl_lastupdate", "20200101000000Z", "-crl_nextupdate", "20200102000000Z")
    signer = ("-config", ca.config, "-cert", ca.certificate, "-keyfile", ca.key)
    openssl("ca", *signer, "-gencrl", *past, "-out", ca.crl)
    assert reload(node)[0] == 200
    good.expect_nothing()
    good.ping()


@pytest.mark.parametrize("moves", [False, True], ids=["same_port", "other_port"])
def test_a_crl_reaches_the_connections_of_a_renamed_listener(deploy, tmp_path, moves):
    ca = Authority(tmp_path)
    pairs = {name: ca.issue(name, name) for name in ("stolen", "good")}
    node = start_with_tls(deploy, ca, crl=str(ca.write_crl()))
    stolen, good = (connect(node, ca, pair, name)[0] for name, pair in pairs.items())
    for name in ("renamed", "again"):
        listeners = json.loads(json.dumps(node.config["listeners"]))
        listeners[-1]["name"] = name
        if moves:
            listeners[-1]["address"] = f"127.0.0.1:{free_ports(1)[0]}"
        rewrite(node, listeners=listeners)
        assert reload(node)[0] == 200
    ca.revoke(pairs["stolen"])
    ca.write_crl()
    assert is_thrown_out(stolen)
    good.ping()


def test_a_removed_ca_ends_the_connections_of_its_certificates(deploy, tmp_path):
    kept, removed, both = Authority(tmp_path), Authority(tmp_path, "removed"), tmp_path / "both.pem"
    both.write_text(kept.certificate.read_text() + removed.certificate.read_text())
    node = start_with_tls(deploy, kept, ca=str(both))
    stays = connect(node, kept, kept.issue("a", "a"), "a")[0]
    goes = connect(node, kept, removed.issue("b", "b"), "b")[0]
    both.write_text(kept.certificate.read_text())
    assert is_thrown_out(goes)
    stays.ping()


def test_an_expired_certificate_ends_the_connection(deploy, tmp_path):
    ca = Authority(tmp_path)
    node = start_with_tls(deploy, ca)
    lasting = connect(node, ca, ca.issue("old", "old", days=2_900_000), "old", keep_alive=0)[0]
    end = time.time() + 3 * SLOW
    lamp = connect(node, ca, plain_certificate(ca, "lamp", 3 * SLOW), "lamp", keep_alive=0)[0]
    assert is_thrown_out(lamp)
    assert time.time() > end - 1
    lasting.ping()


@pytest.mark.parametrize("place", ["catalog", "purge", "file"])
def test_removing_the_user_of_a_certificate_does_not_widen_its_permissions(deploy, tmp_path, place):
    ca = Authority(tmp_path)
    node, pair = start_with_tls(deploy, ca), ca.issue("lamp", "lamp")
    access, entry = CONFIG["access"], {"name": "lamp", "role": "reader"}
    change(
        node, "access", roles=[*access["roles"], {"name": "reader", "topics": [{"filter": "x"}]}]
    )
    if place == "file":
        change(node, "access", users=[*access["users"], entry | {"password": "pw"}])
        wait_until(
            lambda: "restricted/" in str(call(node, "GET", "/catalog/sums")), what="the name"
        )
        change(node, "access", users=access["users"])
    else:
        call(node, "POST", "/users", entry)
        call(
            node,
            *(("POST", "/users/lamp/purge") if place == "purge" else ("DELETE", "/users/lamp")),
        )
    node.stop()
    node.start()
    assert connect(node, ca, pair, "lamp")[1] == 0x87
    assert connect(node, ca, ca.issue("other", "other"), "other")[1] == 0
    call(node, "POST", "/users", {"name": "lamp"})
    assert connect(node, ca, pair, "lamp")[1] == 0
    call(node, "DELETE", "/users/lamp")  # it had the role default
    assert connect(node, ca, pair, "lamp")[1] == 0
