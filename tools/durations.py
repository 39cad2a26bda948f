#!/usr/bin/env python3
"""Keeps tests/durations.json, the record of how long each stage of ./test.sh takes.

    tools/durations.py            compares the last run with the record; ./test.sh ends with this
    tools/durations.py --record   writes the last run into the record; do it after a cold --all

A stage's seconds are converted to those of the reference machine, so a slow machine exceeds no
budget, and a fast one hides no growth. Budgets are edited by hand; a new stage gets a quarter more
than it took. The seconds of each end-to-end file are as measured: they only order the files.
"""

import json
import math
import os
import sys
import time
import zlib
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from slowest_tests import durations_ms

ROOT = Path(__file__).resolve().parent.parent
RECORD = ROOT / "tests/durations.json"
LOGS = Path(os.environ.get("STAGE_LOGS", ROOT / ".run/logs"))
# The reference machine is a slow one with two cores.
REFERENCE_CORES, REFERENCE_PROBE_S = 2, 0.09
BUDGET_MIN_S = 30

Record = dict[str, dict[str, Any]]  # "seconds", "budget" and "files" of each stage


@dataclass
class Stage:
    name: str
    seconds: int
    cpu_seconds: int  # of the whole machine

    def reference_seconds(self, slowness: float) -> int:
        """Waits take as long on every machine."""
        computing = min(self.seconds, self.cpu_seconds / REFERENCE_CORES)
        waiting = self.seconds - computing
        return round(waiting + self.cpu_seconds / REFERENCE_CORES / slowness)


def measure_slowness() -> float:
    """The CPU time that this machine needs for fixed work, relative to the reference machine."""
    text = " ".join(str(n * n) for n in range(50_000)).encode()

    def probe() -> float:
        began = time.process_time()
        zlib.compress(text)
        return time.process_time() - began

    return min(probe() for _ in range(5)) / REFERENCE_PROBE_S


def read_stages(logs: Path) -> list[Stage]:
    """./test.sh writes a line "SECONDS CPU_SECONDS NAME" for each stage."""
    lines = (line.split(" ", 2) for line in (logs / "stages.txt").read_text().splitlines() if line)
    return [Stage(name, int(seconds), int(cpu)) for seconds, cpu, name in lines]


def seconds_by_file(report: Path) -> dict[str, int]:
    totals: Counter[str] = Counter()
    for name, ms in durations_ms(report):
        totals[name] += ms
    return {name: math.ceil(ms / 1000) for name, ms in sorted(totals.items())}


def compare(stages: list[Stage], record: Record, slowness: float) -> list[str]:
    lines = [f"{'here':>6}{'CPU':>7}{'reference':>11}{'recorded':>10}{'budget':>8}  stage"]
    over = []
    for stage in stages:
        known, seconds = record.get(stage.name, {}), stage.reference_seconds(slowness)
        lines.append(
            f"{stage.seconds:6}{stage.cpu_seconds:7}{seconds:11}"
            f"{known.get('seconds', '-'):>10}{known.get('budget', '-'):>8}  {stage.name}"
        )
        if seconds > known.get("budget", math.inf):
            over.append(f"Over its budget in tests/durations.json: {stage.name}")
    return lines + over


def updated(record: Record, stages: list[Stage], slowness: float, logs: Path) -> Record:
    """Keeps the budgets, and the stages that this run did not have."""
    record = dict(record)
    for stage in stages:
        seconds = stage.reference_seconds(slowness)
        first_budget = max(BUDGET_MIN_S, 10 * math.ceil(seconds * 1.25 / 10))
        budget = record.get(stage.name, {}).get("budget", first_budget)
        record[stage.name] = {"seconds": seconds, "budget": budget}
        if (report := logs / f"{stage.name}.xml").exists():
            record[stage.name]["files"] = seconds_by_file(report)
    return record


def main(arguments: list[str]) -> int:
    if arguments not in ([], ["--record"]):
        print(__doc__, file=sys.stderr)
        return 2
    if not (LOGS / "stages.txt").exists():
        print(f"{LOGS} has no stages.txt: run ./test.sh first", file=sys.stderr)
        return 1
    stages, record = read_stages(LOGS), json.loads(RECORD.read_text())
    slowness = measure_slowness()
    if arguments:
        RECORD.write_text(json.dumps(updated(record, stages, slowness, LOGS), indent=2) + "\n")
    elif stages:
        print(f"Seconds of each stage (the reference machine is {slowness:.1f} times as fast):")
        print(*compare(stages, record, slowness), sep="\n")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
