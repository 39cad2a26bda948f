"""The files of a stopped and of a killed node, damaged in turn, and three starts after each damage.

The node either refuses each time and leaves the database as it is, or serves all but the damaged
block and logs the loss. Nothing that was deleted or replaced comes back.

DAMAGE_EVERY_FILE=1 takes every file and every kind of damage instead of a sample.
"""

import json
import os
import random
import shutil
import tempfile
from pathlib import Path

import pytest
from kit.node import wait_until
from kit.operator import dunlin
from kit.seed import SEED
from kit.wire import Wire

EVERY_FILE = bool(os.environ.get("DAMAGE_EVERY_FILE"))
KEY = "a" * 32
CONFIG = {
    "http": {"keys": [{"name": "admin", "role": "admin", "secret": KEY}]},
    "access": {
        "anonymous": False,
        "hash_passwords": False,  # the test reads them back
        "roles": [{"name": "default", "client_id": "any", "topics": [{"filter": "#"}]}],
        "users": [{"name": "test", "password": "pw"}],
    },
    "rules": [
        {"id": "report", "type": "outbound", "topic": "sensors", "queue": "up"},
        {"id": "held", "type": "outbound", "topic": "sensors", "queue": "held", "paused": True},
    ],
}
SAMPLE = [
    ("sessions/MANIFEST-*", "flip"),
    ("sessions/*.sst", "flip"),
    ("sessions/*.log", "cut"),
    ("catalog/*.sst", "flip"),
    ("catalog/*.log", "delete"),
    ("bans", "delete"),
]
MAY_LOSE = {"sessions": "retained", "bans": "ban", "queue": "queued", "spool": "spooled"}
RETAINED_IN_BLOCK = 40  # of 1,000 bytes each, with the deletions between them


def client(node, name, **more):
    return Wire.open(node.port, name, 5, user="test", password="pw", **more)


def call(node, method, path, body=None):
    status, text = node.api.call(method, "/api/v1" + path, body)
    assert status < 300, (path, status, text)
    return json.loads(text or "{}")


class History:
    """Three runs of a node. Each deletes or replaces a part of what the earlier ones stored."""

    def __init__(self, node, end):
        self.truth, self.ended, self.random = {}, [], random.Random(SEED)
        for run in range(3):
            self.change(node, run)
            (node.kill9 if end == "killed" else node.stop)()
            if run < 2:
                node.start()

    def change(self, node, run):
        p = client(node, "writer")
        for n in range(0, 120, run + 1):
            gone = run > 0 and self.random.random() < 0.4
            payload = b"" if gone else self.random.randbytes(1000)
            assert p.publish_acked(f"r/{n}", payload, retain=True) in (0, 0x10)
            self.truth["retained", f"r/{n}"] = payload
        for n in range(10):
            name = f"u{run}-{n}"
            call(node, "POST", "/users", {"name": name, "secret": "first"})
            self.truth["user", name] = "first"
            client(node, name, clean=False, props={"session_expiry": 3600}).disconnect()
            if run > 0 and n % 2:
                name = f"u{run - 1}-{n}"
                call(node, "DELETE", f"/users/{name}")
                del self.truth["user", name]
                client(node, name).disconnect()
                self.ended.append(name)
        for name in (f"banned{run}", f"lifted{run}"):
            call(node, "POST", "/bans", {"clientId": name})
        call(node, "DELETE", f"/bans/clientId/lifted{run}")
        self.truth["ban", f"banned{run}"] = True
        node.api.queue_put("jobs", f"job{run}")
        self.truth["queued", f"job{run}"] = self.truth["spooled", run] = True
        if run > 0:
            call(
                node, "POST", "/import/users", {"users": [{"name": "u0-0", "secret": f"run{run}"}]}
            )
            self.truth["user", "u0-0"] = f"run{run}"
        assert p.publish_acked("sensors/a", f"run{run}") in (0, 0x10)
        node.api.queue_drain("up", "backend", lambda got: got)
        assert p.publish_acked("r/last", f"run{run}", retain=True) in (0, 0x10)  # syncs the rest
        self.truth["retained", "r/last"] = f"run{run}".encode()
        self.truth = {key: value for key, value in self.truth.items() if value}

    def served(self, node):
        found = {
            ("user", u["name"]): u["secret"] for u in call(node, "GET", "/export/users")["users"]
        }
        found |= {("ban", b["clientId"]): True for b in call(node, "GET", "/bans")["bans"]}
        found |= {("spooled", n): True for n in range(call(node, "GET", "/rules/held")["lag"])}
        jobs = json.loads(node.api.get("/api/v1/queues/jobs/peek")[1]).get("messages", [])
        found |= {("queued", m["body"]): True for m in jobs}
        s = client(node, "reader")
        count = int(node.api.metrics()["dunlin_retained_messages", ()])
        s.subscribe("r/#", 0)
        found |= {("retained", m.topic): m.payload for m in (s.take() for _ in range(count))}
        for name in self.ended:
            c = client(node, name, clean=False)
            assert not c.connack.session_present, f"the ended session of {name} is back"
            c.disconnect()
        return found


