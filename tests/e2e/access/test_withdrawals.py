"""A connection and a will last only as long as the login that they came from."""

import copy
import json
import os
import shutil
import socket
import ssl
import subprocess
import threading
import time
from http.server import ThreadingHTTPServer

import pytest

from kit import wire
from kit.certificates import Authority, plain_certificate
from kit.client_certificates import Fleet, connect
from kit.identities import Provider, Signer, run, with_jwt
from kit.node import wait_until
from kit.operator import dunlin, reload, rewrite
from kit.outside_logins import Service, log_in
from kit.permissions import (
    ADMIN,
    CONFIG,
    KEPT,
    OPEN,
    await_suspended,
    call,
    change,
    connack,
    is_thrown_out,
    user,
    will_to,
)
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
JWT = {"issuer": "id", "audience": "mqtt", "user_claim": "name"}
READ_ONLY = [{"filter": "news/#", "allow": "subscribe"}]


def start(make_node, **access):
    node = make_node(copy.deepcopy(CONFIG) | {"access": CONFIG["access"] | access})
    node.api.key = ADMIN
    return node


def replace_access(node, without=(), **keys):
    access = {k: v for k, v in node.config["access"].items() if k not in without}
    rewrite(node, access=access | keys)
    assert reload(node)[0] == 200


@pytest.mark.parametrize("roles", [{"roles": []}, {"enforce": False}], ids=["none", "tried"])
def test_a_removed_user_is_disconnected_without_enforced_roles(deploy, roles):
    users = CONFIG["access"]["users"][:2]
    node = start(deploy.single, users=users, **roles)
    ann, bob = user(node, "ann"), user(node, "bob")
    change(node, "access", users=users[1:])
    assert is_thrown_out(ann)
    bob.ping()


def test_a_login_method_takes_its_connections_with_it(deploy, tmp_path):
    old, new, service, file = Signer("old"), Signer("new"), Service(), tmp_path / "keys.json"
    both = [json.loads(s.keys)["keys"][0] for s in (old, new)]
    file.write_text(json.dumps({"keys": both}))
    jwt = JWT | {"keys_file": str(file)}
    http = {"url": f"http://127.0.0.1:{service.server_port}/"}
    node = start(deploy.single, **OPEN, users=CONFIG["access"]["users"][1:], jwt=jwt, http=http)
    call(node, "POST", "/users", {"name": "carl", "secret": "pw"})

    def with_token(signer, client_id):
        return Wire.open(node.port, client_id, 5, user="ann", password=signer.token())

    clients = {name: user(node, name) for name in ("bob", "carl", "of-the-service")}
    clients["anonymous"] = Wire.open(node.port, "guest", 5)
    clients |= {s.name: with_token(s, f"{s.name}@@@ann") for s in (old, new)}

    def expect_end_of(name):
        assert is_thrown_out(clients.pop(name)), name
        for other in clients.values():
            other.ping()

    replace_access(node, anonymous=False)
    expect_end_of("anonymous")
    replace_access(node, without=["http"])
    expect_end_of("of-the-service")
    file.write_text(new.keys)  # without a reload
    expect_end_of("old")
    replace_access(node, jwt=jwt | {"issuer": "another"})
    expect_end_of("new")
    replace_access(node, jwt=jwt)
    clients["token"] = with_token(new, "ann")
    replace_access(node, without=["jwt"])
    expect_end_of("token")
    replace_access(node, users=[*node.config["access"]["users"], {"name": "carl", "password": "x"}])
    expect_end_of("carl")
    service.shutdown()


def test_keys_that_leave_keys_url_only_stop_new_logins(make_node):
    signer, server = Signer("k"), ThreadingHTTPServer(("127.0.0.1", 0), Provider)
    server.keys, server.fetches = "", 0
    threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
    url = f"http://127.0.0.1:{server.server_port}/keys"
    node = with_jwt(make_node, keys_url=url, keys_refresh_s=1, keys_retry_s=1)

    def has_no_keys():
        return "access.jwt has no keys" in node.api.get("/api/v1/troubles")[1]

    wait_until(has_no_keys, what="the outage among the troubles")
    assert "access.jwt has no keys" in run(node, "status")
    server.keys = signer.keys
    wait_until(lambda: not has_no_keys(), what="the keys")
    client, code = log_in(node, "ann", signer.token())
    assert code == 0
    server.keys = '{"keys": []}'
    wait_until(has_no_keys, what="the empty key set")
    assert log_in(node, "ann", signer.token(), client_id="c2")[1] == 0x86
    guest = {"name": "anonymous", "client_id": "any", "topics": [{"filter": "#"}]}
    change(node, "access", anonymous=True, roles=[*node.config["access"]["roles"], guest])
    marker = Wire.open(node.port, "marker", 5)
    change(node, "access", anonymous=False)
    assert is_thrown_out(marker)
    client.ping()
    server.shutdown()


