"""Devices, played by processes of `dunlin-load driven`."""

import json
import subprocess
from collections import Counter

from plan import REPORT_BYTES

PROCESS_DEVICES_MAX = 15_000  # fits a limit of 20,000 open files
OPTIONS = {
    "user": "d%n",
    "password": "secret-%n",
    "report-topic": "up/%c",
    "command-topic": "down/%c",
    "payload": REPORT_BYTES,
    "keep-alive": 600,
    "connect-timeout": 120,
    "per-address": 1000,  # for enough local ports, and to stay within limits.address_connects_per_s
}


def impatience(timeout_s: float) -> dict[str, object]:
    timeouts = dict.fromkeys(("connect-timeout", "ack-timeout", "ping-timeout"), timeout_s)
    return timeouts | {"retry-delay": 1, "retransmit": timeout_s / 2, "will-topic": "will/%c"}


class Devices:
    def __init__(self, program):
        self.program = program
        self.processes = {}  # with their numbers of devices
        self.count = 0
        self.last_errors = set()

    def add(self, count, targets, options):
        for done in range(0, count, PROCESS_DEVICES_MAX):
            share = min(PROCESS_DEVICES_MAX, count - done)
            own = {"devices": share, "first-device": self.count, "target": ",".join(targets)}
            flags = [f"--{name}={value}" for name, value in (OPTIONS | own | options).items()]
            process = subprocess.Popen(
                [self.program, "driven", "--quiet", "--keep-sessions", *flags],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                text=True,
                start_new_session=True,
            )
            self.processes[process] = share
            self.count += share

    def instruct(self, line="counts"):
        """Returns the counts of all devices."""
        return self._exchange(dict.fromkeys(self.processes, line))

    def report(self, count):
        self._exchange({p: f"report {count * n // self.count}" for p, n in self.processes.items()})

    def _exchange(self, lines):
        for process, line in lines.items():
            print(line, file=process.stdin, flush=True)
        total, self.last_errors = Counter(), set()
        for process in lines:
            answer = process.stdout.readline()
            assert answer.startswith("{"), f"dunlin-load has ended: {answer}{process.stdout.read()}"
            counts = json.loads(answer)
            self.last_errors |= {counts.pop("last_error")} - {""}
            total.update(counts)
        return total

    def close(self):
        for process in self.processes:
            process.kill()
        for process in self.processes:
            process.wait()
