#!/usr/bin/env python3
"""Records the interfaces of a release for compare.py: offers.py PROGRAM FOLDER SOURCE

FOLDER (recorded-VERSION) gets one fact per line:

    config.txt      every key with its default; "(given)" where the example below sets it
    commands.txt    every command, and each of its flags
    routes.txt      every route with its permission, status, parameters and fields
    replies.txt     the fields that running nodes have sent
    metrics.txt     every metric with its type, and each series with its label names
    log-seen.txt    the events that these nodes have logged, with their fields
    log-events.txt  all event names in the sources at SOURCE

It uses PORT_BASE and the next 60 ports.
"""

import glob
import json
import os
import re
import shutil
import sys
import time

import base
import kit
from kit import Client, Node, Refused, base_config, run
from stored import ADMIN, KEY, SECRET, Five, config

CLUSTER_SECRET = "of-this-test-alone-0123456789abcdef"
TLS = {"certificate": "server.pem", "key": "server.key"}
# One entry in each list, with as few keys as it needs.
LISTS = {
    "listeners": [
        {
            "name": "tls",
            "transport": "tls",
            "address": "127.0.0.1:8883",
            "tls": {**TLS, "sni": [{"host": "a.example", **TLS}]},
        }
    ],
    "http": {
        "keys": [
            {"name": "a", "secret": ADMIN},
            {"name": "b", "role": "backend", "secret": ADMIN + "b", "queues": ["q"]},
        ],
        "hosts": ["a.example"],
        "origins": ["https://a.example"],
        "tls": {**TLS, "sni": [{"host": "a.example", **TLS}]},
    },
    "access": {
        "users": [{"name": "a", "password": "a"}],
        "roles": [{"name": "default", "topics": [{"filter": "#"}]}],
    },
    "cluster": {"listen": "127.0.0.1:7946", "seeds": ["127.0.0.1:7946"], "secret": CLUSTER_SECRET},
    "rocketmq": {"endpoint": "127.0.0.1:8081"},
    "rules": [{"id": "a", "type": "outbound", "topic": "a", "queue": "a"}],
    "guard": {"bans": [{"client_id": "a"}]},
    "product": {
        "keys": [{"id": KEY, "secret": SECRET}],
        "topics": ["a"],
        "address": "127.0.0.1:8443",
        "tls": {**TLS, "sni": [{"host": "a.example", **TLS}]},
    },
    "topics": {
        "shared_groups": [{"group": "a"}],
        "rewrite": [{"filter": "a/#", "regex": "^a/(.+)$", "to": "b/$1"}],
        "auto_subscribe": [{"filter": "a"}],
        "metrics": ["a/#"],
    },
}


def keys(out):
    path = base.folder("keys")
    base.certificates(path)
    with open(f"{path}/lists.yaml", "w") as f:
        json.dump(LISTS, f)
    shown = {}
    for name in ("dunlin.yaml", "lists.yaml"):
        code, text, err = run(base.PROGRAM, "show-config", "--json", "--config", name, cwd=path)
        assert code == 0, f"show-config refuses {name}: {err[:400]}"
        for key, v in json.loads(text).items():
            if not re.search(r"\.[1-9]\.", key) or key.endswith("queues.0"):
                value = (
                    json.dumps(v["value"])
                    if v["origin"] == "default" or key == "log.level"
                    else "(given)"
                )
                shown.setdefault(key, value)
    path = base.folder("defaults")  # log.level is the one key of base.folder's file
    with open(f"{path}/dunlin.yaml", "w") as f:
        f.write("{}\n")
    shown["log.level"] = json.dumps(
        json.loads(run(base.PROGRAM, "show-config", "--json", cwd=path)[1])["log.level"]["value"]
    )
    out["config"] = {f"{key} = {value}" for key, value in shown.items()}


def commands(out):
    out["commands"] = base.options()


def described(schema, schemas, path=""):
    if "$ref" in schema:
        yield from described(schemas[schema["$ref"].rpartition("/")[2]], schemas, path)
    elif schema["type"] == "array":
        yield from described(schema["items"], schemas, path + "[]")
    elif "properties" in schema:
        for name, field in schema["properties"].items():
            yield from described(field, schemas, f"{path}.{name}")
    else:
        yield f"{path or '.'}: {schema['type']}"
        yield from (f"{path} = {word}" for word in schema.get("enum", []))


