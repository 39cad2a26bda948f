"""Commands say what they did, as text and as JSON, and refuse what would have no effect."""

import base64
import hashlib
import json
import subprocess

import pytest

from kit.certificates import Authority
from kit.deployment import both_clusters
from kit.node import wait_until
from kit.operator import dunlin, rewrite
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
ADMIN = {"name": "admin", "role": "admin", "secret": "the-key-of-an-administrator"}
ROLES = [{"name": n, "client_id": "any", "topics": [{"filter": "#"}]} for n in ("default", "other")]
CONFIG = {
    "http": {"keys": [ADMIN]},
    "access": {"anonymous": False, "roles": ROLES},
    "product": {
        "keys": [{"id": "key", "secret": "TestSecret0123456789"}],
        "topics": ["home"],
        "device_role": "",
    },
}
SALT = b"0123456789ab"
DIGEST = hashlib.pbkdf2_hmac("sha512", b"pw", SALT, 101)
HASH = f"$7$101${base64.b64encode(SALT).decode()}${base64.b64encode(DIGEST).decode()}"


def as_json(node, *command, code=0, given=None):
    done = dunlin(node, *command, "--json", given=given)
    assert done[0] == code, done
    return json.loads(done[1])


def import_passwords(node, text, *options):
    (node.folder / "passwd").write_bytes(text.encode())
    return dunlin(node, "catalog", "import", "mosquitto", "passwd", *options)


def test_a_password_file_is_read_as_mosquitto_reads_it(make_node):
    node = make_node(CONFIG)
    text = f"\ufeffa:{HASH}\r\n  b :\t{HASH} \n \t\n  # c:comment\nno colon\nd:{HASH}:more\n"
    code, out, said = import_passwords(node, text)
    assert code == 0 and out.startswith("3 users") and "passwd:5: skipped" in said
    for name in "abd":
        Wire.open(node.port, name, user=name, password="pw")
    code, _, said = import_passwords(node, f"e:{HASH}\n\nf:plain\n")
    assert code == 2 and said.startswith("passwd:3: f:")


def test_an_import_is_validated_like_a_single_user(make_node):
    code, _, said = import_passwords(make_node({"http": CONFIG["http"]}), f"a:{HASH}\n")
    assert code == 1 and "access.roles" in said
    node = make_node(CONFIG)
    code, _, said = import_passwords(node, f"a:{HASH}\n", "--role", "mistyped")
    assert code == 1 and 'no role "mistyped"' in said
    code, out, said = dunlin(node, "users", "list")
    assert (code, out) == (0, "") and "no users" in said


def test_importing_again_keeps_the_roles(make_node):
    node = make_node(CONFIG)
    assert import_passwords(node, f"a:{HASH}\n", "--role", "other")[0] == 0
    assert import_passwords(node, f"a:{HASH}\nb:{HASH}\n")[0] == 0
    roles = {u["name"]: u["role"] for u in as_json(node, "users", "list")["users"]}
    assert roles == {"a": "other", "b": ""}


def test_a_damaged_catalog_file_is_named_with_its_line(make_node):
    node = make_node(CONFIG)
    (node.folder / "saved").write_text('{"items": []}\n\n{"items": [],, }\n')
    code, _, said = dunlin(node, "catalog", "load", "saved")
    assert code == 1 and said.startswith("saved:3: ") and "column 14" in said


def test_a_syntax_error_in_a_key_set_is_named_with_its_line(make_node, tmp_path):
    keys = tmp_path / "keys.json"
    keys.write_text('{"keys": [\n{"kty": "oct"},\n]}')
    code, _, err = dunlin(make_node({}), "check", "--set", f"access.jwt.keys_file={keys}")
    assert code == 2 and str(keys) in err and "line 3, column 1" in err, err


def test_reload_works_with_a_key_that_the_node_does_not_have_yet(make_node):
    node = make_node(CONFIG)
    new = {**ADMIN, "name": "new", "secret": "the-key-of-a-new-administrator"}
    rewrite(node, http={**node.config["http"], "keys": [new, ADMIN]})
    assert [c["key"] for c in as_json(node, "reload")["changed"]] == ["http.keys.new"]


