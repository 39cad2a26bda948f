"""The fake database of the simulations does what PostgreSQL does."""

import os
import subprocess

import pytest

from kit.checker import built_program
from kit.seed import SEED

pytestmark = [pytest.mark.dunlin, pytest.mark.no_schema, pytest.mark.timeout(3600)]


def test_the_fake_and_postgresql_return_the_same_for_random_calls(database):
    calls = int(os.environ.get("CONTRACT_CALLS", "1500"))
    contract = built_program("tests/unit/broker/modes/postgresql/inbox:contract")
    command = [contract, database.url, str(calls)]
    env = os.environ | {"DUNLIN_SEED": str(SEED)}
    done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=60 + calls / 10)
    seed, *lines = done.stdout.splitlines() or [""]
    assert done.returncode == 0, "\n".join([seed, *lines[-30:], done.stderr])
    assert len(lines) == calls
    outcomes = "outcome 2", "outcome 3", "outcome 4"
    outcomes += "expired with", "clean_start with", "lagging", "probed", "crowded", "short"
    outcomes += ("returned",)
    for reached in (*outcomes, "revoked", "took 1", "dropped 1", " all[", "mail for"):
        assert any(reached in line for line in lines), f"{seed} has never reached '{reached}'"
