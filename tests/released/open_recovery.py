"""Checks what fill_recovery.py has stored, and the mark of a backup."""

import time

from additions import soon
from fill_commands import path_of, reload_with
from fill_recovery import REQUEST
from kit import _str
from open_sessions import check, same, within
from stored import YEARS, Five, api


def is_present(name, user="ops"):
    c = Five(name, YEARS, user)
    c.acknowledges = 0
    c.close()
    return c.session_present


def check_revocation(e):
    filters = api("GET", "clients/evicted")[1].get("filters")
    check(
        within(e["revoked"]["filters"], filters),
        f"after a revocation, the subscriptions are {filters}",
    )
    c = Five("evicted", YEARS, "evicted")
    check(not c.session_present, "a client that has lost a subscription gets Session Present 1")
    same(e, "the queue after a revocation", c.all(2, 10, 1), e["revoked"]["queue"])
    c.close()
    check(
        is_present("evicted", "evicted"),
        "a client that has lost a subscription gets Session Present 0 twice",
    )


def check_stale_identifier(e):
    """On a disk node, a recovered identifier suppresses only the same message."""
    if e.get("database"):
        return
    c = Five("forgetful", YEARS)
    c._send(0x34, _str("stale") + b"\0\x07\0new")
    c._until(5, 7)
    c.close()
    c = Five("hearer", YEARS)
    got = [m["body"] for m in c.all(2, 10)]
    check(
        got == ["former", "new"],
        f"QoS 2: after a new message with a recovered identifier, the receiver has {got}",
    )
    c.close()


def check_campaigns(e):
    """After all other checks of commands, because it lowers the retention."""
    for name, old in e["campaign"].items():
        code, new = api("GET", path_of(name))
        check(code == 200 and within(old, new), f"the command {name} is {new}, not {old}")
    reload_with(e["nodes"], "commands", retention_s=1)
    c = Five("valve-unserved")
    check(len(c.all(2, 20)) == 2, "valve-unserved does not get its two commands")
    check(
        soon(lambda: api("GET", path_of("unserved/plain"))[0] == 404),
        "a record without keepUntilDeadline outlasts its retention",
    )
    c.close()
    time.sleep(2)
    for name in ("served/kept", "unserved/kept"):
        code, new = api("PUT", path_of(name), REQUEST)
        check(
            (code, new.get("state")) == (200, "acknowledged"),
            f"keepUntilDeadline: a repetition of {name} gets {code}, and is {new.get('state')}",
        )


def check_mark(e):
    """The last part, because it restarts the node. Only a backup answers Session Present 0: once,
    also to a client that returns later."""
    if e.get("database"):
        return
    first = int(e["ended"] != "backup")
    got = [is_present("valve-reader"), is_present("valve-reader")]
    if not first:
        e["nodes"][0].stop()
        e["nodes"][0].start()
    got += [is_present("valve-reader"), is_present("valve-full"), is_present("valve-full")]
    check(
        got == [first, 1, 1, first, 1],
        f"after a {e['ended']}, Session Present is {got}, not {[first, 1, 1, first, 1]}",
    )
    c = Five("valve-full", YEARS)
    got = [m["body"] for m in c.all(3, 10)]
    check(got == ["0", "1", "2"], f"after a {e['ended']}, the queue of valve-full is {got}")
    c.close()


PARTS = [check_revocation, check_stale_identifier, check_campaigns, check_mark]
