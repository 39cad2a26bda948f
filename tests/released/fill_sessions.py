#!/usr/bin/env python3
"""Fills a data directory with what nodes store from 0.3 on, and lists what must be found there.

    fill_sessions.py PROGRAM FOLDER stop|kill     writes FOLDER/data and FOLDER/expected.json

It covers sessions, retained and delayed messages, wills and the catalog; fill.py does the rest.
The node runs twice, so that the data is partly in RocksDB's tables and partly in its logs.
"""

import base64
import hashlib
import json
import os
import shutil
import sys
import time

import kit
from kit import Client, Node, _str, user_properties
from stored import DELAY_MAX, KEY, YEARS, Five, api, config, seconds, seen, sign

ALL = (
    b"\x01\x01"
    + seconds(2, YEARS)
    + b"\x03"
    + _str("text/plain")
    + b"\x08"
    + _str("answer/to")
    + b"\x09"
    + _str(b"\0\xff")
    + user_properties([("unit", "°C"), ("a", "1"), ("a", "2")])
)
LONG = 3000


def send(p, topic, payload, qos=1, retain=False, properties=b""):
    assert p.publish(topic, payload, qos, retain, properties) in (0, 0x10), topic
    return seen(topic, payload, qos, retain, properties)


def session(e, name, *subscriptions, **how):
    """An offline session. Returns the list of what waits for it."""
    c = Five(name, YEARS, **how)
    e["sessions"][name] = {
        "user": how.get("user", "ops"),
        "password": how.get("password"),
        "filters": [c.follow(**s) for s in subscriptions],
        "queue": [],
    }
    c.close()
    return e["sessions"][name]["queue"]


def fill_sessions(e, p):
    session(
        e,
        "options",
        {"topics": "o/local", "no_local": True},
        {"topics": "o/published", "as_published": True, "identifier": 77},
        {"topics": "o/+/never", "qos": 0, "handling": 2},
        {"topics": "o/new/#", "handling": 1},
        {"topics": "o/Zoë ü", "identifier": 268_435_455},
    ).append({**send(p, "o/published", "as it was published", retain=True), "id": 77})
    send(p, "o/published", "", retain=True)
    e["sessions"]["options"]["queue"].append(seen("o/published", "", retain=True, id=77))
    c = Five("options", YEARS)
    c.acknowledges = 0
    c.follow("o/gone")
    c.leave("o/gone")
    c.close()
    q = session(e, "qos1", {"topics": "one/#"})
    q += [
        send(p, "one/all", "für Zoë", properties=ALL),
        send(p, "one/binary", bytes(range(256))),
        send(p, "one/empty", ""),
        send(p, "one/large", "0123456789" * 20_000),
        {**send(p, "one/lowered", "sent with QoS 2", 2), "qos": 1},
        send(p, "any/p2p/qos1", "to it alone"),
    ]
    send(p, "one/expired", "must not come", properties=seconds(2, 1))
    session(e, "qos2", {"topics": "two/#", "qos": 2}).extend(
        send(p, f"two/{n}", f"{n}", 1 + (n + 1) % 2) for n in range(10)
    )
    session(e, "member", {"topics": "$share/workers/jobs/#"}).extend(
        send(p, "jobs/a", f"job {n}") for n in range(8)
    )
    session(e, "GID_odd@@@Zoë / 100 %", {"topics": "odd"}).append(send(p, "odd", "an odd name"))
    session(e, "of-ops", {"topics": "private"}).append(send(p, "private", "not for the user other"))
    c = Client("of-3.1.1", 4, clean=False, user="ops", password="of ops")
    c.subscribe("old/#")
    c.close()
    e["old"] = [send(p, "old/a", f"old {n}")["body"] for n in range(5)]
    session(e, "ended", {"topics": "odd"})
    del e["sessions"]["ended"]
    Five("ended").close()  # a clean start
    c = Five("expired", 1)
    c.follow("odd")
    c.close()
    e["gone"] = ["ended", "expired"]
    for name in ("long", "long-partly"):
        session(e, name, {"topics": "long/#"})
    for n in range(LONG - 500):
        send(p, f"long/{n % 7}", f"{n}")


