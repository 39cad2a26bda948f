"""Stored from 0.5 on: commands in every state, receipts, history, drops, grants and wills."""

import json
import re
import struct
import time

import kit
from additions import SECOND, wait_for
from fill_sessions import make, send
from kit import _str, user_properties
from stored import ADMIN, YEARS, Five, api, seconds, seen

DECADES = 1_500_000_000  # seconds: every deadline and retention is 47 years away
KEY = {"Authorization": "Bearer " + ADMIN, "Accept": "*/*"}


def settings(filling=False):
    """The rule "owed" is in the file, so that its spool has room from a later program's first
    moment: an old receipt is retried only every 5 minutes."""
    held = {"paused": True, "spool_bytes_max": 1 << 20} if filling else {}
    return {
        "commands": {
            "enabled": True,
            "expiry_s": DECADES,
            "expiry_max_s": DECADES,
            "retention_s": DECADES,
        },
        "history": {
            "enabled": True,
            "clients": ["valve-*"],
            "topics": ["told/#"],
            "retention_s": DECADES,
        },
        "rules": [
            {
                "id": "owed",
                "type": "outbound",
                "connector": "hook",
                "topics": ["$SYS/receipts/+/owed", "filler"],
                **held,
            }
        ],
    }


def path_of(name):
    """A command is named CLIENT/ID here."""
    return "clients/valve-{}/commands/{}".format(*name.split("/"))


def owed_receipts():
    return float(
        re.search(
            r"^dunlin_receipts_pending\S* (\S+)", kit.call("GET", "/metrics", headers=KEY)[1], re.M
        )[1]
    )


def submit(e, name, **fields):
    request = {"topic": "set", **({} if "payloadBase64" in fields else {"payload": name}), **fields}
    make(path_of(name), request, "PUT")
    e["commands"][name] = {"request": request}


def settle(e, name, state, reason=""):
    def reached():
        r = e["commands"][name]["record"] = make(path_of(name), None, "GET")
        return (r["state"], r["reason"]) == (state, reason)

    wait_for(reached, f"{name} is {state} {reason}")


def fill_offline(e):
    for client in ("offline", "of-ops", "keyed"):
        Five("valve-" + client, YEARS).close()
    submit(
        e, "offline/text", payload="für Zoë", contentType="text/plain", properties={"unit": "°C"}
    )
    submit(e, "offline/replaced", key="level")
    submit(e, "offline/binary", payloadBase64="AP8=")
    submit(e, "offline/cancelled")
    submit(e, "offline/expired", expiryS=1)
    submit(e, "offline/replacing", key="level")
    submit(e, "offline/asking", responseTopic="reply")
    submit(e, "of-ops/private")
    submit(e, "keyed/former", key="level")
    submit(e, "unknown/dropped")
    submit(e, "unknown/waiting", requires="nothing")
    make(path_of("offline/cancelled"), None, "DELETE")
    for name in e["commands"]:
        state = name.split("/")[1]
        settle(
            e,
            name,
            state if state in ("replaced", "cancelled", "expired", "dropped") else "queued",
            "no_session" * (state == "dropped"),
        )
    e["transmitted"] = {
        "offline": [
            [
                "text",
                seen(
                    "set",
                    "für Zoë",
                    properties=b"\x03" + _str("text/plain") + user_properties([("unit", "°C")]),
                ),
            ],
            ["binary", seen("set", b"\0\xff")],
            ["replacing", seen("set", "offline/replacing")],
            ["asking", seen("set", "offline/asking", response_topic="reply", correlation="asking")],
        ],
        "unknown": [["waiting", seen("set", "unknown/waiting")]],
        "online": [["sent", seen("set", "online/sent")]],
        "withdrawn": [],
        "silent": [],
    }


def fill_online(e, port):
    """Returns the clients, which stay connected."""
    clients = {
        name: Five("valve-" + name, YEARS, port=port) for name in ("online", "withdrawn", "silent")
    }

    def transmit(name, code=None, **fields):
        submit(e, name, **fields)
        c = clients[name.split("/")[0]]
        packet_id = c._read()[1][5:7]
        if code is not None:
            c._send(0x40, packet_id + struct.pack("B", code))

    transmit("silent/unconfirmed", expiryS=5)
    transmit("withdrawn/withdrawn")
    assert api("DELETE", path_of("withdrawn/withdrawn"))[0] == 202
    transmit("online/acknowledged", 0)
    transmit("online/rejected", 0x83)
    transmit("online/replied", 0, responseTopic="reply")
    send(
        clients["online"],
        "reply",
        b"\0\xff",
        properties=b"\x03" + _str("a/b") + user_properties([("unit", "°C")]),
    )
    transmit("online/unanswered", 0, responseTopic="never", expiryS=5)
    transmit("online/awaiting", 0, responseTopic="later")
    transmit("online/sent")
    for state in ("acknowledged", "replied", "sent"):
        settle(e, "online/" + state, state)
    for outcome in (
        ("online/rejected", "rejected", "0x83"),
        ("online/unanswered", "acknowledged", "no_reply"),
        ("online/awaiting", "awaiting_reply"),
        ("withdrawn/withdrawn", "sent"),
        ("silent/unconfirmed", "unconfirmed", "expired"),
    ):
        settle(e, *outcome)
    return list(clients.values())


