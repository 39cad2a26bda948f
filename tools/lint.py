#!/usr/bin/env python3
"""Runs the linters over all files: tools/lint.py [--shrink | --afresh] [LINTER...]

    ruff   Python (ruff.toml)                    shellcheck   shell (.shellcheckrc)
    mypy   the types of Python, without tests    yamllint     YAML (.yamllint)
    clang-tidy   the lines of C++ that are newer than the last release (.clang-tidy)

New code has no findings. Older files may keep those that they had when the linters came: a line
`FILE CHECK COUNT` of tools/lint_baseline.txt allows so many. That list only shrinks. A line that
nobody needs any more is a fault, and --shrink removes it and lowers the others.

clang-tidy spends most of its time on headers. So it checks the changed files of a group of folders
as one file, and only their new lines. It needs the generated headers in bazel-bin. A file that has
passed is not checked again until it changes: its digest is in ~/.cache/dunlin/clang-tidy. A digest
does not cover the included headers; --afresh ignores the digests.
"""

import collections
import concurrent.futures
import functools
import hashlib
import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
BASELINE = ROOT / "tools/lint_baseline.txt"

TIDY = "clang-tidy-22"  # earlier versions also analyze the system headers, which is slow
TIDY_SINCE = (ROOT / "tests/released/last_release.txt").read_text().split()[1]
TIDY_CLEAN = Path(os.environ.get("DUNLIN_CACHE", Path.home() / ".cache/dunlin")) / "clang-tidy"

Changes = dict[str, list[list[int]]]  # the first and last lines of each change, by file
Key = tuple[str, str]  # file and check
Findings = dict[Key, list[str]]  # with the lines for people


def git(*arguments: str) -> list[str]:
    return subprocess.check_output(["git", *arguments], cwd=ROOT, text=True).splitlines()


def files(*patterns: str) -> list[str]:
    listed = git("ls-files", "-co", "--exclude-standard", *patterns)
    return [name for name in listed if (ROOT / name).exists()]


def run(command: list[str], names: list[str], form: str) -> Findings:
    """The findings of one linter. `form` finds the file and the check in a line of its output."""
    done = subprocess.run([*command, *names], cwd=ROOT, capture_output=True, text=True)
    found: Findings = collections.defaultdict(list)
    for line in done.stdout.splitlines():
        if match := re.match(form, line):
            name = os.path.relpath(ROOT / match["file"], ROOT)
            found[name, match["check"]].append(line)
    if done.returncode and not found:
        raise RuntimeError(f"{command[0]} failed:\n{done.stdout[-2000:]}{done.stderr[-2000:]}")
    return found


def shellcheck() -> Findings:
    scripts = files("*.sh", ".ci/run", "tests/k8s/local/k", "tools/package/[lp]*")
    return run(["shellcheck", "-f", "gcc"], scripts, r"(?P<file>[^:]+):.*\[(?P<check>SC\d+)\]$")


def yamllint() -> Findings:
    form = r"(?P<file>[^:]+):.*\((?P<check>[a-z-]+)\)$"
    return run(["yamllint", "-f", "parsable"], files("*.yaml", "*.yml"), form)


def python_module(name: str, *options: str) -> list[str]:
    venv = subprocess.check_output([ROOT / "tests/e2e/venv.sh"], text=True).strip()
    return [venv, "-m", name, *options]


def ruff() -> Findings:
    form = r"(?P<file>[^:]+):\d+: \[(?P<check>[A-Z]+\d+)\]"
    return run(python_module("ruff", "check", "--output-format=pylint"), files("*.py"), form)


def mypy() -> Findings:
    sources = [name for name in files("*.py") if not name.startswith("tests/")]
    form = r"(?P<file>[^:]+):.* error: .*\[(?P<check>[a-z-]+)\]$"
    version = (ROOT / ".python-version").read_text().strip()
    options = "--strict", "--allow-untyped-calls", "--no-error-summary"
    return run(python_module("mypy", f"--python-version={version}", *options), sources, form)


def new_lines() -> Changes:
    """The changes to C++ that have code."""
    known = subprocess.run(["git", "cat-file", "-e", TIDY_SINCE], cwd=ROOT, capture_output=True)
    if known.returncode:
        sys.exit(f"clang-tidy needs the commit {TIDY_SINCE}: run git fetch --unshallow")
    sources = "--", "*.cpp", "*.hpp"
    untracked = git("ls-files", "-o", "--exclude-standard", *sources)
    found = {name: [[1, len((ROOT / name).read_bytes().splitlines())]] for name in untracked}
    name, span = "", None
    for line in git("diff", "-M", "-l0", "-U0", TIDY_SINCE, *sources):
        if file := re.match(r"\+\+\+ b/(.*)", line):
            name = file[1]
        elif hunk := re.match(r"@@ -\S+ \+(\d+)(?:,(\d+))? @@", line):
            span = [int(hunk[1]), int(hunk[1]) + int(hunk[2] or 1) - 1]
        elif span and re.match(r"\+(?!\+\+ |#include|\s*//|\s*$)", line):
            found.setdefault(name, []).append(span)
            span = None
    return found


def write_unit(folder: Path, names: list[str]) -> str:
    """One source file that includes all of these. As in the build, each test gets a namespace."""
    for name in names:
        if name.startswith("tests/") and name.endswith("_test.cpp"):
            copy = folder / name
            copy.parent.mkdir(parents=True, exist_ok=True)
            text = (ROOT / name).read_text()
            copy.write_text(text.replace("\nnamespace {", f"\nnamespace {copy.stem} {{"))
    unit = folder / "unit.cpp"
    unit.write_text("".join(f'#include "{name}"\n' for name in names))
    return str(unit)


