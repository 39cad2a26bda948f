"""The HTTP interface as callers meet it: keys, names of the node, probes, and the examples of docs/develop/http-api.md."""
import json
import os
import re
import shlex
import signal
import socket
from pathlib import Path

import pytest

from kit.api import Api
from kit.api_keys import ADMIN, OPERATOR, VIEWER, command, with_keys
from kit.certificates import Authority
from kit.deployment import both_clusters
from kit.node import free_ports, wait_until
from kit.operator import rewrite
from kit.slow import SLOW
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
DOC = Path(__file__).resolve().parents[3] / "docs/develop/http-api.md"
OTHER_REQUESTS = Path(__file__).parents[1] / "api_requests.txt"


def ask(node, method, path, key=None, body=None, **headers):
    """-> (status, answer)"""
    if key:
        headers["Authorization"] = f"Bearer {key}"
    status, text = node.api.call(method, path, body, headers=headers)
    return status, text


def test_keys_decide_who_reads_and_who_changes(make_node):
    node = make_node(with_keys())
    for path in ("/healthz", "/readyz", "/metrics"):
        assert ask(node, "GET", path)[0] == 200
    assert ask(node, "GET", "/api/v1/node")[0] == 401
    assert ask(node, "GET", "/api/v1/node", "x" * 32)[0] == 401
    assert ask(node, "GET", "/api/v1/node", VIEWER)[0] == 200
    ban = {"clientId": "c"}
    assert ask(node, "POST", "/api/v1/bans", VIEWER, ban)[0] == 403
    assert ask(node, "POST", "/api/v1/bans", OPERATOR, ban)[0] == 201
    wait_until(lambda: "http_refused address=127.0.0.1 method=POST path=/api/v1/bans status=403" in node.log(), what="it is logged")
    assert VIEWER not in node.log() and OPERATOR not in node.log()


def test_keys_change_without_a_restart(make_node):
    node = make_node(with_keys())
    secret = node.folder / "secret"
    secret.write_text("a" * 32 + "\n")
    rewrite(node, http={**node.config["http"], "keys": [{"name": "new", "role": "operator", "secret_file": str(secret)}]})
    node.process.send_signal(signal.SIGHUP)
    wait_until(lambda: ask(node, "GET", "/api/v1/node", "a" * 32)[0] == 200, what="the new key works")
    assert ask(node, "GET", "/api/v1/node", OPERATOR)[0] == 401
    secret.write_text("b" * 32 + "\n")
    assert ask(node, "POST", "/api/v1/reload", "a" * 32)[0] == 200
    wait_until(lambda: ask(node, "GET", "/api/v1/node", "b" * 32)[0] == 200, what="the file is read again")


@both_clusters
def test_the_nodes_of_a_cluster_need_no_keys_of_each_other(deploy):
    n1, n2 = deploy(with_keys())
    rewrite(n2, http={**n2.config["http"], "keys": [{"name": "other", "secret": "z" * 32}]})
    n2.process.send_signal(signal.SIGHUP)
    wait_until(lambda: ask(n2, "GET", "/api/v1/node", "z" * 32)[0] == 200, what="the second node has another key")
    n2.client("lamp")
    wait_until(lambda: ask(n1, "GET", "/api/v1/clients/lamp", VIEWER)[0] == 200, what="the first node finds the client")
    assert ask(n1, "DELETE", "/api/v1/clients/lamp", VIEWER)[0] == 403
    assert ask(n1, "DELETE", "/api/v1/clients/lamp", OPERATOR) == (200, '{"count":1}\n')


def test_commands_find_their_key(make_node):
    node = make_node(with_keys())
    url = ["--url", f"http://127.0.0.1:{node.http_port}"]
    key_file = node.folder / "key"
    key_file.write_text(OPERATOR + "\n")
    assert command(node, "bans", "add", "--client", "c", "--config", "dunlin.yaml")[0] == 0
    assert command(node, "bans", "list", "--config", "dunlin.yaml", *url)[0] == 0
    assert command(node, "bans", "list", "--key-file", "key", *url)[0] == 0
    code, _, errors = command(node, "bans", "list", *url)
    assert code == 1 and "--key-file" in errors, errors


def test_without_keys_only_this_machine_may_use_the_api(make_node):
    addresses = [a for a in socket.gethostbyname_ex(socket.gethostname())[2] if not a.startswith("127.")]
    node = make_node({"http": {"hosts": ["dunlin.example"]}})
    assert ask(node, "POST", "/api/v1/reload", Host="dunlin.example:8080")[0] == 200
    evil = {"Host": "evil.example:8080", "Origin": "http://evil.example:8080"}
    assert ask(node, "POST", "/api/v1/reload", **evil)[0] == 403
    assert ask(node, "GET", "/api/v1/node", **{"X-Forwarded-For": "203.0.113.7"})[0] == 403
    assert ask(node, "GET", "/healthz", Host="evil.example")[0] == 200
    if addresses:  # of its own machine
        open_node = make_node({"http": {"address": f"0.0.0.0:{free_ports(1)[0]}"}}, start=False)
        port = int(open_node.config["http"]["address"].split(":")[1])
        open_node.api = Api(port)
        open_node.start()
        open_node.api.base = f"http://{addresses[0]}:{port}"
        assert ask(open_node, "GET", "/api/v1/node")[0] == 200


