#!/usr/bin/env python3
"""Fills a data directory with everything that a node stores, for a later program to open.

    fill.py PROGRAM FOLDER stop|kill [--cluster]     FOLDER/data and FOLDER/expected.json

stop: both of its nodes end by SIGTERM; kill: by SIGKILL. --cluster: the second node is one of a
cluster (from 0.2 on), so that its incarnation is stored, too. From 0.3 on it also fills
FOLDER/pair (pair.py). Works with 0.1 and later.
data-VERSION.tar.gz holds the folders `stop` and `kill` of a released version.
"""

import base64
import json
import os
import shutil
import sys
import time
from pathlib import Path

import kit
from kit import Client, Node, base_config, call, user_properties
from fill_rules import RULES
from pair import fill_pair
from sessions import FOREVER, fill_sessions, stores_sessions


def put(topic, messages):
    code, answer = call("POST", f"/api/v1/queues/{topic}/messages", {"messages": messages})
    assert code == 200 and len(answer["messageIds"]) == len(messages), (code, answer)


def take(topic, group, most, invisible="12h"):
    code, answer = call(
        "GET",
        f"/api/v1/queues/{topic}/messages?group={group}&max={most}&wait=2s&invisible={invisible}",
    )
    assert code == 200, (code, answer)
    return answer["messages"]


def settle(what, topic, group, messages, **more):
    code, answer = call(
        "POST",
        f"/api/v1/queues/{topic}/{what}",
        {"group": group, "receipts": [m["receipt"] for m in messages], **more},
    )
    assert code == 200 and answer["count"] == len(messages), (code, answer)


def wait_for(holds, what, seconds=30):
    end = time.time() + seconds
    while not holds():
        assert time.time() < end, f"not within {seconds} s: {what}"
        time.sleep(0.1)


def rule(name):
    return call("GET", f"/api/v1/rules/{name}")[1]


def fill_queue(expected):
    """Topics with groups that have acknowledged all, some with gaps, the first ones, or nothing."""
    orders = [
        {
            "body": f"order {n} für Zoë",
            "tag": "new",
            "keys": [f"k{n}"],
            "properties": {"n": str(n), "city": "Zürich"},
            "messageId": f"order-{n:03}",
        }
        for n in range(60)
    ]
    put("orders", orders)
    got = take("orders", "billing", 30)
    assert [m["messageId"] for m in got] == [m["messageId"] for m in orders[:30]]
    settle("ack", "orders", "billing", got[:20])  # 10 are taken and not acknowledged
    got = take("orders", "audit", 12)
    settle("ack", "orders", "audit", got[::2])  # with gaps
    got = take("orders", "returned", 5)
    settle("ack", "orders", "returned", got[:2])
    settle("nack", "orders", "returned", got[2:], delayMs=3600_000)  # delayed by an hour
    take("orders", "looker", 4)  # takes and never acknowledges
    ids = [m["messageId"] for m in orders]
    expected["bodies"] = {m["messageId"]: m["body"] for m in orders}
    expected["groups"] = {
        "orders": {
            "billing": ids[20:],
            "audit": [i for n, i in enumerate(ids) if n >= 12 or n % 2],
            "returned": ids[2:],
            "looker": ids,
            "somebody_new": ids,
        }
    }
    every_byte = base64.b64encode(bytes(range(256))).decode()
    put("binary", [{"bodyBase64": every_byte, "messageId": f"binary-{n}"} for n in range(3)])
    expected["groups"]["binary"] = {"reader": [f"binary-{n}" for n in range(3)]}
    expected["bodies"].update({f"binary-{n}": "base64:" + every_byte for n in range(3)})
    put("done", [{"body": "x", "messageId": f"done-{n}"} for n in range(5)])
    settle("ack", "done", "all", take("done", "all", 10))
    expected["groups"]["done"] = {"all": [], "somebody_new": [f"done-{n}" for n in range(5)]}
    for n in range(3):
        code, _ = call(
            "POST",
            "/api/v1/queues/fifo/messages",
            {"body": f"{n}", "messageGroup": "device-7", "messageId": f"fifo-{n}"},
        )
        assert code == 200
    expected["groups"]["fifo"] = {"reader": [f"fifo-{n}" for n in range(3)]}
    expected["receipts"] = {
        "orders": {"billing": [m["receipt"] for m in take("orders", "billing", 2)]}
    }  # 2 more, taken last


def fill_rules_that_send(expected):
    """Messages of devices that reach the queue, and dead letters both ways."""
    p = Client("device-1", 5)
    for n in range(6):
        assert (
            p.publish(
                f"sensors/hall/{n}", f"sent {n}", 1, properties=user_properties([("unit", "°C")])
            )
            == 0
        )
        assert p.publish(f"packed/hall/{n}", f"sent packed {n}", 1) == 0
    assert p.publish("sensors/empty", "", 1) == 0
    put(
        "sensors_down",
        [{"body": f"nobody {n}", "properties": {"mqttSecondTopic": "/nobody"}} for n in range(3)],
    )
    wait_for(
        lambda: rule("report")["sent"] >= 6 and rule("packed")["sent"] >= 6,
        "messages reach the queue",
    )
    wait_for(
        lambda: (
            rule("report")["sent"] + rule("report")["deadLetters"] == 7
            and rule("command")["deadLetters"] == 3
        ),
        "dead letters",
    )
    refused = rule("report")["deadLetters"]  # up to version 0.2 the queue takes no empty message
    p.close()
    watched = Client("GID_demo@@@1")
    watched.close()
    wait_for(lambda: rule("presence")["sent"] >= 2, "status events")
    expected["dead_letters"] = {"report": refused, "command": 3}
    expected["devices"] = {
        "sensors_up": [f"sent {n}" for n in range(6)] + [""] * (not refused),
        "packed_up": [f"sent packed {n}" for n in range(6)],
        "presence": ["GID_demo@@@1"],
    }


