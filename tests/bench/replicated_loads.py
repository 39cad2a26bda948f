"""The measurements of replicated.py. Each takes a running system, and returns figures by name.

LOAD_BIN names dunlin-load (default: the one in bazel-bin).
"""

import contextlib
import itertools
import json
import os
import re
import signal
import subprocess
import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from replicated_systems import BUILT, System

# isort: split
from kit.wire import Closed, Nothing, Wire

LOAD = os.environ.get("LOAD_BIN", BUILT / "load/dunlin-load")
Figures = dict[str, float]
# A system that has created these 400 sessions resumes them, instead of keeping more and more.
PAIRS = "pairs --pairs 200 --topic pairs --client-prefix pairs-"
FAILOVER_MAX_S = 60


class Failure(Exception):
    """The run has no figures, since the system has not carried the load correctly."""


def cpu_seconds(pids: Iterable[int]) -> float:
    """Includes the children that have ended, such as autovacuum workers."""
    seconds = 0.0
    for pid in pids:
        with contextlib.suppress(OSError):  # it has ended
            fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
            seconds += time.clock_gettime(~pid << 3 | 2)  # the clock of clock_getcpuclockid(3)
            seconds += sum(map(int, fields[13:15])) / os.sysconf("SC_CLK_TCK")
    return seconds


def cpu_by_role(system: System) -> Figures:
    return {role: cpu_seconds(pids) for role, pids in system.processes().items()}


def start_load(ports: list[int], arguments: str) -> subprocess.Popen[bytes]:
    """Unless `arguments` names them, the topics and client IDs are new."""
    command = [str(LOAD), *arguments.split()]
    for option, value in {"--payload": "100", "--topic": os.urandom(3).hex()}.items():
        if option not in command:
            command += [option, value]
    if "--clean" not in command:
        command += ["--persistent", "--keep-sessions"]
    command += ["--target", ",".join(f"127.0.0.1:{port}" for port in ports)]
    command += "--qos 1 --connecting 16 --setup-max 90 --drain-max 60 --json - --quiet".split()
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def result_of(load: subprocess.Popen[bytes]) -> dict[str, Any]:
    """Is stricter than the exit code, which excuses duplicates at QoS 1 and a node that ends."""
    output, report = load.communicate()
    if not output:
        raise Failure(report.decode().strip())
    result: dict[str, Any] = json.loads(output)
    result["went_away"] = [t["target"] for t in result.get("targets", []) if t["went_away"]]
    faults = "exit_code error first_error missing duplicates foreign went_away not_held".split()
    if found := {name: result[name] for name in faults if result.get(name)}:
        raise Failure(found)
    return result


def setup_seconds(result: dict[str, Any]) -> float:
    subscribing = result["subscriptions"] and result["subscriptions"] / result["subscribes_per_s"]
    return float(result["connect_seconds"] + subscribing)


def traffic(
    system: System, seconds: float, arguments: str, warm_up: float = 0, wal_per_s: int = 0
) -> Figures:
    """Pairs are at all nodes. Otherwise, publishers are at node 1 and subscribers at node 2.

    The warm-up lasts at least half as long as the measurement. PostgreSQL first recycles
    `wal_per_s` WAL segments for each second of both. CPU times are µs for each delivery.
    """
    warm_up, ports = max(warm_up, seconds / 2), system.ports
    if system.database and wal_per_s:
        system.database.server.preallocate_wal(round(wal_per_s * (warm_up + seconds)))
    os.sync()
    if not arguments.startswith("pairs"):
        ports, arguments = ports[:1], f"{arguments} --subscriber-target 127.0.0.1:{ports[1]}"
    # The option --pid would give only a sum, and miss the processes that start later.
    began, samples = time.monotonic(), {}
    load = start_load(ports, f"{arguments} --warmup {warm_up} --seconds {seconds}")
    try:
        while load.poll() is None:
            samples[time.monotonic()] = cpu_by_role(system)
            time.sleep(seconds / 20)
    finally:
        load.kill()
    result = result_of(load)
    if not (rate := result["delivered_per_s"]):
        raise Failure("nothing was delivered in the measured time")
    began += setup_seconds(result) + warm_up
    first, last = (max(t for t in samples if t <= end) for end in (began, began + seconds))
    cost = {
        role: 1e6 * (used - samples[first][role]) / (last - first) / rate
        for role, used in samples[last].items()
    }
    figures = {"rate": rate, "cpu": sum(cost.values())}
    if system.database:
        figures |= {"database": cost["primary"] + cost["standbys"], "primary": cost["primary"]}
    return figures | {name: result["delivery_ms"][name] for name in ("p50", "p99")}


