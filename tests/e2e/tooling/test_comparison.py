"""The pure parts of the comparison with the last release (tests/released/comparison)."""

import sys
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).resolve().parents[2] / "released/comparison"))

from accepted import ACCEPTED  # noqa: E402
from ledger import Ledger, Publishers, Receivers, Visitors  # noqa: E402
from situations import SITUATIONS  # noqa: E402
from verdict import (  # noqa: E402
    Accepted,
    Figures,
    Harm,
    confirmed,
    excuse,
    harms,
    idle,
    side_by_side,
)


@pytest.mark.parametrize(
    "measure, old, new, is_harm",
    [
        ("deliveries", 100, 81, False),
        ("deliveries", 100, 80, True),
        ("deliveries", 0, 0, False),
        ("duplicates", 0, 50, False),
        ("losses", 0, 0, False),
        ("losses", 0, 1, True),
        ("losses", 1000, 1199, False),
        ("losses", 1000, 1200, True),
        ("losses", 1000, 0, False),
        ("disconnects", 0, 1, True),
        ("disconnects", 1, 1, False),
        ("disconnects", 1, 2, True),
        ("wait", 0.01, 1.0, False),
        ("wait", 0.01, 1.01, True),
        ("wait", 2.0, 3.9, False),
        ("wait", 2.0, 4.0, True),
    ],
)
def test_what_counts_as_worse(measure, old, new, is_harm):
    found = harms({"p": Figures(**{measure: old})}, {"p": Figures(**{measure: new})})
    assert found == [Harm("p", measure, old, new)] * is_harm


def test_a_late_delivery_is_better_than_a_loss():
    assert harms({"p": Figures(losses=900, wait=1.0)}, {"p": Figures(wait=4.0)}) == []
    assert harms({"p": Figures(losses=900, wait=1.0)}, {"p": Figures(losses=890, wait=4.0)})


def test_a_missing_party_is_worse_off():
    assert harms({"p": Figures(deliveries=5)}, {}) == [Harm("p", "deliveries", 5, 0)]


def test_a_party_without_deliveries_on_both_sides_is_reported():
    old, new = {"p": Figures(), "q": Figures()}, {"p": Figures(), "q": Figures(deliveries=1)}
    assert idle(old, new) == ["p"]


def test_an_exception_covers_only_its_situation_deployment_party_and_measure():
    table = [Accepted("s", {"p": ("losses",)}, "why", deployment="disk")]
    assert excuse(Harm("p", "losses", 0, 1), "s", "disk", table) == "why"
    assert not excuse(Harm("p", "losses", 0, 1), "other", "disk", table)
    assert not excuse(Harm("p", "losses", 0, 1), "s", "postgresql", table)
    assert not excuse(Harm("other", "losses", 0, 1), "s", "disk", table)
    assert not excuse(Harm("p", "disconnects", 0, 1), "s", "disk", table)


def test_each_exception_names_a_situation():
    assert {change.situation for change in ACCEPTED} <= SITUATIONS.keys()


def test_a_wait_must_recur_but_a_first_loss_need_not():
    wait, loss = Harm("p", "wait", 0.1, 2.0), Harm("p", "losses", 0, 1)
    assert confirmed([[wait], [Harm("p", "wait", 0.2, 3.0)]]) == [wait]
    assert confirmed([[wait], [Harm("other", "wait", 0.1, 2.0)]]) == []
    assert confirmed([[wait], [loss]]) == [loss]


def test_the_table_shows_both_programs_and_marks_harms():
    table = side_by_side({"lamp": Figures(10, 1, 0, 3, 0.5)}, {"lamp": Figures(9, 2, 4, 3, 0.25)})
    row = " ".join(table.splitlines()[1].split())
    assert row == "lamp 10 | 9 1 | 2 0 | 4 ! 3 | 3 0.50 | 0.25"


def test_the_ledger_gives_each_party_its_figures():
    ledger = Ledger()
    devices = ledger.add("devices", Publishers(ledger))
    devices.answer(devices.send("up/before-the-subscription", 1), True, 2)
    pool = ledger.add("pool", Receivers(ledger, "$share/g/up/#"))
    visitors = ledger.add("visitors", Visitors(ledger, pool))
    ledger.began, ledger.ended = 10, 20
    twice, late, lost, refused, unanswered = (devices.send("up/x", 11) for _ in range(5))
    for message in twice, late, lost, devices.send("other", 11):
        devices.answer(message, True, 12)
    devices.answer(refused, False, 12)
    arrived, _ = visitors.send("up/x", 13), visitors.send("up/x", 13)
    for message, at in (twice, 12), (twice, 13), (arrived, 15), (late, 25):
        pool.receive(message.number, at)
    assert not ledger.is_settled()
    assert ledger.figures(30) == {
        "devices": Figures(deliveries=4, wait=30 - unanswered.sent_at),
        "pool": Figures(deliveries=2, duplicates=1, losses=1, wait=14),
        "visitors": Figures(deliveries=1, losses=1, wait=2),
    }


def test_a_wait_does_not_include_an_outage():
    ledger = Ledger()
    ledger.began, ledger.outage = 10, (12, 15)
    waits = [ledger.longest([span]) for span in ((9, 11), (11, 13), (11, 17), (16, 19))]
    assert waits == [1, 1, 3, 3]