def test_the_configuration_can_decide_between_the_roles_of_a_token(make_node, tmp_path):
    signer, file = Signer("k"), tmp_path / "keys.json"  # its tokens list "reader", then "default"
    file.write_text(signer.keys)
    node = with_jwt(make_node, keys_file=str(file))
    assert log_in(node, "ann", signer.token())[0].subscribe("plant/a") == 0
    change(node, "access", jwt=node.config["access"]["jwt"] | {"role_order": "token"})
    assert log_in(node, "ann", signer.token())[0].subscribe("plant/a") == 0x87


def test_only_a_password_with_three_parts_is_a_token(make_node, tmp_path):
    signer, file = Signer("k"), tmp_path / "keys.json"
    file.write_text(signer.keys)
    node = start(make_node, **OPEN, users=[], jwt=JWT | {"keys_file": str(file)})
    call(node, "POST", "/users", {"name": "lamp", "secret": "eyJx8Kq2mP0aZr7T"})
    assert connack(node, "lamp", user="lamp", password="eyJx8Kq2mP0aZr7T") == 0
    assert connack(node, "ann", user="ann", password=Signer("k").token()) == 0x86


def test_a_waiting_will_goes_with_its_user_or_permission(deploy, tmp_path):
    ca = Authority(tmp_path)
    node = deploy.single(copy.deepcopy(CONFIG), start=False)
    node.add_tls(
        ca.server(), ca=str(ca.certificate), client_certificate="required", user_name_from="cn"
    )
    node.start().api.key = ADMIN
    names = ("replaced", "returned", "granted")
    for name in names:
        call(node, "POST", "/users", {"name": name, "secret": "pw"})
    back, pair = user(node, "back"), ca.issue("lamp", "lamp")
    back.subscribe("home/#", 1)
    # With a clean start, each session ends and its will is due.
    clients = [user(node, n, will=will_to(f"home/{n}/w", 3000), **KEPT) for n in names]
    clients.append(connect(node, ca, pair, "lamp", will=will_to("home/lamp/w", 3000), **KEPT)[0])
    for client in clients:
        client.close()
    connected = "/clients?connected=true"
    wait_until(lambda: len(call(node, "GET", connected)["clients"]) == 1, what="they are offline")
    node.stop()
    back = user(node.start(), "back")
    back.subscribe("home/#", 1)
    call(node, "POST", "/users", {"name": "replaced", "secret": "pw"})
    call(node, "DELETE", "/users/returned")
    call(node, "POST", "/users", {"name": "returned", "secret": "pw"})
    call(node, "POST", "/users", {"name": "lamp", "topics": READ_ONLY})
    call(node, "POST", "/users/granted/grants", {"filter": "rooms/7"})
    assert connect(node, ca, pair, "lamp")[1] == 0
    for name in names:
        user(node, name).disconnect()
    assert {back.take().topic for _ in range(2)} == {"home/replaced/w", "home/granted/w"}
    back.expect_nothing()


