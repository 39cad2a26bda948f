"""`dunlin-load fleet` and teams of workers say "ok" only if the load was held and verified."""

import contextlib
import json
import re
import signal
import socket
import subprocess
from pathlib import Path

import pytest
import yaml

from kit.api import Api
from kit.certificates import Authority
from kit.load_tool import LoadTool
from kit.node import free_ports, port_open, wait_until
from kit.operator import dunlin
from kit.permissions import ADMIN
from kit.proxy import Proxy
from kit.wire import Closed, Wire

pytestmark = pytest.mark.dunlin
K8S = Path(__file__).resolve().parents[3] / "k8s"
SMALL = {
    "devices": 10,
    "rate": 50,
    "command_rate": 40,
    "reconnect_rate": 4,
    "offline": 0.3,
    "warmup": 0,
    "seconds": 1,
    "late_max": 60,
}
GUIDE = (K8S.parent / "docs/operate/load-testing.md").read_text().split("device credentials\n")[1]
GUIDE_CONFIG, GUIDE_SCRIPT = re.findall("```\n(.*?)```", GUIDE, re.S)
BACKEND = {"user": "backend", "password": "b"}
LOGINS = {
    "user": "device%n",
    "password": "secret-%n",
    "backend_user": "backend",
    "backend_password": "b",
}
ACCESS = {
    "anonymous": False,
    "users": [{"name": f"device{n}", "password": f"secret-{n}"} for n in range(40)]
    + [{"name": "backend", "password": "b", "role": "backend"}],
    "roles": [
        {"name": "default", "topics": [{"filter": "+/%u/#"}]},
        {"name": "backend", "client_id": "any", "topics": [{"filter": "#"}]},
    ],
}


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("fleet"))


@pytest.fixture(scope="module")
def webhook():
    return f"127.0.0.1:{free_ports(1)[0]}"


@pytest.fixture(scope="module")
def nodes(module_deploy, authority, webhook):
    roles = ACCESS["roles"] + yaml.safe_load(GUIDE_CONFIG)["access"]["roles"]
    config = {
        "access": ACCESS | {"roles": roles},
        "http": {"keys": [{"name": "admin", "role": "admin", "secret": ADMIN}]},
        "product": {
            "keys": [{"id": "LTAI5tExample", "secret": "ak"}],
            "topics": ["loadtest"],
            "device_role": "",
        },
        "connectors": [{"name": "load", "webhook": {"url": f"http://{webhook}/reports"}}],
        "rules": [{"id": "up", "type": "outbound", "connector": "load", "topics": ["hook/#"]}],
    }
    made = module_deploy(config, start=False)
    pair = authority.server(module_deploy.kind)
    clients = {"client_certificate": "optional", "user_name_from": "cn"}
    for node in made:
        node.api.key = ADMIN
        node.add_tls(pair, ca=str(authority.certificate), **clients).launch_only()
    for node in made:
        node.await_ready()
    if len(made) > 1:
        wait_until(lambda: forwards(made), what="messages between the nodes")
    return made


def forwards(nodes):
    with LoadTool(nodes, "pairs", *flags(BACKEND | {"pairs": 8, "count": 16})) as load:
        return load.result()["exit_code"] == 0


def flags(options):
    return [f"--{k.replace('_', '-')}={v}" for k, v in options.items() if v is not None]


@pytest.fixture
def start():
    with contextlib.ExitStack() as stack:

        def one(nodes, scenario="fleet", targets=None, **options):
            defaults = SMALL | LOGINS if scenario == "fleet" else BACKEND
            arguments = flags(defaults | options)
            return stack.enter_context(LoadTool(nodes, scenario, *arguments, targets=targets))

        yield one


def team(count):
    first = f"127.0.0.1:{free_ports(1)[0]}"
    return [{"workers": count, "worker": n, "first_worker": first} for n in range(count)]


def over_tls(nodes):
    return ",".join(f"tls://127.0.0.1:{node.tls_port}" for node in nodes)


class Metrics:
    def __init__(self):
        (self.port,) = free_ports(1)
        self.address = f"127.0.0.1:{self.port}"

    def value(self, name):
        return Api(self.port).metrics()[f"dunlin_load_{name}", ()]

    def reach(self, name, least=1):
        wait_until(lambda: port_open(self.port) and self.value(name) >= least, 60, name)


