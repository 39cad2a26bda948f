#!/usr/bin/env python3
"""Checks a copy of a data directory of fill_sessions.py: open_sessions.py PROGRAM FOLDER

It prints a line for each missing, unexpected or changed item, and exits with 0 if there is none.
It works at any later date: a token expires after 30 days, and the longest delay after 49.
"""

import json
import os
import shutil
import sys
import tempfile
import time
from urllib.parse import quote

import kit
from kit import Client, Node, Refused
from stored import KEY, YEARS, Five, api, config, seen

faults = []


def check(holds, what):
    if not holds:
        faults.append(what)
    return holds


def within(old, new):
    """Later versions may add fields."""
    if isinstance(old, dict):
        return isinstance(new, dict) and all(k in new and within(v, new[k]) for k, v in old.items())
    if isinstance(old, list):
        return isinstance(new, list) and len(old) == len(new) and all(map(within, old, new))
    return old == new


def same(e, what, got, wanted, ordered=True):
    age = time.time() - e["made_s"]
    for m in got:
        if (
            "expiry" in m
            and abs(YEARS - m["expiry"] - age) < 600
            or m["topic"] == "later/lasting"
            and m.get("expiry", 0) > YEARS - 600
        ):
            m["expiry"] = (
                YEARS  # it has gone on counting; that of a will begins when it is published
            )
    if not ordered:
        got, wanted = (sorted(x, key=lambda m: (m["topic"], m["body"])) for x in (got, wanted))
    first = next(((g, w) for g, w in zip([*got, None], [*wanted, None]) if g != w), None)
    check(
        not first,
        f"{what}: {len(got)} messages of {len(wanted)}; "
        f"the first that differs is {first and first[0]}, not {first and first[1]}",
    )


def check_closed(program, work):
    """The directory remembers that its node was closed."""
    code, out, err = kit.run(
        program, "check", "--config", Node(program, work, kit.base_config()).config_path, cwd=work
    )
    check(
        code == 2 and "access.roles" in out + err,
        f"a configuration without users and roles is taken: exit code {code}",
    )


def check_sessions(e):
    for name in e["gone"]:
        check(api("GET", "clients/" + name)[0] == 404, f"the session {name} is back")
    for name, s in e["sessions"].items():
        code, shown = api("GET", "clients/" + quote(name, ""))
        if not check(code == 200, f"the session {name} is missing"):
            continue
        old, new = (sorted(x, key=lambda f: f["filter"]) for x in (s["filters"], shown["filters"]))
        check(within(old, new), f"session {name}: the subscriptions are {new}, not {old}")
        check(
            (shown["userName"], shown["sessionExpiryS"]) == (s["user"], YEARS),
            f"session {name}: its user or expiry has changed: {shown}",
        )
        if name == "of-ops":
            c = Five(name, YEARS, name)  # it owns the client ID, and has another role
            check(not c.session_present and not c.all(), "another user gets the session of-ops")
        else:
            c = Five(name, YEARS, s["user"], s["password"])
            # Before 0.7, a disk node did not always store its QoS 2 exchanges.
            may_forget = name == "qos2" and not (e.get("database") or e.get("keeps_exchanges"))
            check(c.session_present or may_forget, f"session {name}: CONNACK says there is none")
            wanted = s["queue"] + [
                seen(f"long/{n % 7}", f"{n}") for n in range(*s.get("numbers", [0]))
            ]
            ordered = not (name == "member" and e.get("database"))  # a group has no order there
            same(e, f"queue of {name}", c.all(len(wanted), 5), wanted, ordered)
        if name == "options":  # they work, too
            p = Five("publisher")
            c.publish("o/local", "its own")
            for topic in ("o/gone", "o/local", "o/a/never", "o/Zoë ü"):
                p.publish(topic, "new")
            same(
                e,
                "new messages for options",
                c.all(3, 3),
                [
                    seen("o/local", "new"),
                    seen("o/a/never", "new", 0),
                    seen("o/Zoë ü", "new", id=268_435_455),
                ],
                False,
            )
            p.close()
        c.close()
    c = Client("of-3.1.1", 4, clean=False, user="ops", password="of ops")
    got = [body.decode() for _, body in iter(lambda: c.take(1), None)]
    check(
        c.session_present and got == e["old"],
        f"session of-3.1.1: present {c.session_present}, {got}",
    )
    c.close()


def check_retained(e):
    c = Five("reader")
    c.follow("kept/#", 2)
    same(e, "retained", c.all(len(e["retained"]), 5), e["retained"], False)
    c.close()


