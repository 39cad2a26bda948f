#!/usr/bin/env python3
"""Tests durations.py."""

import tempfile
from pathlib import Path

from durations import Record, Stage, compare, read_stages, updated

RECORD: Record = {"pool": {"seconds": 80, "budget": 100}, "other": {"seconds": 1, "budget": 30}}


def is_over(seconds: int, cpu_seconds: int, slowness: float) -> bool:
    last = compare([Stage("pool", seconds, cpu_seconds)], RECORD, slowness)[-1]
    return last == "Over its budget in tests/durations.json: pool"


assert is_over(110, 220, 1) and not is_over(100, 200, 1)
assert not is_over(300, 600, 3), "a slow machine"
assert is_over(60, 120, 0.5), "a fast machine"
assert is_over(30, 240, 1), "a machine with eight cores"
assert is_over(110, 0, 3), "a wait"

with tempfile.TemporaryDirectory() as folder:
    logs = Path(folder)
    (logs / "stages.txt").write_text("240 480 pool\n200 400 build: programs\n")
    (logs / "pool.xml").write_text('<a><testcase classname="e2e.test_a" time="2.5"/></a>')
    (logs / "other.xml").write_text("<a/>")  # of an earlier run
    found = updated(RECORD, read_stages(logs), 2, logs)
assert found == {
    "pool": {"seconds": 120, "budget": 100, "files": {"tests/e2e/test_a.py": 3}},
    "other": RECORD["other"],
    "build: programs": {"seconds": 100, "budget": 130},
}, found
