"""Two nodes of a cluster, for fill.py and open.py. From 0.3 on.

n2 has died. Since then n1 has got a backlog for it, and a catalog: what is made at run time.
"""

import base64
import hmac
import os
import time
from pathlib import Path

import kit
from kit import Client, Node, Refused, base_config
from sessions import FOREVER, NEVER_EXPIRES, stores_sessions

FOLDER = "pair"
KEY = "the-key-of-an-administrator"
N2 = 20  # its ports are so much above those of n1
EPOCH_S = 0.1  # the resolution at which nodes order the CONNECTs of a client
ROLES = [
    {"name": "anonymous", "client_id": "any", "topics": [{"filter": "#"}]},
    {"name": "default", "topics": [{"filter": "home/%u/#"}]},
]
CATALOG = {
    "users/ann": {"name": "ann", "secret": "für ann", "role": "default"},
    "users/bob": {"name": "bob", "secret": "für bob", "topics": [{"filter": "home/bob/#"}]},
    "users/removed": {"name": "removed", "secret": "x"},
    "devices/GID_a@@@1": {"clientId": "GID_a@@@1"},
    "identities/meter": {"clientId": "meter", "topics": [{"filter": "home/door", "deny": "all"}]},
    "resources/GID_a": {"id": "GID_a", "tags": {"site": "north"}},
}


def nodes(program, folder):
    for name, above in (("n1", 0), ("n2", N2)):
        config = base_config(access={"anonymous": True, "roles": ROLES}, **FOREVER)
        config["product"] = {"topics": ["home"]}
        config["node"]["name"] = name
        config["listeners"][0]["address"] = f"127.0.0.1:{kit.MQTT + above}"
        config["http"] = {
            "address": f"127.0.0.1:{kit.HTTP + above}",
            "keys": [{"name": "admin", "role": "admin", "secret": KEY}],
        }
        config["cluster"] = {
            "listen": f"127.0.0.1:{kit.BASE + 10 + above}",
            "seeds": [f"127.0.0.1:{kit.BASE + 10}"],
            "secret": "",
        }
        if stores_sessions(program):
            config["store"] = {"sessions": "disk"}
        yield Node(program, os.path.join(folder, FOLDER, name), config)


def call(method, path, body=None):
    return kit.call(method, f"/api/v1/{path}", body, headers={"Authorization": f"Bearer {KEY}"})


def session_at_n2(name):
    return Client(name, 5, port=kit.MQTT + N2, clean=False, properties=NEVER_EXPIRES)


def fill_pair(program, folder, expected, end):
    n1, n2 = nodes(program, folder)
    try:
        n1.start()
        n2.start(http_port=kit.HTTP + N2)
        for name in ("lamp", "begins-anew"):
            s = session_at_n2(name)
            s.subscribe("home/lamp")
            s.close()
        p = Client("publisher", 5)
        assert p.publish("home/lamp", "before", 1) == 0
        n2.kill()
        time.sleep(EPOCH_S)  # so that the clean start below counts as the later CONNECT
        backlog = [f"{n} für Zoë" for n in range(100)]
        for n, text in enumerate(backlog):
            assert p.publish("home/lamp", text, 1 + n % 2) == 0
            if n == 50:
                Client("begins-anew", 5).close()
        p.close()
        for path, item in CATALOG.items():
            code, answer = call("POST", path.split("/")[0], item)
            assert code == 201, (path, code, answer)
        assert call("DELETE", "users/removed")[0] == 200
        expected[FOLDER] = {
            "queue": ["before", *backlog],
            "catalog": {path: call("GET", path) for path in CATALOG},
        }
        end(n1)
    finally:
        n1.kill()
        n2.kill()


def check_catalog(catalog, check):
    for path, (code, item) in catalog.items():
        now, found = call("GET", path)
        same = now == code and (code == 404 or item.items() <= found.items())
        check(same, f"{path} has changed: HTTP {now}, {found}")
    device = catalog["devices/GID_a@@@1"][1]
    signature = hmac.digest(device["secret"].encode(), b"GID_a@@@1", "sha1")
    for name, user, password in (
        ("ann", "ann", "für ann"),
        ("bob", "bob", "für bob"),
        ("GID_a@@@1", f"DeviceCredential|{device['key']}|mqtt-cn-1", base64.b64encode(signature)),
    ):
        try:
            c = Client(name, 5, user=user, password=password)
        except Refused as e:
            check(False, f"{name} cannot log in: {e}")
            continue
        check(c.subscribe(f"home/{name}/a") == [1], f"{name} has lost its rights")
        c.close()


def check_pair(program, folder, expected, check):
    # After 30 days, the nodes start only with this step, which their error message names.
    for note in list(Path(folder, FOLDER).glob("*/data/catalog/last_run")):
        note.unlink()
    n1, n2 = nodes(program, folder)
    try:
        n1.start()
        check_catalog(expected["catalog"], check)
        n2.start(http_port=kit.HTTP + N2)
        lamp, got = session_at_n2("lamp"), []
        while len(got) < len(expected["queue"]) and (m := lamp.take(20)):
            got.append(m[1].decode())
        check(got == expected["queue"], f"backlog: {len(got)} messages: {got[:3]}")
        check(not session_at_n2("begins-anew").session_present, "a clean start is forgotten")
    finally:
        n1.kill()
        n2.kill()