@pytest.mark.parametrize("how", ["role", "no_role", "replaced", "removed", "offline"])
def test_a_group_gets_the_messages_of_a_member_that_loses_its_permission(deploy, how):
    worker = {"name": "worker", "topics": [{"filter": "jobs"}]}
    roles = CONFIG["access"]["roles"]
    node = start(deploy.single, roles=[*roles, worker])
    call(node, "POST", "/users", {"name": "one", "secret": "pw", "role": "worker"})
    one, two = user(node, "one", **KEPT), user(node, "back", **KEPT)
    assert one.subscribe("$share/g/jobs", 1) == 1
    sender = Wire.open(node.port, "sender", 5, user="back", password="pw")
    for n in range(10):
        assert sender.publish_acked("jobs", str(n)) == 0
    for _ in range(10):
        one.expect("publish")  # never acknowledged
    assert two.subscribe("$share/g/jobs", 1) == 1
    if how == "role":
        change(node, "access", roles=[*roles, worker | {"topics": READ_ONLY}])
    elif how == "no_role":
        change(node, "access", roles=roles)
    elif how == "replaced":
        call(node, "POST", "/users", {"name": "one", "secret": "pw"})
    elif how == "removed":
        call(node, "DELETE", "/users/one")
    else:
        one.disconnect()
        wait_until(lambda: not call(node, "GET", "/clients/one/online")["online"], what="offline")
    if how == "role":  # it stays connected, and may still acknowledge them
        await_suspended(node, "one", "$share/g/jobs")
    elif how != "offline":
        assert is_thrown_out(one)
        assert {int(two.take().payload) for _ in range(10)} == set(range(10))
    call(node, "POST", "/users", {"name": "one", "secret": "pw"})
    one = user(node, "one", **KEPT)
    assert one.subscribe("home/one/marker", 1) == 1
    if how in ("offline", "role"):
        assert {int(two.take().payload) for _ in range(10)} == set(range(10))
    assert sender.publish_acked("home/one/marker") == 0
    assert one.take().topic == "home/one/marker"


@pytest.mark.parametrize("last_qos", [1, 2])
def test_a_demoted_member_returns_messages_by_their_own_qos(deploy, last_qos):
    worker = {"name": "worker", "topics": [{"filter": "jobs"}]}
    node = start(deploy.single, roles=[*CONFIG["access"]["roles"], worker])
    call(node, "POST", "/users", {"name": "one", "secret": "pw", "role": "worker"})
    one, two = user(node, "one", **KEPT), user(node, "back", **KEPT)
    assert one.subscribe("$share/g/jobs", 2) == 2
    sender = Wire.open(node.port, "sender", 5, user="back", password="pw")
    for qos in (2, 1):
        assert sender.publish_acked("jobs", f"QoS {qos}", qos) == 0
        one.expect("publish")  # never acknowledged
    assert one.subscribe("$share/g/jobs", last_qos) == last_qos
    assert two.subscribe("$share/g/jobs", 1) == 1
    one.disconnect()
    wait_until(lambda: not call(node, "GET", "/clients/one/online")["online"], what="offline")
    call(node, "POST", "/users", {"name": "one", "secret": "pw"})
    one = user(node, "one", **KEPT)
    assert two.take().payload == b"QoS 1"
    assert sender.publish_acked("jobs", "marker") == 0
    assert two.take().payload == b"marker"


def test_a_ban_of_the_api_outlasts_the_same_one_in_the_file(deploy):
    node = start(deploy.single)
    call(node, "POST", "/bans", {"userName": "bob"})
    for restart in (False, True):
        rewrite(node, guard={"bans": [{"user_name": "bob"}]})
        assert reload(node)[0] == 200
        call(node, "POST", "/bans", {"userName": "somebody"})  # writes the file of the bans
        if restart:
            node.stop()
            node.start()
        rewrite(node, guard={"bans": []})
        assert reload(node)[0] == 200
        assert connack(node, "bob", user="bob", password="pw") == 0x8A
    call(node, "DELETE", "/bans/userName/bob")
    assert connack(node, "bob", user="bob", password="pw") == 0


def test_an_expired_certificate_cannot_resume_its_session(make_node, tmp_path):
    ca, node = Authority(tmp_path), make_node(start=False)
    node.add_tls(ca.server(), ca=str(ca.certificate), client_certificate="required").start()
    end = time.time() + 8
    context = ca.client_context(plain_certificate(ca, "lamp", 8))

    def resume(session):
        plain = socket.create_connection(("127.0.0.1", node.tls_port), 20)
        tls = context.wrap_socket(plain, server_hostname="localhost", session=session)
        return Wire.open(None, "lamp", 5, sock=tls)

    connected = resume(resume(None).socket.session)
    assert connected.socket.session_reused
    time.sleep(max(0, end + 1 - time.time()))
    with pytest.raises((wire.Closed, OSError)):
        resume(connected.socket.session)


