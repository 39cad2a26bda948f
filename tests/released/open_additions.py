#!/usr/bin/env python3
"""Checks a copy of what fill_additions.py has made: open_additions.py PROGRAM FOLDER|NAME.sql.gz

A dump is restored into a PostgreSQL server of its own, on which two nodes start with empty data
directories. The checks use MQTT, the API and the webhook, never a table. It prints a line for each
missing or changed item, and exits with 0 if there is none.
"""

import contextlib
import gzip
import json
import os
import shutil
import struct
import sys
import tempfile
import time

import fill_backends
import fill_commands
import kit
import open_backends
import open_commands
import open_recovery
import open_sessions as s
from additions import SECOND, Endpoint, PostgreSQL, device, node, soon, start
from kit import Refused, _str
from open_sessions import check, faults, within
from stored import YEARS, Five, api, seen


def admitted(connect, *args):
    try:
        connect(*args).close()
        return True
    except (Refused, OSError):
        return False


def check_shown(e):
    for path, old in e["shown"].items():
        code, new = api("GET", path)
        check(code == 200 and within(old, new), f"GET {path}: HTTP {code}, {json.dumps(new)[:200]}")
    new = api("GET", "audit")[1]["changes"]
    lost = [old for old in e.get("audit", []) if not any(within(old, entry) for entry in new)]
    check(not lost, f"the audit log lacks {len(lost)} entries: {lost[:1]}")


def check_certificates(e):
    for name, d in e["devices"].items():
        check(
            admitted(device, name, d["pem"]) == d["admitted"],
            f"the certificate {name} is {'refused' if d['admitted'] else 'admitted'}",
        )
    for path in ("certificates/01/12/unlock", "certificates/01/14/unlock", "authorities/02/resume"):
        api("POST", path)
    for name, d in e["devices"].items():  # so nothing else was the reason
        check(
            admitted(device, name, d["pem"]),
            f"the certificate {name} is refused although nothing is locked or suspended",
        )


def check_users(e):
    for name, allowed, forbidden in e["imported"]:
        check(
            not admitted(Five, name, 0, name, "another"),
            f"the imported user {name} gets in with another password",
        )
        if check(admitted(Five, name, 0, name), f"the imported user {name} is refused"):
            c = Five(name, 0, name)
            check(
                c.publish(allowed, "x") < 0x80
                and (not forbidden or c.publish(forbidden, "x") == 0x87),
                f"the imported user {name} has other rights",
            )
            c.close()
    new = api("GET", "bans")[1]["bans"]
    for old in e["bans"]:
        check(
            any(within(old, ban) for ban in new) or 0 < old["untilMs"] < time.time() * 1000,
            f"the ban {old} is missing",
        )
    check(not admitted(Five, "banned"), "a banned client gets in")


def check_interrupted_exchanges():
    """A killed disk node of 0.6, or a backup, has the messages, but no valid packet identifiers. So
    the receiver must be told to discard its own."""
    sender = Five("sender", YEARS)
    sender._send(0x62, b"\0\x4d")
    sender._until(7, 0x4D)
    sender.publish("exchange", "last", 2)
    receiver = Five("receiver", YEARS)
    got = [m["body"] for m in receiver.all(3, 20, 1)]
    check(
        not receiver.session_present,
        "QoS 2 after a crash: the receiver is told that its exchanges are known",
    )
    check(got == ["second", "third", "last"], f"QoS 2 after a crash: the receiver gets {got}")
    sender.close()
    receiver.close()


def check_exchanges(e):
    if "packet_ids" not in e:
        return
    if e["ended"] != "stop" and not e.get("database") and not e.get("keeps_exchanges"):
        return check_interrupted_exchanges()
    sender = Five("sender", YEARS)
    sender._send(0x3C, _str("exchange") + b"\0\x4d\0third")  # as if the PUBREC had been lost
    sender._until(5, 0x4D)
    sender._send(0x62, b"\0\x4d")
    check(
        sender._until(7, 0x4D)[2:3] in (b"", b"\0") and sender.session_present,
        "QoS 2: the sender's session or exchange is unknown",
    )
    sender.publish("exchange", "last", 2)
    receiver, got = Five("receiver", YEARS, port=kit.MQTT + SECOND * e.get("database", 0)), []
    with contextlib.suppress(TimeoutError):
        while not got or got[-1][-1] != "last":
            kind, body = receiver._read()
            got.append(
                ("PUBREL", struct.unpack_from(">H", body)[0])
                if kind == 0x62
                else (struct.unpack_from(">H", body, 10)[0], body[13:].decode())
            )
    first, second, third = e["packet_ids"]
    check(
        receiver.session_present
        and got[:-1] == [("PUBREL", first), (second, "second"), (third, "third")],
        f"QoS 2: of {e['packet_ids']}, the receiver gets {got}",
    )
    sender.close()
    receiver.close()


