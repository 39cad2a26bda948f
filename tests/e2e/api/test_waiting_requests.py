"""Requests that wait never lock out those that do not."""

import contextlib
import json

import pytest

import kit.waiting_requests
from kit.commands import Commands, search
from kit.node import wait_until
from kit.receipts import ON, run_cli
from kit.slow import SLOW
from kit.waiting_requests import answered, await_one_refusal

begin = kit.waiting_requests.begin
pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(300)]
COMMAND = {"topic": "lamp/set", "payload": "on", "requires": "nothing", "key": "power"}


def check_other_requests(node):
    urgent = Commands(node.api, "urgent")
    urgent.put("stop", wait="0s", requires="nothing")
    urgent.cancel("stop")
    assert node.api.call("POST", "/api/v1/messages", {"topic": "a", "payload": "b"})[0] == 200
    assert node.api.get("/metrics")[0] == 200
    assert run_cli(node, "reload").returncode == 0


def test_all_kinds_of_long_polls_share_one_limit(deploy, begin):
    node = deploy.single(ON)
    Commands(node.api, "lamp").put("1", requires="nothing")
    trace = json.loads(node.api.call("POST", "/api/v1/traces", {"clientId": "quiet"})[1])["id"]
    polls = ["clients/lamp/commands/1?wait=60"] * 60
    polls += ["queues/empty/messages?group=g&wait=1m"] * 60
    polls += [f"traces/{trace}/events?after=100&wait=30s"] * 13
    calls = [begin(node, "PUT", f"clients/c{i}/commands/1?wait=60s", COMMAND) for i in range(60)]
    await_one_refusal(calls + [begin(node, "GET", path) for path in polls])

    late = Commands(node.api, "late")
    assert "http.connections_max" in late.put("1", 503, wait="1s")["hint"]
    assert late.records() == []
    check_other_requests(node)


def test_a_waiting_call_holds_no_memory_for_bodies(make_node, begin):
    node = make_node(ON | {"http": {"bodies_bytes_max": 150_000}})
    lamp, large = Commands(node.api, "lamp"), "x" * 100_000
    begin(node, "PUT", "clients/lamp/commands/1?wait=60s", COMMAND | {"payload": large})
    wait_until(lamp.records, what="the first command")
    lamp.put("2", payload=large)


def test_calls_that_wait_for_the_database_leave_other_routes_open(make_node, database, begin):
    with contextlib.closing(database.link()) as link:
        node = make_node(ON | link.config() | {"http": {"connections_max": 16}})
        link.cut()
        await_one_refusal([begin(node, "PUT", "clients/c/commands/1", COMMAND) for _ in range(13)])
        await_one_refusal([begin(node, "GET", "clients/c/commands/1") for _ in range(5)])
        assert node.api.get("/metrics")[0] == node.api.get("/api/v1/troubles")[0] == 200
        link.heal()
        node.kill9()


def test_a_node_holds_5000_waiting_calls(deploy, begin):
    count = 5000 if SLOW == 1 else 500  # a sanitizer does not finish 5,000 within the longest wait
    near, far = deploy.pair(ON | {"http": {"connections_max": count * 4 // 3 + 1}})
    calls = [begin(near, "PUT", f"clients/c{i}/commands/1?wait=60s", COMMAND) for i in range(count)]
    wait_until(lambda: len(search(far.api, state="queued")) == count, what="all commands", every=1)
    Commands(near.api, "late").put("1", 503, wait="1s")
    check_other_requests(near)
    assert answered(calls) == []

    Commands(far.api, f"c{count - 1}").cancel("1")
    assert json.load(calls.pop().getresponse())["state"] == "cancelled"
    clients = near.folder / "clients.txt"
    clients.write_text("".join(f"c{i}\n" for i in range(count - 1)))
    replace = ["--id", "2", "--key", "power", "--requires", "nothing", "--parallel", 500]
    done = run_cli(far, "commands", "send", "--clients", clients, "lamp/set", "off", *replace)
    assert done.stdout.split() == ["state", "clients", "queued", str(count - 1)], done
    for i, call in enumerate(calls):
        response = call.getresponse()
        assert (response.status, json.load(response)["clientId"]) == (201, f"c{i}")
