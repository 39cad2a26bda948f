#!/usr/bin/env python3
"""Times everything that users call, with a small state and with a hundred times as much.

    tests/bench/interfaces.py PROGRAM [--size N] [--seed N] [--stores ...] [--only TEXT...]

The steps are in interfaces.txt. A time is the median of the repeats. The pause is the longest
PINGREQ of an unrelated client during a step. A failed step ends its script, and makes the exit
code 1. A missed goal is only marked, and what has no step is only named.
"""

import argparse
import bisect
import contextlib
import json
import multiprocessing
import os
import re
import resource
import statistics
import subprocess
import sys
import time
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from multiprocessing.connection import Connection
from pathlib import Path
from string import Template

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "e2e"))
from interfaces_servers import SERVERS
from interfaces_site import LOGINS, Site, running_site
from kit.wire import Wire

HERE = Path(__file__).resolve().parent
STORES = ["disk", "postgresql"]
RATIO_MAX, PAUSE_MS_MAX = 3, 50
REPEAT_S_MAX = 10  # a script that has taken this long is not repeated
Span = tuple[float, float]  # from and to, by time.monotonic()


@dataclass
class Step:
    """A line of interfaces.txt, with the spans of its repeats in the present state."""

    text: str
    is_timed: bool
    result: str  # "variable=field", or empty
    spans: list[Span] = field(default_factory=list)


@dataclass
class Script:
    steps: list[Step]
    needs: list[str]  # the words after "with"


@dataclass
class Row:
    store: str
    text: str
    times_ms: list[float] = field(default_factory=list)  # small, large
    pause_ms: float = 0

    @property
    def ratio(self) -> float:
        return self.times_ms[-1] / self.times_ms[0]


def read_scripts(store: str, options: argparse.Namespace) -> Iterator[Script]:
    form = re.compile(r"(?:(disk|postgresql): )?(~ )?(.*?)(?: => (\S+))?")
    for block in (HERE / "interfaces.txt").read_text().split("\n\n"):
        texts = [line for line in block.splitlines() if line[0] != "#"]
        needs = texts.pop(0).split()[1:] if texts and texts[0].startswith("with ") else []
        lines = map(form.fullmatch, texts)
        steps = [Step(m[3], not m[2], m[4] or "") for m in lines if m and m[1] in (None, store)]
        is_selected = any(text in block for text in options.only)
        if steps and is_selected and set(needs) <= {*options.servers, "restarts"}:
            yield Script(steps, needs)


def repeat_script(site: Site, script: Script, repeats: int) -> None:
    try:
        with contextlib.ExitStack() as servers:
            for name in SERVERS.keys() & script.needs:
                servers.enter_context(SERVERS[name](site))
            until = time.monotonic() + REPEAT_S_MAX
            for _ in range(repeats):
                run_steps(site, script.steps)
                if time.monotonic() > until:
                    break
    except (AssertionError, OSError, subprocess.SubprocessError) as e:
        site.failures.append(f"{site.store}, {site.size:,} users: {e}")
        print(site.failures[-1], file=sys.stderr)


def run_steps(site: Site, steps: list[Step]) -> None:
    variables = site.new_variables()
    for step in steps:
        began = time.monotonic()
        try:
            response = site.run(Template(step.text).substitute(variables))
        except Exception as e:
            raise AssertionError(f"the step `{step.text}` failed: {e}") from e
        step.spans.append((began, time.monotonic()))
        if step.result:
            name, path = step.result.split("=")
            for key in path.split("."):
                response = response[int(key) if key.isdigit() else key]
            variables[name] = str(response)


def ping_until_told(ports: list[int], pipe: Connection) -> None:
    """Four clients for each node, so that each reactor is likely to have one."""
    clients = [Wire.open(port, f"bystander{n}", keep_alive=0) for n, port in enumerate(ports * 4)]
    spans = []
    pipe.send("connected")
    while not pipe.poll(0.005):
        began = time.monotonic()
        for client in clients:
            client.send(b"\xc0\0")
        for client in clients:
            client.expect("pingresp")
        spans.append((began, time.monotonic()))
    pipe.send(spans)


@contextlib.contextmanager
def bystander(site: Site) -> Iterator[list[Span]]:
    """The list is filled at the end. Another process pings, so that Python's lock adds no pause."""
    ours, theirs = multiprocessing.Pipe()
    ports = [node.port for node in site.nodes]
    process = multiprocessing.get_context("spawn").Process(
        target=ping_until_told, args=(ports, theirs), daemon=True
    )
    process.start()
    theirs.close()
    ours.recv()
    pings: list[Span] = []
    try:
        yield pings
    finally:
        ours.send("stop")
        pings += ours.recv()
        process.join()


def longest_ms(pings: list[Span], during: Span) -> float:
    first = bisect.bisect(pings, during[0], key=lambda ping: ping[1])
    last = bisect.bisect(pings, during[1], key=lambda ping: ping[0])
    return 1000 * max((end - start for start, end in pings[first:last]), default=0)


