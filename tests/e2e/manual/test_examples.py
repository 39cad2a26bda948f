"""The applications of examples/ run by their one command, on one node and on a cluster.

On one node, they use their default ports in a network namespace; without root, other ports.
"""

import base64
import contextlib
import hmac
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
from http.client import HTTPConnection
from pathlib import Path

import pytest
import yaml

from kit import wire
from kit.browser import Browser
from kit.checkout import Checkout, can_isolate_network, isolated_network, listening_sockets
from kit.cluster import Cluster
from kit.helm import program
from kit.node import Process, free_ports, port_open, wait_until
from kit.proxy import Proxy
from kit.rules import await_rule, publish_all
from kit.wire import Wire

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]
ROOT = Path(__file__).resolve().parents[3]
EXAMPLES = ROOT / "examples"
NAMES = sorted(path.parent.name for path in EXAMPLES.glob("*/dunlin.yaml"))
DENIED, BANNED = 0x87, 0x8A


def configuration_of(name):
    return yaml.safe_load((EXAMPLES / name / "dunlin.yaml").read_text())


def client(port, user):
    return Wire.open(port, f"test@@@{user}", 5, user=user, password=f"{user}-demo")


class Example(Process):
    """examples/run.sh. `ports` and `web_ports` are those of the nodes that it uses."""

    def __init__(self, binary, folder, database):
        super().__init__(folder, "example")
        self.binary, self.database, self.cluster = binary, database, None
        self.checkout, self.network = Checkout(folder), contextlib.ExitStack()
        self.as_typed = not database and can_isolate_network()

    def start(self, name, **variables):
        variables |= {"PROGRAM": self.binary, "PYTHON": sys.executable}
        variables |= self.checkout.variables
        command = [self.checkout.path / "examples/run.sh", name]
        if self.as_typed:
            subprocess.run([*command, "--fetch"], env=os.environ | variables, check=True)
            self.network.enter_context(isolated_network())
            self.ports, self.web_ports, self.http_port = [1883], [8083], 8080
        elif self.database:
            self.start_cluster(name, variables)
            command += ["--connect", ",".join(f"127.0.0.1:{port}" for port in self.ports)]
            self.http_port = self.cluster.nodes[0].http_port
            variables["API"] = f"127.0.0.1:{self.http_port}"
        else:  # the script starts the node
            port, web_port, self.http_port = free_ports(3)
            self.ports, self.web_ports = [port], [web_port]
            variables |= {
                "DUNLIN_NODE_REACTORS": "1",
                "DUNLIN_HTTP_ADDRESS": f"127.0.0.1:{self.http_port}",
                "DUNLIN_LISTENERS_TCP_ADDRESS": f"127.0.0.1:{port}",
            }
            if name in ("chat", "messenger"):
                variables["DUNLIN_LISTENERS_WEBSOCKET_ADDRESS"] = f"127.0.0.1:{web_port}"
        self.launch(command, env=os.environ | variables, start_new_session=True)

    def start_cluster(self, name, variables):
        config = configuration_of(name)
        del config["listeners"]
        config |= self.database.config() | {"node": {"reactors": 1}}
        for connector in config.get("connectors", []):
            webhook = connector["webhook"]
            webhook["url"] = webhook["url"].replace(":8000/", f":{variables['WEB_PORT']}/")
        if jwt := config["access"].get("jwt"):
            jwt["keys_file"] = str(EXAMPLES / name / jwt["keys_file"])
        if rocketmq := variables.get("ROCKETMQ"):
            config["rocketmq"] = {"endpoint": rocketmq}
        if "http" in config:  # the example's own key may not read the state of the cluster
            config["http"]["keys"].append({"name": "test", "role": "viewer", "secret": "t" * 32})
        self.cluster = Cluster(self.binary, self.folder, 3, config)
        nodes = self.cluster.nodes
        for node in nodes:
            node.api.key = "t" * 32 if "http" in config else None
            node.add_websocket().launch_only()
        for node in nodes:
            node.await_ready()

        def alive(node):
            others = json.loads(node.api.get("/api/v1/cluster")[1])["others"]
            return sum(other["standing"] == "alive" for other in others)

        wait_until(lambda: all(alive(node) == 2 for node in nodes), 30, "a cluster of three")
        self.ports, self.web_ports = [n.port for n in nodes], [n.web_port for n in nodes]

    def wait(self, condition, seconds):
        def holds():
            assert self.running(), self.log_tail()
            return condition()

        return wait_until(holds, seconds, self.log_tail, every=0.2)

    def end(self):
        try:
            if self.running():
                self.process.terminate()
                assert self.process.wait(120) == 0, self.log_tail()
            if self.process and not self.cluster:
                assert not port_open(self.ports[0]), "the script left its node running"
            if self.process and self.as_typed:
                wait_until(lambda: not listening_sockets(), 30, listening_sockets)
            assert not self.checkout.changes()
        finally:
            self.network.close()
            if self.process:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(self.process.pid, signal.SIGKILL)
            faults = self.cluster.end() if self.cluster else []
        assert not faults


