#!/usr/bin/env python3
"""Stores what releases 0.4 to 0.7 have added, and lists what a later program must find.

    fill_additions.py PROGRAM FOLDER stop|kill|backup     FOLDER/data and FOLDER/expected.json
    fill_additions.py PROGRAM NAME postgresql             NAME.sql.gz and NAME.json

It covers certificates, imported users, bans, webhook rules, open QoS 2 exchanges and the audit log,
and calls fill_commands.py, fill_backends.py and fill_recovery.py. The database also gets all that
fill_sessions.py stores. It is dumped after both of its nodes were killed.
"""

import gzip
import hashlib
import json
import os
import shutil
import struct
import sys
import tempfile
import time

import fill_backends
import fill_commands
import fill_recovery
import fill_sessions as s
import kit
from additions import SECOND, Endpoint, PostgreSQL, certificate, device, node, start, wait_for
from fill_sessions import make, send
from kit import _str
from stored import YEARS, Five, api

BCRYPT = "$2b$04$GFtqMfNe5kGygPgk2c4rz.pR/pZgpBuGdYVznXj4tLLP4e0ZOWBKK"  # of "of bcrypt"


def fill_certificates(e, work):
    code = make("authorities/registration-code", None, "GET")["code"]
    for name, serial in (("plant", 1), ("suspended", 2)):
        make(
            "authorities",
            {
                "name": name,
                "certificate": certificate(work, name, serial),
                "verification": certificate(work, code, 9, name),
            },
        )
    e["devices"] = {}
    for name, serial, by, admitted in (
        ("known", 0x11, "plant", True),
        ("locked", 0x12, "plant", False),
        ("new", 0x13, "plant", True),
        ("locked-unseen", 0x14, "plant", False),
        ("of-suspended", 0x15, "suspended", False),
    ):
        pem = certificate(work, name, serial, by)
        with open(f"{work}/{name}.key") as f:
            e["devices"][name] = {"pem": pem + f.read(), "admitted": admitted}
    for name in ("known", "locked"):
        device(name, e["devices"][name]["pem"]).close()
    wait_for(lambda: api("GET", "certificates")[1]["total"] == 2, "two certificates are registered")
    for path in (
        "certificates/01/12/lock",
        "certificates/01/14/lock?unregistered=true",
        "authorities/02/suspend",
    ):
        make(path, None)


def fill_users(e, program, config, work):
    salted, derived = (
        hashlib.sha256(b"of saltedpepper").hexdigest(),
        hashlib.pbkdf2_hmac("sha256", b"of derived", b"pepper", 1000).hex(),
    )
    emqx = "user_id,password_hash,salt,is_superuser\n"
    for text, *flags in (
        (
            f'name,password,hash,topics,any_client_id\nplain,of plain,,,\nbcrypt,,{BCRYPT},,\n'
            'listed,of listed,,"[{""filter"": ""listed/#""}]",true\n',
        ),
        (
            f"{emqx}salted,{salted},pepper,true\n",
            "--hash-scheme",
            "sha256-suffix",
            "--superuser-role",
            "backend",
        ),
        (f"{emqx}derived,{derived},pepper,false\n", "--hash-scheme", "sha256-pbkdf2-1000"),
    ):
        with open(f"{work}/users.csv", "w") as f:
            f.write(text)
        code, out, err = kit.run(
            program, "users", "import", f"{work}/users.csv", *flags, "--config", config
        )
        assert code == 0, out + err
    e["imported"] = [[name, f"a/{name}/b", "a/b"] for name in ("plain", "bcrypt", "derived")] + [
        ["listed", "listed/a", "a/listed/b"],
        ["salted", "a/b", None],
    ]
    make("users/salted", None, "GET")  # the audit log has a file for each kind of entry
    make("tokens", {"key": s.KEY, "filters": ["prod/a"], "publish": True, "untilMs": 4e12})
    e["bans"] = [
        make("bans", ban)
        for ban in (
            {"clientId": "banned", "reason": "für immer", "by": "ops"},
            {"address": "203.0.113.0/24", "untilMs": 4e12},
        )
    ]
    e["bans"] = [
        {k: v for k, v in ban.items() if k not in ("seconds", "durationS")} for ban in e["bans"]
    ]  # these count down


def fill_rules(e, hook, publishers):
    """The endpoint rejects one message, and is then out of order. Returns a client that stays
    connected."""
    make(
        "rules/alarm",
        {
            "type": "outbound",
            "connector": "hook",
            "topics": ["+/+/alarm", "fire/#"],
            "order": "device",
        },
        "PUT",
    )
    make("rules/online", {"type": "status", "connector": "hook", "clients": ["watched-*"]}, "PUT")
    time.sleep(2)  # other nodes start them a moment later
    hook.status = 400
    send(publishers[0], "fire/rejected", "a dead letter")
    wait_for(lambda: api("GET", "rules/alarm/dead-letters")[1]["deadLetters"], "a dead letter")
    hook.status, e["spooled"] = 503, []
    for n in range(12):
        topic, by = (f"hall/{n}/alarm", f"fire/{n}")[n % 2], n % 3 % len(publishers)
        send(publishers[by], topic, f"alarm {n}", 1 + n % 2)
        e["spooled"].append(
            {
                "topic": topic,
                "payload": f"alarm {n}",
                "qos": 1 + n % 2,
                "clientId": f"publisher-{by}",
                "retain": False,
            }
        )
    send(publishers[0], "fire/all", b"\0\xff", 1, True, s.ALL[2:])
    e["spooled"].append(
        {
            "topic": "fire/all",
            "payloadBase64": "AP8=",
            "qos": 1,
            "clientId": "publisher-0",
            "retain": True,
            "contentType": "text/plain",
            "responseTopic": "answer/to",
            "correlationDataBase64": "AP8=",
            "userProperties": [
                {"key": k, "value": v} for k, v in (("unit", "°C"), ("a", "1"), ("a", "2"))
            ],
        }
    )
    watched = Five("watched-1")
    wait_for(
        lambda: (
            any("eventType" in m for m in hook.got)
            and any(m.get("payload") == "alarm 0" for m in hook.got)
        ),
        "the rules try",
    )
    for m in e["spooled"]:  # backends deduplicate by the ID
        m.update(
            next(
                (
                    {"id": g["id"], "time": g["time"]}
                    for g in hook.got
                    if g.get("topic") == m["topic"]
                ),
                {},
            )
        )
    e["connect"] = next(m for m in hook.got if "eventType" in m)
    return [watched]


