"""tests/bench/open_suite.py runs the suite's scenarios, and reports a broker that fails them."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.dunlin
SCRIPT = Path(__file__).resolve().parents[2] / "bench/open_suite.py"


def run_suite(binary, broker, *scenarios):
    """Returns the rows of the table, and the finished process."""
    load = Path(binary).parent.parent / "load/dunlin-load"
    command = [sys.executable, SCRIPT, "--brokers", broker, "--scenarios", *scenarios]
    command += ["--scale=0.003", "--seconds=1", "--hold=0"]
    command += ["--load-options=--warmup 0 --drain-max 60 --window 100"]
    variables = os.environ | {"DUNLIN_BIN": str(binary), "LOAD_BIN": str(load)}
    done = subprocess.run(command, env=variables, capture_output=True, text=True)
    print(done.stderr)
    header, _, *rows = (line[2:-2].split(" | ") for line in done.stdout.splitlines())
    return [dict(zip(header, row)) for row in rows], done


def test_the_scenarios_have_the_shapes_of_the_suite(dunlin_bin):
    rows, done = run_suite(dunlin_bin, "dunlin", "basic", "enterprise-fan-out")
    assert re.findall(r"connected +(\d+) of", done.stderr) == ["6", "4", "4", "30", "8"]
    assert re.findall(r"(\d+) deliveries: 0 lost", done.stderr) == ["3", "3", "3", "750"]
    assert [bool(row["Mean, ms"]) for row in rows] == [True, True, True, False, True]
    for row in rows:
        assert row["Connect, ms"] and row["CPU, %"] and row["Memory, MiB"]
        assert row["Result"].startswith(("ok", "rate not held"))  # the machine may be busy


def test_a_broker_at_an_address_refuses_the_clients(make_node):
    node = make_node({"access": {"anonymous": False, "users": [{"name": "a", "password": "b"}]}})
    (row,), done = run_suite(node.binary, f"127.0.0.1:{node.port}", "basic-fan-out")
    assert done.returncode == 1 and "refused" in row["Result"] and not row["Mean, ms"]