def fill_owed(e, publishers):
    """Three receipts find no room in the spools of their rule."""
    for p in publishers:
        for size in (100_000, 5_000, 100):
            assert any(p.publish("filler", "0" * size) == 0x97 for _ in range(200)), (
                "the spool does not fill"
            )
    for n in range(3):
        submit(e, f"unknown/owed-{n}", topic="owed")
        settle(e, f"unknown/owed-{n}", "dropped", "no_session")
    time.sleep(2)
    wait_for(lambda: owed_receipts() == 3, "three receipts are owed")


def reload_with(nodes, section, **keys):
    for n, one in enumerate(nodes):
        with open(one.config_path) as f:
            c = json.load(f)
        c[section].update(keys)
        with open(one.config_path, "w") as f:
            json.dump(c, f)
        assert kit.call("POST", "/api/v1/reload", port=kit.HTTP + SECOND * n, headers=KEY)[0] == 200


def fill_losses(e, nodes):
    """Of five messages, one session gets all, and two have room for three. One of those is then
    deleted."""
    reload_with(nodes, "limits", queue_messages_max=3)
    reader, *offline = clients = [
        Five("valve-" + name, YEARS) for name in ("reader", "full", "deleted")
    ]
    for c in clients:
        c.follow("told/#")
    for c in offline:
        c.close()
    wait_for(
        lambda: (
            not any(
                make(f"clients/valve-{name}/online", None, "GET")["online"]
                for name in ("full", "deleted")
            )
        ),
        "they are offline",
    )
    time.sleep(1)
    e["told"] = []
    for n in range(5):
        e["told"].append(
            make("messages", {"topic": f"told/{n}", "payload": f"{n}", "qos": 1})["messageId"]
        )
        assert reader.take()
    reader.close()
    wait_for(lambda: make("clients/valve-full", None, "GET")["dropped"] == 2, "two drops")
    make("clients/valve-deleted/session", None, "DELETE")
    reload_with(nodes, "limits", queue_messages_max=100_000)


def fill_grants():
    """Each user has a will that waits. A grant after the login must not end it, and a new password
    must."""
    for name in ("granted", "rekeyed"):
        make("users", {"name": name, "secret": "of " + name})
        Five(
            "will@@@" + name,
            YEARS,
            name,
            will=(f"will/{name}", "waits for years", 1, 0, seconds(0x18, YEARS // 2)),
        ).drop()
    for grant in (
        {"filter": "rooms/7/#"},
        {"filter": "rooms/Zoë", "allow": "subscribe"},
        {"filter": "a/granted/secret", "deny": "publish"},
        {"filter": "rooms/revoked"},
    ):
        make("users/granted/grants", grant)
    make("users/granted/grants?filter=rooms/revoked", None, "DELETE")


def begin(e, nodes, publishers):
    """Before any long queue is stored. Returns the clients that stay connected."""
    e["commands"] = {}
    for m in e["spooled"]:
        m["userName"] = "ops"
    make(
        "rules/receipts",
        {"type": "outbound", "connector": "hook", "topics": ["$SYS/receipts/+/set"]},
        "PUT",
    )
    fill_losses(e, nodes)
    fill_grants()
    time.sleep(2)  # other nodes start the rule a moment later
    fill_offline(e)
    connected = fill_online(e, kit.MQTT + SECOND * (len(nodes) - 1))
    fill_owed(e, publishers)
    return connected


def finish(e):
    """Just before the nodes end."""
    submit(e, "late/late", requires="nothing", expiryS=30)  # its deadline passes while it is stored
    settle(e, "late/late", "queued")
    e["late"] = e["commands"].pop("late/late")["record"]
    e["shown"].update(
        {
            path: make(path, None, "GET")
            for path in ("users/granted/grants", "clients/valve-full/queue")
        }
    )
    paths = [
        *(
            f"clients/valve-{name}/events?messages=true&"
            for name in ("offline", "online", "unknown", "reader", "full", "deleted")
        ),
        *(f"messages/{name}/events?" for name in (e["told"][0], e["told"][-1], "replied")),
    ]
    e["history"] = {
        path + "max=1000": [
            {k: v for k, v in event.items() if k != "detail"}
            for event in make(path + "max=1000", None, "GET")["events"]
        ]
        for path in paths
    }
    assert all(e["history"].values()), e["history"]
    if e.get("database"):  # one node keeps a session's drops only in the history
        full = make("clients/valve-full", None, "GET")
        e["shown"]["clients/valve-full"] = {
            k: full[k] for k in ("dropped", "lastDropReason", "lastDropAtMs")
        }
        e["cluster_audit"] = make("audit?cluster=true&max=1000", None, "GET")["changes"]
        assert {entry["node"] for entry in e["cluster_audit"]} == {"n0", "n1"}
    assert owed_receipts() == 3
