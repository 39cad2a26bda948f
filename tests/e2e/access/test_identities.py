"""The certificate registry, keys of identity providers, files of users, and the audit log."""

import csv
import hashlib
import json
import re
import ssl
import threading
import time
from http.server import ThreadingHTTPServer

import pytest
from alibabacloud_onsmqtt20200420 import models
from alibabacloud_onsmqtt20200420.client import Client
from alibabacloud_tea_openapi.models import Config

import kit.identities
from kit import wire
from kit.certificates import Authority, openssl
from kit.deployment import both_clusters
from kit.identities import (
    ADMIN,
    BASE,
    ROLES,
    Provider,
    Signer,
    add_registry,
    connect,
    run,
    with_jwt,
)
from kit.node import free_ports, wait_until
from kit.operator import dunlin, rewrite
from kit.outside_logins import Handler, log_in, with_service
from kit.rules import check, visible_text

registry_cluster = kit.identities.registry_cluster
pytestmark = pytest.mark.dunlin


@both_clusters
def test_a_lock_out_reaches_other_nodes_resumed_sessions_and_restarts(deploy, tmp_path):
    ca, stranger = Authority(tmp_path, serial=1), Authority(tmp_path, "stranger")
    probes = {"name": "anonymous", "client_id": "any", "topics": [{"filter": "#"}]}
    first, second = deploy({**BASE, "access": {"roles": [*ROLES, probes]}})
    add_registry(second, ca).stop()
    second.start()
    pair = ca.issue("lamp", "lamp")
    context = ca.client_context(pair)
    serial = openssl("x509", "-noout", "-serial", "-in", pair.certificate).strip().split("=")[1]
    with pytest.raises(wire.Closed, match="UNKNOWN_CA"):
        connect(second, context)
    code = run(first, "ca", "code").strip()
    for wrong in (stranger.issue("proof", code), ca.issue("other", "another code")):
        assert dunlin(first, "ca", "register", "plant", ca.certificate, wrong.certificate)[0] == 1
    run(first, "ca", "register", "plant", ca.certificate, ca.issue("proof", code).certificate)
    run(first, "users", "add", "lamp", "--role", "reader")
    wait_until(
        lambda: "lamp" in run(second, "users", "list") and "plant" in run(second, "ca", "list"),
        what="shared",
    )

    c, reason = connect(second, context)
    assert (reason, c.subscribe("news", 1), c.subscribe("plant/a", 1)) == (0, 1, 0x87)
    assert '"denied"' in second.api.get("/api/v1/clients/GID_a@@@lamp/events")[1]
    session = c.socket.session
    c, reason = connect(second, context, session)
    assert (reason, c.socket.session_reused) == (0, True)
    wait_until(
        lambda: "lamp" in run(first, "certificates", "list", "--expiring"), what="registered"
    )
    assert "lamp" not in run(first, "certificates", "list", "--expires-within", "1d")
    (listed,) = json.loads(run(first, "certificates", "list", "--json"))["certificates"]
    assert listed["name"] == "lamp"
    assert 'state="expiring"} 1' in second.api.get("/metrics")[1]

    run(first, "certificates", "lock", "01", serial)
    assert c.expect_closed()[-1].reason == 0x87
    assert connect(second, context, session)[1] == 0x87
    run(first, "certificates", "delete", "01", serial)
    second.stop()
    second.start()
    assert connect(second, context)[1] == 0x87
    run(second, "certificates", "unlock", "01", serial)
    c, reason = connect(second, context)
    assert reason == 0
    run(second, "ca", "delete", "01")
    assert c.expect_closed()[-1].reason == 0x87


@both_clusters
def test_a_lock_out_closes_that_certificate_on_every_node_and_no_other(registry_cluster):
    ca, nodes = registry_cluster
    pair = ca.issue("lamp", "lamp")
    serial = openssl("x509", "-noout", "-serial", "-in", pair.certificate).strip().split("=")[1]
    stolen = ca.client_context(pair)
    copies = [connect(node, stolen, client_id=node.folder.name) for node in nodes]
    bystander, reason = connect(nodes[1], ca.client_context(ca.issue("fan", "fan")))
    assert [reason, *(code for _, code in copies)] == [0, 0, 0]
    run(nodes[0], "certificates", "lock", "01", serial, "--unregistered")
    assert [c.expect_closed()[-1].reason for c, _ in copies] == [0x87, 0x87]
    assert [connect(node, stolen, client_id="again")[1] for node in nodes] == [0x87, 0x87]
    bystander.ping()