@pytest.fixture(params=["one node", "postgresql cluster"])
def example(request, dunlin_bin, tmp_path):
    database = request.getfixturevalue("database") if request.param != "one node" else None
    made = Example(dunlin_bin, tmp_path, database)
    yield made
    made.end()


def test_chat(example, tmp_path, chromium):
    if example.as_typed:
        port = 8000
        example.start("chat")
    else:
        (port,) = free_ports(1)
        example.start("chat", WEB_PORT=str(port))
    example.wait(lambda: port_open(port), 90)

    def sign_in(user, node, password=None):
        page.open("about:blank")
        page.wait("location.protocol == 'about:'", "an empty page")
        page.open(f"http://127.0.0.1:{port}/")
        page.wait("!!document.getElementById('login')?.onsubmit", "the page")
        page.write("Broker", f"ws://127.0.0.1:{example.web_ports[node]}/mqtt")
        page.write("User", user)
        page.write("Password", password or f"{user}-demo")
        page.press("Enter")
        page.see("Connection refused" if password else f"Signed in as {user}.")

    def send(to, text):
        page.write("To", to)
        page.write("Message", text)
        page.press("Enter")
        page.see(f"to {to}: {text}")

    def messages():
        return page.run("[...document.querySelectorAll('li')].map((item) => item.textContent)")

    with Browser(chromium, tmp_path / "profile") as page:
        sign_in("bob", 0, password="wrong")
        sign_in("bob", 0)
        sign_in("ann", 0)  # bob is offline from here on
        send("bob", "<b>lunch?</b>")
        sign_in("bob", -1)
        page.see("ann to bob: <b>lunch?</b>")

        eve = client(example.ports[0], "eve")
        assert eve.publish_acked("chat/bob/ann", "forged") == DENIED
        assert eve.publish_acked("chat/p2p/eve", "direct") == DENIED
        assert eve.subscribe("chat/bob/+", 1) == DENIED
        twice = json.dumps({"id": "1", "text": "hello", "from": "ann"})
        for payload in ("not JSON", "null", twice, twice, json.dumps({"id": "2", "text": "bye"})):
            eve.publish_acked("chat/bob/eve", payload)
        eve.close()
        page.see("eve to bob: bye")
        assert messages() == ["ann to bob: <b>lunch?</b>", "eve to bob: hello", "eve to bob: bye"]
        assert not page.faults


