"""Commands for the operator: configuration, backups and database outages."""

import json
import time

import pytest

from kit.commands import Commands
from kit.node import merge, wait_until
from kit.receipts import DONE, DOWN, ON, RECEIPTS, run_cli
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]


def test_commands_are_off_by_default(make_node):
    node = make_node()
    assert "commands.enabled" in Commands(node.api, "lamp").put("1", 404)["hint"]
    assert not (node.data_dir / "commands").exists()


@pytest.mark.parametrize("config, key", [
    (ON | {"cluster": {"listen": "127.0.0.1:7946"}}, "commands.enabled"),
    ({"commands": {"expiry_max_s": 60}}, "commands.expiry_max_s"),
    ({"rules": [DOWN]}, "rules.0.commands"),
    (ON | {"rules": [RECEIPTS | {"commands": True}]}, "rules.0.commands"),
    (ON | {"rules": [RECEIPTS | {"acknowledge": "delivered"}]}, "rules.0.acknowledge"),
    (ON | {"rules": [RECEIPTS | {"topics": ["$SYS/#"]}]}, "rules.0.topics.0"),
])
def test_configuration_errors(make_node, config, key):
    node = make_node(config, start=False)
    node.config_path.write_text(json.dumps(node.config))
    done = run_cli(node, "check")
    assert done.returncode == 2 and key in done.stderr, done


def test_a_backup_is_repaired_and_imported(make_node, database, tmp_path):
    node = make_node(ON)
    lamp = Commands(node.api, "lamp")
    before = [lamp.put("0"), *(lamp.put(name, requires="nothing") for name in "12")]
    lamp.put("lost", requires="nothing", payload="the damaged write")
    lamp.get("lost", wait="1500ms")
    backup = tmp_path / "backup"
    assert run_cli(node, "store", "backup", backup).returncode == 0
    node.kill9()
    for log in (node.data_dir / "commands").glob("*.log"):
        log.write_bytes(log.read_bytes().replace(b"the damaged write", b"THE DAMAGED WRITE"))
    refused = run_cli(node, "serve")
    assert refused.returncode == 2 and "dunlin store repair" in refused.stderr, refused.stderr
    assert "commands: repaired" in run_cli(node, "store", "repair").stdout
    node.start()
    assert lamp.records()[:3] == before
    # If a sweep has written the record again, only its content is lost.
    assert lamp.call("GET", "/lost")[0] == 404 or lamp.outcome("lost") == ("expired", "", 0)

    moved = make_node(ON | database.config(), start=False)
    moved.config_path.write_text(json.dumps(moved.config))
    for count in (4, 0):
        done = run_cli(moved, "store", "import", backup, "--json")
        assert done.returncode == 0 and json.loads(done.stdout)["commands"] == count, done
    assert Commands(moved.start().api, "lamp").records()[:3] == before
    for one in (node, moved):
        device = Wire.open(one.port, "lamp")
        assert [device.take().payload for _ in range(2)] == [b"1", b"2"]


def test_the_sweep_wakes_a_node_that_no_peer_reaches(make_node, database):
    first, second = (make_node(ON | database.config() | {"node": {"name": n}}) for n in "ab")
    device = Wire.open(second.port, "lamp")
    device.expect_nothing()
    Commands(first.api, "lamp").put("1")
    assert device.take(60).payload == b"1"


def test_a_timely_reply_counts_when_its_node_commits_after_the_deadline(make_node, database):
    link = database.link()
    long_lease = {"node": {"name": "b"}, "store": {"postgresql": {"lease_ms": 60_000}}}
    lamp = Commands(make_node(ON | database.config()).api, "lamp")
    device = Wire.open(make_node(merge(ON | link.config(), long_lease)).port, "lamp", 5)
    deadline_ms = lamp.put("1", responseTopic="r", expiryS=8)["expiresMs"]
    device.take()
    link.cut()
    try:
        device.publish("r", "in time")
        wait_until(lambda: time.time() * 1000 > deadline_ms, what="the deadline")
        lamp.put("2")
        lamp.cancel("1", 409)
        assert not lamp.get("1", wait="1s")["final"]
    finally:
        link.heal()
    assert lamp.outcome("1") == ("replied", "", 1)


def test_an_outage_gets_503_and_a_damaged_record_costs_only_its_client(make_node, database):
    link = database.link()
    node = make_node(ON | link.config())
    lamp, broken = Commands(node.api, "lamp"), Commands(node.api, "broken")
    broken.put("1", requires="nothing")
    database.sql("UPDATE dunlin.command SET record = '\\xff', version = 0")
    assert "damaged" in broken.put("2", 503)["error"]
    link.cut()
    try:
        assert "repeat" in lamp.put("1", 503, requires="nothing")["hint"]
    finally:
        link.heal()
    body = {"topic": "lamp/set", "payload": "1", "requires": "nothing"}
    wait_until(lambda: lamp.call("PUT", "/1", body)[0] < 300, 60, "the repetition")
    device = Wire.open(node.port, "lamp")
    assert device.take().payload == b"1" and lamp.outcome("1") == DONE
