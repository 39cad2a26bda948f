#!/usr/bin/env python3
"""Writes compile_commands.json for clangd and other tools: tools/compile_commands.py [OPTION...]

The options are Bazel's, for example --config=dev. Nothing is compiled: Bazel only makes the
generated headers. Run it again after adding a file. DUNLIN_BAZEL_STARTUP holds startup options.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
# Clang rejects these options of GCC, or warns of them.
GCC_ONLY = ("-fno-canonical-system-headers", "-Wno-subobject-linkage", "-Werror")
# Outputs, and the precompiled header, which only the compiler that made it can read.
DROPPED_WITH_VALUE = ("-o", "-MF", "-include")
# The queries have no spaces, because conda-forge's Bazel launcher splits arguments at them.
GENERATED = "kind(genrule,//...)except(attr(tags,manual,//...))"
COMPILED = "mnemonic(CppCompile,(//...)except(//tools/bazel:*))"


def bazel(*arguments: str) -> str:
    startup = os.environ.get("DUNLIN_BAZEL_STARTUP", "").split()
    command = ["bazel", *startup, *arguments]
    done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True)
    if done.returncode:
        sys.exit(f"bazel {arguments[0]} failed; compile_commands.json is unchanged")
    return done.stdout


def entry(command: list[str]) -> dict[str, object]:
    kept, words = [], iter(command)
    for word in words:
        if word in DROPPED_WITH_VALUE:
            next(words)
        elif word != "-MD" and not word.startswith(GCC_ONLY):
            kept.append(word)
    kept += ["-include", "cstdint"]  # which Debian's Abseil lacks
    return {"directory": str(ROOT), "file": command[command.index("-c") + 1], "arguments": kept}


def main() -> None:
    if {"-h", "--help"} & set(sys.argv):
        print(__doc__)
        return
    options = [*sys.argv[1:], "--define=separate=all"]
    bazel("build", *options, *bazel("query", GENERATED).split())
    graph = bazel("aquery", *options, "--output=jsonproto", "--include_artifacts=false", COMPILED)
    entries = [entry(action["arguments"]) for action in json.loads(graph)["actions"]]
    (ROOT / "compile_commands.json").write_text(json.dumps(entries, indent=1) + "\n")
    print(f"compile_commands.json: {len(entries)} commands")


if __name__ == "__main__":
    main()
