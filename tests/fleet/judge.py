"""Plays one phase at a time, and gives its verdict and its figures."""

import contextlib
import threading
import time
import traceback
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from fleet import DISCONNECTS, START_S, TIMEOUTS
from kit.slow import HANG_S, SLOW
from mqtt_backends import Client

TURN_S, SCRAPE_S, PROGRESS_S = 0.2, 5, 15


def listed(counts):
    return ", ".join(f"{name} {count:,}" for name, count in counts.items())


class Judge:
    def __init__(self, fleet):
        self.fleet, self.size = fleet, fleet.size
        self.written_off = Counter()  # what an earlier phase has lost does not fail a later one
        self.incidents = Counter()
        self.scrape_at = 0

    def play(self, phase):
        self.name, self.faults, self.allowed = phase.__name__, [], set()
        self.restarts_nodes = False
        self.began = self.progress_at = time.monotonic()
        fleet = self.fleet
        for node in fleet.nodes:
            node.reset_peaks()
        fleet.bystander.longest_wait_s = 0
        asked, before, (_, done) = fleet.bystander.published, fleet.clocks(), fleet.balance()

        fleet.set_traffic(fleet.devices.count > 0)
        with self.stored_session():
            try:
                phase(self)
            except (AssertionError, OSError):
                self.fail(traceback.format_exc())
            self.catch_up()
            figures = {name: now - before[name] for name, now in fleet.clocks().items()}
            self.check_bystander(asked, figures["seconds"])
            fleet.set_traffic(False)
            self.check_deliveries()
        self.check_nodes()
        self.check_incidents()

        self.say(f"counted: {listed(fleet.balance()[1] - done)}")
        for clue in fleet.clues() if self.faults else ():
            self.say(clue)
        peaks = [node.peak_bytes / 2**20 for node in fleet.nodes]
        figures |= {"nodes, MiB": sum(peaks), "largest node, MiB": max(peaks)}
        figures["bystander, s"] = fleet.bystander.longest_wait_s
        return {"faults": self.faults, "figures": figures}

    def say(self, text):
        self.progress_at = time.monotonic()
        print(f"  {self.name}, {self.progress_at - self.began:.0f} s: {text}")

    def fail(self, text):
        self.faults.append(text)
        self.say(f"FAULT: {text}")

    def turn(self, awaited):
        """One step of every wait."""
        time.sleep(TURN_S)
        self.fleet.send_due_traffic()
        running = [node for node in self.fleet.nodes if node.should_run]
        for node in running:
            if node.has_ended():
                self.fail(f"{node.name} ended with {node.process.returncode}:\n{node.log_tail(5)}")
                time.sleep(SCRAPE_S)  # in case it cannot start
                node.launch_only()
        if time.monotonic() > self.scrape_at:
            for node in running:
                node.scrape()
            self.scrape_at = time.monotonic() + SCRAPE_S
        if time.monotonic() > self.progress_at + PROGRESS_S:
            self.say(f"waiting for {awaited}")

    def pass_time(self, seconds):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            self.turn(f"{seconds} s to pass")

    def wait(self, what, holds, seconds=None):
        end = time.monotonic() + (seconds or self.size.patience_s) * SLOW
        while not holds():
            if time.monotonic() > end:
                self.fail(f"timeout: {what}")
                return False
            self.turn(what)
        return True

    def meanwhile(self, what, action):
        with ThreadPoolExecutor(1) as pool:
            future = pool.submit(action)
            self.wait(what, future.done, START_S)
            future.result()

    def await_balance(self, only=None):
        """Waits for as much as is due now, while a backlog shrinks. Returns what is missing."""
        goal, lowest, progress_at = None, {}, time.monotonic()
        while True:
            due, done = self.fleet.balance()
            self.written_off &= due - done  # it may have been late
            done += self.written_off
            goal = (goal or due) & due
            backlog = {n: due[n] - done[n] for n in goal - done if not only or n in only}
            for name, count in backlog.items():
                if count < lowest.get(name, count + 1):
                    lowest[name], progress_at = count, time.monotonic()
            if not backlog or time.monotonic() > progress_at + self.size.patience_s * SLOW:
                return backlog
            self.turn(listed(backlog))

    def catch_up(self, only=None):
        if backlog := self.await_balance(only):
            self.fail(f"not catching up: {listed(backlog)}")

    def check_deliveries(self):
        """Without traffic, equal counts of distinct messages mean that each one has arrived."""
        if missing := self.await_balance():
            self.fail(f"missing: {listed(missing)}")
            self.written_off.update(missing)

    @contextlib.contextmanager
    def stored_session(self):
        """One of the offline sessions gets a message before the phase, and fetches it afterward."""
        fleet, arrived = self.fleet, threading.Event()
        name = f"s{fleet.random.randrange(self.size.stored)}"
        fleet.sender.publish(f"down/{name}", self.name)
        yield
        client = Client(name, fleet.ports, on_message=lambda *_: arrived.set(), has_session=True)
        with contextlib.closing(fleet.add(client)):
            self.wait(f"the message for the stored session {name}", arrived.is_set)

    @contextlib.contextmanager
    def expecting_wills(self) -> Iterator[None]:
        """Around an event in which every connected device closes its connection."""
        wills = self.fleet.wills
        wills.clear()
        due = self.fleet.devices.instruct()["ready"] if self.size.timeout_s else 0
        yield
        self.catch_up(only=("connected devices",))
        if not self.wait(f"the wills of {due:,} devices", lambda: len(wills) >= due):
            self.say(f"{len(wills):,} wills have arrived")

    def check_bystander(self, asked, seconds):
        bystander = self.fleet.bystander
        self.wait("a round trip of the bystander", lambda: bystander.served > asked)
        stall_s = HANG_S if self.restarts_nodes else self.size.stall_s
        if bystander.longest_wait_s > max(stall_s * SLOW, seconds / 2):
            self.fail(f"the bystander waited for {bystander.longest_wait_s:.0f} of {seconds:.0f} s")

    def check_nodes(self):
        for node in self.fleet.nodes:
            self.wait(f"the metrics of {node.name}", node.scrape)
            for limit, share in node.limit_shares.items():
                if share > 1:
                    self.fail(f"{node.name} used {share:.0%} of {limit}")

    def check_incidents(self):
        before, self.incidents = self.incidents, self.fleet.incidents()
        new = self.incidents - before
        if self.restarts_nodes or self.size.stall_s > self.size.timeout_s:
            self.allowed.add(TIMEOUTS)  # the bystander may wait that long, too
        for name, count in new.items():
            if name in self.allowed:
                self.say(f"allowed: {name}: {count:,}")
            else:
                self.fail(f"{name}: {count:,}")
        if DISCONNECTS in self.allowed and not new[DISCONNECTS]:
            self.fail("no connection was lost, so the phase has tested nothing")
        for thread in (self.fleet.queue, *self.fleet.clients):
            if not thread.is_alive() and not thread.closed.is_set():
                self.fail(f"{thread.name} has ended with an exception")