def measure(site: Site, options: argparse.Namespace) -> list[Row]:
    rows: dict[str, Row] = {}
    for size in options.sizes:
        print(f"{site.store}: filling to {size:,} users and sessions", file=sys.stderr)
        site.grow(size)
        print(f"{site.store}: measuring", file=sys.stderr)
        scripts = list(read_scripts(site.store, options))
        with bystander(site) as pings:
            for script in (s for s in scripts if "restarts" not in s.needs):
                repeat_script(site, script, options.repeats)
        for script in (s for s in scripts if "restarts" in s.needs):
            repeat_script(site, script, 1)
        spans = defaultdict(list)
        for step in (s for script in scripts for s in script.steps if s.is_timed and s.spans):
            spans[step.text] += step.spans
        for text, some in spans.items():
            row = rows.setdefault(text, Row(site.store, text))
            row.times_ms.append(1000 * statistics.median(end - start for start, end in some))
            row.pause_ms = max(row.pause_ms, *(longest_ms(pings, span) for span in some))
    return list(rows.values())


def interfaces_of(site: Site) -> dict[str, str]:
    """Each interface of the program, and a pattern for the steps that use it."""
    found = {}
    for path, methods in site.api("GET", "openapi.json")["paths"].items():
        pattern = re.sub(r"\{\w+\}", "[^/? ]+", path.removeprefix("/api/v1/"))
        found |= {f"{m.upper()} {path}": rf"{m.upper()} {pattern}([? ]|$)" for m in methods}
    described = json.loads(subprocess.check_output([site.near.binary, "help", "--json"]))
    commands = [c["command"] for c in described["commands"]]
    names = [c for c in commands if not any(other.startswith(c + " ") for other in commands)]
    for key in described["keys"]:
        if key["key"] == "listeners[].transport":
            names += [f"transport {value['name']}" for value in key["values"]]
        if key["type"] == "section" and re.fullmatch(r"connectors\[\]\.\w+", key["key"]):
            names.append(f"connector {key['key'].split('.')[1]}")
    # No request lists the actions, so they come from their tables in the source.
    for source in sorted((HERE.parents[1] / "broker/product").glob("*_actions.cpp")):
        tables = source.read_text().partition("\nstd::vector<action> ")[2]
        names += [f"action {name}" for name in re.findall(r'\{"([A-Z]\w+)",\s*[^"\s]', tables)]
    names += [f"login {method}" for method in LOGINS]
    return found | {name: rf"{name}( |$)" for name in names}


def print_table(title: str, rows: list[Row]) -> None:
    print(f"\n{title}\n  ratio  small, ms  large, ms  pause, ms")
    for row in rows:
        is_missed = row.ratio > RATIO_MAX or row.pause_ms > PAUSE_MS_MAX
        print(
            f"{row.ratio:7.1f}{row.times_ms[0]:11.2f}{row.times_ms[-1]:11.2f}{row.pause_ms:11.1f}"
            f" {'!' if is_missed else ' '} {row.store:11}{row.text[:100]}"
        )


def report(rows: list[Row]) -> None:
    goals = f"! marks a ratio above {RATIO_MAX}, or a pause above {PAUSE_MS_MAX} ms"
    print_table(f"All steps; {goals}", sorted(rows, key=lambda row: -row.ratio))
    print_table("The longest pauses", sorted(rows, key=lambda row: -row.pause_ms)[:10])
    slowest = sorted(rows, key=lambda row: -row.times_ms[0])[:20]
    print_table("The slowest in the small state, which shows fixed waits", slowest)
    times = {tuple(r.text.split()[:2]): r.times_ms[0] for r in rows if r.store == "postgresql"}
    if {("POST", "bans"), ("POST", "devices")} <= times.keys():
        share = times["POST", "bans"] / times["POST", "devices"]
        print(f"\nSequential provisioning in a cluster has {share:.2f} of a ban's rate; goal 0.5.")


def main() -> int:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("program", type=os.path.abspath)
    parser.add_argument("--size", type=int, default=1000, help="users of the small state")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--repeats", type=int, default=9)
    parser.add_argument("--stores", nargs="+", choices=STORES, default=STORES)
    parser.add_argument("--servers", nargs="*", choices=SERVERS, default=list(SERVERS))
    parser.add_argument("--only", nargs="+", default=[""], help="the scripts with these texts")
    parser.add_argument("--smoke", action="store_true", help="each step once, on a disk node")
    options = parser.parse_args()
    if options.size < 100:
        parser.error("--size must be at least 100, so that the small state fills each page")
    options.sizes = [options.size, 100 * options.size]
    if options.smoke:
        options.sizes, options.repeats, options.stores, options.servers = [100], 1, ["disk"], []
    for name in [name for name in os.environ if name.startswith("DUNLIN_")]:
        del os.environ[name]  # a node would take it for configuration
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    rows, failures, interfaces = [], [], {}
    for store in options.stores:
        with running_site(options.program, store, options.seed) as site:
            interfaces |= interfaces_of(site)
            rows += measure(site, options)
            failures += site.failures
    if not options.smoke:
        report(rows)
    missing = [n for n, form in interfaces.items() if not any(re.match(form, r.text) for r in rows)]
    print(f"\nNot timed, {len(missing)} of {len(interfaces)}: {', '.join(missing)}")
    for failure in failures:
        print(f"Failed: {failure}")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
