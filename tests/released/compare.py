#!/usr/bin/env python3
"""Prints what a release offered and this program does not: compare.py PROGRAM [FOLDER...]

The folders (default: recorded-*/) are written by offers.py. Additions are not errors.
The exit code is 1 if anything is missing.
"""

import glob
import os
import sys

sys.dont_write_bytecode = True
if len(sys.argv) < 2 or not os.access(sys.argv[1], os.X_OK):
    print(__doc__)
    sys.exit(2)
import offers  # noqa: E402  (it reads the arguments)

files = [
    f
    for folder in sys.argv[2:] or glob.glob(offers.base.HERE + "/recorded-*")
    for f in sorted(glob.glob(folder + "/*.txt"))
]
now, troubles = offers.collect()
defaults = dict(fact.split(" = ", 1) for fact in now.get("config", ()))
facts = gone = 0
for file in files:
    kind = os.path.basename(file)[:-4]
    with open(file) as f:
        old = set(f.read().splitlines())
    lacks = sorted(old - (offers.in_program(old) if kind == "log-events" else now.get(kind, set())))
    for fact in lacks:
        instead = defaults.get(fact.split(" = ")[0]) if kind == "config" else None
        print(
            f"GONE {os.path.basename(os.path.dirname(file))} {kind}: {fact}"
            + (f" (now {instead})" if instead else "")
        )
    facts, gone = facts + len(old), gone + len(lacks)
for t in troubles:
    print("BROKEN", t)
print(f"{gone} of {facts} gone")
sys.exit(2 if not facts else bool(gone or troubles))