class Messenger:
    """The running example, with one window of the browser for each phone."""

    def __init__(self, example):
        self.example, self.page = example, None
        ports = dict(zip(("WEB_PORT", "PUSH_PORT"), map(str, free_ports(2))))
        example.start("messenger", **({} if example.as_typed else ports))
        self.port = int(
            example.wait(lambda: re.search(r"open http://127.0.0.1:(\d+)/", example.log()), 90)[1]
        )
        push_port = 8001 if example.as_typed else int(ports["PUSH_PORT"])
        example.wait(lambda: port_open(push_port), 90)

    def request(self, port, method, path, body, token):
        with contextlib.closing(HTTPConnection("127.0.0.1", port)) as http:
            http.request(
                method, path, body and json.dumps(body), {"Authorization": f"Bearer {token}"}
            )
            response = http.getresponse()
            return response.status, json.load(response)

    def backend(self, path, body=None, token=""):
        return self.request(self.port, "POST", path, body, token)

    def api(self, path):
        key = configuration_of("messenger")["http"]["keys"][0]["secret"]
        return self.request(self.example.http_port, "GET", f"/api/v1{path}", None, key)

    def token(self, user, phone):
        return self.backend("/sign-in", {"user": user, "password": "pw", "phone": phone})[1][
            "token"
        ]

    def sign_in(self, user, phone, node, password="pw", expected=None):
        window = self.page.add_window()
        self.page.open(f"http://127.0.0.1:{self.port}/")
        self.page.wait("!!document.getElementById('delete')?.onclick", "the page")
        broker = f"ws://127.0.0.1:{self.example.web_ports[node]}/mqtt"
        fields = {"User": user, "Password": password, "Phone": phone, "Broker": broker}
        for name, value in fields.items():
            self.page.write(name, value)
        self.page.click("Sign in")
        self.page.see(expected or f"{user}'s {phone} is online.")
        return window

    def on(self, window):
        self.page.session = window
        return self.page

    def enter(self, window, button, text, expected):
        page = self.on(window)
        page.write("Message" if button == "Send" else "Member", text)
        page.click(button)
        page.see(expected)

    def await_events(self, window, expected):
        shown = "[...document.querySelectorAll('li')].map((item) => item.textContent)"
        page, expected = self.on(window), [f"[lunch] {text}" for text in expected]
        wait_until(lambda: page.run(shown) == expected, 60, lambda: f"{expected}: {page.text()}")


def test_messenger(example, tmp_path, chromium):
    """The steps of its README, with a new phone and a hand-written client in between."""
    app = Messenger(example)
    with Browser(chromium, tmp_path / "profile") as app.page:
        ann = app.sign_in("ann", "phone", 0)
        phone, tablet = app.sign_in("bob", "phone", 0), app.sign_in("bob", "tablet", -1)
        app.on(tablet).click("Go offline")
        example.wait(lambda: not app.api("/clients/tablet@@@bob/online")[1]["online"], 60)

        app.enter(ann, "Add", "ann", "ann created the room")
        app.enter(ann, "Add", "bob", "ann added bob")
        app.enter(ann, "Send", "<b>noon?</b> 🍜", "ann: <b>noon?</b> 🍜")
        example.await_log("push to bob's tablet: ann wrote in lunch")
        app.enter(phone, "Send", "yes", "bob: yes")
        app.enter(ann, "Remove", "bob", "ann removed bob")
        app.enter(ann, "Send", "secret", "ann: secret")
        app.enter(phone, "Send", "wait", "refused")
        of_bob = ["ann added bob", "ann: <b>noon?</b> 🍜", "bob: yes", "ann removed bob"]
        of_bob.append("refused: you are not in this room")
        app.await_events(phone, of_bob)

        # The tablet gets them from its session, and a new phone from the history.
        app.await_events(tablet, [])
        app.page.run("window.fetch = null")
        app.page.click("Go online")
        app.await_events(tablet, of_bob)
        laptop = app.sign_in("bob", "laptop", -1)
        app.await_events(laptop, of_bob)
        app.page.click("Go offline")
        check_a_misbehaving_phone(app, ann)
        assert re.findall("push to (.*?):", example.log()) == ["bob's tablet"]

        token = app.token("bob", "phone")
        app.enter(ann, "Add", "bob", "ann added bob")
        app.on(phone).wait("document.querySelectorAll('li').length == 6", "the second invitation")
        assert app.api("/clients/laptop@@@bob")[0] == 200
        app.page.run("window.confirm = () => true")
        app.page.click("Delete my account")
        app.page.see("Your account is deleted")
        app.on(tablet).see("Your account is deleted")
        app.on(ann).see("bob left")
        example.await_log("backend: bob is deleted, with all sessions")
        for name in ("phone", "tablet", "laptop"):
            example.wait(lambda name=name: app.api(f"/clients/{name}@@@bob")[0] == 404, 60)
        assert log_in(example.ports[0], "bob", token) == BANNED
        assert app.backend("/history", token=token)[0] == 401
        history = app.backend("/history", token=app.token("ann", "phone"))[1]
        assert {event["text"] for event in history} & {"secret", "yes"} == {"secret"}
        app.sign_in("bob", "phone", 0, expected="a deleted account")
        # The node closes a deleted user's connections, while MQTT.js may still send on them.
        late_send = "WebSocket is already in CLOSING or CLOSED state."
        assert not [fault for fault in app.page.faults if fault != late_send]
    assert "Traceback" not in example.log()


