"""One command for many clients, the list across clients, and the alert for a full store."""

import json
import re
import subprocess

import pytest

from kit.commands import Commands, search
from kit.node import merge, wait_until
from kit.receipts import ON, run_cli

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]
OFFLINE = ("--requires", "nothing")


def send_words(node, clients, *more, name="update"):
    file = node.folder / "clients.csv"
    file.write_bytes(clients if isinstance(clients, bytes) else "\n".join(clients).encode())
    return ["commands", "send", "--clients", file, "fw/set", "v2", "--id", name, "--json", *more]


def send(node, *arguments, **more):
    return run_cli(node, *send_words(node, *arguments, **more))


def start_sending(node, *arguments):
    command = [node.binary, *send_words(node, *arguments), "--config", node.config_path]
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


def counts(output):
    return {s["state"]: s["count"] for s in json.loads(output)["states"]}


def names(records):
    return sorted((c["clientId"], c["commandId"]) for c in records)


def test_a_repeated_run_sends_nothing_twice(deploy):
    near, far = deploy.pair(ON)
    ids = ["lamp", "a/b ü?", ".."]
    devices = [far.client(name, 5, keep_alive=0) for name in ids]
    for device in devices:
        device.subscribe("fw/set", 1)
    with start_sending(near, ids, "--wait", "100s") as run:
        assert [device.take().payload for device in devices] == [b"v2"] * 3
        output, progress = run.communicate()
    assert (run.returncode, counts(output)) == (0, {"acknowledged": 3})
    assert "3 of 3 submitted" in progress and "3 of 3 finished" in progress

    Commands(near.api, "other").put("update")
    again = send(far, ["other", *ids, "absent"])
    assert counts(again.stdout) == {"acknowledged": 3, "conflict": 1, "dropped": 1}
    assert again.returncode == 1 and json.loads(again.stdout)["repeated"] == 3
    assert "other: the client has a command with this ID" in again.stderr
    single = run_cli(near, "commands", "send", "lamp", "fw/set", "v2", "--id", "update")
    assert single.returncode == 0, single
    Commands(near.api, "lamp").put("next", topic="fw/set")
    assert devices[0].take().payload == b"next"

    late = send(near, ["absent"], *OFFLINE, "--wait", "1s", name="late")
    assert (late.returncode, counts(late.stdout)) == (1, {"queued": 1})


def send_to_topic(node, clients, topic, *more, name="update"):
    words = send_words(node, clients, *more, name=name)
    return run_cli(node, *[topic if word == "fw/set" else word for word in words])


def test_each_client_gets_its_own_topic(deploy):
    near, far = deploy.pair(ON)
    ids = ["lamp", "ü %c", "$1"]
    devices = [far.client(name, 5, keep_alive=0) for name in ids]
    for _ in range(2):
        done = send_to_topic(near, ids, "fw/%c/x%c/", "--response-topic", "done/%c")
        assert done.returncode == 0 and "within a level is sent as it is" in done.stderr
    assert json.loads(done.stdout)["repeated"] == 3
    for name, device in zip(ids, devices, strict=True):
        command = device.take()
        assert command.topic == f"fw/{name}/x%c/"
        assert command.props["response_topic"] == f"done/{name}"


def test_placeholders_are_checked_before_anything_is_sent(make_node):
    node = make_node(ON)
    ids = ["lamp", "$1", "a/b", "a+", "a#"]
    for topic, more, error in [
        ("fw/%c", [], '"a/b" and 2 more cannot replace %c'),
        ("fw/%c", ["--dry-run"], '"a/b" and 2 more cannot replace %c'),
        ("fw", ["--response-topic", "%c/done"], '"$1" and 3 more cannot replace %c'),
        ("fw/%u", [], "write %c for the client ID"),
        ("fw", ["--response-topic", "%u"], "write %c for the client ID"),
    ]:
        done = send_to_topic(node, ids, topic, *OFFLINE, *more)
        assert (done.returncode, done.stdout) == (2, "") and error in done.stderr
    assert not search(node.api)

    assert send_to_topic(node, ids, "fw/%c/%u", *OFFLINE, "--literal-topic").returncode == 0
    assert run_cli(node, "commands", "send", "one", "fw/%c/%u", "v2", *OFFLINE).returncode == 0
    assert [command["topic"] for command in search(node.api)] == ["fw/%c/%u"] * 6


