"""Sessions, retained and delayed messages and wills, for fill.py and open.py. From 0.3 on."""

import kit
from kit import Client

# However old an archive is, its sessions have not expired.
FOREVER = {"limits": {"session_expiry_max_s": 0xFFFFFFFF}}
NEVER_EXPIRES = b"\x11\xff\xff\xff\xff"
connected = []  # until the node ends


def stores_sessions(program):
    return kit.run(program, "store", "stats", "--help")[1].count("longest queues") > 0


def session(name):
    return Client(f"stored-{name}", 5, clean=False, properties=NEVER_EXPIRES)


def fill_sessions(expected, name):
    """A queue that is longer than what memory has of it, and one message of each other kind."""
    s = session(name)
    s.subscribe(f"{name}/down/#", f"$share/workers/{name}/jobs")
    s.close()
    p = Client(f"publisher-{name}", 5, will=(f"{name}/down/will", "will"))
    connected.append(p)
    queue = [f"{n} für Zoë" for n in range(600)]
    for text in queue:
        assert p.publish(f"{name}/down/queue", text, 1) == 0
    assert p.publish(f"{name}/jobs", "job", 1) == 0
    for topic, text in (("kept", "stays"), ("removed", "goes"), ("removed", "")):
        p.publish(f"{name}/state/{topic}", text, 1, retain=True)
    assert p.publish(f"$delayed/5/{name}/down/delayed", "delayed", 1) == 0
    expected.setdefault("sessions", {})[name] = {
        f"{name}/down/queue": queue,
        f"{name}/jobs": ["job"],
        f"{name}/down/delayed": ["delayed"],
        **({f"{name}/down/will": ["will"]} if expected["ended"] == "kill" else {}),
    }


def check_sessions(expected, check):
    for name, by_topic in expected.get("sessions", {}).items():
        s, p = session(name), Client("publisher", 5)
        check(s.session_present, f"session {name} is gone")
        p.publish(f"{name}/down/new", "new", 1)
        s.subscribe(f"{name}/state/#")
        wanted = {**by_topic, f"{name}/down/new": ["new"], f"{name}/state/kept": ["stays"]}
        got = {topic: [] for topic in [*wanted, f"{name}/state/removed"]}
        while any(len(got[t]) < len(wanted[t]) for t in wanted) and (m := s.take(20)):
            got.get(m[0], []).append(m[1].decode())
        for topic, texts in got.items():
            check(texts == wanted.get(topic, []), f"{topic}: {len(texts)} messages: {texts[:3]}")
        s.close()
        p.close()