def test_the_certificate_actions_of_the_sdk(make_node, tmp_path):
    ca, address = Authority(tmp_path), f"127.0.0.1:{free_ports(1)[0]}"
    product = {
        "keys": [{"id": "key", "secret": ADMIN}],
        "topics": ["home"],
        "device_role": "",
        "address": address,
    }
    rules = [{"id": "status", "type": "status", "group": "GID_a", "queue": "status"}]
    node = add_registry(
        make_node({**BASE, "product": product, "rules": rules}, start=False), ca
    ).start()
    sdk = Client(Config("key", ADMIN, endpoint=address, protocol="http"))

    def act(action, **parameters):
        request = getattr(models, action.title().replace("_", "") + "Request")
        return getattr(sdk, action)(request(mqtt_instance_id="i", **parameters)).body

    proof = ca.issue("proof", act("get_register_code").register_code).certificate.read_text()
    pem = ca.certificate.read_text()
    sn = act(
        "register_ca_certificate", ca_name="plant", ca_content=pem, verification_content=proof
    ).sn
    page = {"page_no": "1", "page_size": "10"}
    assert [a.sn for a in act("list_ca_certificate", **page).data.ca_certificate_vos] == [sn]
    context = ca.client_context(ca.issue("lamp", "lamp"))
    c, _ = connect(node, context)
    wait_until(lambda: act("list_device_certificate", **page).data.total == 1, what="registered")
    (found,) = act("list_device_certificate_by_ca_sn", ca_sn=sn, **page).data.device_certificate_vos
    device = {"ca_sn": sn, "device_sn": found.device_sn}
    event = json.loads(node.api.queue_get("status", "g")[0].body)
    assert (found.device_name, event["certificateChainSn"]) == ("lamp", f"{found.device_sn},{sn}")
    for kind, which in (("device_certificate", device), ("ca_certificate", {"sn": sn})):
        act(f"inactivate_{kind}", **which)
        assert c.expect_closed()[-1].reason == 0x87
        assert (act(f"get_{kind}", **which).data.status, connect(node, context)[1]) == ("0", 0x87)
        act(f"active_{kind}", **which)
        c, reason = connect(node, context)
        assert (act(f"get_{kind}", **which).data.status, reason) == ("1", 0)
    act("delete_device_certificate", **device)
    assert act("list_device_certificate", **page).data.total == 0
    act("delete_ca_certificate", sn=sn)
    assert act("list_ca_certificate", **page).data.total == 0


def test_keys_url_follows_a_rotation_and_outlasts_an_outage(make_node):
    old, new, server = Signer("old"), Signer("new"), ThreadingHTTPServer(("127.0.0.1", 0), Provider)
    server.keys, server.fetches = old.keys, 0
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{server.server_port}/keys"
    node = with_jwt(make_node, keys_url=url, keys_retry_s=600, role_order="token")
    c, reason = log_in(node, "ann", old.token())
    assert (reason, c.subscribe("news", 1), c.subscribe("plant/a", 1)) == (0, 1, 0x87)
    server.keys = new.keys
    assert [log_in(node, "ann", s.token())[1] for s in (new, old, old)] == [0, 0x86, 0x86]
    assert server.fetches == 2
    server.keys = ""
    node.stop()
    node.start()
    assert log_in(node, "ann", old.token())[1] == 0x88
    c, reason = log_in(node, "ann", new.token(seconds=3))
    assert (reason, c.expect_closed()[-1].reason) == (0, 0x87)
    server.shutdown()


def test_keys_url_is_refreshed_without_a_login(make_node):
    old, new, server = Signer("old"), Signer("new"), ThreadingHTTPServer(("127.0.0.1", 0), Provider)
    server.keys, server.fetches = old.keys, 0
    threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
    url = f"http://127.0.0.1:{server.server_port}/keys"
    node = with_jwt(make_node, keys_url=url, keys_refresh_s=1, keys_retry_s=600)
    assert log_in(node, "ann", old.token())[1] == 0
    server.keys = new.keys
    # A known "kid" causes no fetch, so only the periodic one can withdraw the old key.
    wait_until(lambda: log_in(node, "ann", old.token())[1] == 0x86, what="a refresh", every=0.2)
    assert log_in(node, "ann", new.token())[1] == 0
    server.keys, before = "", server.fetches
    node.await_log("jwt_keys_not_refreshed")
    assert server.fetches > before and log_in(node, "ann", new.token())[1] == 0
    server.shutdown()