def check_later(e):
    """Wills come 5 s after the start, and delayed messages when they are due."""
    time.sleep(max(0, min(e["soon_due_s"] - time.time(), 15)))
    wanted = e["watcher"]["queue"] + (
        [seen("later/far", "after 49 days")] if time.time() > e["far_due_s"] else []
    )
    c = Five("watcher", YEARS)
    same(e, "wills and delayed messages", c.all(len(wanted), 20, 1), wanted, False)
    c.close()
    topics = [m["topic"] for m in api("GET", "retained?filter=later/%23")[1]["messages"]]
    check(
        topics == ["later/lasting", "later/retained"],
        f"of wills and delayed messages, {topics} are retained",
    )


def check_what_still_waits(e, program, work):
    code, out, err = kit.run(program, "store", "export", cwd=work)
    got = sorted(
        (m["kind"], m["topic"], m["payload"])
        for m in map(json.loads, out.splitlines())
        if m["kind"] in ("delayed", "will")
    )
    wanted = [("delayed", "later/far", "after 49 days")] * (time.time() < e["far_due_s"]) + [
        ("will", "later/patient", "waits for years")
    ]
    check(
        code == 0 and got == wanted,
        f"store export: exit code {code}; there wait {got}, not {wanted} {err[:200]}",
    )


def check_catalog(e):
    for path, old in e["answers"].items():
        code, new = api("GET", path)
        check(code == 200 and within(old, new), f"GET {path}: HTTP {code}, {json.dumps(new)[:200]}")
    for client, user, password, allowed, forbidden in e["logins"]:
        try:
            c = Five(client, YEARS * (client == "lamp"), user, password)
        except Refused as no:
            faults.append(f"{user} is refused: {no}")
            continue
        check(c.publish(allowed, "x") < 0x80, f"{user} may not publish to {allowed}")
        try:
            check(
                not forbidden or c.publish(forbidden, "x") == 0x87,
                f"{user} may publish to {forbidden}",
            )
        except ConnectionError:  # as the product refuses
            pass
        c.close()
    for client, user, password in e["refused"]:
        try:
            Five(client, 0, user, password).close()
            faults.append(f'{user} gets in as {client} with "{password}"')
        except Refused:
            pass
    for state, old in e["tokens"].items():
        new = api("POST", "tokens/check", {"key": KEY, "token": old["token"]})[1]
        check(
            within(
                {**old, "state": state if time.time() * 1000 < old["untilMs"] else "expired"}, new
            ),
            f"a token that was {state}: {new}",
        )


def check_paused_rule(e):
    api("POST", "rules/billing/resume")
    got, end = [], time.time() + 10
    while len(got) < len(e["readings"]) and time.time() < end:
        got += [
            m["body"]
            for m in api("GET", "queues/readings/messages?group=reader&wait=1s")[1].get(
                "messages", []
            )
        ]
    check(got == e["readings"], f"the paused rule of the API hands on {got}")


def main():
    program, folder = sys.argv[1:3]
    e = kit.read_expected(folder)
    work = tempfile.mkdtemp(prefix="open-", dir=os.environ.get("WORK", "/tmp"))
    try:
        shutil.copytree(os.path.join(folder, "data"), os.path.join(work, "data"))
        check_closed(program, work)
        node = Node(program, work, config())
        try:
            node.start()
            parts = check_sessions, check_retained, check_catalog, check_paused_rule, check_later
            for part in parts:
                try:
                    part(e)
                except Exception as wrong:  # the other parts are looked at all the same
                    faults.append(f"{part.__name__}: {type(wrong).__name__}: {wrong}")
            time.sleep(2)  # a delayed message leaves the disk a second after it is published
            check(node.stop() == 0, "the node does not end well")
            check_what_still_waits(e, program, work)
        except Exception as wrong:
            faults.append(f"{type(wrong).__name__}: {wrong}")
        finally:
            node.kill()
        for line in [
            line
            for line in node.log().splitlines()
            if " error " in line or "damaged" in line or "repaired" in line
        ][:10]:
            print("note: log:", line[:300])
    finally:
        shutil.rmtree(work, ignore_errors=True)
    for f in faults:
        print("FAULT:", f[:600])
    version = kit.run(program, "version")[1].strip()
    what = f"{version} opens the sessions and the catalog that {e['program']} left ({e['ended']})"
    print(("BROKEN: " if faults else "whole: ") + what)
    return bool(faults)


if __name__ == "__main__":
    sys.exit(main())
