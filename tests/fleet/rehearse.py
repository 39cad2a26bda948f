"""Plays a fleet's bad day, and judges it by counts. See tests/fleet/README.md."""

import argparse
import dataclasses
import json
import os
import resource
import shutil
import sys
import traceback
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "e2e"))

from costs import cost_table, growth_table, less_steady
from fleet import Fleet
from judge import Judge
from kit.interruption import tear_down_on_sigterm
from phases import ALWAYS, PHASES, WITH_DATABASE
from plan import SIZES, Plan, Size

ROOT = Path(__file__).resolve().parents[2]
SIZE_FIELDS = [field.name for field in dataclasses.fields(Size)]


def parse_arguments():
    def path(text):
        return Path(text).resolve()

    names = [phase.__name__ for phase in PHASES]
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("dunlin", type=path)
    add("load", type=path, help="dunlin-load")
    add("--sizes", nargs="+", choices=SIZES, default=["tenth", "full"])
    add("--phases", nargs="+", choices=names, default=names, help="connect and steady always run")
    add("--folder", type=path, default=ROOT / ".run/fleet", help="for logs, results and templates")
    add("--config", type=json.loads, default={}, help="JSON to merge into the nodes' configuration")
    for name in SIZE_FIELDS:
        add(f"--{name.replace('_', '-')}", type=int, help="overrides the size's value (plan.py)")
    return parser.parse_args()


def prepare_process():
    tear_down_on_sigterm()
    sys.stdout.reconfigure(line_buffering=True)
    for name in [name for name in os.environ if name.startswith("DUNLIN_")]:
        del os.environ[name]  # a node would take it for its configuration
    os.environ["OPENSSL_CONF"] = "/dev/null"  # a system's own can force a slow key exchange
    _, files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files, files))


def play(plan, phases):
    """Yields each phase's name and result."""
    shutil.rmtree(plan.folder, ignore_errors=True)
    plan.folder.mkdir(parents=True)
    with Fleet(plan) as fleet:
        fleet.start()
        judge, steady = Judge(fleet), None
        for phase in phases:
            result = judge.play(phase)
            if phase in ALWAYS:
                steady = result["figures"]
            else:
                result["figures"] = less_steady(result["figures"], steady)
            yield phase.__name__, result


def saved_results(folder, name):
    path = folder / f"{name}.json"
    return json.loads(path.read_text()) if path.exists() else {"size": None, "phases": {}}


def rehearse(name, given, phases):
    """Returns the numbers of phases that have passed, and that apply to this size."""
    changed = {key: value for key in SIZE_FIELDS if (value := getattr(given, key)) is not None}
    size, folder = dataclasses.replace(SIZES[name], **changed), given.folder
    template = folder / f"{name}-template"
    plan = Plan(size, given.dunlin, given.load, folder / name, template, given.config)
    phases = [phase for phase in phases if plan.clustered or phase not in WITH_DATABASE]
    print(f"{name}: {size}; logs in {plan.folder}")
    saved, results = saved_results(folder, name), {}
    earlier = saved["phases"] if saved["size"] == str(size) else {}
    try:
        for phase, result in play(plan, phases):
            results[phase] = result
            figures = "; ".join(f"{key}: {value:,.1f}" for key, value in result["figures"].items())
            print(f"{name}, {phase}: {'FAILED' if result['faults'] else 'passed'} ({figures})")
            saved = {"size": str(size), "phases": earlier | results}
            (folder / f"{name}.json").write_text(json.dumps(saved, indent=2))
    except Exception:  # the other sizes still run
        traceback.print_exc()
    if results:
        print(f"\n{name}: after `steady`, CPU times and `nodes, MiB` exclude steady traffic.")
        print(cost_table(results), end="\n\n")
    return sum(not result["faults"] for result in results.values()), len(phases)


def main():
    given = parse_arguments()
    prepare_process()
    phases = [phase for phase in PHASES if phase in ALWAYS or phase.__name__ in given.phases]
    passed, planned = map(sum, zip(*(rehearse(name, given, phases) for name in given.sizes)))
    tenth, full = (saved_results(given.folder, name)["phases"] for name in ("tenth", "full"))
    if tenth and full and {"tenth", "full"} & set(given.sizes):
        print("Growth from a tenth to full size, by the latest run of each phase:")
        print(growth_table(tenth, full))
    failed = planned - passed
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