def fill_exchanges(e, port):
    """The sender owes a PUBREL for its last message. The receiver owes a PUBCOMP for the first, and
    a PUBREC for the others."""
    receiver, sender = Five("receiver", YEARS), Five("sender", YEARS, port=port)
    receiver.follow("exchange", 2)
    for text in ("first", "second"):
        send(sender, "exchange", text, 2)
    sender._send(0x34, _str("exchange") + b"\0\x4d\0third")
    sender._until(5, 0x4D)
    e["packet_ids"] = [struct.unpack_from(">H", receiver._read()[1], 10)[0] for _ in range(3)]
    receiver._send(0x50, struct.pack(">H", e["packet_ids"][0]))
    receiver._until(6, e["packet_ids"][0])
    return [receiver, sender]


def fill_broadcast(e, p):
    """The database has a large message with several receivers only once."""
    queues = [s.session(e, f"listener-{n}", {"topics": "broadcast"}) for n in range(4)]
    message = send(p, "broadcast", "9876543210" * 10_000)
    for queue in queues:
        queue.append(message)


def fill(e, program, nodes, work):
    database, ports = len(nodes) > 1, [kit.MQTT + SECOND * n for n in range(len(nodes))]
    with Endpoint() as hook:
        try:
            start(nodes)
            publishers = [Five(f"publisher-{n}", port=port) for n, port in enumerate(ports)]
            fill_certificates(e, work)
            fill_users(e, program, nodes[0].config_path, work)
            fill_recovery.fill_campaigns(e, nodes)
            fill_recovery.fill_revocation(e, publishers[0], ports[-1])
            fill_backends.fill_eviction(hook, publishers[0])
            fill_backends.fill_positions(e)
            connected = (
                fill_rules(e, hook, publishers)
                + fill_commands.begin(e, nodes, publishers)
                + fill_backends.fill_attempts(e, ports[-1])
            )
            if database:
                s.fill_sessions(e, publishers[1])
                s.fill_retained(e, publishers[1])
                s.fill_catalog(e)
                for part in (
                    s.go_on_with_sessions,
                    s.go_on_with_retained,
                    s.go_on_with_catalog,
                    fill_broadcast,
                ):
                    part(e, publishers[0])
            connected += fill_exchanges(e, ports[-1]) + (
                [] if database else fill_recovery.fill_stale_identifier()
            )
            e["shown"] = {
                path: make(path, None, "GET")
                for path in (
                    "authorities",
                    "certificates",
                    "rules/alarm/definition",
                    "rules/online/definition",
                    "rules/alarm/dead-letters",
                    *fill_backends.SHOWN,
                )
            }
            fill_commands.finish(e)
            if database:
                connected += s.fill_later(e, publishers[1])
            else:  # each node has its own, in its data directory
                e["audit"] = make("audit", None, "GET")["changes"]
            time.sleep(2)  # acknowledgements and wills are written without anybody waiting for that
            if e["ended"] == "stop":
                assert nodes[0].stop() == 0
            elif e["ended"] == "backup":
                code, out, err = kit.run(program, "store", "backup", "backup", cwd=work)
                assert code == 0, out + err
        finally:
            for one in nodes:
                one.kill()


def main():
    program, name, how = sys.argv[1:4]
    e = {
        "program": kit.run(program, "version")[1].strip(),
        "ended": "kill" if how == "postgresql" else how,
        "made_s": time.time(),
        "keeps_exchanges": how != "backup",
    }
    more = fill_commands.settings(filling=True) | fill_backends.SETTINGS
    with tempfile.TemporaryDirectory() as work:
        if how == "postgresql":
            e.update(database=True, sessions={})
            with PostgreSQL() as server:
                fill(e, program, [node(program, f"{work}/n{n}", n, **more) for n in (0, 1)], work)
                with open(name + ".sql.gz", "wb") as f:
                    f.write(gzip.compress(server.dump(), mtime=0))
        else:
            fill(e, program, [node(program, work, **more)], work)
            shutil.rmtree(name, ignore_errors=True)
            shutil.copytree(work + ("/backup" if how == "backup" else "/data"), name + "/data")
    with open(
        name + ".json" if how == "postgresql" else os.path.join(name, "expected.json"), "w"
    ) as f:
        json.dump(e, f, indent=1, ensure_ascii=False)
    print(f"{name}: {e['program']}, ended by {e['ended']}")


main()
