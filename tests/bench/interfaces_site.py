"""The nodes that interfaces.py measures: their configuration, their state, and the steps."""

import base64
import contextlib
import hmac
import http.client
import itertools
import json
import random
import shlex
import socket
import subprocess
import sys
import tempfile
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlencode

from kit import outside_logins, scram, wire
from kit.amqp import Amqp
from kit.certificates import Authority
from kit.cluster import Cluster, Node, end_nodes
from kit.device_credentials import sign
from kit.frames import WebSocket
from kit.mock_backends import MockBroker, MockWebhook
from kit.node import free_ports, wait_until
from kit.permissions import ADMIN, KEY, SECRET, signature_login, token, token_login
from kit.postgresql import PostgreSQL
from kit.slow import WAIT_S
from kit.wire import Wire

LOGINS = "anonymous file catalog scram certificate jwt service signature token device".split()
TRANSPORTS = "tcp tls websocket websocket_tls unix amqp amqp_tls".split()
EVERYTHING = {"client_id": "any", "topics": [{"filter": "#"}]}
PASSWORD = "a-password-of-the-benchmark"
RESTART_S = 300


class Site:
    """Requests go to the node `near`. The steps' clients are on `far`, which may be the same."""

    def __init__(self, store: str, nodes: list[Node], seed: int, stack: contextlib.ExitStack):
        self.store, self.nodes, self.near, self.far = store, nodes, nodes[0], nodes[-1]
        self.random, self.size, self.number = random.Random(seed), 0, 0
        self.old: list[str] = []  # the latest users with a group and a command
        self.online: list[str] = []
        self.failures: list[str] = []
        self.database_url = ""
        self.backend: Any = None
        self.connections = threading.local()
        self.ports = dict(zip([*TRANSPORTS, "registry", "product"], free_ports(9), strict=True))
        self.folder = self.near.folder
        self.ca = Authority(self.folder, serial=1)
        self.webhook = stack.enter_context(MockWebhook())
        self.remote = stack.enter_context(MockBroker())
        self.service = stack.enter_context(outside_logins.Service())
        stack.callback(self.service.shutdown)
        self.arrived = threading.Semaphore(0)
        self.webhook.answer = self.answer_webhook
        self.remote.answer = lambda publish: self.arrived.release() or 0
        for node in nodes:
            self.configure(node)
        self.add_listeners()

    def answer_webhook(self, payloads: list[str]) -> int:
        if "fail" in payloads:
            return 503
        self.arrived.release()
        return 200

    # -- the configuration --

    def configure(self, node: Node) -> None:
        keys = self.folder / "keys.json"
        key = {"kty": "oct", "k": outside_logins.base64url(outside_logins.SECRET)}
        keys.write_text(json.dumps({"keys": [key]}))
        node.api.key = ADMIN
        node.config["http"]["keys"] = [{"name": "admin", "role": "admin", "secret": ADMIN}]
        node.config["access"] |= {
            "hash_passwords": False,  # hashing would be most of the time of filling
            "users": [{"name": "ann", "password": PASSWORD}],
            "roles": [{"name": name} | EVERYTHING for name in ("anonymous", "default")],
            "external_prefix": "",
            "jwt": {"keys_file": str(keys), "issuer": "", "audience": ""},
            "http": {"url": f"http://127.0.0.1:{self.service.server_port}/"},
        }
        outbound = {"type": "outbound"}
        node.config |= {
            "log": {"level": "warn"},
            "limits": {"address_connects_per_s": 0},
            "commands": {"enabled": True},
            "history": {"enabled": True, "clients": ["own*"], "topics": ["home/seen"]},
            "product": {
                "keys": [{"id": KEY, "secret": SECRET}],
                "topics": ["home", "up"],
                "device_role": "",
            },
            "connectors": [
                self.webhook.connector() | {"name": "webhook"},
                self.remote.connector(client_id=node.folder.name) | {"name": "mqtt"},
            ],
            "rules": [
                outbound | {"id": "webhook", "topic": "webhook", "connector": "webhook"},
                outbound | {"id": "mqtt", "topics": ["mqtt/#"], "connector": "mqtt"},
            ],
        }
        if self.store == "disk":  # a cluster has no embedded queue
            node.config["rules"].append(outbound | {"id": "up", "topic": "up", "queue": "up"})

    def add_listeners(self) -> None:
        pair = self.ca.server()
        tls = {"certificate": str(pair.certificate), "key": str(pair.key)}
        address = {name: f"127.0.0.1:{port}" for name, port in self.ports.items()}
        address["unix"] = str(self.folder / "mqtt.sock")
        listeners = [
            {"name": f"by_{t}", "transport": t, "address": address[t]}
            | ({"tls": tls} if t.endswith("tls") else {})
            for t in TRANSPORTS
        ]
        tls = tls | {"client_certificate": "required", "user_name_from": "cn", "registry": True}
        registry = {"name": "registry", "transport": "tls", "address": address["registry"]}
        self.near.config["listeners"] += [*listeners, registry | {"tls": tls}]
        self.near.config["product"]["address"] = address["product"]

    def reload_with(self, connectors: list[Any], rules: list[Any]) -> None:
        """In addition to those of configure()."""
        for node in self.nodes:
            more = {"connectors": node.config["connectors"] + connectors}
            more["rules"] = node.config["rules"] + rules
            node.config_path.write_text(json.dumps(node.config | more))
            status, text = node.api.call("POST", "/api/v1/reload")
            assert status == 200, text

    # -- the state --

    def prepare(self) -> None:
        """What does not grow."""
        self.api("POST", "users", {"name": "bob", "secret": PASSWORD})
        self.device = self.api("POST", "devices", {"clientId": "GID_one@@@1"})
        for n in range(5):
            self.api("POST", "devices", {"clientId": f"GID_few@@@{n}"})
        code = self.api("GET", "authorities/registration-code")["code"]
        self.proof = self.ca.issue("proof", code).certificate
        self.contexts = {
            "tls": self.ca.client_context(),
            "registry": self.ca.client_context(self.ca.issue("meter", "meter")),
        }
        self.serial = subprocess.check_output(
            ["openssl", "x509", "-noout", "-serial", "-in", self.ca.folder / "meter.pem"], text=True
        ).strip()[len("serial=") :]
        (self.folder / "users.csv").write_text(f"name,password\nimported,{PASSWORD}\n")
        (self.folder / "devices.csv").write_text("client_id,key,secret\nGID_csv@@@1,DC.k,DC.s\n")
        hashed = f"$6${'A' * 16}${'A' * 86}=="
        (self.folder / "passwords").write_text(f"mosquitto:{hashed}\n")
        plain = Node(self.near.binary, self.folder / "plain", {}, None)  # it generates an API key
        del plain.config["http"]["keys"]
        plain.config["access"] = {"users": [{"name": "ann", "password": PASSWORD}]}
        plain.start().stop()

    def connect_clients(self) -> None:
        """Those that stay connected. A restart has disconnected the earlier ones."""
        for node in self.nodes:
            while node.clients:
                node.clients.pop().close()
        for name, node in zip(self.online, itertools.cycle(self.nodes)):
            node.client(f"online-{name}", keep_alive=0).subscribe(f"online/{name}")
        self.publisher = self.near.client("publisher", keep_alive=0)
        if self.store == "disk":
            if self.backend:
                self.backend.socket.close()
            self.backend = Amqp(self.ports["amqp"], KEY, SECRET, heartbeat=0)
            self.backend.consume("up")
        lamp = Wire.open(self.far.port, "lamp", keep_alive=0)
        lamp.subscribe("lamp/#", 1)
        threading.Thread(target=acknowledge_all, args=(lamp,), daemon=True).start()

    def grow(self, size: int) -> None:
        """For each user a credential, an offline session, a retained and a queued message. Every
        second session has a shared subscription, every third a command, and so on. A cluster
        admits only 20,000 groups, so there it is every sixth."""
        names = [f"{self.random.getrandbits(48):012x}" for _ in range(size - self.size)]
        self.size, self.old = size, names[3::6]
        self.online += names[::20]
        members = set(names[1::2] if self.store == "disk" else self.old)
        for some in parts_of(names, 1000):
            users = [{"name": name, "secret": PASSWORD} for name in some]
            self.api("POST", "import/users", {"users": users})
            if self.store == "disk":
                self.api("POST", "queues/old/messages", {"messages": [{"body": n} for n in some]})
        for some in parts_of(names, 100):
            self.add_sessions(some, members)
        command = {"topic": "set", "payload": "on", "expiryS": 36_000}
        requests = [("POST", "devices", {"clientId": f"GID_many@@@{n}"}) for n in names]
        requests += [("PUT", f"clients/{n}/commands/{n}", command) for n in names[::3]]
        requests += [("POST", "bans", {"clientId": f"banned-{n}"}) for n in names[::9]]
        identity = {"secret": PASSWORD, "signMode": "origin", "topics": [{"filter": "home/#"}]}
        for n in names[::9]:
            requests.append(("POST", "identities", identity | {"clientId": n, "name": f"i{n}"}))
        with ThreadPoolExecutor(16) as pool:
            list(pool.map(lambda request: self.api(*request), requests))
        self.connect_clients()

    def add_sessions(self, names: list[str], members: set[str]) -> None:
        clients = [Wire(self.far.port) for _ in names]
        for client, name in zip(clients, names, strict=True):
            filters = [f"dev/{name}/#"] + [f"$share/{name}/jobs/{name}"] * (name in members)
            client.send(wire.connect(name, clean=False, user=name, password=PASSWORD))
            client.send(wire.subscribe(client.next_pid(), [(f, 1) for f in filters]))
            client.publish(f"state/{name}", "on", 1, retain=True)
        for client in clients:
            kinds = {client.recv().kind for _ in range(3)}
            assert kinds == {"connack", "suback", "puback"}, kinds
            client.disconnect()

    def new_variables(self) -> dict[str, str]:
        self.number += 1
        now_ms = int(1000 * time.time())
        return {
            "new": f"own{self.number}",
            "old": self.random.choice(self.old),
            "last_page": str(self.size // 10),
            "tcp": f"127.0.0.1:{self.near.port}",
            "key": KEY,
            "database": self.database_url,
            "password": PASSWORD,
            "serial": self.serial,
            "ca": json.dumps(self.ca.certificate.read_text()),
            "proof": json.dumps(self.proof.read_text()),
            "before_ms": str(now_ms - 60_000),
            "later_ms": str(now_ms + 3_600_000),
        }

    # -- the steps --

    def run(self, step: str) -> Any:
        if step == "dunlin serve":
            return self.start(self.near.config["node"]["name"])
        kind, _, rest = step.partition(" ")
        if kind.isupper():
            path, _, body = rest.partition(" ")
            return self.api(kind, path, json.loads(body) if body else None)
        steps: dict[str, Callable[..., Any]] = {
            "dunlin": self.command,
            "action": self.action,
            "login": self.log_in,
            "transport": self.use_transport,
            "connector": self.use_connector,
            "online": self.connect,
            "member": self.add_offline_member,
            "fail": self.add_failing_message,
            "reconnect": self.connect_clients,
            "exit": self.await_exit,
            "start": self.start,
            "stop": lambda name: self.node(name).stop(),
            "kill": self.kill_far_node,
            "await": self.await_route,
        }
        return steps[kind](*shlex.split(rest))

    def request(self, port: int, method: str, path: str, body: Any, headers: dict) -> Any:
        """Each thread keeps its connections, as a backend does."""
        kept = self.connections.__dict__
        connection, used = kept.get(port, (None, 0))
        if time.monotonic() - used > 5:  # the node may have closed it
            connection = http.client.HTTPConnection("127.0.0.1", port, timeout=WAIT_S)
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        text = response.read()
        kept[port] = connection, time.monotonic()
        assert response.status < 300, f"{response.status} {text[:300]!r}"
        return json.loads(text) if text.startswith(b"{") else text

    def api(self, method: str, path: str, body: Any = None) -> Any:
        path = path if path[0] == "/" else f"/api/v1/{path}"
        content = None if body is None else json.dumps(body).encode()
        headers = {"Authorization": f"Bearer {ADMIN}"}
        return self.request(self.near.http_port, method, path, content, headers)

    def await_route(self, path: str) -> None:
        wait_until(lambda: self.near.api.get(f"/api/v1/{path}")[0] == 200, what=path, every=0.01)

    def action(self, name: str, *parameters: str) -> Any:
        fields = dict(p.replace("\\n", "\n").split("=", 1) for p in parameters) | {
            "Action": name,
            "Version": "2020-04-20",
            "InstanceId": "i",
            "MqttInstanceId": "i",
            "AccessKeyId": KEY,
            "SignatureNonce": uuid.uuid4().hex,
            "Timestamp": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()),
        }
        form = urlencode(sorted(fields.items()), quote_via=quote)
        mac = hmac.digest(f"{SECRET}&".encode(), f"POST&%2F&{quote(form)}".encode(), "sha1")
        form += "&" + urlencode({"Signature": base64.b64encode(mac)})
        headers = {"Content-Type": "application/x-www-form-urlencoded"}
        return self.request(self.ports["product"], "POST", "/", form.encode(), headers)

    def command(self, *words: str) -> Any:
        """It finds dunlin.yaml in its working directory."""
        done = subprocess.run(
            [self.near.binary, *words],
            cwd=self.folder,
            input=PASSWORD,
            capture_output=True,
            text=True,
        )
        assert done.returncode == 0, done.stderr or done.stdout
        return json.loads(done.stdout) if "--json" in words else done.stdout

    def connect(self, client_id: str, *filters: str) -> Wire:
        client = self.far.client(client_id, clean=False, keep_alive=0)
        for topic_filter in filters:
            client.subscribe(topic_filter, 1)
        return client

    def add_offline_member(self, name: str, topic_filter: str) -> None:
        self.connect(name, f"$share/{name}/{topic_filter}").go_offline()
        wait_until(lambda: not self.api("GET", f"shares/{name}")["shares"][0]["connectedMembers"])

    def add_failing_message(self, rule: str) -> None:
        wait_until(lambda: self.api("GET", f"rules/{rule}")["state"] == "running")
        self.publisher.publish_acked(f"{rule}/report", "fail")
        wait_until(lambda: self.api("GET", f"rules/{rule}")["state"] == "retrying")

    def node(self, name: str) -> Node:
        return next(node for node in self.nodes if node.config["node"]["name"] == name)

    def start(self, name: str) -> None:
        """Until it is ready, which can take longer than a test may wait."""
        node = self.node(name)
        node.launch_only()
        wait_until(node.api.ready, RESTART_S, f"the start of {name}", every=0.005)
        self.connections = threading.local()

    def await_exit(self) -> None:
        assert self.near.process.wait(RESTART_S) == 0, self.near.log_tail()

    def kill_far_node(self) -> None:
        self.far.kill9()
        wait_until(lambda: self.api("GET", "cluster")["others"][0]["standing"] == "dead", RESTART_S)

    def dial(self, listener: str) -> Any:
        if listener == "unix":
            local = socket.socket(socket.AF_UNIX)
            local.connect(str(self.folder / "mqtt.sock"))
            return local
        stream = Wire.dial(self.ports[listener], WAIT_S)
        if context := self.contexts.get(listener.rpartition("_")[2]):
            stream = context.wrap_socket(stream, server_hostname="localhost")
        return WebSocket(stream) if listener.startswith("websocket") else stream

    def use_transport(self, name: str) -> None:
        """Connects, and with MQTT also sends itself a message."""
        if name.startswith("amqp"):
            return Amqp(self.ports[name], KEY, SECRET, sock=self.dial(name)).close()
        client = Wire.open(None, f"by-{name}{self.number}", sock=self.dial(name))
        client.subscribe(f"by/{name}")
        client.publish(f"by/{name}", "x")
        client.take()
        client.disconnect()

    def log_in(self, method: str) -> None:
        client_id = self.device["clientId"] if method == "device" else f"login{self.number}"
        if method == "scram":
            client = scram.log_in(self.near.port, client_id, scram.Scram("ann", PASSWORD))
            assert client.expect("connack").reason == 0
            return client.disconnect()
        credentials = {
            "file": {"user": "ann", "password": PASSWORD},
            "catalog": {"user": "bob", "password": PASSWORD},
            "jwt": {"user": "cid", "password": outside_logins.token(sub="cid")},
            "service": {"user": f"dan{self.number}", "password": PASSWORD},
            "signature": signature_login(client_id),
            "token": token_login(token("home/#")),
            "device": {
                "user": f"DeviceCredential|{self.device['key']}|i",
                "password": sign(client_id, self.device["secret"]),
            },
        }
        stream = self.dial("registry" if method == "certificate" else "tcp")
        Wire.open(None, client_id, sock=stream, **credentials.get(method, {})).disconnect()

    def use_connector(self, name: str) -> None:
        """From a device's PUBLISH until the backend has it. The embedded queue is read by AMQP."""
        self.publisher.publish_acked(f"{name}/report", "x")
        if name == "up":
            return self.backend.ack(self.backend.take()[0])
        if name in ("webhook", "mqtt"):  # for the others, the PUBACK has waited
            assert self.arrived.acquire(timeout=WAIT_S)


def parts_of(names: list[str], size: int) -> Iterator[list[str]]:
    return (names[at : at + size] for at in range(0, len(names), size))


def acknowledge_all(client: Wire) -> None:
    with contextlib.suppress(wire.Closed, OSError):
        while True:
            with contextlib.suppress(wire.Nothing):
                client.take()


@contextlib.contextmanager
def running_site(program: str, store: str, seed: int) -> Iterator[Site]:
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        cluster = None
        if store == "postgresql":
            server = PostgreSQL(settings="fsync = off\nshared_buffers = 256MB")
            stack.callback(server.remove)
            cluster = Cluster(program, folder, 2, server.start().database().config())
        nodes = cluster.nodes if cluster else [Node(program, folder, {}, None)]
        site = Site(store, nodes, seed, stack)
        try:
            (cluster or nodes[0]).start()
            site.prepare()
            yield site
        except Exception:
            print(*(node.log_tail(10) for node in nodes), sep="\n", file=sys.stderr)
            raise
        finally:
            faults = end_nodes(nodes)
        assert not faults, "\n".join(faults)