def damage(file, how):
    content = bytearray(file.read_bytes())
    if how == "delete":
        file.unlink()
    elif how == "cut":
        file.write_bytes(content[: len(content) * 2 // 3])
    elif content:
        content[len(content) // 3] ^= 0xFF
        file.write_bytes(content)


def files_of(folder):
    return {f.name: f.read_bytes() for f in folder.iterdir() if f.is_file() and f.name != "LOCK"}


def starts(node):
    node.launch_only()
    wait_until(lambda: not node.running() or node.api.ready(), 60, node.log_tail)
    return node.running()


def check_three_starts(node, history, file):
    before, outcomes = files_of(file.parent), []
    for _ in range(3):
        if not starts(node):
            assert node.process.returncode in (1, 2) and "Hint" in node.log(), node.log()
            assert files_of(file.parent) == before
            outcomes.append(None)
            continue
        found = history.served(node)
        assert [key for key in found if history.truth.get(key) != found[key]] == []
        missing = history.truth.keys() - found.keys()
        if missing:
            node.await_log("error bans_" if file.name == "bans" else "database_repaired")
            node.await_log(file.name)
            part = file.relative_to(node.data_dir).parts[0]
            assert {kind for kind, _ in missing} == {MAY_LOSE[part]}
            assert len(missing) <= RETAINED_IN_BLOCK
        outcomes.append(found)
        node.kill9()
    assert outcomes[0] == outcomes[1] == outcomes[2]
    if outcomes[0] is None and file.parent != node.data_dir:
        assert "dunlin store repair" in node.log()
        code, out, err = dunlin(node, "store", "check")
        assert (code, str(file.parent) in out + err) == (1, True), out + err
        code, out, err = dunlin(node, "store", "repair")
        assert (code, f"{file.parent}: repaired" in out) == (0, True), out + err
        assert starts(node), node.log_tail()
        if file.suffix == ".sst":  # a lost log cannot say what it has deleted
            found = history.served(node)
            assert [key for key in found if history.truth.get(key) != found[key]] == []
        node.kill9()


@pytest.mark.parametrize("end", ["stopped", "killed"] if EVERY_FILE else ["killed"])
@pytest.mark.timeout(5000 if EVERY_FILE else 180)
def test_damage_never_brings_back_what_was_deleted_or_replaced(make_node, tmp_path, end):
    node = make_node(CONFIG)
    node.api.key = KEY
    history = History(node, end)
    whole = shutil.copytree(node.data_dir, tmp_path / "whole")
    if EVERY_FILE:
        cases = [
            (f, how)
            for f in sorted(whole.rglob("*"))
            if f.is_file()
            for how in (("flip", "cut", "delete") if f.stat().st_size else ("delete",))
        ]
    else:
        cases = [
            (max(whole.glob(kind), key=lambda f: f.stat().st_size), how) for kind, how in SAMPLE
        ]
    for original, how in cases:
        shutil.rmtree(node.data_dir)
        shutil.copytree(whole, node.data_dir)
        node.log_path.unlink()
        file = node.data_dir / original.relative_to(whole)
        print(how, file)
        damage(file, how)
        check_three_starts(node, history, file)


def test_the_repair_command_leaves_a_running_node_and_intact_files_alone(make_node):
    node = make_node(CONFIG)
    code, _, err = dunlin(node, "store", "repair")
    assert (code, "another node uses this directory" in err) == (1, True), err
    node.stop()
    before = files_of(node.data_dir / "sessions")
    code, out, _ = dunlin(node, "store", "repair")
    assert (code, "sessions: ok" in out, "repaired" in out) == (0, True, False)
    assert files_of(node.data_dir / "sessions") == before


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_a_repair_by_root_keeps_the_owner_of_the_files(make_node):
    node, owner = make_node(CONFIG), 10001
    node.stop()
    with tempfile.TemporaryDirectory() as folder:  # the owner cannot enter pytest's
        data = Path(shutil.copytree(node.data_dir, folder, dirs_exist_ok=True))
        for file in [data, *data.rglob("*")]:
            os.chown(file, owner, owner)
        damage(data / "catalog/CURRENT", "delete")
        code, out, err = dunlin(node, "store", "repair", "--set", f"node.data_dir={data}")
        assert (code, "catalog: repaired" in out) == (0, True), out + err
        assert {file.stat().st_uid for file in data.rglob("*")} == {owner}
