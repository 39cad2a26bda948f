#!/usr/bin/env python3
"""Stored from 0.9 on: pages, withheld subscriptions, the roles and replaced secrets of devices,
hashed passwords, records of configured and removed users, and the dead letters of a removed rule.

    pages_and_access.py fill PROGRAM ARCHIVE    on a stopped node, a killed node and PostgreSQL
    pages_and_access.py open PROGRAM ARCHIVE    exit code 1: something is missing or has changed

Two things are stored but not checked, because they end by the clock: that a client gets withheld
messages back (a day), and that another password purges a removed user's sessions (30 days).
"""

import json
import time
from pathlib import Path

import archive
import kit
from additions import Endpoint, soon, wait_for
from fill_sessions import make, send
from queues import payloads
from stored import YEARS, Five, api, config, sign

LONG, TAKEN, SHORT = 10_000, 250, 20
DEVICE, DEVICE_KEY = "GID_lamps@@@1", "DCofThisTest"
OLD_SECRET, NEW_SECRET = "the-replaced-secret-0123456789", "the-present-secret-0123456789"
WITHHELD = {"reader": "held/news/#", "member": "$share/held/held/jobs/#"}


def settings(readable, users):
    c = config()
    c["access"]["roles"] += [
        {"name": "reader", "client_id": "any", "topics": [{"filter": readable}]},
        {"name": "lamp", "topics": [{"filter": "prod/%c/#"}]},
    ]
    c["access"]["users"] += [
        {"name": name, "password": "of " + name, "role": role} for name, role in users.items()
    ]
    return {
        "access": c["access"],
        "limits": c["limits"] | {"kept_memory_bytes": "4MiB"},  # pages from about 7,000 messages
        "topics": {"shared_groups": [{"group": "paged", "filters": ["long/#"]}]},
    }


AT_FIRST = settings("held/#", {"reader": "reader", "listed": "default", "unlisted": "default"})
RELOADED = settings("other/#", {"reader": "reader", "listed": "default"})
TO_OPEN = settings("other/#", {"reader": "reader"})


def configuration(node):
    return json.loads(Path(node.config_path).read_text())


def has_pages(node):
    return "store" not in configuration(node)


def metric(name):
    lines = kit.call("GET", "/metrics")[1].splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith(f"dunlin_{name}"))


def shown(client):
    return make(f"clients/{client}", None, "GET")


def bodies(client, count):
    return [m["body"] for m in client.all(count, quiet=0.1)]


def subscribe(name, topics, user="ops"):
    c = Five(name, YEARS, user)
    c.follow(topics)
    c.close()


def log_in_device(secret):
    """None: it is refused."""
    try:
        return Five(DEVICE, 0, f"DeviceCredential|{DEVICE_KEY}|any", sign(secret, DEVICE))
    except kit.Refused:
        return None


def dead_letters():
    return [d["body"] for d in make("rules/gone/dead-letters", None, "GET")["deadLetters"]]


def store_pages(publisher):
    subscribe("backend", "long/#")
    for n, payload in enumerate(payloads(LONG), 1):
        if n % 200:
            publisher.publish_unanswered("long/a", payload)
        else:
            send(publisher, "long/a", payload)
    # More than one queue has, so both the session and the group have pages.
    wait_for(lambda: metric("store_paged_messages") > LONG, "both queues have pages")
    backend = Five("backend", YEARS)
    backend.acknowledges = TAKEN
    backend.all(TAKEN)
    backend.close()
    wait_for(lambda: metric("store_waiting_messages") == 2 * LONG - TAKEN, "the acknowledgements")


def store_users(publisher):
    for name in ("hashed", "removed"):
        make("users", {"name": name, "secret": "of " + name})
    for name in ("listed", "unlisted", "removed"):
        subscribe(name, f"a/{name}/b", name)
        send(publisher, f"a/{name}/b", "for " + name)
    make("users/removed", None, "DELETE")


def store_device():
    device = {"clientId": DEVICE, "key": DEVICE_KEY}
    make("devices", device | {"secret": OLD_SECRET, "role": "lamp"})
    make("devices", device | {"secret": NEW_SECRET, "graceS": YEARS})


def store_dead_letters(publisher):
    with Endpoint(400):
        make("rules/gone", {"type": "outbound", "connector": "hook", "topics": ["bad/#"]}, "PUT")
        for payload in payloads(3):
            send(publisher, "bad/a", payload)
        wait_for(lambda: len(dead_letters()) == 3, "the dead letters")
    make("rules/gone", None, "DELETE")