def test_reload_reports_each_error_once_and_only_real_changes(make_node, tmp_path):
    authority = Authority(tmp_path)
    pair = authority.server()
    node = make_node({}, start=False).add_tls(pair).start()
    assert as_json(node, "reload")["changed"] == []
    renewed = authority.server("renewed")
    pair.certificate.write_bytes(renewed.certificate.read_bytes())
    pair.key.write_bytes(renewed.key.read_bytes())
    assert [c["key"] for c in as_json(node, "reload")["changed"]] == ["listeners.tls.tls"]
    assert as_json(node, "reload")["changed"] == []
    rewrite(node, limits={"qos_maxx": 1})
    code, _, said = dunlin(node, "reload")
    assert code == 2 and said.count("qos_maxx") == 1


def test_a_mistyped_queue_is_not_created(make_node):
    node = make_node({"rules": [{"id": "r", "type": "outbound", "topic": "t", "queue": "of_rule"}]})
    node.api.queue_put("jobs", "paint")
    code, _, said = dunlin(node, "queue", "get", "jbos", "--group", "g")
    assert code == 1 and 'no queue "jbos"' in said
    assert [q["topic"] for q in as_json(node, "queue", "list")["queues"]] == ["jobs"]
    assert len(as_json(node, "queue", "get", "jobs", "--group", "g", "--ack")["messages"]) == 1
    assert as_json(node, "queue", "get", "of_rule", "--group", "g")["messages"] == []
    assert as_json(node, "queue", "get", "new", "--group", "g", "--create")["messages"] == []


def test_commands_print_json(make_node):
    node = make_node(CONFIG)
    assert as_json(node, "check")["listeners"][0]["name"] == "tcp"
    assert as_json(node, "access", "test", "ann", "c", "publish", "a")["allowed"] is True
    assert as_json(node, "access", "test", "", "c", "connect", code=1)["allowed"] is False
    token = as_json(node, "access", "token", "key", "home/#")["token"]
    c = Wire.open(node.port, 'a"b', clean=False, user="Token|key|i", password="RW|" + token)
    c.subscribe("home/#", 1)
    c.publish("home/a", qos=1)
    c.expect("publish")
    assert as_json(node, "clients", "disconnect", 'a"b') == {"count": 1}
    stats = wait_until(
        lambda: (s := as_json(node, "store", "stats"))["messages"] and s, what="it is stored"
    )
    assert [q["clientId"] for q in stats["longestQueues"]] == ['a"b']
    assert as_json(node, "store", "check")["ok"] is True
    assert as_json(node, "store", "backup", "copy")["to"] == "copy"
    assert as_json(node, "store", "repair", code=1)["ok"] is False  # the node is running
    repair = as_json(node, "store", "repair", "--set", "node.data_dir=copy")
    assert {d["repaired"] for d in repair["databases"]} == {False}
    as_json(node, "users", "add", "ann")
    assert as_json(node, "catalog", "save", "saved") == {"count": 1}
    assert as_json(node, "catalog", "load", "saved") == {"count": 1}
    assert as_json(node, "users", "remove", "ann") == {"count": 1}
    as_json(node, "bans", "add", "--client", "x")
    assert as_json(node, "bans", "remove", "--client", "x") == {"count": 1}
    rewrite(node, limits={"qos_maxx": 1, "qos_max": 9})
    checked = as_json(node, "check", code=2)
    assert checked["ok"] is False and len(checked["errors"]) == 2


def test_commands_without_a_configuration_print_json_or_help(dunlin_bin):
    def run(*command):
        return subprocess.run([dunlin_bin, *command], input="pw", capture_output=True, text=True)

    version = json.loads(run("version", "--json").stdout)["version"]
    assert run("version").stdout == f"dunlin {version}\n"
    assert json.loads(run("scram-user", "ann", "--json").stdout)["scram"].startswith("SCRAM")
    assert "--role" in run("help", "catalog", "import", "mosquitto").stdout


def test_every_command_that_prints_data_takes_json(dunlin_bin):
    commands = json.loads(subprocess.check_output([dunlin_bin, "help", "--json"]))["commands"]
    groups = {c["command"].rpartition(" ")[0] for c in commands}
    without = {c["command"] for c in commands if all(o["name"] != "--json" for o in c["options"])}
    assert without - groups == {"dunlin serve", "dunlin pub", "dunlin completion"}


@both_clusters
def test_status_shows_the_totals_of_a_cluster(deploy):
    a, b = deploy()
    for node, client_id in ((a, "one"), (b, "two"), (b, "three")):
        node.client(client_id).subscribe("t")

    def totals():
        status = as_json(a, "status")
        return status["connections"], status["cluster"]["nodes"], status["cluster"]["connections"]

    wait_until(lambda: totals() == (1, 2, 3), what=totals)
    assert "3 connected" in dunlin(a, "status")[1].split("cluster totals")[1]