def test_a_missing_issuer_or_audience_is_an_error(dunlin_bin, tmp_path):
    file = tmp_path / "keys.json"
    file.write_text(Signer("key").keys)
    url = f"http://127.0.0.1:{free_ports(1)[0]}/keys"

    def checked(**jwt):
        done = check(dunlin_bin, tmp_path, {"access": {**BASE["access"], "jwt": jwt}})
        return done.returncode, done.stdout + done.stderr

    for given in ({}, {"issuer": "id"}, {"audience": "mqtt"}):
        code, said = checked(keys_url=url, **given)
        assert code == 2 and re.search("access.jwt.keys_url.*requires issuer and audience", said)
        code, said = checked(keys_file=str(file), **given)
        assert code == 2 and re.search("access.jwt.keys_file.*requires issuer and audience", said)
    for keys in ({"keys_url": url}, {"keys_file": str(file)}):
        code, said = checked(**keys, issuer="id", audience="mqtt")
        assert code == 0 and "issuer" not in said
    assert checked(keys_file=str(file), issuer="", audience="")[0] == 0
    assert checked(keys_url=url, issuer="", audience="")[0] == 2


def test_a_changed_keys_file_is_read_again(make_node, tmp_path):
    old, new, file = Signer("old"), Signer("new"), tmp_path / "keys.json"
    file.write_text(old.keys)
    node = with_jwt(make_node, keys_file=str(file))
    assert log_in(node, "ann", old.token())[1] == 0
    file.write_text(new.keys)
    wait_until(lambda: log_in(node, "ann", new.token())[1] == 0, what="the new key", every=0.5)
    assert log_in(node, "ann", old.token())[1] == 0x86


def test_the_login_service_gets_the_exact_password_and_may_answer_null(make_node):
    service, node = with_service(make_node)
    service.answer = {"allow": True, "topics": None}
    c, reason = log_in(node, "ann", b"k\x80")
    assert (reason, c.subscribe("home/ann/a", 1)) == (0, 1)
    assert service.asked[0]["passwordBase64"] == "a4A="
    service.shutdown()


class Witness(Handler):
    """Records how the node has authenticated itself, and on which connection."""

    protocol_version = "HTTP/1.1"

    def do_POST(self):
        name = dict(part[0] for part in self.connection.getpeercert()["subject"])["commonName"]
        proof = name, self.headers["Authorization"], self.headers["X-Site"]
        self.server.seen.append((proof, self.client_address))
        super().do_POST()


def test_the_node_authenticates_itself_to_a_login_service_over_https(make_node, tmp_path):
    ca, stranger = Authority(tmp_path), Authority(tmp_path, "stranger")
    own, pair, headers = ca.server(), ca.issue("node", "broker-1"), tmp_path / "headers"
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=ca.certificate)
    tls.load_cert_chain(own.certificate, own.key)
    tls.verify_mode = ssl.CERT_REQUIRED
    service = ThreadingHTTPServer(("127.0.0.1", 0), Witness)
    service.socket = tls.wrap_socket(service.socket, server_side=True)
    vars(service).update(answer={"allow": True}, status=200, delay=0, asked=[], seen=[])
    threading.Thread(target=service.serve_forever, args=(0.05,), daemon=True).start()
    headers.write_text("\r\nX-Site: secret-of-the-file\r\n")
    without_certificate = {
        "url": f"https://127.0.0.1:{service.server_port}/mqtt",
        "ca": str(ca.certificate),
        "headers": ["Authorization: Bearer secret-of-the-node"],
        "headers_file": str(headers),
    }
    http = {**without_certificate, "certificate": str(pair.certificate), "key": str(pair.key)}
    node = make_node({**BASE, "access": {**BASE["access"], "http": http}})
    node.api.key = ADMIN
    assert [log_in(node, name, "pw")[1] for name in ("ann", "bob", "carl")] == [0, 0, 0]
    proof, connection = service.seen[0]
    assert proof == ("broker-1", "Bearer secret-of-the-node", "secret-of-the-file")
    assert service.seen == [(proof, connection)] * 3

    for wrong in (without_certificate, {**http, "ca": str(stranger.certificate)}):
        rewrite(node, access={**BASE["access"], "http": wrong})
        run(node, "reload")
        assert log_in(node, "dan", "pw")[1] == 0x88
    assert len(service.seen) == 3
    assert "secret-of-the" not in visible_text(node)
    service.shutdown()