@functools.cache
def group_of_folder() -> dict[Path, str]:
    """The build compiles the folders of a group as one file, so their names do not collide."""
    text = (ROOT / "tools/bazel/groups.bzl").read_text()
    return {
        Path(folder): f"the group {group}"
        for group, members in re.findall(r'"(\w+)": _group\(\[([^]]*)', text)
        for folder in re.findall(r"//([\w/]+)", members)
    }


def unit_of(name: str) -> str:
    """Files with the same result are checked together."""
    path = Path(name)
    if path.parts[0] != "tests":
        groups = group_of_folder()
        return next((groups[each] for each in path.parents if each in groups), str(path.parent))
    if re.search(r"\bint (main|LLVMFuzzerTestOneInput)\(", (ROOT / name).read_text()):
        return name
    return f"{path.parent} tests" if name.endswith("_test.cpp") else str(path.parent)


def digest(name: str, lines: list[list[int]]) -> str:
    given = TIDY, name, lines, [(ROOT / each).read_bytes() for each in (".clang-tidy", name)]
    return hashlib.sha256(repr(given).encode()).hexdigest()[:16]


def tidy_unit(changed: Changes) -> list[str]:
    """What clang-tidy finds in these lines of files that can be compiled as one."""
    digests = {name: digest(name, lines) for name, lines in changed.items()}  # before any edit
    flags = ["-std=c++23", "-w", "-ferror-limit=0", "-iquote", ".", "-iquote", "bazel-bin"]
    flags += ["-include", "cstdint"]  # which Debian's Abseil lacks
    flags += ["-DBOOST_ASIO_NO_DEPRECATED", "-DBOOST_ASIO_DISABLE_CONCEPTS"]
    only = json.dumps([{"name": name, "lines": lines} for name, lines in changed.items()])
    command = [TIDY, "--quiet", "--config-file=.clang-tidy", "--header-filter=.*"]
    command += [f"--line-filter={only}"]
    with tempfile.TemporaryDirectory() as folder:
        command += [write_unit(Path(folder), list(changed)), "--", *flags]
        done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
        output = done.stdout.replace(f"{folder}/", "")
    if len(changed) > 1 and "error: redefinition of" in output:
        return [line for name, lines in changed.items() for line in tidy_unit({name: lines})]
    # Code that does not parse was not checked, so an error is a finding too.
    found = re.findall(r"^.*: (?:warning|error): .*\[[\w.,-]+\]$", output, re.M)
    if done.returncode and not found:
        raise RuntimeError(f"clang-tidy failed on {', '.join(changed)}:\n{done.stderr[-2000:]}")
    print(f"clang-tidy has checked {unit_of(next(iter(changed)))}", *found, sep="\n  ", flush=True)
    TIDY_CLEAN.mkdir(parents=True, exist_ok=True)
    if "clang-diagnostic-error" not in output:
        for name, checked in digests.items():
            if not any(f"{name}:" in line for line in found):
                (TIDY_CLEAN / checked).touch()
    return found


def clang_tidy() -> Findings:
    changes = new_lines()
    digests = {name: digest(name, lines) for name, lines in changes.items()}
    passed = {path.name for path in TIDY_CLEAN.glob("*")}
    units: dict[str, Changes] = collections.defaultdict(dict)
    for name, lines in sorted(changes.items()):
        if "--afresh" in sys.argv or digests[name] not in passed:
            units[unit_of(name)][name] = lines
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        lines_found = [line for result in pool.map(tidy_unit, units.values()) for line in result]
    found: Findings = collections.defaultdict(list)
    for line in lines_found:
        file = os.path.relpath(ROOT / line.split(":")[0], ROOT)
        found[file, line[line.rindex("[") + 1 : -1]].append(line)
    return found


# The slow ones first: as many run at the same time as there are cores.
LINTERS = {
    "clang-tidy": clang_tidy,
    "mypy": mypy,
    "shellcheck": shellcheck,
    "ruff": ruff,
    "yamllint": yamllint,
}


def read_baseline() -> dict[Key, int]:
    rows = [line.split() for line in BASELINE.read_text().splitlines() if line[:1] != "#"]
    return {(name, check): int(count) for name, check, count in rows}


def write_baseline(allowed: dict[Key, int]) -> None:
    rows = [f"{name} {check} {count}\n" for (name, check), count in sorted(allowed.items())]
    BASELINE.write_text("# What older files may keep: see tools/lint.py\n" + "".join(rows))


def find(names: list[str]) -> Findings:
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        results = pool.map(lambda name: (name, LINTERS[name]()), names)
        return {
            (file, f"{name}:{check}"): lines
            for name, found in results
            for (file, check), lines in found.items()
        }


def main() -> int:
    options = "--shrink", "--afresh"
    names = [word for word in sys.argv[1:] if word not in options] or list(LINTERS)
    if not set(names) <= LINTERS.keys():
        print(__doc__)
        return 2
    found, allowed = find(names), read_baseline()
    ours = {key: n for key, n in allowed.items() if key[1].split(":")[0] in names}
    if "--shrink" in sys.argv:
        left = {key: min(n, len(found.get(key, []))) for key, n in ours.items()}
        write_baseline({key: n for key, n in (allowed | left).items() if n})
        return 0
    new = [line for key, lines in found.items() if len(lines) > ours.get(key, 0) for line in lines]
    gone = [f"{file}: {check}: gone, so run --shrink" for file, check in ours.keys() - found.keys()]
    print("\n".join([*sorted(new), *sorted(gone), f"{len(new) + len(gone)} faults"]))
    return 1 if new or gone else 0


if __name__ == "__main__":
    sys.exit(main())
