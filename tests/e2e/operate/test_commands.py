"""Commands of an operator: clients, retained messages, how the node is, messages over MQTT, completion in the shell."""
import json
import os
import subprocess

import pytest

from kit.certificates import Authority
from kit.node import wait_until
from kit.operator import dunlin, rewrite
from kit.wire import Wire

pytestmark = pytest.mark.dunlin


def test_an_unreadable_configuration_is_not_called_invalid(make_node):
    node = make_node()
    secret = node.folder / "secret"
    secret.write_text("s" * 32)
    key = {"name": "ops", "secret_file": str(secret)}
    rewrite(node, http=node.config["http"] | {"keys": [key]})
    # Without these capabilities, a file's mode also applies to root.
    confined = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] * (os.geteuid() == 0)
    status = [*confined, node.binary, "status", "--config", str(node.config_path)]
    for file, said in ((secret, "this user cannot read"), (node.config_path, "who may read it")):
        file.chmod(0)
        errors = subprocess.run(status, capture_output=True, text=True, timeout=60).stderr
        assert said in errors and "invalid" not in errors, errors


def test_clients_are_listed_shown_and_ended(make_node):
    node = make_node()
    lamp = Wire.open(node.port, "lamp", 5, clean=False, props={"session_expiry": 600}, user="ann")
    lamp.subscribe("room/+", 1)
    door = Wire.open(node.port, "door", 5)
    code, out, err = dunlin(node, "clients", "list")
    assert (code, err) == (0, ""), err
    assert [line.split()[0] for line in out.splitlines()] == ["client", "door", "lamp"], out
    assert dunlin(node, "clients", "list", "la", "--user", "ann", "--address", "127.0.0.0/8", "--connected")[1].count("\n") == 2
    assert dunlin(node, "clients", "list", "--offline")[1] == "no client has a session that matches\n"
    assert dunlin(node, "clients", "list", "--max", "1")[2] == "there are more than 1 clients. Hint: --max\n"
    assert len(json.loads(dunlin(node, "clients", "list", "--json")[1])["clients"]) == 2
    out = dunlin(node, "clients", "show", "lamp")[1]
    assert "session        ends 10 min after its connection" in out and "room/+  1    -" in out, out
    assert dunlin(node, "subscribers", "room/1")[1].splitlines()[1].split() == ["lamp", "room/+", "1", "yes", "e2e"]
    assert dunlin(node, "clients", "end", "lamp") == (0, "its session has ended\n", "")
    assert [p.reason for p in lamp.expect_closed()] == [0x98]
    assert dunlin(node, "clients", "end", "lamp")[0] == 1
    door.ping()


def test_retained_messages_are_listed_and_deleted(make_node):
    node = make_node()
    assert dunlin(node, "retained", "list")[1] == "no message is retained for #\n"
    p = Wire.open(node.port, "p", 5)
    for n in range(1500):  # more than a page
        p.publish(f"old/{n}", "12345", retain=True)
    p.publish_acked("new", "x", retain=True)
    assert dunlin(node, "retained", "list", "new")[1] == "topic  QoS  payload  expires\nnew    1    1 B      never\n"
    assert len(json.loads(dunlin(node, "retained", "list", "--max", "2000", "--json")[1])["messages"]) == 1501
    assert dunlin(node, "retained", "delete", "old/#")[1] == "1500 retained messages deleted\n"
    wait_until(lambda: dunlin(node, "retained", "list")[1].count("\n") == 2, what="one is left")


def test_an_idle_node_drops_nothing(make_node):
    node = make_node({"limits": {"sys_interval_s": 1}})
    reader = Wire.open(node.port, "c", 5)  # stays open
    reader.subscribe("$SYS/broker/uptime")
    wait_until(lambda: node.api.metrics()["dunlin_messages_delivered_total", ()] >= 2, 10, "$SYS is published")
    metrics = node.api.metrics()
    assert metrics["dunlin_messages_dropped_total", (("reason", "no_subscriber"),)] == 0
    assert json.loads(node.api.get("/api/v1/node")[1])["retainedMessages"] == 0


def test_the_status_and_the_rules_are_shown(make_node):
    node = make_node({"rules": [{"id": "report", "type": "outbound", "topic": "sensors", "queue": "up"}]})
    out = dunlin(node, "status")[1]
    assert "1 running" in out and "messages a second" in out, out
    out = dunlin(node, "rules")[1]
    assert out.splitlines()[1].split()[:8] == ["report", "outbound", "topic", "sensors", "queue", "up", "running", "0.0"], out
    assert dunlin(node, "subscribers", "sensors/1")[1].splitlines()[1].split() == ["rule", "report", "sensors/#"]