def go_on_with_sessions(e, p):
    """After the restart: a queue grows, and a client takes a part of its own."""
    for n in range(LONG - 500, LONG):
        send(p, f"long/{n % 7}", f"{n}")
    c = Five("long-partly", YEARS, properties=b"\x21\0\x0a")
    c.acknowledges = 1200
    assert len(c.all(1210)) == 1210  # the last ten are in flight
    c.close()
    e["sessions"]["long"]["numbers"], e["sessions"]["long-partly"]["numbers"] = (
        [0, LONG],
        [1200, LONG],
    )
    e["sessions"]["qos1"]["queue"].append(send(p, "one/later", "after the restart"))


def fill_retained(e, p):
    for topic in ("kept/replaced", "kept/removed", "kept/replaced-later", "kept/removed-later"):
        send(p, topic, "must not come", retain=True)
    send(p, "kept/removed", "", retain=True)
    send(p, "kept/expired", "must not come", retain=True, properties=seconds(2, 1))
    e["retained"] = [
        send(p, "kept/replaced", "the newer one", retain=True),
        send(p, "kept/all", "für Zoë", 2, True, ALL),
        send(p, "kept/binary", bytes(range(256)), retain=True),
        send(p, "kept/qos0", "zero", 0, True),
        *(send(p, f"kept/many/{n}", f"{n}", retain=True) for n in range(40)),
    ]


def go_on_with_retained(e, p):
    send(p, "kept/removed-later", "", retain=True)
    e["retained"].append(send(p, "kept/replaced-later", "the newer one", retain=True))


