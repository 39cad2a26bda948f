#!/usr/bin/env python3
"""Tests slowest_tests.py."""

import json
import tempfile
from pathlib import Path

from slowest_tests import slowest

EVENT = {
    "id": {"testResult": {"label": "//a:b"}},
    "testResult": {"testAttemptDurationMillis": "4000"},
}
REPORTS = {
    "unit.json": json.dumps(EVENT),
    "pool.xml": '<a><testcase classname="e2e.test_a" time="2.5"/>'
    '<testcase classname="e2e.test_a.TestB" time="3"/></a>',
    "cut.xml": "<a>",
}
with tempfile.TemporaryDirectory() as folder:
    for name, text in REPORTS.items():
        Path(folder, name).write_text(text)
    found = slowest([Path(folder, name) for name in (*REPORTS, "missing.xml", "interrupted")])
assert found == ["      5s  tests/e2e/test_a.py (pool)", "      4s  //a:b (unit)"], found
