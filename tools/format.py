#!/usr/bin/env python3
"""Formats the lines of C++ and Protobuf that are newer than the last release: tools/format.py

Older lines stay as they are, although another version of clang-format has formatted them.
tools/lint.py fails if this script would change a file.
"""

import subprocess

from changed_lines import ROOT, changed_lines

FORMATTER = "clang-format-22"


def corrections() -> dict[str, bytes]:
    """The new content of each file that is not formatted."""
    found = {}
    for name, spans in changed_lines(["*.cpp", "*.hpp", "*.proto"]).items():
        lines = [f"--lines={first}:{last}" for first, last in spans]
        formatted = subprocess.check_output([FORMATTER, *lines, name], cwd=ROOT)
        if formatted != (ROOT / name).read_bytes():
            found[name] = formatted
    return found


def main() -> None:
    # A correction can reach into older lines, which are then new as well.
    for _ in range(10):
        if not (found := corrections()):
            return
        for name, formatted in found.items():
            (ROOT / name).write_bytes(formatted)
            print(f"formatted {name}")
    raise SystemExit(f"{FORMATTER} keeps changing {', '.join(found)}: simplify the new lines")


if __name__ == "__main__":
    main()
