"""The manual's RocketMQ consumer does not use up a message's deliveries while its handler fails."""

import sqlite3
import sys
from unittest.mock import Mock

import pytest

from kit.guides import program


def test_the_consumer_waits_for_its_database_but_not_for_a_malformed_message(monkeypatch):
    rocketmq, steps = Mock(), []
    monkeypatch.setitem(sys.modules, "rocketmq", rocketmq)
    consumer = rocketmq.SimpleConsumer.return_value
    consumer.receive.side_effect = [["first", "malformed", "last"], SystemExit]
    consumer.ack.side_effect = lambda m: steps.append(f"ack {m}")
    names = {"__name__": "reports_rocketmq"}
    exec(program("backends.md", "reports_rocketmq.py"), names)
    names["time"] = Mock(sleep=lambda _: steps.append("wait"))

    def handle(message):
        if message == "malformed":
            raise ValueError(message)
        if steps.count("wait") < 20:
            raise sqlite3.OperationalError("database is locked")

    with pytest.raises(SystemExit):
        names["consume"]("topic", "group", handle)
    assert steps == ["wait"] * 20 + ["ack first", "ack last"]
