"""Finds the lines that are newer than the last release, for the checks that leave older code alone.

Changes that are not committed count too, and so do files that Git does not know yet.
"""

import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent

Changes = dict[str, list[list[int]]]  # the first and last lines of each change, by file


def git(*arguments: str) -> list[str]:
    output = subprocess.check_output(["git", *arguments], cwd=ROOT)
    return [line.decode(errors="replace") for line in output.split(b"\n")[:-1]]


def last_release() -> str:
    commit = (ROOT / "tests/released/last_release.txt").read_text().split()[1]
    if subprocess.run(["git", "cat-file", "-e", commit], cwd=ROOT, capture_output=True).returncode:
        sys.exit(f"this check needs the last release's commit {commit}: run git fetch --unshallow")
    return commit


def changed_lines(patterns: list[str], ignored: str = "(?!)") -> Changes:
    """Leaves out a change if each of its lines starts with the regular expression `ignored`."""
    untracked = git("ls-files", "-o", "--exclude-standard", "--", *patterns)
    lengths = {name: len((ROOT / name).read_bytes().splitlines()) for name in untracked}
    found = {name: [[1, length]] for name, length in lengths.items() if length}
    options = "-M", "-l0", "-U0", "--no-color", "--no-ext-diff", "--dst-prefix=b/"
    name, span = "", None
    for line in git("diff", *options, last_release(), "--", *patterns):
        if line.startswith("diff "):
            span = None
        elif file := re.match(r"\+\+\+ b/(.*)", line):
            name = file[1]
        elif hunk := re.match(r"@@ -\S+ \+(\d+)(?:,(\d+))? @@", line):
            span = [int(hunk[1]), int(hunk[1]) + int(hunk[2] or 1) - 1]
        elif span and line.startswith("+") and not re.match(ignored, line[1:]):
            found.setdefault(name, []).append(span)
            span = None
    return found
