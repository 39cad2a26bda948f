#!/usr/bin/env python3
"""Shows that each linter of tools/lint.py can fail, and leaves released code alone.

It runs them in a small repository of its own. The part `lint` of ./test.sh calls it, not Bazel,
because the linters come from the user's cache.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
COPIED = (
    *(".clang-format", ".clang-tidy", ".gitignore", ".python-version", ".shellcheckrc"),
    *(".yamllint", "ruff.toml", "tests/e2e/requirements.txt", "tests/e2e/venv.sh"),
    *("tools/bazel/groups.bzl", "tools/changed_lines.py", "tools/format.py", "tools/lib.sh"),
    *("tools/lint.py", "tools/python.sh", "tools/toolchains.sh"),
)
OLD_CPP = "double   old_half(int n) { return n / 2; }\n\nint one() { return 1; }\n\n"
RELEASED = {
    "base/old.cpp": OLD_CPP,
    "console/old.js": "const unused = 1;\n",
    "sql/old.sql": "DROP TABLE node;\n",
    "tests/old.py": "import os\n",
    "tools/lint_baseline.txt": (
        "console/old.js eslint:no-unused-vars 1\n"
        "sql/old.sql squawk:ban-drop-table 1\n"
        "tests/old.py ruff:F401 1\n"
    ),
}
FAULTS = {  # by file: its new content, and what the report must say about it
    "base/old.cpp": (
        OLD_CPP + "double   half(int n) { return n / 2; }\n",
        "tools/format.py",
        ":5:31: warning: result of integer division",
    ),
    "console/old.js": ("const unused = 1, second = 2;\n", "'second'"),
    "console/new.js": ("document.title = misspelled;\n", "'misspelled' is not defined"),
    "console/syntax.js": ("export const = 1;\n", "[syntax]"),
    "proto/new.proto": ('syntax =   "proto3";\n', "tools/format.py"),
    "sql/new.sql": ("ALTER TABLE node DROP COLUMN name;\n", "ban-drop-column"),
    "sql/syntax.sql": ("CREATE TABLE (;\n", "syntax-error"),
    "tests/bench/syntax.py": ("def broken(:\n", "[invalid-syntax]"),
    "tools/types_.py": ('number: int = "one"\n', "[assignment]"),
    "twice.yaml": ("a: 1\na: 2\n", "(key-duplicates)"),
    "unquoted.sh": ("#!/bin/sh\nrm $1\n", "[SC2086]"),
}


class Repository:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        shutil.copytree(ROOT / "tools/linters", folder / "tools/linters")
        for name in COPIED:
            self.write(name, "")
            shutil.copy(ROOT / name, folder / name)
        self.git("init")
        # The linters ignore the copies, so they have only the samples to check.
        self.write(".git/info/exclude", "\n".join(("/tools/linters", *COPIED)))
        for name, text in RELEASED.items():
            self.write(name, text)
        self.git("add", ".")
        self.git("-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-m", "1")
        self.write("tests/released/last_release.txt", f"1.0 {self.git('rev-parse', 'HEAD')}")

    def git(self, *arguments: str) -> str:
        command = ["git", "-c", "init.defaultBranch=main", *arguments]
        environment = {"PATH": os.environ["PATH"]}  # without the user's settings
        return subprocess.check_output(command, cwd=self.folder, env=environment, text=True)

    def write(self, name: str, text: str) -> None:
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name).write_text(text)

    def run(self, code: int, script: str, *arguments: str) -> str:
        command = [sys.executable, script, *arguments]
        done = subprocess.run(command, cwd=self.folder, capture_output=True, text=True)
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout


def check(repository: Repository) -> None:
    repository.run(0, "tools/lint.py", "clang-format", "clang-tidy", "eslint", "ruff", "squawk")
    for name, (text, *_) in FAULTS.items():
        repository.write(name, text)
    report = repository.run(1, "tools/lint.py")
    for name, (_, *expected) in FAULTS.items():
        if name.endswith(".sh") and "Skipped: shellcheck" in report:
            continue
        said = "\n".join(line for line in report.splitlines() if f"{name}:" in line)
        assert all(each in said for each in expected), f"{name}: no {expected} in:\n{report}"
    for released in "base/old.cpp:1:", "sql/old.sql", "tests/old.py":
        assert released not in report, report
    repository.run(1, "tools/lint.py", "ruff")  # a syntax error beside a finding of the baseline

    repository.run(0, "tools/format.py")
    repository.run(0, "tools/lint.py", "clang-format")
    assert (repository.folder / "base/old.cpp").read_text().startswith(OLD_CPP)

    repository.write("ruff.toml", "not TOML")
    assert "ruff failed" in repository.run(1, "tools/lint.py", "ruff")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        check(Repository(Path(temporary)))
    print("Each linter has found its faults.")