def store_withheld(node, publisher):
    """Returns the clients, which stay connected so that the store sets their messages aside."""
    for name, topics in WITHHELD.items():
        subscribe(name, topics, "reader")
    for payload in payloads(SHORT):
        send(publisher, "held/news/a", payload)
        send(publisher, "held/jobs/a", payload)
    Path(node.config_path).write_text(json.dumps(configuration(node) | RELOADED))
    make("reload", None)
    connected = [Five(name, YEARS, "reader") for name in WITHHELD]
    wait_for(lambda: all(map(is_withheld, WITHHELD)), "the subscriptions are withheld")
    return connected


def store(node):
    publisher = Five("publisher")
    if has_pages(node):
        store_pages(publisher)
    store_users(publisher)
    store_device()
    store_dead_letters(publisher)
    connected = store_withheld(node, publisher)
    time.sleep(2)  # acknowledgements are written without anybody waiting for that
    if has_pages(node):
        assert metric("store_paged_messages") > 0
        assert Path(node.folder, "data/format").read_text().split()[0] == "2"
    return connected


def is_withheld(name):
    filters = [s["filter"].split("/", 2) for s in shown(name)["filters"]]
    return [f[-1] for f in filters if f[0] == "$withheld"] == [WITHHELD[name]]


def check_paged_queue():
    assert bodies(Five("backend", YEARS), LONG - TAKEN) == payloads(LONG)[TAKEN:]


def check_paged_group():
    worker = Five("worker")
    worker.follow("$share/paged/long/#")
    assert bodies(worker, LONG) == payloads(LONG)


def check_withheld_messages():
    """A withheld subscription ends only when its client connects, so these two stay away."""
    assert is_withheld("reader")
    assert soon(lambda: shown("reader")["queuedMessages"] == SHORT), shown("reader")


def check_withheld_member():
    assert is_withheld("member")
    worker = Five("other-member")
    worker.follow(WITHHELD["member"])
    assert sorted(bodies(worker, SHORT)) == sorted(payloads(SHORT))


def check_device_role():
    device = log_in_device(OLD_SECRET) or log_in_device(NEW_SECRET)
    assert device, "it is refused"
    assert device.publish(f"prod/{DEVICE}/a", "x") < 0x80
    try:
        code = device.publish("prod/other/a", "x")
    except ConnectionError:
        return
    assert code == 0x87, "it may use all of product.topics"


def check_replaced_secret():
    assert log_in_device(OLD_SECRET), "the old one is refused"
    assert log_in_device(NEW_SECRET), "the new one is refused"
    assert soon(lambda: not log_in_device(OLD_SECRET)), "the old one outlasts the new one's use"


def check_hashed_password():
    user = make("users/hashed", None, "GET")
    assert user["hash"] and not user.get("secret"), user
    Five("hashed", 0, "hashed").close()


def check_configured_user():
    """Only the catalog knows that the name was in access.users, and with which password."""
    assert shown("listed")["queuedMessages"] == 1
    user = {"name": "listed", "secret": "of another"}
    assert soon(lambda: api("POST", "users", user)[0] == 201), "the name stays reserved"
    assert not Five("listed", YEARS, "listed", "of another").session_present, "it is not purged"


def check_removed_users():
    for name in ("removed", "unlisted"):
        assert api("GET", f"users/{name}")[0] == 404, f"{name} is back"
        make("users", {"name": name, "secret": "of " + name})
        assert bodies(Five(name, YEARS, name), 1) == ["for " + name], f"the session of {name}"


def check_dead_letters():
    def states():
        return [(r["id"], r["state"]) for r in make("rules", None, "GET")["rules"]]

    assert soon(lambda: states() == [("gone", "removed")]), states()
    assert sorted(dead_letters()) == payloads(3)


def faults(node):
    for part in (
        *((check_paged_queue, check_paged_group) if has_pages(node) else ()),
        *(check_withheld_messages, check_withheld_member, check_device_role, check_replaced_secret),
        *(check_hashed_password, check_configured_user, check_removed_users, check_dead_letters),
    ):
        try:
            part()
        except (AssertionError, KeyError, OSError, kit.Refused) as wrong:
            yield f"{part.__name__}: {wrong!r}"


if __name__ == "__main__":
    archive.main(__doc__, store, faults, AT_FIRST, TO_OPEN)
