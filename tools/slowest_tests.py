#!/usr/bin/env python3
"""Lists the slowest test files and Bazel tests: tools/slowest_tests.py REPORT...

The reports are those of tools/count_tests.py. A file's time includes its fixtures, such as the
start of a server that later files share.
"""

import contextlib
import json
import re
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree

SHOWN = 15


def durations_ms(report: Path) -> Iterator[tuple[str, int]]:
    if report.suffix == ".xml":
        for case in ElementTree.parse(report).iter("testcase"):
            module = re.sub(r"\.[A-Z].*", "", case.get("classname", ""))
            yield f"tests/{module.replace('.', '/')}.py", int(1000 * float(case.get("time", 0)))
    elif report.suffix == ".json":
        for event in map(json.loads, report.read_text().splitlines()):
            result = event.get("testResult")
            if result and not result.get("cachedLocally"):
                label = event["id"]["testResult"]["label"]
                yield label, int(result.get("testAttemptDurationMillis", 0))


def slowest(reports: list[Path]) -> list[str]:
    totals: Counter[str] = Counter()
    for report in reports:
        # tools/count_tests.py counts an unreadable report as a failure.
        with contextlib.suppress(OSError, ValueError, ElementTree.ParseError):
            for name, ms in durations_ms(report):
                totals[f"{name} ({report.stem})"] += ms
    return [f"{ms // 1000:7}s  {name}" for name, ms in totals.most_common(SHOWN)]


if __name__ == "__main__" and (lines := slowest([Path(name) for name in sys.argv[1:]])):
    print("Slowest test files:", *lines, sep="\n")