def fill_spools(expected):
    """The queue's server is away: what devices send stays in the spools."""
    d = expected["devices"]
    for name in ("sensors_up", "packed_up", "ordered_up", "former_up", "confirmed_up"):
        d.setdefault(name, [])
    p = Client("device-2", 5)
    for n in range(20):
        for topic, queue in (("sensors", "sensors_up"), ("packed", "packed_up")):
            text = f"kept {topic} {n:02}"
            assert (
                p.publish(
                    f"{topic}/cellar/{n}",
                    text,
                    1 + n % 2,
                    properties=user_properties([("unit", "°C"), ("n", str(n))]),
                )
                == 0
            )
            d[queue].append(text)
    for n in range(4):
        assert p.publish("former/a", f"kept former {n}", 1) == 0
        d["former_up"].append(f"kept former {n}")
    p.close()
    for device in range(3):
        p = Client(f"ordered-{device}")
        for n in range(5):
            p.publish("ordered/a", f"device {device} message {n}", 1)
            d["ordered_up"].append(f"device {device} message {n}")
        p.close()
    p = Client("device-3")
    for n in range(3):
        p.publish_unanswered("confirmed/a", f"kept confirmed {n}")  # its PUBACK waits for the queue
        d["confirmed_up"].append(f"kept confirmed {n}")
    wait_for(lambda: rule("confirmed")["lag"] == 3, "the rule has them")
    watched = Client("GID_demo@@@2")
    watched.close()
    d["presence"].append("GID_demo@@@2")
    wait_for(lambda: rule("presence")["lag"] >= 2, "status events wait")
    expected["lag"] = {r["id"]: r["lag"] for r in call("GET", "/api/v1/rules")[1]["rules"]}
    return p


FAR = 4_000_000_000_000  # 2096


def fill_bans(expected):
    odd = "tab\there, 100 %, new\nline, Zoë"
    bans = [
        {"clientId": "banned-1"},
        {"clientId": "banned-2", "untilMs": FAR, "reason": odd, "by": "ops"},
        {"userName": "guest"},
        {"userName": "müller", "untilMs": FAR, "reason": "gone"},
        {"address": "203.0.113.7"},
        {"address": "198.51.100.0/24", "untilMs": FAR},
        {"address": "2001:db8::/32", "untilMs": FAR},
        {"address": "2001:db9::1", "by": odd},
    ]
    for b in bans:
        code, answer = call("POST", "/api/v1/bans", b)
        assert code == 201, (code, answer)
    for _n in range(8):  # over guard.flapping_connects_max
        try:
            Client("flapper").close()
        except (kit.Refused, ConnectionError):
            break
        time.sleep(0.05)
    wait_for(
        lambda: any(b["source"] == "flapping" for b in call("GET", "/api/v1/bans")[1]["bans"]),
        "flapping is banned",
    )
    time.sleep(1.5)  # bans of the node itself are written within a second
    expected["bans"] = sorted(
        call("GET", "/api/v1/bans")[1]["bans"], key=lambda b: json.dumps(b, sort_keys=True)
    )
    assert len(expected["bans"]) == len(bans) + 1


def main():
    program, folder, how = sys.argv[1:4]
    cluster = "--cluster" in sys.argv
    shutil.rmtree(folder, ignore_errors=True)
    os.makedirs(folder)
    expected = {"program": kit.run(program, "version")[1].strip(), "ended": how}
    guard = {"flapping_connects_max": 5, "flapping_ban_s": 31536000}
    forever = FOREVER if stores_sessions(program) else {}
    end = Node.kill if how == "kill" else Node.stop
    node = Node(program, folder, base_config(rules=RULES, guard=guard, **forever)).start()
    fill_queue(expected)
    fill_rules_that_send(expected)
    fill_bans(expected)
    if stores_sessions(program):
        fill_sessions(expected, "first")
    end(node)
    more = (
        {
            "cluster": {
                "listen": f"127.0.0.1:{kit.BASE + 10}",
                "secret": "of-this-test-alone-0123456789abcdef",
            }
        }
        if cluster
        else {}
    )
    if cluster and stores_sessions(program):
        more["store"] = {"sessions": "disk"}
    more.update(forever)
    node = Node(
        program,
        folder,
        base_config(
            rules=RULES, guard=guard, rocketmq={"endpoint": f"127.0.0.1:{kit.CLOSED}"}, **more
        ),
    ).start()
    p = fill_spools(expected)
    if stores_sessions(program):  # the first ones are in tables now, and these stay in the log
        fill_sessions(expected, "second")
    end(node)
    p.drop()
    if cluster and stores_sessions(program):
        fill_pair(program, folder, expected, end)
    for note in Path(folder).rglob("data/closed"):  # it and its link have a path of this machine
        note.write_text("dunlin.yaml\n" + note.read_text().partition("\n")[2])
        (note.parent.parent / ".dunlin.yaml.closed").unlink(missing_ok=True)
    with open(os.path.join(folder, "expected.json"), "w") as f:
        json.dump(expected, f, indent=1, ensure_ascii=False)
    print(f"{folder}: {expected['program']}, ended by {how}; lag {expected['lag']}")


main()