class Subscriber:
    """dunlin sub, whose first line is read when a message has come."""

    def __init__(self, node, *arguments):
        self.process = subprocess.Popen([node.binary, "sub", *arguments], stdout=subprocess.PIPE, text=True)

    def end(self):
        out = self.process.communicate(timeout=30)[0]
        assert self.process.returncode == 0, out
        return out


@pytest.mark.parametrize("qos", "012")
def test_messages_go_from_pub_to_sub(make_node, qos):
    node = make_node()
    config = ["--config", str(node.config_path)]
    sub = Subscriber(node, "t/+", "--qos", qos, "--count", "2", "--id", "reader", *config)
    wait_until(lambda: json.loads(node.api.get("/api/v1/node")[1])["subscriptions"] == 1, what="it has subscribed")
    assert dunlin(node, "pub", "t/1", "hello", "--qos", qos) == \
        (0, "published\n" if qos != "0" else "sent; with QoS 0 the node does not confirm it\n", "")
    assert dunlin(node, "pub", "t/2", "--qos", qos, "--retain", given="from a pipe")[0] == 0
    assert sub.end() == "t/1 hello\nt/2 from a pipe\n"
    late = json.loads(Subscriber(node, "t/2", "--count", "1", "--json", *config).end())
    assert late == {"topic": "t/2", "qos": 0, "retain": True, "body": "from a pipe"}
    assert "is not a topic" in dunlin(node, "pub", "t/#", "x", "--qos", qos)[2]
    if qos != "0":
        assert "nobody subscribes" in dunlin(node, "pub", "nobody", "x", "--qos", qos)[1]


def test_pub_stops_reading_an_input_that_no_message_can_hold(make_node):
    node = make_node()
    large = node.folder / "large"
    with large.open("w+b") as given:
        given.truncate(300 << 20)
        pub = [node.binary, "pub", "t", "--config", str(node.config_path)]
        done = subprocess.run(pub, stdin=given, capture_output=True, text=True, timeout=120)
        assert done.returncode == 1 and "standard input is too large" in done.stderr
        assert given.tell() < 257 << 20
    large.unlink()


def test_pub_speaks_tls_and_says_why_it_is_refused(make_node, tmp_path):
    ca = Authority(tmp_path)
    node = make_node({"access": {"anonymous": False, "users": [{"name": "ann", "password": "secret"}]}}, start=False)
    node.add_tls(ca.server()).launch_only()
    wait_until(lambda: dunlin(node, "rules")[0] == 0, what=node.log_tail)
    at = ["pub", "t", "x", "--qos", "1", "--address", f"localhost:{node.tls_port}", "--tls"]
    code, out, err = dunlin(node, *at)
    assert code == 1 and "is not accepted" in err and "--ca" in err, err
    at += ["--ca", str(ca.certificate)]
    code, out, err = dunlin(node, *at)
    assert code == 1 and "not_authorized" in err and "--user" in err, err
    code, out, err = dunlin(node, *at, "--user", "ann", "--password", "wrong")
    assert code == 1 and "refuses the connection" in err, err
    assert dunlin(node, *at, "--user", "ann", "--password", "secret")[0] == 0


def test_pub_verifies_the_servers_name_and_names_an_unusable_file(make_node, tmp_path):
    ca = Authority(tmp_path)
    node = make_node(start=False)
    node.add_tls(ca.server(cn="localhost", san="IP:127.0.0.2")).launch_only()
    wait_until(lambda: dunlin(node, "rules")[0] == 0, what=node.log_tail)

    def pub(host, *more, trusted=ca.certificate):
        address = f"{host}:{node.tls_port}"
        return dunlin(node, "pub", "t", "x", "--tls", "--address", address, "--ca", trusted, *more)

    assert pub("localhost")[0] == 0  # by the common name
    assert "is not accepted: IP address mismatch" in pub("127.0.0.1")[2]
    assert "is not accepted: hostname mismatch" in pub("127.1")[2]
    assert "--ca names a PEM file" in pub("localhost", trusted=ca.key)[2]
    assert "--cert and --key name" in pub("localhost", "--cert", ca.key, "--key", ca.key)[2]


def test_bash_completes_commands_and_options(dunlin_bin):
    script = (f"source <({dunlin_bin} completion bash); "
              'complete_() { COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _dunlin; echo "${COMPREPLY[@]}"; }; '
              "complete_ dunlin clie; complete_ dunlin clients s; complete_ dunlin clients list --off")
    done = subprocess.run(["bash", "-c", script], capture_output=True, text=True, timeout=30)
    assert done.stdout.splitlines() == ["clients", "show", "--offline"], done
