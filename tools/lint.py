#!/usr/bin/env python3
"""Runs the linters over all files: tools/lint.py [--shrink] [--brief] [LINTER...]

    ruff   Python (ruff.toml)                    shellcheck   shell (.shellcheckrc)
    mypy   the types of Python, without tests    yamllint     YAML (.yamllint)
    clang-tidy   the lines of C++ that are newer than the commit TIDY_SINCE (.clang-tidy)

New code has no findings. Older files may keep those that they had when the linters came: a line
`FILE CHECK COUNT` of tools/lint_baseline.txt allows so many. That list only shrinks. A line that
nobody needs any more is a fault, and --shrink removes it and lowers the others.

clang-tidy takes up to half a minute for a file. So it looks only at new lines, and older ones need
no list. It remembers each file without findings by its content, in ~/.cache/dunlin/clang-tidy, and
begins with the files that were changed last. With --brief, as in ./test.sh, it stops after 150 s
and says how many files are left; the next run goes on with those.
"""

import collections
import concurrent.futures
import hashlib
import json
import os
import re
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
BASELINE = ROOT / "tools/lint_baseline.txt"

TIDY_SINCE = "eaed4cc7fb16"
TIDY_CLEAN = Path(os.environ.get("DUNLIN_CACHE", Path.home() / ".cache/dunlin")) / "clang-tidy"
TIDY_BRIEF_S = 150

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
    scripts = files("*.sh", ".ci/run", "tests/k8s/local/k", "tools/package/p*")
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
    return run(
        python_module("mypy", "--strict", "--allow-untyped-calls", "--no-error-summary"),
        sources,
        form,
    )


def new_lines() -> dict[str, list[list[int]]]:
    """The first and last lines of all changes to C++, by file, the latest file first."""
    known = subprocess.run(["git", "cat-file", "-e", TIDY_SINCE], cwd=ROOT, capture_output=True)
    if known.returncode:
        print(f"clang-tidy looks at nothing, because this clone lacks the commit {TIDY_SINCE}")
        return {} if "--brief" in sys.argv else sys.exit(1)
    sources = "--", "*.cpp", "*.hpp"
    untracked = git("ls-files", "-o", "--exclude-standard", *sources)
    found = {name: [[1, len((ROOT / name).read_bytes().splitlines())]] for name in untracked}
    for line in git("diff", "-M", "-U0", TIDY_SINCE, *sources):
        if file := re.match(r"\+\+\+ b/(.*)", line):
            name = file[1]
        elif hunk := re.match(r"@@ -\S+ \+(\d+)(?:,(\d+))? @@", line):
            first, count = int(hunk[1]), int(hunk[2] or 1)
            if count:
                found.setdefault(name, []).append([first, first + count - 1])
    edited = git("diff", "--name-only", "HEAD")
    committed = git("log", "--format=", "--name-only", f"{TIDY_SINCE}..")
    return {n: found[n] for n in [*untracked, *edited, *committed, *found] if n in found}


def tidy_file(name: str, lines: list[list[int]], deadline: float | None) -> list[str] | None:
    """What clang-tidy finds in these lines, or None if the time is over before."""
    flags = ["-x", "c++", "-std=c++20", "-w", "-ferror-limit=0"]
    flags += ["-iquote", ".", "-iquote", "bazel-out/k8-opt/bin"]
    flags += ["-DBOOST_ASIO_NO_DEPRECATED", "-DBOOST_ASIO_DISABLE_CONCEPTS"]
    only = json.dumps([{"name": name, "lines": lines}])
    command = ["clang-tidy-14", "--quiet", f"--line-filter={only}", name, "--", *flags]
    given = command, (ROOT / ".clang-tidy").read_bytes(), (ROOT / name).read_bytes()
    clean = TIDY_CLEAN / hashlib.sha256(repr(given).encode()).hexdigest()
    if clean.exists():
        return []
    seconds = None if deadline is None else deadline - time.monotonic()
    try:
        done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=seconds)
    except subprocess.TimeoutExpired:
        return None
    # Other errors are no findings: clang 14 does not know all of C++20, and g++ finds what is
    # wrong. But without a header, such as one that Bazel has yet to make, nothing was checked.
    found = re.findall(r"^.*(?:: warning: .*|file not found )\[[a-z0-9,-]+\]$", done.stdout, re.M)
    if not found and done.returncode >= 0:
        TIDY_CLEAN.mkdir(parents=True, exist_ok=True)
        clean.touch()
    return found


def clang_tidy() -> Findings:
    deadline = time.monotonic() + TIDY_BRIEF_S if "--brief" in sys.argv else None
    changed = new_lines()
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        results = list(pool.map(lambda name: tidy_file(name, changed[name], deadline), changed))
    if left := results.count(None):
        print(f"clang-tidy had no time for {left} of {len(changed)} files: run tools/lint.py")
    found: Findings = collections.defaultdict(list)
    for name, lines in zip(changed, results, strict=True):
        for line in lines or []:
            found[name, line[line.rindex("[") + 1 : -1]].append(line)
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
    names = [word for word in sys.argv[1:] if word not in ("--shrink", "--brief")] or list(LINTERS)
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