def test_users_from_files(make_node, tmp_path):
    node, file = make_node(BASE), tmp_path / "users.csv"
    file.write_text("name,password,role\nann,a,\nbob,b,none\nann,c,\n")
    code, _, errors = dunlin(node, "users", "import", file)
    assert code == 2 and "users.csv:3: " in errors and "users.csv:4: " in errors
    file.write_bytes(
        b'\xef\xbb\xbfFleet;;\r\n\r\nRole;Password;Name\r\nreader;"a;=1";=ann\r\n;;\r\n;\'=b;bob\r\n'
    )
    assert "2 added" in run(node, "users", "import", file, "--dry-run")
    assert run(node, "users", "list") == ""
    run(node, "users", "import", file)
    assert [log_in(node, *who)[1] for who in (("=ann", "a;=1"), ("bob", "'=b"))] == [0, 0]

    digest = hashlib.sha256(b"pwsalt").hexdigest()
    file.write_text(f"user_id,password_hash,salt,is_superuser\ncarl,{digest},salt,false\n")
    assert "--hash-scheme" in dunlin(node, "users", "import", file)[2]
    run(node, "users", "import", file, "--hash-scheme", "sha256-suffix")
    assert [log_in(node, *who)[1] for who in (("carl", "pw"), ("carl", "x"), ("dan", "x"))] == [
        0,
        0x86,
        0x86,
    ]
    node.await_log("wrong password")
    node.await_log("unknown user")

    for exported in (tmp_path / "users.jsonl", file):
        run(node, "users", "export", exported)
        assert "0 added, 0 changed, 3 unchanged" in run(node, "users", "import", exported)
    for delimiter in ",;":
        rows = csv.reader(file.read_text().splitlines(), delimiter=delimiter)
        assert not [cell for row in rows for cell in row if cell.startswith("=")]


def test_a_control_character_in_a_name_is_refused_with_its_line(make_node, tmp_path):
    node, file = make_node(BASE), tmp_path / "users"
    node.api.key = ADMIN
    names = ["zoë", "a\tb", "a\x1b[2J", "a\x7f", "a\x85", "a\nb"]
    as_csv = "name,password\n" + "".join(f'"{name}",pw\n' for name in names)
    as_json = "".join(json.dumps({"name": n, "password": "pw"}) + "\n" for n in [*names, "a\0"])
    for text, lines in ((as_csv, range(3, 8)), (as_json, range(2, 8))):
        file.write_bytes(text.encode())
        code, _, errors = dunlin(node, "users", "import", file)
        found = re.findall(r"users:(\d+): the name .* contains a control character", errors)
        assert (code, [int(line) for line in found]) == (2, list(lines)), errors
        assert "\x1b" not in errors
    batch = {"users": [{"name": "a\tb", "secret": "pw"}]}
    status, text = node.api.call("POST", "/api/v1/import/users", batch)
    assert status == 400 and "control character" in text
    assert run(node, "users", "list") == ""


def test_only_hashes_are_stored_and_the_audit_log_survives_a_crash(make_node, tmp_path):
    product = {"keys": [{"id": "key", "secret": ADMIN}], "topics": ["home"], "device_role": ""}
    node = make_node(
        {**BASE, "access": {**BASE["access"], "hash_passwords": True}, "product": product}
    )
    node.api.key = ADMIN
    node.api.call("POST", "/api/v1/users", {"name": "ann", "secret": "hunter2"})
    node.api.call("POST", "/api/v1/import/users", {"users": [{"name": "bob", "secret": "hunter2"}]})
    assert [log_in(node, name, "hunter2")[1] for name in ("ann", "bob")] == [0, 0]
    assert "hunter2" not in node.api.get("/api/v1/export/users")[1]
    token = {
        "key": "key",
        "filters": ["home/#"],
        "publish": True,
        "untilMs": time.time() * 1000 + 1e6,
    }
    assert node.api.call("POST", "/api/v1/tokens", token)[0] == 201
    node.kill9()
    entries = json.loads(node.start().api.get("/api/v1/audit")[1])["changes"]
    assert sorted((e["kind"], e["subject"]) for e in entries) == [
        ("change", "1 user: bob"),
        ("change", "ann"),
        ("secret_read", ""),
        ("token", "home/#"),
    ]


def test_access_test_asks_the_running_node(make_node):
    node = make_node(BASE)
    run(node, "users", "add", "a&n n", "--role", "reader")

    def ask(*more):
        code, out, errors = dunlin(node, "access", "test", *more, "--json")
        result = json.loads(out)
        assert code == (not result["allowed"])
        return result["allowed"], result["source"], errors

    assert ask("a&n n", "c", "subscribe", "news") == (True, "catalog", "")
    assert ask("a&n n", "c", "subscribe", "plant/+/#") == (False, "catalog", "")
    assert ask("a&n n", "c", "publish", "plant/a", "--role", "default") == (True, "given", "")
    assert ask("a&n n", "c", "publish", "plant/a", "--offline")[:2] == (True, "assumed")

    rewrite(node, access={"anonymous": False, "roles": [{**ROLES[1], "name": "default"}]})
    allowed, source, note = ask("bob", "c", "publish", "plant/a")
    assert (allowed, source) == (True, "assumed") and "dunlin reload" in note
    node.api.key = ADMIN
    assert node.api.get("/api/v1/access?action=read")[0] == 400

    node.stop()
    allowed, _, note = ask("bob", "c", "publish", "plant/a")
    assert not allowed and "configuration alone" in note
    assert dunlin(node, "access", "test", "bob", "c", "connect", "--url", node.api.base)[0] == 2
    node.start()
