"""Checks what fill_commands.py has stored. Its deadlines are 47 years after that."""

import json
import time

import kit
from additions import SECOND, soon
from fill_commands import owed_receipts, path_of
from open_sessions import check, same, within
from stored import YEARS, Five, api, seen


def check_history(e):
    for path, old in e["history"].items():
        new = iter(api("GET", path)[1].get("events", []))
        lost = next(
            (event for event in old if not any(within(event, other) for other in new)), None
        )
        check(not lost, f"history: in {path}, this is missing or out of order: {lost}")
    new = api("GET", "audit?cluster=true&max=1000")[1]["changes"]
    lost = [
        old for old in e.get("cluster_audit", []) if not any(within(old, entry) for entry in new)
    ]
    check(not lost, f"the audit log in the database lacks {len(lost)} entries: {lost[:1]}")


def check_records(e):
    for name, c in e["commands"].items():
        code, new = api("GET", path_of(name))
        if check(
            code == 200 and within(c["record"], new),
            f"the command {name} is {new}, not {c['record']}",
        ):
            codes = [
                api("PUT", path_of(name), {**c["request"], **change})[0]
                for change in ({}, {"topic": "other"})
            ]
            check(
                codes == [200, 409],
                f"the command {name}: a repetition and other content get {codes}",
            )
    listed = [
        "offline/" + c["commandId"]
        for c in api("GET", "clients/valve-offline/commands")[1]["commands"]
    ]
    check(
        listed == [name for name in e["commands"] if name.startswith("offline/")],
        f"the commands of valve-offline are {listed}",
    )


def ends(e, name, state, attempts, reason=""):
    new = api("GET", path_of(name) + "?wait=20s")[1]
    if check(
        within({"state": state, "reason": reason, "attempts": attempts}, new),
        f"the command {name} does not end as {state} {reason}: {new}",
    ):
        e["commands"].setdefault(name, {})["record"] = new


def check_open_commands(e):
    for client, wanted in e["transmitted"].items():
        c = Five("valve-" + client, YEARS, port=kit.MQTT + SECOND * e.get("database", 0))
        got = []
        for m in c.all(len(wanted), 20, 1):
            m.pop("expiry", None)
            pairs = m.pop("user", [])
            own = [pair for pair in pairs if not pair[0].startswith("dunlin")]
            got.append([dict(pairs).get("dunlinCommandId"), {**m, "user": own} if own else m])
        check(got == wanted, f"valve-{client} gets the commands {got}, not {wanted}")
        c.publish("reply", "done")
        for name, _ in wanted:
            ends(
                e,
                f"{client}/{name}",
                "replied" if name == "asking" else "acknowledged",
                1 + (name == "sent"),
            )
        if client == "withdrawn":
            ends(e, "withdrawn/withdrawn", "unconfirmed", 1, "cancelled")
        c.close()
    c = Five("valve-of-ops", YEARS, "other")
    ends(e, "of-ops/private", "dropped", 0, "not_authorized")
    c.close()
    api("PUT", path_of("keyed/new"), {"topic": "set", "payload": "new", "key": "level"})
    ends(e, "keyed/former", "replaced", 0)
    time.sleep(max(0, min(e["late"]["expiresMs"] / 1000 - time.time(), 30)))
    ends(e, "late/late", "expired", 0)


def check_receipts(e):
    """Those that were spooled, those that were owed, and those of the commands that have ended only
    now."""

    def receipts(r):
        got = [
            json.loads(m["payload"])
            for m in e["hook"].got
            if m.get("topic", "").startswith("$SYS/receipts/") and m["clientId"] == r["clientId"]
        ]
        return [g for g in got if g["commandId"] == r["commandId"]]

    records = {name: c["record"] for name, c in e["commands"].items()}
    soon(lambda: all(receipts(r) for r in records.values() if r["final"]), 60)
    for name, r in records.items():
        check(
            bool(receipts(r)) == r["final"] and all(within(r, g) for g in receipts(r)),
            f"the receipts of {name} ({r['state']}) are {receipts(r)}",
        )
    check(soon(lambda: owed_receipts() == 0), f"{owed_receipts()} receipts stay owed")


def check_grants(e):
    c = Five("granted", 0, "granted")
    for topic, allowed in (
        ("rooms/7/a", True),
        ("a/granted/b", True),
        ("rooms/Zoë", False),
        ("a/granted/secret", False),
        ("rooms/revoked", False),
    ):
        check(
            (c.publish(topic, "x") < 0x80) == allowed,
            f"grants: the user {'may not' if allowed else 'may'} publish to {topic}",
        )
    check(
        c.subscribe("rooms/Zoë", "rooms/revoked") == [1, 0x87],
        "grants: the user may subscribe to other topics than before",
    )
    c.close()
    c = Five("heir")
    c.follow("will/#")
    api("PUT", "users/rekeyed/password", {"secret": "another"})
    for name in ("rekeyed", "granted"):
        api("DELETE", f"clients/will@@@{name}/session")
    same(
        e,
        "wills after a grant and after a new password",
        c.all(1, 20, 1),
        [seen("will/granted", "waits for years")],
    )
    c.close()


PARTS = [check_history, check_records, check_open_commands, check_receipts, check_grants]
