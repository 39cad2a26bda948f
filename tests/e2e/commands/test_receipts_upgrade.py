"""Commands beside a node of the last release, and in a data directory that both releases open."""

import os

import pytest

from kit.commands import Commands
from kit.postgresql_nodes import member
from kit.receipts import DONE, ON, REPLIED, await_state
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]
FIELDS = {"requires": "nothing", "contentType": "a/b", "properties": {"k": "v"}, "expiryS": 900}


@pytest.fixture
def released():
    program = os.environ.get("RELEASED_PROGRAM")
    if not program:
        pytest.skip("RELEASED_PROGRAM is not set")
    return program


def test_each_release_repeats_and_delivers_the_commands_of_the_other(released, database, make_node):
    old = member(make_node, "old", ON | database.config(), released).await_ready()
    new = member(make_node, "new", ON | database.config()).await_ready()
    at = [Commands(node.api, "lamp") for node in (old, new)]
    for n, node in enumerate((old, new)):
        names = [f"{n}-{i}" for i in range(4)]
        for i, name in enumerate(names):
            at[i % 2].put(name, key=name, **FIELDS)
            at[1 - i % 2].put(name, 200, key=name, **FIELDS)
        device = Wire.open(node.port, "lamp", 5)
        assert [device.take().payload.decode() for _ in names] == names
        assert [at[1 - n].outcome(name) for name in names] == [DONE] * 4
        device.go_offline()

    at[0].put("ask", responseTopic="r", **FIELDS)
    at[1].put("once", attemptsMax=1, **FIELDS)
    device = Wire.open(new.port, "lamp", 5)
    assert [device.take().payload, device.expect("publish").payload] == [b"ask", b"once"]
    device = Wire.open(old.port, "lamp", 5)
    device = Wire.open(new.port, "lamp", 5)
    device.publish("r", "done")
    assert at[0].outcome("ask") == REPLIED
    assert at[0].outcome("once") == ("unconfirmed", "attempts_max", 1)
    assert at[0].records() == at[1].records()
    assert not any("database_call_failed" in node.log() for node in (old, new))


def test_open_commands_survive_an_upgrade_and_a_downgrade(released, dunlin_bin, make_node):
    node = make_node(ON, start=False)
    for n, program in enumerate([released, dunlin_bin] * 2):
        node.binary = str(program)
        lamp = Commands(node.start().api, "lamp")
        for i in range(2 * n + 2):
            lamp.put(str(i), 200 if i < 2 * n else 201, responseTopic="r", **FIELDS)
        device = Wire.open(node.port, "lamp", 5)
        assert device.take().payload.decode() == str(n)
        await_state(lamp, str(n), "awaiting_reply")
        assert [int(r["commandId"]) for r in lamp.records("open=true")] == list(range(2 * n + 2))
        if n == 3:
            device.publish("r", "done", props={"correlation_data": b"1"})
            assert lamp.outcome("1")[0] == "replied"
        node.stop()
