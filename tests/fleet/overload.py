"""The phases that overload the cluster. They judge progress by counts, which a busy machine
changes far less than durations."""

import contextlib
import time
from collections.abc import Iterator

from fleet import DISCONNECTS
from judge import Judge
from kit.postgresql import Database
from kit.slow import SLOW
from ledger import STAMP, Reports
from mqtt_backends import Archive

FILL_SOURCES = 1000  # the ledger counts the queued messages as reports of further devices
SPARE_PER_S = 1500  # how much faster than the devices the returning backend is
ROWS_PER_DEVICE_MAX = 5  # a release and a claim are necessary


def backlog(judge: Judge) -> None:
    fleet, queued = judge.fleet, judge.size.queue_messages * 9 // 10
    fleet.set_traffic(False)  # on a slow machine, it would overflow the queue
    ledger = Reports(judge.size.devices + FILL_SOURCES)
    archive = Archive(fleet.ports, ledger.note, judge.size.reports_per_s + SPARE_PER_S)
    earlier = fleet.devices.instruct()["reports"]
    with archive.session():
        for n in range(queued):
            sequence, source = divmod(n, FILL_SOURCES)
            fleet.sender.publish("archive", STAMP.pack(judge.size.devices, source, sequence, 0))
        judge.catch_up()

        judge.say(f"the backend returns to {queued:,} messages")
        fleet.add(archive)
        judge.wait("the first queued message", lambda: ledger.arrived > 0)
        fleet.set_traffic(True)
        check_acknowledgements_continue(judge, ledger)

        archive.per_s = None
        with fleet.expecting("messages in the archive", ledger, queued - earlier):
            judge.catch_up()
            fleet.set_traffic(False)
            judge.check_deliveries()
    if ledger.reordered:
        judge.fail(f"out of order in the archive: {ledger.reordered:,}; {ledger.example}")


def check_acknowledgements_continue(judge: Judge, ledger: Reports) -> None:
    """Ends well above half of the queue, whose limit excludes the messages in flight."""

    def counts_after(share: float) -> dict[str, int]:
        goal = int(share * judge.size.queue_messages)
        judge.wait(f"{goal:,} messages in the archive", lambda: ledger.arrived >= goal)
        return judge.fleet.devices.instruct()

    bystander = judge.fleet.bystander
    earlier_wait_s, bystander.longest_wait_s = bystander.longest_wait_s, 0
    before = counts_after(0.08)["acknowledged"]  # by now, every node knows of the backlog
    due = counts_after(0.15)["reports"] - before
    due_at = time.monotonic()
    judge.pass_time(2)  # in case a stall of this process has hidden the marks
    answered = counts_after(0.28)["acknowledged"] - before
    wait_s = bystander.longest_wait_s
    bystander.longest_wait_s = max(wait_s, earlier_wait_s)

    stopped = answered < due / 2
    if stopped and wait_s > (time.monotonic() - due_at) / 2:
        return judge.say(f"not judged: PUBACKs were late, but the bystander waited {wait_s:.1f} s")
    tell = judge.fail if stopped else judge.say
    tell(f"while the queue was over half full, devices got {answered:,} PUBACKs; {due:,} were due")


@contextlib.contextmanager
def slow_rows(database: Database, delay_ms: int) -> Iterator[None]:
    """Delays and counts each claim or release of a session, without using CPU time."""

    def function(body: str) -> str:
        return (
            "CREATE OR REPLACE FUNCTION public.slow_row() RETURNS trigger LANGUAGE plpgsql"
            f" SECURITY DEFINER AS $$ BEGIN {body} RETURN NEW; END $$;"
        )

    # One sleep for ten rows, because a busy machine prolongs each sleep.
    sleep = f"IF nextval('public.slow_rows') % 10 = 0 THEN PERFORM pg_sleep({delay_ms / 100});"
    database.sql(
        f"CREATE SEQUENCE public.slow_rows; {function(sleep + ' END IF;')}"
        " CREATE TRIGGER slow_row BEFORE UPDATE OF node ON dunlin.session"
        " FOR EACH ROW EXECUTE FUNCTION public.slow_row()"
    )
    try:
        yield
    finally:  # dropping the trigger would lock the table behind the slow transactions
        database.sql(function(""))


def slow_database(judge: Judge) -> None:
    judge.allowed.add(DISCONNECTS)
    with judge.expecting_wills(), slow_rows(judge.fleet.database, judge.size.row_delay_ms):
        judge.fleet.devices.instruct("upload 100 4")
        judge.fleet.devices.instruct("reconnect")
        check_devices_return(judge)


def check_devices_return(judge: Judge) -> None:
    fleet, size = judge.fleet, judge.size
    stall_s = max(3 * size.timeout_s, size.stall_s) if size.timeout_s else size.patience_s
    most, progress_at = 0, time.monotonic()
    while True:
        rows = int(fleet.database.sql("SELECT last_value FROM public.slow_rows"))
        back = fleet.devices.instruct()["ready"]
        state = f"{back:,} of {size.devices:,} devices are back after {rows:,} claims and releases"
        if back > most:
            most, progress_at = back, time.monotonic()
        if rows > ROWS_PER_DEVICE_MAX * size.devices:
            return judge.fail(f"the database's work is wasted: {state}")
        if back == size.devices:
            return judge.say(state)
        if time.monotonic() > progress_at + stall_s * SLOW:
            return judge.fail(f"no progress for {stall_s} s: {state}")
        for _ in range(5):  # each query starts a process
            judge.turn(f"the devices: {state}")
