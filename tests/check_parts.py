#!/usr/bin/env python3
"""Fails if a test belongs to no part of ./test.sh: tests/check_parts.py [REPORT...]

Every test file must be in a Bazel test, in a folder of the end-to-end tests, or in a long test.
Every pattern of tests/e2e/kit/samples.py must match a test.
With the reports of a whole run, every test that Bazel or pytest knows must also be in one of them,
unless a part of ./test.sh --long has it.
"""

import json
import os
import re
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

ROOT = Path(__file__).resolve().parent.parent
TEST_FILE = re.compile(r"(^|/)test_\w+\.py$|_(self)?test\.(cpp|py|sh)$|_fuzz\.cpp$")
END_TO_END = ("tests/crash/", "tests/e2e/")
LONG = ("tests/k8s/", "tests/keycloak/")  # each has a script that runs its tests
LONG_PARTS = ("no-database", "combinations", "more-backends")


def lines_of(*command: str) -> list[str]:
    return subprocess.check_output(command, cwd=ROOT, text=True).splitlines()


def query(expression: str) -> list[str]:
    startup = os.environ.get("DUNLIN_BAZEL_STARTUP", "").split()
    return lines_of("bazel", *startup, "query", "--noimplicit_deps", expression)


def unassigned_files() -> set[str]:
    labels = query("kind('source file', deps(tests(//...), 2))")
    assigned = {label.removeprefix("//").replace(":", "/") for label in labels}
    long_tests = re.findall(r"availability (test_\w+\.py)", (ROOT / "tests/long.sh").read_text())
    assigned |= {f"tests/availability/{name}" for name in long_tests}
    files = lines_of("git", "ls-files", "--cached", "--others", "--exclude-standard")
    assigned |= {f for f in files if f.startswith(END_TO_END + LONG) and f.endswith(".py")}
    return set(filter(TEST_FILE.search, files)) - assigned


def end_to_end_tests() -> set[str]:
    """As in pytest's reports: e2e.mqtt.test_basic.test_ping[4]. Exits on an unused pattern."""
    (python,) = lines_of("tests/e2e/venv.sh")
    options = "-c tests/e2e/pytest.ini --rootdir=tests -p no:cacheprovider --collect-only -q"
    selection = " and ".join(f"not part(name='{part}')" for part in LONG_PARTS)
    command = [python, "-m", "pytest", *options.split(), "-m", selection, *END_TO_END]
    env = os.environ | {"E2E_CHECK_SAMPLES": "1"}
    done = subprocess.run(command, cwd=ROOT, env=env, capture_output=True, text=True)
    if done.returncode:
        sys.exit(done.stdout[-3000:] + done.stderr)
    lines = done.stdout.splitlines()
    matches = (re.fullmatch(r"([\w/]+)\.py(::[\w:]+)(.*)", line) for line in lines)
    return {re.sub("/|::", ".", match[1] + match[2]) + match[3] for match in matches if match}


def reported_tests(report: Path) -> set[str]:
    if not report.exists():  # tools/count_tests.py reports that
        return set()
    if report.suffix == ".json":
        events = (json.loads(line)["id"] for line in report.read_text().splitlines())
        return {event["testResult"]["label"] for event in events if "testResult" in event}
    cases = ElementTree.parse(report).iter("testcase")
    names = (f"{case.get('classname')}.{case.get('name')}" for case in cases)
    return {re.sub(r"@[\w-]+$", "", name) for name in names}  # without pytest-xdist's group


def parts_without_job() -> set[str]:
    """The hosted workflow names the parts of ./test.sh --all one by one."""
    tiers = re.findall(r"^\w+_TIER=\((.*)\)", (ROOT / "tests/parts.sh").read_text(), re.M)
    jobs = re.findall(r"parts: (.*)}", (ROOT / ".github/workflows/ci.yml").read_text())
    return set(" ".join(tiers).split()) - set(" ".join(jobs).split())


def main(reports: list[str]) -> int:
    known = end_to_end_tests()
    left = unassigned_files()
    if reports:
        known |= set(query("tests(//...) except attr(tags, no-database, //tests/sim/...)"))
        left |= known.difference(*(reported_tests(Path(name)) for name in reports))
    for name in sorted(left):
        print(f"{name}: no part runs this test; see tests/parts.sh")
    parts = parts_without_job()
    for name in sorted(parts):
        print(f"{name}: no job runs this part; see .github/workflows/ci.yml")
    return 1 if left or parts else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
