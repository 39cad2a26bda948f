"""Plays ordinary situations on two programs, and fails if the new one makes somebody worse off.

Worse is a new loss or disconnect, a fifth fewer deliveries, or a doubled wait above 1 s. Where the
old program loses or disconnects too, it is a fifth more. accepted.py has the exceptions.
"""

import argparse
import itertools
import os
import sys
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "tests/e2e"))

from accepted import ACCEPTED  # noqa: E402
from kit.deployment import DEPLOYMENTS  # noqa: E402
from kit.interruption import tear_down_on_sigterm  # noqa: E402
from mixed import OLD_NODE  # noqa: E402
from play import play_both  # noqa: E402
from situations import SITUATIONS  # noqa: E402
from verdict import confirmed, excuse, harms, idle, side_by_side  # noqa: E402

STALL_MAX_S = 1.0  # after a longer pause, a node may take a healthy subscriber for a slow one


def parse_arguments():
    def path(text):
        return Path(text).resolve()

    listed = "\n".join(f"  {name}\n      {play.__doc__}" for name, play in SITUATIONS.items())
    parser = argparse.ArgumentParser(
        description=__doc__,
        epilog=f"situations:\n{listed}",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("old", type=path, help="the program of the last release")
    add("new", type=path)
    add("--situations", nargs="+", choices=SITUATIONS, default=SITUATIONS, metavar="NAME")
    kinds = (*DEPLOYMENTS, *OLD_NODE)
    add("--deployments", nargs="+", choices=kinds, default=kinds)
    add("--runs", type=int, default=2, help="in how many runs a harm that may be noise must occur")
    add("--folder", type=path, default=ROOT / ".run/comparison", help="for the nodes' logs")
    return parser.parse_args()


def report(name, deployment, old, new):
    """Prints the figures of a run, and returns the harms that are not accepted."""
    print(side_by_side(old.figures, new.figures))
    print(f"The clients stalled for at most {old.stall:.2f} | {new.stall:.2f} s.")
    found = []
    for harm in harms(old.figures, new.figures):
        if reason := excuse(harm, name, deployment, ACCEPTED):
            print(f"Accepted: {harm}: {reason}.")
        else:
            found.append(harm)
    return found


def compare(name, deployment, arguments):
    """Plays a situation until the result is clear, and returns its failures."""
    runs = []
    for attempt in itertools.count(1):
        print(f"\n{name}, {deployment}, run {attempt}: {SITUATIONS[name].__doc__}")
        folder = arguments.folder / f"{name}-{deployment}-{attempt}"
        old, new = play_both(SITUATIONS[name], deployment, (arguments.old, arguments.new), folder)
        if old.error or new.error:
            print(f"Old program: {old.error or 'ok'}\nNew program: {new.error or 'ok'}")
            return [f"could not be played; the logs are in {folder}"]
        found = report(name, deployment, old, new)
        if found and max(old.stall, new.stall) > STALL_MAX_S and attempt < arguments.runs:
            print("This run does not count, because the machine was too busy.")
            continue
        runs.append(found)
        found = confirmed(runs)
        if not found or len(runs) >= arguments.runs or not all(h.may_be_noise for h in found):
            unused = idle(old.figures, new.figures)
            return found + [f"{party}: no deliveries with either program" for party in unused]


def main():
    arguments = parse_arguments()
    tear_down_on_sigterm()
    sys.stdout.reconfigure(line_buffering=True)
    for name in [name for name in os.environ if name.startswith("DUNLIN_")]:
        del os.environ[name]  # a node would take it for its configuration
    print(f"Each cell is: {arguments.old} | {arguments.new}")
    began = time.monotonic()
    failures = [
        f"{name}, {deployment}: {failure}"
        for name in arguments.situations
        for deployment in arguments.deployments
        for failure in compare(name, deployment, arguments)
    ]
    print("", *(f"FAILED {failure}" for failure in failures), sep="\n")
    print(f"{len(failures)} failures in {time.monotonic() - began:.0f} s")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