def sessions(nodes):
    return {c["clientId"] for c in json.loads(nodes[0].api.get("/api/v1/clients")[1])["clients"]}


@pytest.mark.parametrize("mqtt, qos", [("5", 2), ("3.1.1", 1)])
def test_workers_share_a_file_and_leave_no_session(nodes, start, tmp_path, mqtt, qos):
    file = tmp_path / "devices.csv"
    file.write_text("name,password\n" + "".join(f"device{n},secret-{n}\n" for n in range(20)))
    options = {"credentials": file, "user": None, "password": None, "mqtt": mqtt, "qos": qos}
    workers = [start(nodes, **options, **w, threads=2, backends=3) for w in team(2)]
    result, other = (w.result() for w in workers)
    assert result["verdict"] == "ok" and result["expected"] == 180
    assert other["exit_code"] == 0 and other["verdict"] != "ok"
    rates = [result["fleet"][f"{kind}_per_s"] for kind in ("reports", "commands", "reconnects")]
    assert rates == [100, 80, 8] and result["sessions_left"] == 0
    wait_until(lambda: not sessions(nodes), what=lambda: sessions(nodes))


def test_each_device_has_its_certificate(nodes, start, authority):
    for name in ("meter07", "meter08"):
        if not (authority.folder / f"{name}.pem").exists():
            authority.issue(name, name)
    options = {"user": None, "client_id": "meter%02n", "first_device": 7, "reconnect_rate": 1}
    options |= {"cert": authority.folder / "%c.pem", "key": authority.folder / "%c.key"}
    options |= {"targets": over_tls(nodes), "ca": authority.certificate}
    result = start(nodes, devices=2, **options).result()
    assert result["verdict"] == "ok" and "key exchange" in result["tls"]
    assert "meter09.pem: cannot read" in start(nodes, devices=3, **options).result()["error"]


@pytest.fixture(scope="module")
def signed(nodes):
    """The guide's credentials, imported, and the arguments of its run."""
    make, load, run = GUIDE_SCRIPT.replace("\\\n", "").splitlines()
    subprocess.run(["bash", "-ec", make], cwd=nodes[0].folder, check=True)
    assert dunlin(nodes[0], *load.split()[1:])[0] == 0
    wait_until(lambda: nodes[-1].api.get("/api/v1/devices/GID_load@@@2000")[0] == 200)
    words = [word.strip("'") for word in run.split()[2:]]
    options = {name[2:].replace("-", "_"): value for name, value in zip(words[::2], words[1::2])}
    return options | {"credentials": nodes[0].folder / options["credentials"]}


@pytest.mark.parametrize("mqtt", ["5", "3.1.1"])
def test_devices_sign_with_the_file_of_the_import(nodes, start, signed, mqtt):
    options = signed | {"devices": 10, "user": None, "password": None, "backend_password": "ak"}
    workers = [start(nodes, **options, **w, mqtt=mqtt) for w in team(2)]
    result, _ = (w.result() for w in workers)
    assert result["verdict"] == "ok" and result["expected"] == 180
    wait_until(lambda: not sessions(nodes), what=lambda: sessions(nodes))
    unsigned = start(nodes, **options | {"instance": None}).result()
    assert "needs --instance" in unsigned["error"]


def test_devices_sign_with_patterns_or_an_access_key(nodes, start, signed):
    for n in range(10):
        device = {"clientId": f"GID_p@@@{n}", "key": f"device{n}.k", "secret": f"secret-{n}"}
        for node in nodes:  # so that each has it
            assert node.api.call("POST", "/api/v1/devices", device)[0] == 201
    options = {name: signed[name] for name in ("instance", "report_topic", "command_topic")}
    result = start(nodes, user="device%n.k", client_id="GID_p@@@%n", **options).result()
    assert result["verdict"] == "ok"
    options |= {"user": signed["backend_user"], "password": "ak"}
    assert start(nodes, **options, backend_user=None).result()["verdict"] == "ok"


