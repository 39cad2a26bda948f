"""Starts and watches the nodes of a cluster on PostgreSQL."""

import json
import subprocess
from urllib.parse import urlencode

from kit.certificates import openssl
from kit.identities import connect as connect_with_certificate
from kit.identities import run
from kit.node import free_ports, merge, wait_until
from kit.wire import Wire, connect

DISK = {"store": {"sessions": "disk"}}


def readiness(node):
    try:
        return node.api.get("/readyz")[1]
    except OSError:
        return ""


def await_refusal(node, text):
    """The node runs, and is not ready for this reason."""
    wait_until(lambda: text in readiness(node), what=lambda: readiness(node) + node.log_tail())
    assert not node.api.ready() and node.api.get("/healthz")[0] == 200


def member(make_node, name, config, binary=None, /, **cluster):
    """A node of a cluster that is launched, but may not be ready."""
    own = {"listen": f"127.0.0.1:{free_ports(1)[0]}", **cluster}
    node = make_node(merge(config, {"node": {"name": name}, "cluster": own}), start=False)
    node.binary = binary or node.binary
    node.launch_only()
    return node


def end_connections(database):
    database.server.sql(
        f"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '{database.name}'"
    )


def await_exits(nodes):
    wait_until(lambda: not any(n.running() for n in nodes), what=lambda: nodes[-1].log_tail())
    assert [node.process.returncode for node in nodes] == [1] * len(nodes)


def log_in(node, user, password):
    client = Wire(node.port, 5)
    client.send(connect("c", 5, user=user, password=password))
    return client.expect("connack").reason


def fill_catalog(node, ca):
    """Returns a function that checks a node for all of it."""
    lamp = ca.client_context(ca.issue("lamp", "lamp"))
    locked = ca.issue("stolen", "stolen")
    serial = openssl("x509", "-noout", "-serial", "-in", locked.certificate).strip().split("=")[1]
    proof = ca.issue("proof", run(node, "ca", "code").strip())
    run(node, "ca", "register", "plant", ca.certificate, proof.certificate)
    run(node, "certificates", "lock", "01", serial, "--unregistered")
    assert connect_with_certificate(node, lamp)[1] == 0
    wait_until(lambda: "lamp" in run(node, "certificates", "list"), what="it is registered")
    rule = {"type": "outbound", "topic": "plant", "queue": "up"}
    for method, path, body in [
        ("POST", "users", {"name": "ann", "secret": "of-ann"}),
        ("POST", "users", {"name": "gone", "secret": "of-gone"}),
        ("PUT", "rules/up", rule),
        ("POST", "bans", {"clientId": "thief"}),
        ("DELETE", "users/gone", None),
    ]:
        status, text = node.api.call(method, f"/api/v1/{path}", body)
        assert status < 300, text

    def check(node):
        assert log_in(node, "ann", "of-ann") == 0
        assert log_in(node, "gone", "of-gone") == 0x86
        assert node.api.rule("up")["source"] == "api"
        assert [b["clientId"] for b in get(node, "bans")["bans"]] == ["thief"]
        assert "lamp" in run(node, "certificates", "list")
        assert connect_with_certificate(node, lamp)[1] == 0
        assert connect_with_certificate(node, ca.client_context(locked))[1] == 0x87

    return check


def get(node, path, **query):
    status, text = node.api.get(f"/api/v1/{path}?{urlencode(query)}")
    assert status == 200, text
    return json.loads(text)


def troubles(node):
    return " ".join(f"{t['what']}; {t['hint']}" for t in get(node, "troubles")["troubles"])


def await_live_peers(nodes, expected):
    def counts():
        others = [get(node, "cluster")["others"] for node in nodes]
        return [sum(p["standing"] in ("alive", "suspected") for p in peers) for peers in others]

    wait_until(lambda: counts() == expected, 40, lambda: f"{expected} live peers, not {counts()}")


def await_exit_after_expulsion(node):
    wait_until(lambda: not node.running(), 40, node.log_tail)
    assert node.process.returncode == 1 and "expelled" in node.log(), node.log_tail()


def run_import(target, *arguments):
    """With the configuration of a node that need not run. Returns exit code, reports and errors."""
    target.config_path.write_text(json.dumps(target.config))
    command = [target.binary, "store", "import", "--json", "--config", target.config_path]
    done = subprocess.run([*command, *arguments], capture_output=True, text=True, timeout=60)
    return done.returncode, [json.loads(line) for line in done.stdout.splitlines()], done.stderr