def fill_later(e, p):
    """Delayed messages and wills, which the session "watcher" gets. Returns the clients that are
    connected when the node ends."""
    session(e, "watcher", {"topics": "later/#", "as_published": True})
    e["watcher"] = e["sessions"].pop("watcher")
    Five("said-goodbye", YEARS, will=("later/withdrawn", "must not come", 1, 0, b"")).close()
    Five(
        "patient", YEARS, will=("later/patient", "waits for years", 1, 0, seconds(0x18, YEARS // 2))
    ).drop()
    connected = [
        Five("clean", will=("later/clean", "of a clean session", 1, 0, b"")),
        Five("lasting", YEARS, will=("later/lasting", "für Zoë", 1, 1, ALL)),
    ]
    send(p, f"$delayed/{DELAY_MAX}/later/far", "after 49 days")
    e["far_due_s"] = time.time() + DELAY_MAX
    send(p, "$delayed/15/later/soon", "für Zoë", properties=ALL)
    send(p, "$delayed/15/later/retained", "retained when due", retain=True)
    e["soon_due_s"] = time.time() + 15
    e["watcher"]["queue"] = [
        seen("later/clean", "of a clean session"),
        seen("later/lasting", "für Zoë", 1, True, ALL),
        seen("later/soon", "für Zoë", properties=ALL),
        seen("later/retained", "retained when due", retain=True),
    ]
    return connected


def make(path, body, method="POST"):
    code, answer = api(method, path, body)
    assert code in (200, 201), (path, code, answer)
    return answer


def fill_catalog(e):
    salt = b"twelve bytes"
    hashed = "$7$101$" + "$".join(
        base64.b64encode(b).decode()
        for b in (salt, hashlib.pbkdf2_hmac("sha512", b"of hashed", salt, 101))
    )
    for u in (
        {"name": "lamp", "secret": "of lamp"},
        {"name": "Zoë", "secret": "of Zoë", "role": "backend"},
        {"name": "hashed", "hash": hashed},
        {
            "name": "own",
            "secret": "of own",
            "anyClientId": True,
            "topics": [{"filter": "own/#"}, {"filter": "own/secret", "deny": "publish"}],
        },
        {
            "name": "signed",
            "secret": "of signed",
            "signMode": "signed",
            "anyClientId": True,
            "topics": [{"filter": "prod/signed/#"}],
        },
        {"name": "replaced", "secret": "the former one"},
        {"name": "removed", "secret": "of removed"},
    ):
        make("users", u)
    make(
        "identities",
        {
            "clientId": "meter7",
            "name": "meter",
            "secret": "of meter",
            "signMode": "origin",
            "topics": [{"filter": "prod/meter/#"}],
        },
    )
    make("resources", {"id": "GID_lamps", "tags": {"site": "Zürich"}})
    # A cluster has no embedded queue.
    to = {"connector": "hook"} if e.get("database") else {"queue": "readings"}
    make("rules/billing", {"type": "outbound", "topic": "meters", "paused": True, **to}, "PUT")
    e["logins"] = [
        ["lamp", "lamp", "of lamp", "a/lamp/b", "a/Zoë/b"],
        ["any", "Zoë", "of Zoë", "a/lamp/b", None],
        ["hashed", "hashed", "of hashed", "a/hashed", "a"],
        ["any", "own", "of own", "own/a", "own/secret"],
        ["any", "signed", sign("of signed", "any"), "prod/signed/a", "prod/a"],
        ["meter7", "meter", "of meter", "prod/meter/a", "prod/a"],
        ["replaced", "replaced", "of replaced", "a/replaced", "a"],
    ]
    e["refused"] = [
        ["replaced", "replaced", "the former one"],
        ["removed", "removed", "of removed"],
        ["any", "signed", "of signed"],
        ["any", "lamp", "of lamp"],
    ]
    for name, where, more in (
        ("GID_lamps@@@1", "logins", ["prod/a", "a"]),
        ("GID_lamps@@@2", "refused", []),
    ):
        d = make("devices", {"clientId": name})
        e[where].append([name, f"DeviceCredential|{d['key']}|any", sign(d["secret"], name), *more])
    e["tokens"] = {
        state: make(
            "tokens",
            {"key": KEY, "filters": ["prod/a/#", "prod/b"], "subscribe": True, "untilMs": 4e12},
        )
        for state in ("valid", "revoked")
    }
    make("tokens/revoke", {"key": KEY, "token": e["tokens"]["revoked"]["token"]})


def go_on_with_catalog(e, p):
    make("users", {"name": "replaced", "secret": "of replaced"})
    make("users/removed", None, "DELETE")
    make("devices/GID_lamps@@@2", None, "DELETE")
    e["readings"] = [send(p, "meters/7", f"reading {n}")["body"] for n in range(4)]
    session(e, "lamp", {"topics": "a/lamp/queue"}, user="lamp", password="of lamp").append(
        send(p, "a/lamp/queue", "for a user of the catalog")
    )
    e["answers"] = {
        path: api("GET", path)[1]
        for path in (
            "users",
            "users/own",
            "users/hashed",
            "devices",
            "devices/GID_lamps@@@1",
            "identities/meter7",
            "resources/GID_lamps",
            "rules/billing/definition",
        )
    }


def main():
    program, folder, how = sys.argv[1:4]
    shutil.rmtree(folder, ignore_errors=True)
    e = {
        "program": kit.run(program, "version")[1].strip(),
        "ended": how,
        "made_s": time.time(),
        "keeps_exchanges": True,
        "sessions": {},
    }
    end = Node.kill if how == "kill" else Node.stop
    node = Node(program, folder, config())
    try:
        node.start()
        p = Five("publisher")
        fill_sessions(e, p)
        fill_retained(e, p)
        fill_catalog(e)
        end(node)
        node.start()
        p = Five("publisher")
        go_on_with_sessions(e, p)
        go_on_with_retained(e, p)
        go_on_with_catalog(e, p)
        connected = fill_later(e, p)
        time.sleep(2)  # acknowledgements and wills are written without anybody waiting for that
        end(node)
        for c in connected:
            c.drop()
    finally:
        node.kill()
    # Nothing may name a folder of this machine. The first line of data/closed does, and only tells
    # which configuration it is about.
    for name in (".dunlin.yaml.closed", "node.log"):
        os.remove(os.path.join(folder, name))
    with open(os.path.join(folder, "data", "closed"), "r+") as f:
        lines = f.readlines()
        f.seek(0)
        f.writelines(["/etc/dunlin/dunlin.yaml\n", *lines[1:]])
        f.truncate()
    with open(os.path.join(folder, "expected.json"), "w") as f:
        json.dump(e, f, indent=1, ensure_ascii=False)
    print(
        f"{folder}: {e['program']}, ended by {how}; {len(e['sessions']) + 2} sessions, "
        f"{len(e['retained'])} retained messages, {len(e['logins'])} logins"
    )


if __name__ == "__main__":
    main()