@pytest.mark.parametrize("overlays", [["load-tls"], ["load-tls", "load-signed"]], ids=" ".join)
def test_the_arguments_of_the_job_pass(nodes, authority, monkeypatch, signed, overlays):
    job = next(yaml.safe_load_all((K8S / "load/job.yaml").read_text()))["spec"]
    given = job["template"]["spec"]["containers"][0]["args"]
    for overlay in overlays:
        (more,) = yaml.safe_load((K8S / overlay / "kustomization.yaml").read_text())["patches"]
        given += [p["value"] for p in yaml.safe_load(more["patch"]) if p["path"].endswith("args/-")]
    given = [a.replace("/etc/dunlin-load/devices.csv", str(signed["credentials"])) for a in given]
    assert f"--workers={job['completions']}" in given and job["parallelism"] == job["completions"]
    monkeypatch.setenv("MQTT_PASSWORD", "secret-%n")
    monkeypatch.setenv("MQTT_BACKEND_PASSWORD", "b")
    with contextlib.ExitStack() as stack:
        pods = []
        for worker in team(job["completions"]):
            own = flags(SMALL | worker | {"ca": authority.certificate, "metrics": "127.0.0.1:0"})
            replaced = {"--target", *(a.split("=")[0] for a in own)}
            kept = [a for a in given if a.split("=")[0] not in replaced]
            pods.append(stack.enter_context(LoadTool(nodes, *kept, *own, targets=over_tls(nodes))))
        result = pods[0].result()
    assert result["verdict"] == "ok" and result["fleet"]["devices"] == 40


def test_reports_of_all_workers_are_verified_at_the_webhook(nodes, start, webhook):
    workers = [start(nodes, verify_webhook=webhook, report_topic="hook/%u", **w) for w in team(2)]
    result = workers[0].result()
    assert result["verdict"] == "ok" and result["queue"]["received"] == 100
    assert result["delivery_ms"]["count"] > 0


def test_rules_is_ok_only_if_verified(nodes, start, webhook):
    options = {"publishers": 2, "rate": 40, "warmup": 0, "seconds": 0.5, "late_max": 60}
    result = start(nodes, "rules", topic="mistyped", **options).result()
    assert "NOT verified" in result["verdict"] and not result["verified"]
    options |= {"topic": "hook", "verify_webhook": webhook, "drain_max": 60}
    result = start(nodes, "rules", **options).result()
    assert result["verdict"] == "ok" and result["queue"]["received"] == 20


def test_reports_that_no_rule_takes_are_missing(nodes, start, webhook):
    options = {"verify_webhook": webhook, "drain_max": 10, "reconnect_rate": 0}
    first, second = team(2)
    start(nodes, **options, **second)
    result = start(nodes, report_topic="hook/%u", **options, **first).result()
    assert result["exit_code"] == 2 and result["fleet"]["reports_missing"] >= 50


def test_workers_measure_when_all_are_connected(nodes, start):
    options = {"pairs": 2, "qos": 1, "rate": 40, "warmup": 0, "seconds": 0.5, "late_max": 60}
    options |= {"client_prefix": "same", "drain_max": 60}
    first, second = team(2)
    metrics, proxy = Metrics(), Proxy(nodes[0].port)
    with contextlib.closing(proxy):
        proxy.cut(requests=False)
        slow = Metrics()
        options_of_slow = {"connect_rate": 4, "metrics": slow.address, **options, **second}
        start(nodes, "pairs", targets=f"127.0.0.1:{proxy.port}", **options_of_slow)
        load = start(nodes, "pairs", metrics=metrics.address, **options, **first)
        metrics.reach("connected", 4)
        wait_until(lambda: len(proxy.sockets) == 8, what="the slow worker's four connections")
        assert metrics.value("sent_total") == slow.value("connected") == 0
        proxy.heal()
        result = load.result()
    assert result["verdict"] == "ok" and result["connected"] == 8


@pytest.mark.parametrize(
    "fault, error",
    [
        ({"password": "wrong"}, "10 clients were refused"),
        ({"command_topic": "all/others/%u"}, "not all subscriptions"),
        ({"seconds": 2}, "options differ"),
    ],
)
def test_a_worker_that_cannot_start_stops_all(nodes, start, fault, error):
    first, second = team(2)
    for worker in [start(nodes, **first), start(nodes, **second, **fault)]:
        result = worker.result()
        assert result["exit_code"] == 1 and result["sent"] == 0
        assert error in result["error"]