def test_a_run_continues_through_a_restart(make_node):
    node, ids = make_node(ON), [f"c{i}" for i in range(1500)]
    with start_sending(node, ids, *OFFLINE, "--parallel", "4") as run:
        wait_until(Commands(node.api, "c1").records, what="the second command", every=0.001)
        node.kill9()
        node.start()
        output, errors = run.communicate()
    assert (run.returncode, counts(output)) == (0, {"queued": 1500}), errors
    assert names(search(node.api)) == sorted((name, "update") for name in ids)


def test_an_alert_precedes_a_full_store_which_stops_the_run(deploy):
    node = deploy.single(merge(ON, {"commands": {"bytes_max": 10_000}}))
    assert "command store" not in str(node.api.troubles())
    Commands(node.api, "lamp").put("1", payload="x" * 8000, requires="nothing")
    wait_until(lambda: "command store is nearly full" in str(node.api.troubles()), what="the alert")
    assert node.api.metrics()["dunlin_commands_bytes_max", ()] == 10_000

    done = send(node, [f"c{i}" for i in range(200)], *OFFLINE)
    stored = len(search(node.api, commandId="update"))
    assert counts(done.stdout) == {"queued": stored, "not_submitted": 200 - stored}
    assert done.returncode == 1 and done.stderr.count("commands.bytes_max") == 1
    wait_until(lambda: "command store is full" in str(node.api.troubles()), what="the alert")


def test_a_file_is_read_or_refused_as_a_whole(make_node):
    """tests/unit/broker/cli/client_file_test.cpp has the forms of files."""
    node = make_node(ON)
    table = "site, serial\nOslo, 007\nRome, ü 1\n".encode("utf-16")
    done = send(node, table, *OFFLINE, "--column", "Serial")
    assert done.returncode == 0, done
    assert names(search(node.api)) == [("007", "update"), ("ü 1", "update")]

    done = send(node, b"a\nb;Oslo\n")
    assert done.returncode == 2 and "clients.csv:2: expected one client ID" in done.stderr, done
    assert "needs --id" in send(node, ["a"], name="").stderr
    assert "without a CLIENT" in send(node, ["a"], "third").stderr
    assert run_cli(node, "commands", "send", "lamp").returncode == 2
    assert len(search(node.api)) == 2


def test_a_dry_run_shows_the_clients_and_each_skipped_line(make_node):
    node = make_node(ON)
    done = send(node, b"Fleet, north\nsite,client_id\nOslo,a\nRome,b\nTotal,2\n", "--dry-run")
    assert json.loads(done.stdout)["clientIds"] == ["a", "b"], done
    assert re.findall(r":(\d+): skipped", done.stderr) == ["1", "5"], done

    plain = ["serial", "null", "Total", "{1-2}", '"a  b"', '"#1"']
    words = [word for word in send_words(node, plain, "--dry-run") if word != "--json"]
    done = run_cli(node, *words)
    assert done.stdout.splitlines() == plain
    assert re.findall(r":(\d+): warning", done.stderr) == ["1", "2", "3"]
    assert search(node.api) == []


def test_the_programs_own_listings_are_read(deploy):
    node, ids = deploy.single(ON), sorted(["#1", 'a,"b"', "client", "rule 1", "üü  ü 12345"])
    listings = [("clients", "list"), ("subscribers", "t"), ("commands", "list", "--id", "first")]
    for words in listings:
        done = send(node, run_cli(node, *words).stdout.encode())
        assert done.returncode == 2 and "no client IDs" in done.stderr, done
    devices = [node.client(name, 5, keep_alive=0) for name in ids]
    for name, device in zip(ids, devices):
        device.subscribe("t")
        Commands(node.api, name).put("first")
    for n, words in enumerate(listings + [(*words, "--json") for words in listings]):
        done = send(node, run_cli(node, *words).stdout.encode("utf-16"), name=n)
        assert names(search(node.api, commandId=n)) == [(name, str(n)) for name in ids], done