def test_cas_with_one_subject_or_one_serial_number(make_node, tmp_path):
    fleet = Fleet(make_node, tmp_path, user_name_from="cn")
    twins = [Authority(tmp_path / str(n), "plant") for n in range(3)]
    for ca in twins:
        fleet.register_as_administrator(ca)
    assert [fleet.connect(plain_certificate(ca, "lamp"), "lamp")[1] for ca in twins] == [0, 0, 0]
    with pytest.raises(wire.Closed):
        fleet.connect(plain_certificate(Authority(tmp_path / "stranger", "plant"), "lamp"), "lamp")
    same_serial = Authority(tmp_path, "second", 2)
    with pytest.raises(AssertionError, match="another CA has the serial number 02"):
        fleet.register_with_key(same_serial)
    fleet.register_as_administrator(same_serial)
    assert fleet.may("inactivate_ca_certificate", sn="02")
    listed = call(fleet.node, "GET", "/authorities")["authorities"]
    assert [a["name"] for a in listed if a["suspended"]] == ["fleet"]


def test_a_reload_reads_the_ca_of_the_authentication_service_again(make_node, tmp_path):
    old, new, service = Authority(tmp_path, "old"), Authority(tmp_path, "new"), Service()
    accept, shown, trusted = service.get_request, [], tmp_path / "ca.pem"

    def use(ca):
        pair, context = ca.server(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(pair.certificate, pair.key)
        shown.append(context)
        shutil.copy(ca.certificate, trusted)

    def accept_tls():
        plain, address = accept()
        return shown[-1].wrap_socket(plain, server_side=True), address

    service.get_request = accept_tls
    use(old)
    http = {"url": f"https://127.0.0.1:{service.server_port}/", "ca": str(trusted)}
    node = start(make_node, http=http)
    assert connack(node, "first", user="first", password="pw") == 0
    use(new)
    assert reload(node)[0] == 200
    assert connack(node, "second", user="second", password="pw") == 0
    service.shutdown()


def test_commands_trust_the_cas_of_the_environment(make_node, tmp_path):
    ca, folder = Authority(tmp_path), tmp_path / "trusted"
    pair = ca.server()
    folder.mkdir()
    shutil.copy(ca.certificate, folder)
    subprocess.run(["openssl", "rehash", folder], check=True)
    tls = {"certificate": str(pair.certificate), "key": str(pair.key)}
    node = make_node({"http": {"tls": tls}}, start=False)
    node.launch_only()
    wait_until(lambda: " ready" in node.log(), what="the node")
    command = [node.binary, "bans", "list", "--url", f"https://127.0.0.1:{node.http_port}"]
    plain = {k: v for k, v in os.environ.items() if not k.startswith("SSL_CERT")}
    codes = [
        subprocess.run(command, env=plain | more, cwd=tmp_path, capture_output=True).returncode
        for more in ({}, {"SSL_CERT_DIR": str(folder)}, {"SSL_CERT_FILE": str(ca.certificate)})
    ]
    assert codes == [1, 0, 0]


def test_commands_address_clients_named_with_dots(make_node):
    node = make_node()
    clients = {name: Wire.open(node.port, name, 5) for name in (".", "..", "session")}
    for name in (".", ".."):
        run(node, "clients", "end", name)
        clients[name].expect_closed()
    clients["session"].ping()


def test_an_override_of_access_keeps_the_protections_of_the_file(make_node):
    protections = {"hash_passwords": True, "external_grants": True}
    node = make_node({"access": CONFIG["access"] | protections}, start=False)
    rewrite(node)

    def in_force(override):
        code, out, errors = dunlin(node, "show-config", "--set", f"access={override}")
        assert code == 0, errors
        return out, "".join(dunlin(node, "check", "--set", f"access={override}")[1:])

    out, warnings = in_force("{users: [{name: zoe, password: a-long-password}]}")
    assert "access.anonymous: false" in out and "hash_passwords: true" in out and "backend" in out
    assert "zoe" in out and "bob" not in out
    assert "kept from the file: anonymous, roles, hash_passwords, external_grants. Hint" in warnings
    out, _ = in_force("{anonymous: true, roles: [], external_grants: false}")
    assert "access.anonymous: true" in out and "access.roles.0" not in out


def test_a_delivered_delayed_message_is_not_repeated_after_an_orderly_stop(deploy):
    node = deploy.single()
    client = Wire.open(node.port, "c", 5, **KEPT)
    client.subscribe("lamp/#", 1)
    Wire.open(node.port, "p", 5).publish_acked("$delayed/1/lamp/on", "x", retain=True)
    assert client.take().topic == "lamp/on"
    client.ping()
    node.stop()
    client = Wire.open(node.start().port, "c", 5, **KEPT)
    Wire.open(node.port, "p", 5).publish_acked("$delayed/1/lamp/marker", "x")
    assert client.take().topic == "lamp/marker"