def test_only_a_request_without_a_key_needs_the_origin_of_the_node(make_node):
    proxied = {"Origin": "https://mqtt.example.org"}  # Host is the node's address
    ban = ("POST", "/api/v1/bans")
    node = make_node(with_keys())
    for key, status in ((OPERATOR, 201), (VIEWER, 403), ("x" * 32, 401), (None, 401)):
        assert ask(node, *ban, key, {"clientId": "c"}, **proxied)[0] == status
    without_keys = make_node()
    for key in (None, OPERATOR):
        status, text = ask(without_keys, *ban, key, {"clientId": "c"}, **proxied)
        assert status == 403 and "http.origins" in text


def test_health_has_an_address_of_its_own(make_node):
    (port,) = free_ports(1)
    node = make_node(with_keys({"health_address": f"127.0.0.1:{port}"}))
    health = Api(port)
    for path in ("/healthz", "/readyz", "/metrics"):
        assert health.get(path)[0] == 200
    assert health.call("GET", "/api/v1/node", headers={"Authorization": f"Bearer {OPERATOR}"})[0] == 404
    assert node.api.get("/healthz")[0] == 200


@pytest.mark.skipif(SLOW > 1, reason="sanitizers need file descriptors to look at an object")
def test_a_probe_is_answered_without_free_file_descriptors(make_node, uid):
    node = make_node({"limits": {"descriptors_reserved": 1}}, start=False)
    command_line = f"ulimit -n 100; exec {node.binary} serve --config dunlin.yaml"
    node.config_path.write_text(json.dumps(node.config))
    node.launch(["bash", "-c", command_line], cwd=node.folder)
    node.await_ready()
    clients = [Wire(node.port) for _ in range(120)]
    wait_until(lambda: len(os.listdir(f"/proc/{node.process.pid}/fd")) >= 99, what="all descriptors are taken")
    for _ in range(5):
        assert node.api.get("/healthz", timeout=5)[0] == 200
    for client in clients:
        client.close()


def examples():
    """The curl lines of the guide and of api_requests.txt -> [(method, path, body)]"""
    found = []
    for line in (DOC.read_text() + OTHER_REQUESTS.read_text()).splitlines():
        if line.startswith("curl ") and "127.0.0.1:8080" in line:
            words = shlex.split(line)[1:]
            method = words.pop(words.index("-X") + 1) if "-X" in words else "POST" if "-d" in words else "GET"
            body = words[words.index("-d") + 1] if "-d" in words else None
            url = next(w for w in words if w.startswith("http://"))
            found.append((method, url.removeprefix("http://127.0.0.1:8080"), body))
    return found


def test_every_route_has_an_example_that_works(make_node):
    everything = [{"name": name, "client_id": "any", "topics": [{"filter": "#"}]} for name in ("anonymous", "default")]
    node = make_node({
        "rules": [{"id": "report", "type": "outbound", "topic": "sensors", "queue": "sensors_up"}],
        "connectors": [{"name": "alerts", "webhook": {"url": f"http://127.0.0.1:{free_ports(1)[0]}/"}}],
        "http": {"keys": [{"name": "admin", "role": "admin", "secret": ADMIN}]},
        "history": {"enabled": True},
        "commands": {"enabled": True},
        "access": {"roles": everything},
        "product": {
            "keys": [{"id": "LTAI5tExample", "secret": ADMIN}],
            "topics": ["home"],
            "device_role": "",
        },
    })
    node.api.key = ADMIN
    lamp, door = Wire.open(node.port, "lamp"), Wire.open(node.port, "door")
    worker = Wire.open(node.port, "worker", clean=False)
    worker.subscribe("$share/workers/jobs/#", 1)
    worker.go_offline()
    routes = json.loads(node.api.get("/api/v1")[1])["routes"]
    shown, receipt, token = set(), "", ""
    for method, path, body in sorted(examples(), key=lambda e: e[1] == "/api/v1/drain"):  # that one ends the node
        filled = body and json.loads(body.replace("RECEIPT", receipt).replace("TOKEN", token))
        if filled and "verification" in filled:
            ca = Authority(node.folder, serial=1)
            code = json.loads(node.api.get("/api/v1/authorities/registration-code")[1])["code"]
            filled["certificate"] = ca.certificate.read_text()
            filled["verification"] = ca.issue("proof", code).certificate.read_text()
        status, text = node.api.call(method, path, filled)
        refused = {"/api/v1/cluster": 404, "/api/v1/cluster/nodes/n3": 404,
                   "/api/v1/cluster/nodes/n3/empty": 404}
        assert status in (refused.get(path, 200), 201, 202), (method, path, status, text)
        if found := re.search(r'"receipt":"([^"]+)"', text):
            receipt = found[1]
        if path == "/api/v1/tokens":
            token = json.loads(text)["token"]
        fits = [r["path"] for r in routes if r["method"] == method
                and re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", r["path"]), path.split("?")[0])]
        shown |= {(method, p) for p in fits}
    missing = [f"{r['method']} {r['path']}" for r in routes if (r["method"], r["path"]) not in shown]
    assert not missing, f"{OTHER_REQUESTS.name} has no example for {missing}"
    lamp.close()
    door.close()


def test_a_request_with_few_headers_gets_all_fields(make_node):
    node = make_node()
    with socket.create_connection(("127.0.0.1", node.http_port)) as s:
        s.sendall(b"GET /api/v1/node HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n")
        body = s.makefile("rb").read().partition(b"\r\n\r\n")[2]
    assert json.loads(body).keys() == json.loads(node.api.get("/api/v1/node")[1]).keys()