def log_in(port, user, token):
    with contextlib.closing(Wire(port, 5)) as phone:
        phone.send(wire.connect(f"old@@@{user}", 5, user=user, password=token))
        return phone.expect("connack").reason


def check_a_misbehaving_phone(app, ann):
    assert app.backend("/sign-in", {"user": "ann", "password": "guess", "phone": "a"})[0] == 401
    assert app.backend("/sign-in", {"user": "a/b", "password": "pw", "phone": "a"})[0] == 400
    assert app.backend("/webhook", {"messages": []})[0] == 401
    token = app.token("p2p", "script")
    assert app.backend("/history", token=token[:-2])[0] == 401
    script, reader = (
        Wire.open(app.example.ports[-1], f"{name}@@@p2p", 5, user="p2p", password=token)
        for name in ("script", "reader")
    )
    assert (reader.subscribe("app/in/ann", 1), reader.subscribe("app/in/p2p", 1)) == (DENIED, 1)
    for topic in ("app/out/ann", "app/in/ann", "app/p2p/phone@@@ann"):
        assert script.publish_acked(topic, "forged") == DENIED

    def request(name, kind, text):
        return json.dumps(
            {"id": name, "room": "lunch", "kind": kind, "text": text, "sender": "ann"}
        )

    script.publish_acked("app/out/p2p", request("1", "add", "p2p"))
    assert json.loads(reader.take().payload)["kind"] == "refused"
    reader.close()
    app.enter(ann, "Add", "p2p", "ann added p2p")
    malformed = [b"\xff", "null", "[" * 5000, request("2", "say", "\ud800"), request("3", "x", "x")]
    twice = request("4", "say", "hello")
    for payload in (*malformed, twice, twice, request("5", "say", "bye")):
        script.publish_acked("app/out/p2p", payload)
    app.page.see("p2p: bye")
    assert app.page.text().count("p2p: hello") == 1
    assert app.example.log().count("ignored a malformed request of p2p") >= len(malformed)
    script.close()


def test_control(example):
    example.start("control")
    assert example.process.wait(120) == 0, example.log_tail()
    shown = (EXAMPLES / "control/README.md").read_text().split("```")[3]
    assert example.log().strip() == shown.strip()


def test_commands(example):
    example.start("commands")
    assert example.process.wait(120) == 0, example.log_tail()
    shown = (EXAMPLES / "commands/README.md").read_text().split("```")[3]
    wait_until(lambda: example.log().strip() == shown.strip(), 10, example.log_tail)


def test_the_app_reports_errors_and_the_acl_confines_it(make_node, tmp_path):
    node = make_node({"access": configuration_of("control")["access"]})
    address = f"127.0.0.1:{node.port}"

    def app(lamp, brightness):
        command = [sys.executable, EXAMPLES / "control/app.py", address, "ann", lamp, brightness]
        login = os.environ | {"MQTT_PASSWORD": "ann-demo"}
        done = subprocess.run(command, env=login, capture_output=True, text=True, timeout=60)
        assert done.returncode == 1, done
        return done.stderr

    lamp = Process(tmp_path, "lamp")
    command = [sys.executable, EXAMPLES / "control/lamp.py", address, "lamp1"]
    lamp.launch(command, env=os.environ | {"MQTT_PASSWORD": "lamp1-demo"})
    try:
        assert "brightness must be an integer from 0 to 100" in app("lamp1", "101")
        assert "ann may not control this lamp" in app("lamp2", "1")
        ann, other = client(node.port, "ann"), client(node.port, "lamp2")
        assert ann.publish_acked("lamps/lamp1/state", "{}") == DENIED
        assert other.publish_acked("lamps/lamp1/set/lamp2", "{}") == DENIED
        ann.subscribe("lamps/lamp1/state", 1)
        assert json.loads(ann.take().payload) == {"online": True, "brightness": 0}
    finally:
        lamp.kill9()
    assert json.loads(ann.take().payload) == {"online": False}