def test_an_interrupted_run_is_not_ok_and_cleans_up(nodes, start):
    metrics = Metrics()
    load = start(nodes, seconds=600, metrics=metrics.address, mqtt="3.1.1")
    for name in ("reconnects_total", "commands_received_total", "delivery_seconds_count"):
        metrics.reach(name)
    assert "device0" in sessions(nodes)
    load.process.terminate()
    result = load.result()
    assert result["exit_code"] == 6 and "the run was interrupted" in result["not_held"]
    wait_until(lambda: not sessions(nodes), what=lambda: sessions(nodes))


def test_a_broker_that_catches_up_has_not_held_the_load(nodes, start):
    metrics = Metrics()
    options = {"seconds": 600, "late_max": 0.5, "reconnect_rate": 0, "window": 1000}
    load = start(nodes, metrics=metrics.address, **options)
    metrics.reach("received_total")
    nodes[0].process.send_signal(signal.SIGSTOP)
    try:
        metrics.reach("sent_total", metrics.value("sent_total") + 120)
    finally:
        nodes[0].process.send_signal(signal.SIGCONT)
    load.process.terminate()
    result = load.result()
    assert result["exit_code"] == 6 and result["missing"] == 0
    assert any("reports arrived late" in line for line in result["not_held"])


def test_a_deleted_session_is_a_loss(nodes, start):
    metrics = Metrics()
    options = {"seconds": 600, "reconnect_rate": 0, "reconnect": "true", "drain_max": 20}
    load = start(nodes, metrics=metrics.address, **options)
    metrics.reach("received_total")

    def take_over():
        with contextlib.suppress(Closed):  # the device can be back before the CONNACK
            return Wire.open(nodes[0].port, "device3", user="device3", password="secret-3")

    with contextlib.closing(wait_until(take_over, 60, "a CONNACK", every=1)) as other:
        other.expect_closed()  # the device is back
    load.process.terminate()
    result = load.result()
    assert result["exit_code"] == 2
    assert result["fleet"]["sessions_lost"] >= 1 and result["fleet"]["unplanned_disconnects"] >= 1


@pytest.mark.parametrize("keeps", [True, False])
def test_a_rare_command_goes_to_an_offline_device(make_node, start, keeps):
    """By chance, the one reconnect would meet one of the three commands in 1 % of the runs."""
    nodes = [make_node({} if keeps else {"limits": {"queue_bytes_max": 1}})]
    options = dict.fromkeys(LOGINS) | {"devices": 200, "rate": 1, "seconds": 6, "offline": 8}
    options |= {"command_rate": 0.5, "reconnect_rate": 0.2, "drain_max": 60 if keeps else 10}
    result = start(nodes, **options).result()
    assert result["exit_code"] == (0 if keeps else 2)
    assert result["fleet"]["commands_offline"] == 1 and result["not_tested"] == []
    assert (result["fleet"]["commands_missing"] == 0) == keeps
    assert result["fleet"]["commands_per_s"] == 0.5


def test_the_report_names_what_was_not_tested(nodes, start):
    result = start(nodes, reconnect_rate=0.01).result()
    assert result["exit_code"] == 0 and result["fleet"]["commands_offline"] == 0
    assert [n.split(":")[0] for n in result["not_tested"]] == ["reconnecting", "offline delivery"]


@pytest.mark.parametrize("silent, connections", [(False, [12, 18, 18]), (True, [12, 12, 24])])
def test_clients_spread_over_the_targets_that_respond(make_node, start, silent, connections):
    node, metrics = make_node(), Metrics()
    options = {"devices": 35, "seconds": 600, "reconnect_rate": 0, "keep_alive": 0}
    options |= {"reconnect": "true", "connect_timeout": 4 if silent else 60}
    with contextlib.ExitStack() as stack:
        dead, second = (stack.enter_context(contextlib.closing(Proxy(node.port))) for _ in range(2))
        options["targets"] = ",".join(f"127.0.0.1:{t.port}" for t in (dead, second, node))
        load = start([node], metrics=metrics.address, **dict.fromkeys(LOGINS), **options)
        metrics.reach("received_total")
        if silent:
            second.refuse()
            stack.enter_context(socket.create_server(("127.0.0.1", second.port)))
        dead.refuse()
        dead.reset()
        wait_until(lambda: node.api.metrics()["dunlin_connections_total", ()] >= 48)
        metrics.reach("connected", 36)
        load.process.terminate()
        result = load.result()
    assert [target["connections"] for target in result["targets"]] == connections
    assert result["fleet"]["not_resumed"] == result["missing"] == 0