def check_rules(e):
    hook = e["hook"]

    def has(**fields):
        return any(within(fields, m) for m in hook.got)

    check(
        api("POST", "rules/alarm/dead-letters/retry")[1].get("count") == 1,
        "the dead letter cannot be retried",
    )
    wanted = [*e["spooled"], e["connect"], {"topic": "fire/rejected", "payload": "a dead letter"}]
    if e.get("database") or e["ended"] == "stop":
        wanted.append(
            {
                "clientId": "watched-1",
                "eventType": "tcpclean",
                "channelId": e["connect"]["channelId"],
            }
        )
    if e.get("database"):
        check(not has(topic="meters/7"), "the paused rule of the API sends")
        api("POST", "rules/billing/resume")
        wanted += [{"topic": "meters/7", "payload": text} for text in e["readings"]]
    p = Five("publisher")
    for topic in ("new/alarm", "new/1/alarm", "fire/new"):
        p.publish(topic, "new")
    p.close()
    wanted += [{"topic": "new/1/alarm"}, {"topic": "fire/new"}]
    soon(lambda: all(has(**m) for m in wanted))
    faults.extend(f"the webhook does not get {m}" for m in wanted if not has(**m))
    check(not has(topic="new/alarm"), "the rule alarm takes a topic outside its filters")
    for client in {m["clientId"] for m in e["spooled"]}:
        old = [m["topic"] for m in e["spooled"] if m["clientId"] == client]
        new = list(dict.fromkeys(m["topic"] for m in hook.got if m.get("topic") in old))
        check(
            new == [topic for topic in old if topic in new],
            f"the webhook gets the messages of {client} out of order: {new}",
        )


def check_what_still_waits(e):
    """The delayed message is counted until it is due, and check_later gets it from then on. A will
    is published when its session is ended."""

    def delayed():
        return api("GET", "node")[1]["database"].get("delayedMessages", 0)

    check(
        soon(lambda: delayed() == (time.time() < e["far_due_s"])),
        f"{delayed()} delayed messages wait",
    )
    c = Five("watcher", YEARS)
    api("DELETE", "clients/patient/session")
    s.same(
        e, "the will that waits for its delay", c.all(1), [seen("later/patient", "waits for years")]
    )
    c.close()


def account(e, nodes):
    with Endpoint() as e["hook"]:
        parts = [check_shown, check_certificates, check_users, check_exchanges, check_rules]
        if e.get("database"):
            parts = [
                s.check_sessions,
                s.check_retained,
                s.check_catalog,
                *parts,
                s.check_later,
                check_what_still_waits,
            ]
        if "commands" in e:
            parts += open_commands.PARTS
        if "topics" in e:
            at = parts.index(open_commands.check_receipts)
            parts = parts[:at] + open_backends.COMMANDS + parts[at:] + open_backends.RULES
        if "campaign" in e:
            e["nodes"], parts = nodes, parts + open_recovery.PARTS
        try:
            start(nodes)
            for part in parts:
                try:
                    part(e)
                except Exception as wrong:  # the other parts are looked at all the same
                    faults.append(f"{part.__name__}: {type(wrong).__name__}: {wrong}")
            check(all(one.stop() == 0 for one in nodes), "a node does not end well")
        finally:
            for one in nodes:
                one.kill()
    for line in [line for one in nodes for line in one.log().splitlines() if " error " in line][
        :10
    ]:
        print("note: log:", line[:300])


def main():
    program, name = sys.argv[1:3]
    database = name.endswith(".sql.gz")
    with open(name[:-7] + ".json" if database else os.path.join(name, "expected.json")) as f:
        e = json.load(f)
    more = (fill_commands.settings() if "commands" in e else {}) | (
        fill_backends.SETTINGS if "topics" in e else {}
    )
    with tempfile.TemporaryDirectory(prefix="open-", dir=os.environ.get("WORK")) as work:
        try:
            if database:
                with PostgreSQL() as server, gzip.open(name) as dump:
                    server.load(dump.read())
                    account(e, [node(program, f"{work}/n{n}", n, **more) for n in (0, 1)])
            else:
                shutil.copytree(os.path.join(name, "data"), work + "/data")
                account(e, [node(program, work, **more)])
        except Exception as wrong:
            faults.append(f"{type(wrong).__name__}: {wrong}")
    for f in faults:
        print("FAULT:", f[:600])
    what = f"{kit.run(program, 'version')[1].strip()} opens what {e['program']} left in {name}"
    print(("BROKEN: " if faults else "whole: ") + what)
    return bool(faults)


sys.exit(main())