@pytest.mark.timeout(600)  # with the start of RocketMQ
@pytest.mark.rocketmq
@pytest.mark.parametrize("example", ["one node"], indirect=True)
def test_reports_starts_its_own_rocketmq(java_tools, example):
    if not example.as_typed:
        pytest.skip("network namespaces need root")
    example.start("reports")
    check_reports(example)


@pytest.mark.timeout(600)
@pytest.mark.parametrize("example", ["postgresql cluster"], indirect=True)
def test_reports(rocketmq, example):
    rocketmq.topics("meter_readings", groups=["meter_backend"])
    example.start("reports", ROCKETMQ=rocketmq.endpoint)
    check_reports(example)


def check_reports(example):
    def batches():
        found = re.findall(r"a batch of (\d+); stored so far: (.*)\n", example.log())
        return [(int(size), json.loads(totals)) for size, totals in found]

    example.wait(lambda: "waiting for readings" in example.log(), 300)
    meter = client(example.ports[0], "meter1")
    assert meter.publish_acked("meters/other", "{}") == DENIED
    meter.publish_acked("meters/reading", '{"time_ms": 1e99, "watts": 1}')
    meter.close()
    example.wait(lambda: "skipped a malformed reading of meter1" in example.log(), 90)

    def stored_of_both():
        totals = batches()[-1][1] if batches() else {}
        return len(totals) == 2 and min(totals.values()) >= 20

    example.wait(stored_of_both, 90)
    assert max(size for size, _ in batches()) >= 5


def test_webhook(example):
    ports = {} if example.as_typed else dict(zip(("WEB_PORT", "SQL_PORT"), map(str, free_ports(2))))
    example.start("webhook", POSTGRESQL_SETTINGS="fsync = off", **ports)
    example.wait(lambda: "receiver: a batch of" in example.log(), 120)
    query = re.search(r"To see the table: (.*)", example.log())[1]

    def meters():
        return set(re.findall(r"meter\d", subprocess.check_output(query, shell=True, text=True)))

    example.wait(lambda: meters() == {"meter1", "meter2"}, 90)


@pytest.fixture
def receiver(make_postgresql, tmp_path):
    """The webhook example's receiver, with its own `database`, behind a `proxy`."""
    made, (port,) = Process(tmp_path, "receiver"), free_ports(1)
    made.database, made.proxy = make_postgresql().database(), Proxy(port)
    made.secret = configuration_of("webhook")["connectors"][0]["webhook"]["secret"]
    command = [sys.executable, "-u", EXAMPLES / "webhook/store_readings.py", f"127.0.0.1:{port}"]
    variables = {"DATABASE": made.database.url, "WEBHOOK_SECRET": made.secret}
    made.launch(command, env=os.environ | variables)
    try:
        made.await_log("waiting for readings")
        yield made
    finally:
        made.proxy.close()
        made.kill9()
    assert "Traceback" not in made.log()


def readings(times):
    return [json.dumps({"time_ms": n, "watts": n}) for n in times]


MALFORMED_READINGS = [
    b"\xff",
    "",
    "null",
    "[" * 5000,
    '{"time_ms": 1e99, "watts": 1}',
    '{"time_ms": 99, "watts": NaN}',
    '{"time_ms": 99, "watts": "\\u0000"}',
]