@pytest.mark.parametrize("scheme", ["mqtt", "tls"])
def test_the_connect_timeout_applies_to_the_set_up(make_node, start, scheme):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        target = f"{scheme}://127.0.0.1:{silent.getsockname()[1]}"
        result = start([make_node()], targets=target, connect_timeout=0.1).result()
    assert result["exit_code"] == 1 and "--connect-timeout" in result["first_error"]


def test_a_killed_worker_fails_the_run(make_node, start):
    nodes, metrics = [make_node({"access": ACCESS})], Metrics()
    first, second = team(2)
    load = start(nodes, **first)
    other = start(nodes, metrics=metrics.address, connect_rate=0.1, **second)
    metrics.reach("connected")
    other.process.kill()
    result = load.result()
    assert result["exit_code"] == 1 and "worker 1 has ended" in result["error"]


@pytest.mark.parametrize("ended, how", [(0, "kill"), (1, "kill"), (1, "terminate")])
def test_the_measurement_ends_with_any_worker(make_node, start, ended, how):
    nodes, metrics = [make_node({"access": ACCESS})], [Metrics() for _ in range(3)]
    workers = [start(nodes, seconds=600, metrics=m.address, **w) for m, w in zip(metrics, team(3))]
    metrics[ended].reach("received_total")
    getattr(workers.pop(ended).process, how)()
    for worker in workers:
        worker.process.wait(120)
        result = worker.result()
        assert result["exit_code"] == 1 and f"worker {ended}" in result["error"]


@pytest.mark.parametrize("reconnect", [None, "true"])
def test_the_measurement_ends_with_the_only_node(make_node, start, reconnect):
    node, metrics = make_node({"access": ACCESS}), Metrics()
    load = start([node], seconds=600, drain_max=1, reconnect=reconnect, metrics=metrics.address)
    metrics.reach("received_total")
    node.kill9()
    load.process.wait(120)
    result = load.result()
    assert result["exit_code"] == 1 and result["fleet"]["unplanned_disconnects"] > 0


@pytest.mark.parametrize("mqtt", ["5", "3.1.1"])
def test_a_run_replaces_the_sessions_of_a_killed_one(nodes, start, mqtt):
    before, metrics = sessions(nodes), Metrics()
    with start(nodes, seconds=600, metrics=metrics.address, mqtt=mqtt):
        metrics.reach("received_total")
    assert start(nodes, mqtt=mqtt).result()["verdict"] == "ok"
    wait_until(lambda: sessions(nodes) <= before, what=lambda: sessions(nodes))


def test_an_unread_disconnect_deletes_no_session(make_node, start):
    node, metrics = make_node({"access": ACCESS}), Metrics()
    options = {"seconds": 600, "drain_max": 0.5, "reconnect_rate": 0, "metrics": metrics.address}
    with contextlib.closing(Proxy(node.port)) as proxy:
        load = start([node], targets=f"127.0.0.1:{proxy.port}", **options)
        metrics.reach("received_total")
        proxy.cut()
        proxy.refuse()
        load.process.terminate()
        assert load.result()["sessions_left"] == len(sessions([node])) == 11


def test_refused_reports_are_not_part_of_the_rate(nodes, start):
    result = start(nodes, report_topic="all/others/%u", drain_max=20).result()
    assert result["exit_code"] == 2 and result["refused"] == 50
    assert result["fleet"]["reports_per_s"] == 0 and result["fleet"]["commands_per_s"] == 40