def get(path, port=kit.HTTP):
    return kit.call(
        "GET", path, port=port, headers={"Authorization": "Bearer " + ADMIN, "Accept": "*/*"}
    )[1]


def routes(out):
    facts = out["routes"] = {
        f"{r['method']} {r['path']} needs {r['right']}" for r in get("/api/v1")["routes"]
    }
    document = get("/api/v1/openapi.json")
    for path, methods in document["paths"].items():
        for method, o in methods.items():
            route = f"{method.upper()} {path}"
            facts.update(
                f"{route} {'needs the' if p['required'] else 'takes the'} parameter {p['name']}"
                for p in o["parameters"]
                if p["in"] == "query"
            )
            parts = {
                "request": o.get("requestBody", {}),
                **{f"reply {code}": r for code, r in o["responses"].items() if code != "default"},
            }
            for name, part in parts.items():
                for content in part.get("content", {}).values():
                    facts.update(
                        f"{route} {name} {f}"
                        for f in described(content["schema"], document["components"]["schemas"])
                    )


def sent(value, path=""):
    if isinstance(value, dict) and not path.endswith(("properties", "tags")):
        for name, v in value.items():
            yield from sent(v, f"{path}.{name}")
    elif isinstance(value, list):
        yield f"{path}: array"
        for v in value:
            yield from sent(v, path + "[]")
    else:
        yield f"{path}: " + {dict: "object", str: "string", bool: "boolean"}.get(
            type(value), "number"
        )


def ask(out, route, body=None, query="", **names):
    method, path = route.split(" ")
    code, answer = kit.call(
        method,
        path.format(**names) + query,
        body,
        headers={"Authorization": "Bearer " + ADMIN, "Accept": "*/*"},
    )
    out["replies"].update(f"{route} {code} {f}" for f in sent(answer))
    return answer


def measure(out):
    text = get("/metrics")
    out["metrics"] |= base.metric_names(text) | {
        f"{name} is a {kind}" for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", text, re.M)
    }


def read_log(out, node):
    """Only what does not depend on how fast the machine is."""
    for e in (json.loads(line) for line in node.log().splitlines() if line.startswith("{")):
        if e["event"] in STEADY:
            out["log-seen"].update(f"{e['event']} has {field}" for field in e)


STEADY = """
banned changed_by_api client_connected client_disconnected cluster_joined connect_refused
everything_allowed forbidden http_listening http_refused http_request listening messages_dropped
node_alive node_left openapi_refused product_listening queue_group_removed ready reload_changed
reload_fault reload_refused reloaded rule_started stopped stopping unbanned
""".split()
LISTINGS = """
node listeners config roles keys audit rules queues queues/{topic}/groups cluster
""".split()


def wait_for(holds, what):
    end = time.time() + 30
    while not holds():
        assert time.time() < end, f"not within 30 s: {what}"
        time.sleep(0.1)


def use_clients(out):
    trace = ask(out, "POST /api/v1/traces", {"clientId": "lamp", "payloadBytes": 9})
    lamp, p = Five("lamp", 60, properties=b"\x21\0\1"), Five("publisher")
    lamp.acknowledges = 0
    lamp.follow("sensors/#")
    for _ in range(12):  # more than its queue takes
        p.publish("sensors/a", "on", retain=True, properties=b"\x02\0\0\x0e\x10")
    p.publish("sensors/a", "on", 2, True, b"\x02\0\0\x0e\x10")
    wait_for(lambda: get("/api/v1/slow-subscribers")["subscribers"], "a slow subscriber")
    for path in (
        "clients",
        "clients/{id}",
        "clients/{id}/online",
        "clients/{id}/events",
        "slow-subscribers",
        "retained",
        "topics",
        "traces",
    ):
        ask(out, "GET /api/v1/" + path, id="lamp")
    ask(out, "GET /api/v1/traces/{id}/events", id=trace["id"])
    ask(out, "DELETE /api/v1/traces/{id}", id=trace["id"])
    ask(out, "POST /api/v1/messages", {"topic": "a", "payload": "on"})
    ask(out, "DELETE /api/v1/retained", query="?filter=sensors/%23")
    measure(out)
    ask(out, "DELETE /api/v1/clients/{id}", id="lamp")
    ask(out, "DELETE /api/v1/clients/{id}/session", id="lamp")
    ask(out, "POST /api/v1/users", {"name": "ann", "secret": "of ann", "topics": [{"filter": "a"}]})
    Five("ann", 0, "ann").publish("b", "forbidden")
    try:
        Client("stranger", 5)
    except Refused:
        pass
    lamp.drop()
    p.close()