def test_the_webhook_stores_each_reading_once(receiver, deploy):
    config, database = configuration_of("webhook"), receiver.database
    del config["listeners"]
    config["connectors"][0]["webhook"]["url"] = f"http://127.0.0.1:{receiver.proxy.port}/"
    config["rules"][0]["linger_ms"] = 20
    node = deploy.single(config)
    meter = client(node.port, "meter1")

    def stored():
        return list(map(int, database.sql("SELECT watts FROM reading ORDER BY time").split()))

    # The response is lost after the commit, so the node repeats its request.
    receiver.proxy.cut(requests=False)
    publish_all(meter, "meters/reading", readings([0]))
    receiver.await_log("a batch of 1; new rows: 1")
    receiver.proxy.reset()
    receiver.proxy.heal()
    receiver.await_log("a batch of 1; new rows: 0")

    # A meter's retransmission has a new message ID.
    publish_all(meter, "meters/reading", readings([0, 1, 1]))
    await_rule(node, "readings", sent=4)
    assert stored() == [0, 1]

    database.server.kill()
    mixed = [*readings(range(2, 10)), *MALFORMED_READINGS, *readings(range(10, 20))]
    publish_all(meter, "meters/reading", mixed)
    receiver.await_log("the database failed")
    database.server.start()
    await_rule(node, "readings", sent=22, lag=0, deadLetters=len(MALFORMED_READINGS))
    assert stored() == list(range(20))
    meter.close()


def test_the_webhook_verifies_signatures(receiver):
    def post(meter, key, age_s=0):
        body = json.dumps({"messages": [{"userName": meter, "payload": readings([1])[0]}]})
        sent = int(time.time()) - age_s
        signature = base64.b64encode(hmac.digest(key, f"1.{sent}.{body}".encode(), "sha256"))
        headers = {"webhook-id": 1, "webhook-timestamp": sent}
        headers["webhook-signature"] = b"v1,former v1," + signature
        with contextlib.closing(HTTPConnection("127.0.0.1", receiver.proxy.target)) as http:
            http.request("POST", "/", body, headers if key else {})
            return http.getresponse().status

    key = base64.b64decode(receiver.secret.removeprefix("whsec_"))
    assert post("unsigned", b"") == post("forged", b"other") == post("old", key, 3600) == 401
    assert post("a", key) == post("b", key) == 200
    assert receiver.database.sql("SELECT meter FROM reading ORDER BY 1").split() == ["a", "b"]


def test_the_examples_pin_the_libraries_that_the_tests_use():
    tested = (ROOT / "tests/e2e/requirements.txt").read_text().split()
    pinned = [line for f in EXAMPLES.glob("*/requirements.txt") for line in f.read_text().split()]
    assert pinned and set(pinned) <= set(tested)


@pytest.mark.parametrize("name", [name for name in NAMES if name not in ("webhook", "messenger")])
def test_compose_accepts_its_file_and_the_nodes_their_configuration(name, dunlin_bin, tmp_path):
    command = [
        program("docker-compose"),
        "-f",
        EXAMPLES / "compose.yaml",
        "config",
        "--format=json",
    ]
    project = json.loads(subprocess.check_output(command, env=os.environ | {"EXAMPLE": name}))
    services = project["services"]
    for service in services.values():
        assert all(port["host_ip"] == "127.0.0.1" for port in service.get("ports", []))
        mounts = [v["source"] for v in service.get("volumes", []) if v["type"] == "bind"]
        assert all(map(os.path.exists, mounts))
    volumes = [v["source"] for v in services["postgresql"]["volumes"]]
    assert (services["postgresql"]["image"], volumes) == ("postgres:17", ["postgresql"]), "as 0.9"
    nodes = [service for service in services.values() if "build" in service]
    assert len({node["environment"]["DUNLIN_NODE_NAME"] for node in nodes}) == 3
    for node in nodes:
        assert Path(node["build"]["context"], node["build"]["dockerfile"]).exists()
        config = shutil.copy(node["volumes"][0]["source"], tmp_path)
        variables = node["environment"] | {"DUNLIN_NODE_DATA_DIR": str(tmp_path / "data")}
        check = [dunlin_bin, "check", "--config", config]
        done = subprocess.run(check, env=os.environ | variables, capture_output=True, text=True)
        assert done.returncode == 0, done
    for rule in configuration_of(name).get("rules", []):
        assert f"-t {rule['queue']} " in services["rocketmq-topics"]["command"][-1]