def test_a_listing_is_read_in_the_columns_of_a_spreadsheet(deploy):
    node = deploy.single(ON)
    device = node.client("lamp", 5, keep_alive=0)
    device.subscribe("t")
    Commands(node.api, "lamp").put("first")
    for words in [("clients", "list"), ("subscribers", "t"), ("commands", "list")]:
        table = re.sub("  +", ";", run_cli(node, *words).stdout)
        done = send(node, table.encode("utf-8-sig"), "--dry-run")
        assert json.loads(done.stdout)["clientIds"] == ["lamp"], done


def test_a_campaign_is_withdrawn(deploy):
    (near, far), ids = deploy.pair(ON), ["done", "silent", "offline"]
    devices = [far.client(name, 5, keep_alive=0) for name in ids[:2]]
    for device in devices:
        device.subscribe("fw/set", 1)
    send(near, [*ids, "unlisted"], *OFFLINE)
    devices[0].take()
    Commands(near.api, "done").outcome("update")
    wait_until(lambda: Commands(near.api, "silent").get("update")["attempts"], what="the attempt")

    file = near.folder / "cancel.txt"
    file.write_text("\n".join(["absent", *ids]))
    cancel = ["commands", "cancel", "--clients", file, "--json"]
    assert run_cli(near, *cancel, "update", "--dry-run").returncode == 0
    assert run_cli(near, *cancel, "mistyped").returncode == 1
    assert run_cli(near, *cancel, "offline", "update").returncode == 2
    assert run_cli(near, *cancel).returncode == 2
    assert len(search(near.api, state="queued")) == 2
    expected = {"acknowledged": 1, "withdrawn": 1, "cancelled": 1, "not_found": 1}
    for name in (["--id", "update"], ["update"]):
        done = run_cli(near, *cancel, *name)
        assert (done.returncode, counts(done.stdout)) == (0, expected), done
    assert names(search(far.api, state="queued")) == [("unlisted", "update")]


def test_only_a_campaign_keeps_its_records_until_the_deadline(deploy):
    near, far = deploy.pair(merge(ON, {"commands": {"retention_s": 1}}))
    ids = ["lamp", "trial"]
    Commands(near.api, "trial").put("update", topic="fw/set", payload="v2", requires="nothing")
    send(near, ids, *OFFLINE)
    for name in ids:
        device = far.client(name, 5, keep_alive=0)
        device.subscribe("fw/set", 1)
        assert device.take().payload == b"v2"
        assert Commands(near.api, name).outcome("update")[0] == "acknowledged"
    Commands(near.api, "absent").put("single")
    assert counts(send(near, ["absent"], "--expiry", "2s").stdout) == {"dropped": 1}
    wait_until(lambda: not Commands(near.api, "absent").records(), 60, "the deletion")
    assert counts(send(far, ids, *OFFLINE).stdout) == {"acknowledged": 2}


def test_the_list_pages_through_all_clients(deploy):
    near, far = deploy.pair(ON)
    assert search(far.api) == []
    ids, busy = [f"c{i}" for i in range(1100)], Commands(near.api, "busy")
    assert send(near, ids, *OFFLINE).returncode == 0
    queued = sorted((name, "update") for name in ids)
    dropped = names(busy.put(f"{i}date") for i in range(210))  # more than a slice has of one client

    assert names(search(far.api)) == dropped + queued
    assert names(search(far.api, state="dropped", max=70)) == dropped
    assert names(search(far.api, open="false")) == dropped
    assert names(search(far.api, commandId="update", max=99)) == queued
    assert search(far.api, commandId="7date") == [busy.get("7date")]
    assert search(far.api, commandId="date") == search(far.api, state="queued", open="false") == []
    for query in ("state=done", "from=AAAA", "from=!", "max=0", "id=1"):
        assert far.api.get(f"/api/v1/commands?{query}")[0] == 400, query

    # A change between two pages neither repeats nor hides another command.
    first = json.loads(far.api.get("/api/v1/commands?open=true&max=5")[1])
    last = first["commands"][-1]["clientId"]
    Commands(near.api, last).cancel("update")
    rest = search(near.api, open="true", **{"from": first["next"]})
    assert names(first["commands"] + rest) == queued

    listed = run_cli(far, "commands", "list", "--id", "update", "--state", "cancelled").stdout
    assert [line.split()[:2] for line in listed.splitlines()[1:]] == [[last, "update"]]
    some = run_cli(far, "commands", "list", "--max", 3)
    assert len(some.stdout.splitlines()) == 4 and "--max" in some.stderr
