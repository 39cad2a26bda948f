"""What was written against version 0.2: configurations and commands.

Each check is something that its documents, sample configuration or help describe, as a user's
script or configuration would have it. All pass with 0.2.
"""

import json
import re
import threading

import kit
from base import (
    PROGRAM,
    URL,
    certificates,
    check,
    command,
    end_shared,
    equal,
    folder,
    good,
    node,
    options,
    recorded,
    sample,
    slow_subscriber,
)
from kit import CLOSED, MQTT, Client, base_config, run

U = ("--url", URL)


# -- configuration --


def full(path):
    certificates(path)
    with open(f"{path}/ops.secret", "w") as f:
        f.write("an-operator-of-this-test-0123456789\n")
    return (
        sample("full-0.2.yaml", path)
        .replace("@HEALTH@", str(kit.BASE + 21))
        .replace("@PEERS@", str(kit.BASE + 22))
    )


@check
def config_sample():
    good(folder("c1"), sample("sample-0.2.yaml", "."))


@check
def config_sample_with_all_uncommented():
    path = folder("c2")
    good(path, full(path))


@check
def config_of_the_documents():
    path = folder("c3")
    for name in ("readme-0.2.yaml", "cluster-0.2.yaml", "kubernetes-0.2.yaml"):
        good(path, sample(name, path))


@check
def config_of_the_manifests():
    """k8s/ sets the cluster in the environment, and Kubernetes adds names of services."""
    path = folder("c4")
    with open(f"{path}/c.yaml", "w") as f:
        f.write(sample("kubernetes-0.2.yaml", path))
    code, out, err = run(
        PROGRAM,
        "check",
        "--config",
        f"{path}/c.yaml",
        cwd=path,
        env={
            "DUNLIN_NODE_NAME": "dunlin-0",
            "DUNLIN_CLUSTER_LISTEN": "0.0.0.0:7946",
            "DUNLIN_CLUSTER_SEEDS_0": "dunlin-nodes:7946",
            "DUNLIN_CLUSTER_SECRET": "3f9c4ae9d7b0c1f2a58e6d3b7c9a0f14",
            "DUNLIN_PORT": "tcp://10.0.0.1:1883",
            "DUNLIN_SERVICE_HOST": "10.0.0.1",
        },
    )
    equal(code, 0, err)


@check
def config_with_every_key():
    """Every key that 0.2's show-config lists, set to its default by --set."""
    args = []
    for key, v in json.loads(recorded("show-config.json")).items():
        of_others = (
            key.startswith("cluster.")
            or key.startswith("listeners.0.")
            and key.split(".")[2] not in ("name", "transport", "address")
        )
        if v["value"] != "" and not of_others:
            args += [
                "--set",
                f"{key}={v['value'] if isinstance(v['value'], str) else json.dumps(v['value'])}",
            ]
    good(folder("c5"), "log: {level: info}\n", *args)


@check
def config_set_and_environment():
    path = folder("c6")
    with open(f"{path}/c.yaml", "w") as f:
        json.dump(base_config(), f)
    args = (
        "--config",
        f"{path}/c.yaml",
        "--set",
        "http.address=127.0.0.1:22577",
        "-s",
        "limits.packet_bytes_max=2MiB",
        "--set",
        "rules=[{id: a, type: outbound, topic: t, queue: q}]",
    )
    env = {
        "DUNLIN_LISTENERS_0_ADDRESS": "127.0.0.1:22578",
        "DUNLIN_LOG_LEVEL": "warn",
        "DUNLIN_HTTP_ADDRESS": "127.0.0.1:1",
    }
    code, out, err = run(PROGRAM, "show-config", *args, cwd=path, env=env)
    equal(code, 0, err)
    for text in ("127.0.0.1:22577", "127.0.0.1:22578", "2097152", "warn"):
        assert text in out, f"show-config lacks {text}"


@check
def config_defaults():
    """Keys of 0.2 whose default is another one now."""
    _, out, _ = run(PROGRAM, "show-config", "--json", cwd=folder("c7"))
    old, new = (
        {k: v["value"] for k, v in json.loads(text).items()}
        for text in (recorded("show-config.json"), out)
    )
    changed = [
        f"{k}: {v} -> {new.get(k, 'no such key')}"
        for k, v in old.items()
        if new.get(k, "no such key") != v
    ]
    assert not changed, "; ".join(changed)


# -- command line --


@check
def cli_version():
    assert re.fullmatch(r"dunlin \d+\.\d+\.\d+\n", command("version"))
    equal(command("--version"), command("version"))


@check
def cli_options():
    """Every command and option that 0.2's help lists."""
    gone = set(recorded("options.txt").split("\n")) - options() - {""}
    assert not gone, f"gone: {', '.join(sorted(gone))}"


