"""Checks what fill_backends.py has stored."""

import remoting
from additions import soon
from fill_backends import evicting_letters
from fill_commands import path_of
from kit import _str
from open_commands import ends
from open_sessions import check
from stored import YEARS, Five, api


def state(name):
    return api("GET", path_of(name))[1].get("state")


def check_attempts(e):
    for name, most in (("once", 1), ("twice", 2)):
        for wanted in [1] * (most - 1) + [0]:
            c = Five("valve-" + name, YEARS)
            c.acknowledges = 0
            got = len(c.all(wanted, 20, 2))
            check(
                got == wanted,
                f"attemptsMax {most}: a connection gets the command {got} times, not {wanted}",
            )
        ends(e, name + "/limited", "unconfirmed", most, "attempts_max")
        c.close()


def check_named_user(e):
    c = Five("valve-named")
    check(
        not c.all(quiet=3) and state("named/private") == "queued",
        f"the command for the user other is {state('named/private')} after ops has connected",
    )
    c.close()
    c = Five("valve-named", 0, "other")
    c.take(20)
    ends(e, "named/private", "acknowledged", 1)
    c.close()


def check_replies(e):
    """Only those of the user who has received the commands count."""
    for user in ("other", "ops"):
        c = Five("valve-asked", YEARS, user)
        c.publish("answers", "by " + user, properties=b"\x09" + _str("second"))
        c.publish("answer", "by " + user)
        c.all(quiet=2)
        c.close()
    for name in ("asked/second", "asked/plain"):
        ends(e, name, "replied", 1)
        reply = e["commands"][name]["record"].get("reply")
        check(not reply or reply["payload"] == "by ops", f"the reply to {name} is {reply}")
    check(
        state("asked/first") == "awaiting_reply",
        f"the command asked/first is {state('asked/first')} without a reply",
    )


def check_positions(e):
    """The broker has no offsets, so only what the rules have stored tells where they continue."""
    with remoting.RocketMQ(e["topics"]):
        for name in e["topics"]:
            c = Five("reader-of-" + name)
            c.follow(name + "/#")
            api("POST", f"rules/{name}/resume")
            got = [m["body"] for m in c.all(1, 30, 1)]
            check(set(got) == {"due"}, f"the inbound rule {name} delivers {got}, not ['due']")
            c.close()


def check_eviction(e):
    """The last part: the endpoint rejects everything from here on."""
    e["hook"].status = 400
    Five("publisher").publish("evict/5", "rejected")
    check(
        soon(lambda: evicting_letters() == ["evict/3", "evict/4", "evict/5"]),
        f"dead_letters_full: the rule keeps {evicting_letters()}",
    )


COMMANDS, RULES = (
    [check_attempts, check_named_user, check_replies],
    [check_positions, check_eviction],
)
