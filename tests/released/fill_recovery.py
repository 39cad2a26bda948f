"""Stored from 0.7 on: keepUntilDeadline, a revoked subscription, and a stale QoS 2 identifier."""

from additions import wait_for
from fill_commands import DECADES, path_of, reload_with
from fill_sessions import make, send
from kit import _str
from stored import YEARS, Five, api

REQUEST = {"topic": "campaign", "payload": "install", "requires": "nothing"}
ROOM, OWN = "rooms/lost", "a/evicted/own"


def fill_campaigns(e, nodes):
    """Before any other command ends, because the retention is one second meanwhile. The commands
    "plain" are the control."""
    reload_with(nodes, "commands", retention_s=1)
    for client in ("served", "unserved"):
        make(path_of(client + "/kept"), {**REQUEST, "keepUntilDeadline": True}, "PUT")
        make(path_of(client + "/plain"), REQUEST, "PUT")
    c = Five("valve-served")
    assert len(c.all(2)) == 2
    wait_for(
        lambda: api("GET", path_of("served/plain"))[0] == 404,
        "a record is deleted after its retention",
    )
    c.close()
    e["campaign"] = {
        name: make(path_of(name), None, "GET")
        for name in ("served/kept", "unserved/kept", "unserved/plain")
    }
    reload_with(nodes, "commands", retention_s=DECADES)


def fill_revocation(e, p, port):
    """A connected client loses one of its two subscriptions. It has not returned when the grant is
    given again."""
    make("users", {"name": "evicted", "secret": "of evicted"})
    make("users/evicted/grants", {"filter": ROOM})
    c = Five("evicted", YEARS, "evicted", properties=b"\x21\0\1", port=port)
    c.acknowledges = 0
    c.follow(ROOM)
    e["revoked"] = {"filters": [c.follow(OWN)], "queue": [send(p, OWN, "before")]}
    send(p, ROOM, "must not come: queued")
    make("users/evicted/grants?filter=" + ROOM, None, "DELETE")
    wait_for(
        lambda: not make("clients/evicted/online", None, "GET")["online"], "it is disconnected"
    )
    send(p, ROOM, "must not come: forbidden")
    make("users/evicted/grants", {"filter": ROOM})
    e["revoked"]["queue"].append(send(p, OWN, "after"))
    c.drop()


def fill_stale_identifier():
    """Returns a client that owes a PUBREL."""
    c = Five("hearer", YEARS)
    c.follow("stale", 2)
    c.close()
    c = Five("forgetful", YEARS)
    c._send(0x34, _str("stale") + b"\0\x07\0former")
    c._until(5, 7)
    return [c]
