#!/usr/bin/env python3
"""Runs the linters over all files: tools/lint.py [--shrink | --afresh] [LINTER...]

    ruff     Python (ruff.toml)                    shellcheck   shell (.shellcheckrc)
    mypy     the types of Python, without tests    yamllint     YAML (.yamllint)
    eslint   JavaScript (tools/linters)            squawk       SQL (tools/linters)

These check only the lines that are newer than the last release:

    clang-tidy     C++ (.clang-tidy)
    clang-format   C++ and Protobuf; tools/format.py corrects them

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
from collections.abc import Callable
from pathlib import Path

from changed_lines import ROOT, Changes, changed_lines, git
from format import corrections

BASELINE = ROOT / "tools/lint_baseline.txt"

TIDY = "clang-tidy-22"  # earlier versions also analyze the system headers, which is slow
TIDY_FLAGS = [
    *("-std=c++23", "-w", "-ferror-limit=0", "-iquote", ".", "-isystem", "bazel-bin"),
    *("-include", "cstdint"),  # which Debian's Abseil lacks
    *("-DBOOST_ASIO_NO_DEPRECATED", "-DBOOST_ASIO_DISABLE_CONCEPTS"),
]
TIDY_PRECOMPILED = [
    *("chrono", "filesystem", "future", "random", "caf/all.hpp", "absl/status/statusor.h"),
    *("absl/container/btree_map.h", "absl/container/flat_hash_map.h", "absl/strings/str_split.h"),
    *("google/protobuf/descriptor.pb.h", "google/protobuf/map_field_inl.h"),
]
TIDY_CLEAN = Path(os.environ.get("DUNLIN_CACHE", Path.home() / ".cache/dunlin")) / "clang-tidy"

SHELLCHECK = "0.9."  # that of Debian 12: it is not pinned, and other versions have other findings

Key = tuple[str, str]  # file and check
Findings = dict[Key, list[str]]  # with the lines for people


class Skipped(Exception):
    """This system lacks the right version of a linter."""


def files(*patterns: str) -> list[str]:
    listed = git("ls-files", "-co", "--exclude-standard", *patterns)
    return [name for name in listed if (ROOT / name).exists()]


def output_of(command: list[str]) -> str:
    """Each of these linters exits with 1 if it has findings."""
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
    if done.returncode not in (0, 1) or done.returncode and not done.stdout.strip():
        raise RuntimeError(f"exit {done.returncode}\n{done.stdout[-2000:]}{done.stderr[-2000:]}")
    return done.stdout


def parse(lines: list[str], form: str) -> Findings:
    """`form` finds the file and the check in a line. A line of another form is a finding too."""
    found: Findings = collections.defaultdict(list)
    for line in lines:
        if match := re.match(form, line):
            found[os.path.relpath(ROOT / match["file"], ROOT), match["check"]].append(line)
        else:
            found["", "unknown"].append(line)
    return found


def run(command: list[str], names: list[str], form: str) -> Findings:
    return parse(output_of([*command, *names]).splitlines(), form)


def pinned(program: str) -> str:
    folder = subprocess.check_output([ROOT / "tools/linters/install.sh"], text=True).strip()
    return f"{folder}/{program}"


def shellcheck() -> Findings:
    if f"version: {SHELLCHECK}" not in output_of(["shellcheck", "--version"]):
        raise Skipped(f"its findings are those of version {SHELLCHECK}x")
    scripts = files("*.sh", ".ci/run", "tests/k8s/local/k", "tools/package/[lp]*")
    return run(["shellcheck", "-f", "gcc"], scripts, r"(?P<file>[^:]+):.*\[(?P<check>SC\d+)\]$")


def yamllint() -> Findings:
    form = r"(?P<file>[^:]+):.*\((?P<check>[a-z-]+)\)$"
    return run([pinned("bin/yamllint"), "-f", "parsable"], files("*.yaml", "*.yml"), form)


def eslint() -> Findings:
    modules = pinned("node_modules")
    command = ["env", f"NODE_PATH={modules}", f"{modules}/.bin/eslint", "--format=json"]
    command += ["--config=tools/linters/eslint.config.cjs", *files("*.js", "*.[cm]js")]
    found: Findings = collections.defaultdict(list)
    for result in json.loads(output_of(command)):
        name = os.path.relpath(result["filePath"], ROOT)
        for each in result["messages"]:
            check = each["ruleId"] or "syntax"
            found[name, check].append(f"{name}:{each.get('line')}: {each['message']} [{check}]")
    return found


def squawk() -> Findings:
    command = [pinned("bin/squawk"), "--config=tools/linters/squawk.toml", "--reporter=gcc"]
    return run(command, files("*.sql"), r"(?P<file>[^:]+):\d+:\d+: \w+: (?P<check>[\w-]+)")


def clang_format() -> Findings:
    return {(name, "format"): [f"{name}: run tools/format.py"] for name in corrections()}


def python_module(name: str, *options: str) -> list[str]:
    venv = subprocess.check_output([ROOT / "tests/e2e/venv.sh"], text=True).strip()
    return [venv, "-m", name, *options]


def ruff() -> Findings:
    form = r"(?P<file>[^:]+):\d+: \[(?P<check>[\w-]+)\]"
    command = python_module("ruff", "check", "--quiet", "--output-format=pylint")
    return run(command, files("*.py"), form)


def mypy() -> Findings:
    sources = [name for name in files("*.py") if not name.startswith("tests/")]
    form = r"(?P<file>[^:]+):.* error: .*\[(?P<check>[a-z-]+)\]$"
    version = (ROOT / ".python-version").read_text().strip()
    options = "--strict", "--allow-untyped-calls", "--no-error-summary"
    output = output_of(python_module("mypy", f"--python-version={version}", *options, *sources))
    return parse([line for line in output.splitlines() if ": note: " not in line], form)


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


def precompile(folder: Path) -> list[str]:
    """The options that make clang-tidy use the precompiled headers."""
    header, compiled = folder / "common.hpp", str(folder / "common.pch")
    header.write_text("".join(f"#include <{name}>\n" for name in TIDY_PRECOMPILED))
    command = ["clang-22", *TIDY_FLAGS, "-fpch-instantiate-templates", str(header), "-o", compiled]
    subprocess.run(command, cwd=ROOT, check=True)
    return ["-include-pch", compiled]


def tidy_unit(changed: Changes, flags: list[str]) -> list[str]:
    """What clang-tidy finds in these lines of files that can be compiled as one."""
    digests = {name: digest(name, lines) for name, lines in changed.items()}  # before any edit
    only = json.dumps([{"name": name, "lines": lines} for name, lines in changed.items()])
    command = [TIDY, "--quiet", "--config-file=.clang-tidy", "--header-filter=.*"]
    command += [f"--line-filter={only}"]
    with tempfile.TemporaryDirectory() as folder:
        command += [write_unit(Path(folder), list(changed)), "--", *flags]
        done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
        output = done.stdout.replace(f"{folder}/", "")
    if len(changed) > 1 and "error: redefinition of" in output:
        return [line for name in changed for line in tidy_unit({name: changed[name]}, flags)]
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
    changes = changed_lines(["*.cpp", "*.hpp"], r"#include|\s*//|\s*$")
    digests = {name: digest(name, lines) for name, lines in changes.items()}
    passed = {path.name for path in TIDY_CLEAN.glob("*")}
    units: dict[str, Changes] = collections.defaultdict(dict)
    for name, lines in sorted(changes.items()):
        if "--afresh" in sys.argv or digests[name] not in passed:
            units[unit_of(name)][name] = lines
    with (
        tempfile.TemporaryDirectory() as folder,
        concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool,
    ):
        # Precompiling costs as much as it saves in two units.
        flags = TIDY_FLAGS + (precompile(Path(folder)) if len(units) > 2 else [])
        largest_first = sorted(units.values(), key=len, reverse=True)
        results = pool.map(lambda unit: tidy_unit(unit, flags), largest_first)
        lines_found = [line for result in results for line in result]
    found: Findings = collections.defaultdict(list)
    for line in lines_found:
        file = os.path.relpath(ROOT / line.split(":")[0], ROOT)
        found[file, line[line.rindex("[") + 1 : -1]].append(line)
    return found


# The slow ones first: as many run at the same time as there are cores.
LINTERS: dict[str, Callable[[], Findings]] = {
    "clang-tidy": clang_tidy,
    "mypy": mypy,
    "shellcheck": shellcheck,
    "clang-format": clang_format,
    "eslint": eslint,
    "yamllint": yamllint,
    "ruff": ruff,
    "squawk": squawk,
}


def read_baseline() -> dict[Key, int]:
    rows = [line.split() for line in BASELINE.read_text().splitlines() if line[:1] != "#"]
    return {(name, check): int(count) for name, check, count in rows}


def write_baseline(allowed: dict[Key, int]) -> None:
    rows = [f"{name} {check} {count}\n" for (name, check), count in sorted(allowed.items())]
    BASELINE.write_text("# What older files may keep: see tools/lint.py\n" + "".join(rows))


def find(names: list[str]) -> tuple[Findings, list[str], list[str]]:
    """The findings, the linters that have run, and the errors of those that have failed."""
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        results = {name: pool.submit(LINTERS[name]) for name in names}
    found: Findings = {}
    ran, errors = [], []
    for name, result in results.items():
        try:
            for (file, check), lines in result.result().items():
                found[file, f"{name}:{check}"] = lines
            ran.append(name)
        except Skipped as reason:
            print(f"Skipped: {name}, because {reason}.")
        except FileNotFoundError as error:
            errors.append(f"{name} failed: {error}; run tools/setup.sh lint")
        except (RuntimeError, subprocess.CalledProcessError) as error:
            errors.append(f"{name} failed: {error}")
    return found, ran, errors


def main() -> int:
    options = "--shrink", "--afresh"
    names = [word for word in sys.argv[1:] if word not in options] or list(LINTERS)
    if not set(names) <= LINTERS.keys():
        print(__doc__)
        return 2
    (found, ran, errors), allowed = find(names), read_baseline()
    ours = {key: n for key, n in allowed.items() if key[1].split(":")[0] in ran}
    if "--shrink" in sys.argv and not errors:
        left = {key: min(n, len(found.get(key, []))) for key, n in ours.items()}
        write_baseline({key: n for key, n in (allowed | left).items() if n})
        return 0
    new = [line for key, lines in found.items() if len(lines) > ours.get(key, 0) for line in lines]
    gone = [f"{file}: {check}: gone, so run --shrink" for file, check in ours.keys() - found.keys()]
    faults = [*sorted(new), *sorted(gone), *errors]
    print(*faults, f"{len(faults)} faults", sep="\n")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
