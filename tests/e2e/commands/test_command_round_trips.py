"""How often the nodes call PostgreSQL before a command reaches a connected device."""

import pytest

from kit.commands import Commands
from kit.node import await_equal
from kit.postgresql_tables import count_calls
from kit.receipts import ON
from kit.sessions import clean, stored

pytestmark = pytest.mark.dunlin


@pytest.mark.parametrize(("device_at", "round_trips"), [(0, 3), (1, 4)])
def test_an_attempt_does_not_load_the_offered_command_again(
    database, make_cluster, device_at, round_trips
):
    nodes = make_cluster(2, ON | database.config()).nodes
    device, lamp = stored(nodes[device_at], "lamp"), Commands(nodes[0].api, "lamp")
    device.subscribe("lamp/set", 1)
    calls, counts = count_calls(database, ["load_commands", "commit_commands"]), []
    for name in map(str, range(10)):
        before = calls()
        lamp.put(name)
        command = device.expect("publish")
        counts.append(calls() - before)
        assert lamp.get(name)["attempts"] == 1
        device.ack("puback", command.pid)
        await_equal(lambda: database.sql("SELECT count(*) FROM dunlin.command WHERE is_open"), "0")
    assert min(counts) == round_trips, counts  # a sweep adds calls to a slow delivery


def test_a_command_that_is_cancelled_after_its_offer_is_not_sent(database, make_cluster):
    first, second = make_cluster(2, ON | database.config()).nodes
    device, lamp = clean(first, "lamp", props={"receive_maximum": 1}), Commands(first.api, "lamp")
    device.subscribe("lamp/set", 1)
    clean(first, "p").publish("lamp/set", "fills the window", 1)
    held = device.expect("publish")
    lamp.put("offered")
    Commands(second.api, "lamp").cancel("offered")
    assert lamp.outcome("offered") == ("cancelled", "", 0)
    device.ack("puback", held.pid)
    device.expect_nothing()
    lamp.put("next")
    assert device.take().payload == b"next"
    assert lamp.outcome("offered") == ("cancelled", "", 0)