def use_api(out):
    for kind, name, body in (
        ("users", "name", {"name": "x", "topics": [{"filter": "a"}]}),
        ("devices", "id", {"clientId": "x"}),
        ("resources", "id", {"id": "GID_x"}),
        ("identities", "id", {"clientId": "x", "topics": [{"filter": "prod/a"}]}),
    ):
        ask(out, f"POST /api/v1/{kind}", body)
        for route in (
            "GET /api/v1/catalog/items",
            "GET /api/v1/catalog/sums",
            f"GET /api/v1/{kind}",
            *(f"{m} /api/v1/{kind}/{{{name}}}" for m in ("GET", "DELETE")),
        ):
            ask(out, route, **{name: body.get("id", "x")})
    ask(out, "POST /api/v1/catalog/items", {"items": []})
    token = {
        "key": KEY,
        "token": ask(
            out,
            "POST /api/v1/tokens",
            {"key": KEY, "filters": ["prod/a"], "publish": True, "untilMs": 4e12},
        ).get("token"),
    }
    ask(out, "POST /api/v1/tokens/check", token)
    ask(out, "POST /api/v1/tokens/revoke", token)
    for ban in ({"clientId": "x"}, {"userName": "x"}, {"address": "203.0.113.7"}):
        ask(out, "POST /api/v1/bans", ban)
    ask(out, "GET /api/v1/bans")
    ask(out, "DELETE /api/v1/bans/{kind}/{value}", kind="clientId", value="x")
    ask(out, "POST /api/v1/queues/{topic}/messages", {"body": "for nobody"}, topic="sensors_down")
    for settle in ("nack", "ack"):
        got = ask(
            out,
            "GET /api/v1/queues/{topic}/messages",
            query="?group=g&max=1&wait=10s",
            topic="sensors_up",
        )["messages"]
        ask(
            out,
            "POST /api/v1/queues/{topic}/" + settle,
            {"group": "g", "receipts": [m["receipt"] for m in got]},
            topic="sensors_up",
        )
    wait_for(lambda: get("/api/v1/rules/command/dead-letters")["deadLetters"], "a dead letter")
    ask(out, "PUT /api/v1/rules/{id}", {"type": "outbound", "topic": "a", "queue": "a"}, id="made")
    for route in ("POST {}/pause", "GET {}/definition", "POST {}/resume", "GET {}", "DELETE {}"):
        ask(out, route.format("/api/v1/rules/{id}"), id="made")
    for route in ("GET {}", "POST {}/retry", "DELETE {}"):
        ask(out, route.format("/api/v1/rules/{id}/dead-letters"), id="command")
    ask(out, "POST /api/v1/rules/test", {"topic": "sensors/a", "payload": "on"})
    for path in (
        "/healthz",
        "/readyz",
        "/api/v1",
        *("/api/v1/" + p for p in LISTINGS),
    ):
        ask(out, "GET " + path, topic="sensors_up")
    measure(out)
    ask(out, "DELETE /api/v1/queues/{topic}/groups/{group}", topic="sensors_up", group="g")
    kit.call("GET", "/api/v1/node")
    kit.call("POST", "/?Action=SendMessage", port=kit.BASE + 5)