@check
def cli_exit_codes():
    command("check")
    command(code=2)
    command("nothing", code=2)
    command("check", "--set", "node.nothing=1", code=2)
    command("check", "--config", "missing.yaml", code=2)
    command("bans", "list", "--url", f"http://127.0.0.1:{CLOSED}", code=1)
    command("health", "--url", f"http://127.0.0.1:{CLOSED}", code=1)
    command("scram-user", "x", code=2)
    n = node()
    command("health", *U)
    command("cluster", "status", *U, code=1)
    path = folder("second")
    with open(f"{path}/c.yaml", "w") as f:
        json.dump(base_config(http={"address": f"127.0.0.1:{kit.BASE + 20}"}), f)
    equal(
        run(PROGRAM, "serve", "--config", f"{path}/c.yaml", cwd=path)[0],
        2,
        "serve with a port that is taken",
    )
    end_shared()
    equal(n.process.returncode, 0, "SIGTERM")


@check
def cli_scram_user():
    """Its output is an entry of access.users, with the dash."""
    entry = command("scram-user", "bob", stdin="secret\n").strip()
    good(folder("c8"), "access:\n  users:\n    " + entry + "\n")


@check
def cli_bans():
    node()
    line = command(
        "bans",
        "add",
        "--client",
        "dev7",
        "--seconds",
        "3600",
        "--reason",
        "noisy",
        "--by",
        "ops",
        *U,
    )
    assert "dev7" in line and "noisy" in line
    command("bans", "add", "--address", "203.0.113.0/24", *U)
    assert re.search(r"^clientId dev7  until ", command("bans", "list", *U), re.M)
    assert json.loads(command("bans", "list", "--json", *U))["bans"]
    command("bans", "remove", "--address", "203.0.113.0/24", *U)
    command("bans", "remove", "--client", "dev7", *U)
    command("bans", "remove", "--client", "dev7", *U, code=1)


@check
def cli_clients():
    node()
    c = Client("lamp")
    c.subscribe("sensors/#")
    assert json.loads(command("clients", "show", "lamp", "--json", *U))["clientId"] == "lamp"
    assert (
        json.loads(command("clients", "list", "la", "--connected", "--max", "9", "--json", *U))[
            "clients"
        ][0]["clientId"]
        == "lamp"
    )
    assert "lamp" in command("subscribers", "sensors/room1", *U)
    equal(command("clients", "disconnect", "lamp", *U), "disconnected\n")
    c.drop()
    c = Client("door", clean=False)
    command("clients", "end", "door", *U)
    c.drop()
    assert not Client("door", clean=False).session_present


@check
def cli_status_and_rules():
    node()
    assert json.loads(command("status", "--json", *U))["state"] == "ready"
    assert "report" in command("rules", *U)
    equal(
        {r["id"] for r in json.loads(command("rules", "--json", *U))["rules"]},
        {"report", "command", "presence"},
    )


@check
def cli_reload():
    node()
    assert re.match(
        r"reloaded \S+: 0 changed, 0 need a restart of the node\n", command("reload", *U)
    )


@check
def cli_trace():
    node()
    got = {}
    t = threading.Thread(
        target=lambda: got.update(
            out=command("trace", "client", "traced", "--seconds", "2", "--payload", "9", *U)
        )
    )
    t.start()
    while t.is_alive():
        c = Client("traced")
        c.publish("a/b", "hello")
        c.close()
        t.join(0.2)
    assert re.search(r' <- PUBLISH a/b qos=1 id=1 bytes=\d+ .*"hello"', got.get("out", "")), got


@check
def cli_slow():
    with slow_subscriber():
        worst = json.loads(command("slow", "--by", "messages", "--max", "5", "--json", *U))
    equal(worst["subscribers"][0]["clientId"], "behind")


@check
def cli_publish_subscribe_retained():
    node()
    a = ("--address", f"127.0.0.1:{MQTT}")
    command("pub", "old/room1", "21.5", "--qos", "1", "--retain", *a)
    got = json.loads(command("sub", "old/#", "--count", "1", "--json", *a))
    equal((got["topic"], got["body"], got["retain"]), ("old/room1", "21.5", True))
    assert "old/room1" in command("retained", "list", "old/#", *U)
    command("retained", "delete", "old/#", *U)
    assert "old/room1" not in command("retained", "list", "old/#", *U)


@check
def cli_queue():
    node()
    command("queue", "put", "jobs", "paint the door", *U)
    m = json.loads(command("queue", "get", "jobs", "--group", "painters", "--json", *U))[
        "messages"
    ][0]
    equal(m["body"], "paint the door")
    command("queue", "ack", "jobs", m["receipt"], "--group", "painters", *U)
    assert "painters" in command("queue", "groups", "jobs", *U) and "jobs" in command(
        "queue", "list", *U
    )
    command("queue", "remove-group", "jobs", "--group", "painters", *U)