def idle(system: System, seconds: float) -> Figures:
    """Percent of a core, and the proportional set size in MB."""
    time.sleep(seconds / 2)  # for earlier work to end
    before = sum(cpu_by_role(system).values())
    time.sleep(seconds)
    used, kib = sum(cpu_by_role(system).values()) - before, 0
    for pid in itertools.chain(*system.processes().values()):
        with contextlib.suppress(OSError):
            rollup = Path(f"/proc/{pid}/smaps_rollup").read_text()
            kib += sum(map(int, re.findall(r"^Pss: +(\d+)", rollup, re.MULTILINE)))
    return {"percent": 100 * used / seconds, "memory": kib * 1024 / 1e6}


def clean_connects(system: System, _: float) -> Figures:
    load = start_load(system.ports[2:], "connect --clients 1000 --clean --hold 0")
    return {"connects": result_of(load)["connects_per_s"]}


def sessions(system: System, seconds: float) -> Figures:
    """Creates 400 sessions with a subscription each, leaves them offline, and resumes them."""
    new = result_of(start_load(system.ports[:2], f"{PAIRS} --count 400"))
    figures = idle(system, seconds)
    probe = Wire.open(system.ports[0], "pairs-0", clean=False)
    probe.go_offline()
    if not probe.connack.session_present:
        raise Failure("a session is lost")
    resume = "connect --clients 400 --client-prefix pairs- --hold 0"
    resumed = result_of(start_load(system.ports[2:], resume))["connects_per_s"]
    return figures | {"new": new["clients"] / setup_seconds(new), "resumed": resumed}


def failover(system: System, _: float) -> Figures:
    """Kills node 1. Its ten clients then get ten messages each, from node 2, at node 3.

    The scenario failover of dunlin-load has messages in flight, which any broker may repeat.
    """
    names, numbers = [f"moved{n}" for n in range(10)], range(10)
    attempts = itertools.count()

    def retry(port: int, name: str, clean: bool, action: Callable[[Wire], None]) -> None:
        while time.monotonic() < killed + FAILOVER_MAX_S:
            with contextlib.suppress(AssertionError, OSError, Closed, Nothing):
                with contextlib.closing(Wire.open(port, name, timeout=2, clean=clean)) as client:
                    return action(client)
            time.sleep(0.1)
        raise Failure(f"{name} has not finished after {FAILOVER_MAX_S} s")

    def send(name: str) -> None:
        def publish(client: Wire) -> None:
            attempt = next(attempts)  # so that a repetition is not taken for the broker's
            for number in numbers:
                client.publish(name, f"{number} {attempt}", qos=1)
            for _ in numbers:
                client.expect("puback")

        retry(system.ports[1], f"for-{name}", True, publish)

    def collect(name: str) -> float:
        payloads: list[bytes] = []
        arrived: dict[int, float] = {}

        def receive(client: Wire) -> None:
            while len(arrived) < len(numbers):
                payloads.append(client.take(15).payload)
                arrived.setdefault(int(payloads[-1].split()[0]), time.monotonic())
            with contextlib.suppress(Nothing):
                while True:
                    payloads.append(client.take(0.2).payload)

        retry(system.ports[2], name, False, receive)
        if duplicates := len(payloads) - len(set(payloads)):
            raise Failure(f"{name} got {duplicates} duplicates")
        return max(arrived.values()) - killed

    with contextlib.ExitStack() as connected, ThreadPoolExecutor(2 * len(names)) as pool:
        for name in names:
            client = Wire.open(system.ports[0], name, clean=False)
            connected.enter_context(contextlib.closing(client)).subscribe(name, qos=1)
        time.sleep(1)  # for the sessions to reach all replicas
        killed = time.monotonic()
        os.kill(system.processes()["nodes"][0], signal.SIGKILL)
        time.sleep(0.1)
        sent, waits = pool.map(send, names), pool.map(collect, names)
        list(sent)
        return {"seconds": max(waits)}