def one_node(out):
    path = base.folder("one")
    base.certificates(path)
    c = {
        **config(),
        "rules": base.RULES,
        "topics": {"metrics": ["sensors/#"]},
        "log": {"format": "json", "level": "debug"},
        "limits": {"queue_messages_max": 5},
    }
    c["listeners"].append(
        {"name": "tls", "transport": "tls", "address": f"127.0.0.1:{kit.TLS}", "tls": TLS}
    )
    c["product"]["address"] = f"127.0.0.1:{kit.BASE + 5}"
    with Node(base.PROGRAM, path, c) as node:
        routes(out)
        use_clients(out)
        use_api(out)
        for more in (
            {"limits": {"queue_messages_max": 6}, "store": {"interval_ms": 100}},
            {"nothing": 1},
        ):
            Node(base.PROGRAM, path, {**c, **more})  # writes the file
            ask(out, "POST /api/v1/reload")
        ask(out, "GET /api/v1/troubles")
        wait_for(lambda: get("/api/v1/history")["samples"], "a sample")
        ask(out, "GET /api/v1/history")
    read_log(out, node)


def two_nodes(out):
    links = [f"127.0.0.1:{kit.BASE + n}" for n in (10, 11)]
    seeds = [*links, f"127.0.0.1:{kit.CLOSED}"]  # so that one seed is always absent
    a, b = (
        Node(
            base.PROGRAM,
            base.folder(f"n{n}"),
            base_config(
                node={"name": f"n{n}", "data_dir": "data", "reactors": 1},
                log={"format": "json"},
                cluster={"listen": links[n], "seeds": seeds, "secret": CLUSTER_SECRET},
                listeners=[{"name": "tcp", "address": f"127.0.0.1:{kit.MQTT + 20 * n}"}],
                http={"address": f"127.0.0.1:{kit.HTTP + 20 * n}"},
            ),
        )
        for n in (0, 1)
    )
    try:
        a.start()
        b.start(http_port=kit.HTTP + 20)
        wait_for(
            lambda: any(
                o.get("link", {}).get("roundTripMs") for o in get("/api/v1/cluster")["others"]
            ),
            "a link",
        )
        wait_for(lambda: get("/api/v1/cluster")["absentSeeds"], "an absent seed")
        ask(out, "GET /api/v1/cluster")
        measure(out)
        ask(out, "POST /api/v1/cluster/nodes/{name}/empty", name="n1")
        b.stop()
        wait_for(lambda: "node_left" in a.log(), "n1 has left")
        ask(out, "DELETE /api/v1/cluster/nodes/{name}", name="n1")
        ask(out, "POST /api/v1/drain")
        a.process.wait(40)
    finally:
        a.kill()
        b.kill()
    read_log(out, a)
    read_log(out, b)


def collect():
    """The facts by their file, and why parts of them could not be found out."""
    out, troubles = {"replies": set(), "metrics": set(), "log-seen": set()}, []
    for part in (keys, commands, one_node, two_nodes):
        try:
            part(out)
        except Exception as e:
            troubles.append(f"{part.__name__}: {type(e).__name__}: {e}"[:600])
    shutil.rmtree(base.WORK, ignore_errors=True)
    return out, troubles


def in_program(names):
    with open(base.PROGRAM, "rb") as f:
        program = f.read()
    return {n for n in names if n.encode() + b"\0" in program}


def events_in(source):
    """The texts among the arguments of log::info() and the like, up to its fields; and the few that
    a variable or function brings there."""
    names = {
        "forbidden",
        "node_alive",
        "node_dead",
        "node_leaving",
        "node_left",
        "node_suspected",
        "address_refused",
    }
    for top in ("base", "broker", "cluster", "net", "rules", "runtime", "storage"):
        for name in glob.glob(f"{source}/{top}/**/*.[ch]pp", recursive=True):
            with open(name) as f:
                for arguments in re.findall(
                    r"log::(?:debug|info|warn|error|write)\(([^{;]*)", f.read()
                ):
                    names.update(re.findall(r'(?<!== )"(\w+)"', arguments))
    return names


def main():
    folder, source = sys.argv[2:4]
    out, troubles = collect()
    assert not troubles, troubles
    names = events_in(source)
    out["log-events"] = in_program(names)
    print("in the sources, but not found in the program:", sorted(names - out["log-events"]))
    os.makedirs(folder, exist_ok=True)
    for name, facts in out.items():
        with open(f"{folder}/{name}.txt", "w") as f:
            f.writelines(fact + "\n" for fact in sorted(facts))
        print(f"{name}.txt: {len(facts)} lines")


if __name__ == "__main__":
    main()