def test_an_interrupted_run_waits_for_the_rule(make_node, start):
    (port,), metrics = free_ports(1), Metrics()
    with contextlib.closing(Proxy(port)) as proxy:
        hook = {"name": "load", "webhook": {"url": f"http://127.0.0.1:{proxy.port}/reports"}}
        rule = {"id": "up", "type": "outbound", "connector": "load", "topics": ["reports/#"]}
        nodes = [make_node({"access": ACCESS, "connectors": [hook], "rules": [rule]})]
        proxy.cut()
        options = {"verify_webhook": f"127.0.0.1:{port}", "metrics": metrics.address}
        load = start(nodes, seconds=600, **options)
        metrics.reach("acknowledged_total", 20)
        load.process.terminate()
        wait_until(lambda: not sessions(nodes), 60, "the end of the sessions")
        proxy.heal()
        result = load.result()
    assert result["exit_code"] == 6 and result["queue"]["received"] > 0


def test_the_embedded_queue_needs_its_key_before_the_run(make_node, start, tmp_path):
    rule = {"id": "up", "type": "outbound", "topic": "reports", "queue": "up"}
    key = {"name": "load", "role": "backend", "queues": ["up"], "secret": "k" * 32}
    node = make_node({"access": ACCESS, "rules": [rule], "http": {"keys": [key]}})
    options = {"verify_embedded": node.api.base, "queue": "up"}
    result = start([node], **options).result()
    assert "--api-key-file" in result["error"] and result["connected"] == 0
    (tmp_path / "key").write_text(key["secret"] + "\n")
    assert start([node], api_key_file=tmp_path / "key", **options).result()["verdict"] == "ok"


def test_only_a_fleet_rejects_a_downgraded_subscription(dunlin_bin, make_mosquitto, start):
    broker = make_mosquitto("max_qos 1")
    broker.binary = dunlin_bin
    options = dict.fromkeys(LOGINS) | {"qos": 1, "subscribe_qos": 2, "drain_max": 60}
    result = start([broker], **options).result()
    assert result["exit_code"] == 1 and "QoS 1, below --subscribe-qos" in result["first_error"]
    assert start([broker], "pairs", pairs=1, count=2, **options).result()["exit_code"] == 0


def test_worker_0_listens_only_where_it_is_told(make_node, start):
    (port,) = free_ports(1)
    start([make_node()], workers=2, first_worker=f"127.0.0.2:{port}")
    listening = f"0200007F:{port:04X} 00000000:0000 0A"
    wait_until(lambda: listening in Path("/proc/net/tcp").read_text(), what="the listener")


def test_the_embedded_queue_verifies_a_team_that_keeps_its_sessions(make_node, start):
    rule = {"id": "up", "type": "outbound", "topic": "reports", "queue": "up"}
    node = make_node({"access": ACCESS, "rules": [rule]})
    options = {"verify_embedded": node.api.base, "queue": "up", "keep_sessions": "true"}
    workers = [start([node], **options, **w) for w in team(2)]
    result = workers[0].result()
    assert result["verdict"] == "ok" and result["queue"]["received"] == 100
    assert len(sessions([node])) == 22


@pytest.mark.parametrize("lost", [None, "reports", "commands"])
def test_another_broker_passes_unless_it_drops(dunlin_bin, make_mosquitto, start, tmp_path, lost):
    """With MQTT 3.1.1, Mosquitto acknowledges a message that its ACL denies."""
    (tmp_path / "acl").write_text(f"topic deny {lost}/d3\ntopic readwrite #\n")
    broker = make_mosquitto(f"acl_file {tmp_path}/acl")
    broker.binary = dunlin_bin
    options = dict.fromkeys(LOGINS) | {"client_id": "d%n", "mqtt": "3.1.1" if lost else "5"}
    result = start([broker], drain_max=20, **options).result()
    assert result["exit_code"] == (2 if lost else 0)
    assert result["fleet"]["reports_missing"] == (5 if lost == "reports" else 0)
    assert result["fleet"]["commands_missing"] == (4 if lost == "commands" else 0)


def test_impatient_devices_stay_with_a_broker_that_responds(nodes, start):
    impatient = {"ack_timeout": 50, "ping_timeout": 50, "retransmit": 0.1, "will_topic": "will/%u"}
    result = start(nodes, **impatient).result()
    assert (result["exit_code"], result["fleet"]["unplanned_disconnects"]) == (0, 0)
