"""The steps of docs/operate/migration.md. Only addresses and passwords are put in."""

import base64
import hashlib
import hmac
import json
import re
import socket
import subprocess
from pathlib import Path

import pytest
import yaml
from alibabacloud_onsmqtt20200420 import models
from alibabacloud_onsmqtt20200420.client import Client
from alibabacloud_tea_openapi.models import Config

from kit.amqp import Amqp
from kit.certificates import Authority
from kit.frames import WebSocket
from kit.node import Process, free_ports, wait_until
from kit.operator import dunlin, reload, rewrite
from kit.outside_logins import SECRET, Service, base64url, log_in, token
from kit.wire import Wire

pytestmark = pytest.mark.dunlin
PAGE = (Path(__file__).resolve().parents[3] / "docs/operate/migration.md").read_text()
PASSWORD = "pw"


def block(begin):
    return re.search(rf"^```\w*\n({re.escape(begin)}.*?)^```$", PAGE, re.M | re.S)[1]


def node_config(begin):
    return yaml.safe_load(block(begin).replace("SECRET", PASSWORD))


def mosquitto(folder, name, configuration):
    (folder / f"{name}.conf").write_text(configuration)
    process = Process(folder, name)
    process.launch(["mosquitto", "-v", "-c", str(folder / f"{name}.conf")])
    return process


def start_join(folder, name, old_port, node):
    text = block("listener 1999").replace("listener 1999", f"listener {free_ports(1)[0]}")
    text = text.replace("192.0.2.1:1883", f"127.0.0.1:{old_port}").replace("SECRET", "all")
    join = mosquitto(folder, name, text.replace("192.0.2.7:1883", f"127.0.0.1:{node.port}"))
    wait_until(lambda: join.log().count("Received SUBACK") == 2, what=join.log_tail)
    return join


@pytest.fixture
def old_port(tmp_path):
    (port,) = free_ports(1)
    old = mosquitto(tmp_path, "old", f"listener {port} 127.0.0.1\nallow_anonymous true\n")
    wait_until(lambda: "running" in old.log(), what=old.log_tail)
    yield port
    old.terminate()


def test_clients_of_both_brokers_reach_each_other_while_they_move(make_node, tmp_path):
    passwords = tmp_path / "passwd"
    subprocess.run(["mosquitto_passwd", "-c", "-b", passwords, "lamp1", "one"], check=True)
    subprocess.run(["mosquitto_passwd", "-b", passwords, "SITE\\o'hara", "two"], check=True)
    subprocess.run(["mosquitto_passwd", "-b", passwords, "bridge", "all"], check=True)
    passwords.chmod(0o644)
    with passwords.open("a") as file:
        file.write("\n#gone:" + passwords.read_text().split(":")[-1])
    command = block("sed ").replace("/etc/mosquitto/passwd", str(passwords))
    users = yaml.safe_load(subprocess.check_output(["bash", "-c", command], text=True))
    assert [u["name"] for u in users] == ["lamp1", "SITE\\o'hara", "bridge"]
    crlf = tmp_path / "passwd.crlf"
    crlf.write_bytes(passwords.read_bytes().replace(b"\n", b"\r\n"))
    command = block("sed ").replace("/etc/mosquitto/passwd", str(crlf))
    assert yaml.safe_load(subprocess.check_output(["bash", "-c", command])) == users
    node = make_node({"access": {"anonymous": False, "users": users}})

    (port,) = free_ports(1)
    lines = [f"listener {port} 127.0.0.1", "user root", f"password_file {passwords}"]
    lines.append(re.search("`(max_queued_messages .*?)`", PAGE)[1])
    old = mosquitto(tmp_path, "old", "\n".join(lines) + "\n")
    wait_until(lambda: "running" in old.log(), what=old.log_tail)
    lamp = {"user": "lamp1", "password": "one"}
    first = Wire.open(port, "first", 5, **lamp)
    for n in range(1500):  # more than Mosquitto queues by default
        first.publish_acked(f"many/{n}", "x", retain=True)
    first.publish_acked("home/before", "1", retain=True)

    join = start_join(tmp_path, "join", port, node)
    wait_until(lambda: node.api.metrics()["dunlin_retained_messages", ()] == 1501, what="all came")
    clients = [Wire.open(node.port, "here", 5, **lamp), Wire.open(port, "there", 5, **lamp)]
    for client in clients:
        client.subscribe("home/#", 1)
    Wire.open(node.port, "sender", 5, **lamp).publish_acked("home/here", "2")
    Wire.open(port, "sender", 5, **lamp).publish_acked("home/there", "3")
    for client in clients:
        assert sorted(client.take().payload for _ in range(3)) == [b"1", b"2", b"3"]
        client.expect_nothing()
    for process in (join, old):
        process.terminate()


def test_devices_move_first_over_the_built_in_bridge(make_node, old_port):
    backend, stayed = Wire.open(old_port, "backend", 5), Wire.open(old_port, "stayed", 5)
    backend.subscribe("sensors/#", 1)
    backend.publish_acked("commands/mode", "eco", retain=True)
    config = block("connectors:").replace("192.0.2.1:1883", f"127.0.0.1:{old_port}")
    node = make_node(yaml.safe_load(config.replace("SECRET", PASSWORD)))
    wait_until(lambda: node.api.rule("commands")["sent"] == 1, what="the retained command")
    devices = [stayed, Wire.open(node.port, "moved", 5)]
    for n, device in enumerate(devices):
        device.subscribe("commands/#", 1)
        assert device.take().payload == b"eco"
        device.publish_acked(f"sensors/{n}", "21")
        assert backend.take().topic == f"sensors/{n}"
    backend.publish_acked("commands/mode", "off")
    assert [device.take().payload for device in devices] == [b"off", b"off"]


def test_a_join_that_starts_again_swaps_retained_messages(make_node, old_port, tmp_path):
    node = make_node({})
    there, here = Wire.open(old_port, "there", 5), Wire.open(node.port, "here", 5)
    here.subscribe("home/#", 1)
    join = start_join(tmp_path, "join", old_port, node)
    there.publish_acked("home/lamp", "old", retain=True)
    assert here.take().payload == b"old"
    join.terminate()
    there.publish_acked("home/door", "does not cross")
    Wire.open(node.port, "lamp", 5).publish_acked("home/lamp", "new", retain=True)
    assert here.take().payload == b"new"
    there.subscribe("home/lamp", 1, retain_handling=2)
    join = start_join(tmp_path, "again", old_port, node)
    assert (here.take().payload, there.take().payload) == (b"old", b"new")
    join.terminate()


def test_the_join_carries_a_deep_topic_when_the_limit_is_raised(make_node, old_port, tmp_path):
    node = make_node({})
    deep = "/".join("a" * 150)
    Wire.open(old_port, "there", 5).publish_acked(deep, "deep", retain=True)
    join = start_join(tmp_path, "join", old_port, node)
    node.await_log("topic_levels_max")
    join.terminate()
    rewrite(node, limits={"topic_levels_max": 200})
    assert reload(node)[0] == 200
    here = Wire.open(node.port, "here", 5)
    here.subscribe("a/#", 1)
    join = start_join(tmp_path, "again", old_port, node)
    assert here.take().payload == b"deep"
    join.terminate()


def test_the_limits_and_listeners_of_the_tables_exist(make_node):
    node = make_node({})
    sections = re.findall(r"`((?:limits|listeners): .*?)`", PAGE)
    assert len(sections) >= 8
    for section in sections:
        node.config_path.write_text(section.replace("...", "1000").replace("0.0.0.0", "127.0.0.1"))
        code, _, told = dunlin(node, "check")
        assert code == 0, (section, told)


def test_mosquittos_passwords_and_the_translated_acl_give_the_same_access(make_node, tmp_path):
    passwords, acl = tmp_path / "passwd", tmp_path / "acl"
    passwords.touch()
    for user in ("backend", "dashboard", "lamp1", "lamp2", "lamp3"):
        scheme = "sha512" if user == "lamp3" else "sha512-pbkdf2"  # of Mosquitto 1 and 2
        command = ["mosquitto_passwd", "-H", scheme, "-b", passwords, user, PASSWORD]
        subprocess.run(command, check=True)
    acl.write_text(block("topic read"))
    keys = [{"name": "admin", "role": "admin", "secret": "s" * 32}]
    node = make_node({**node_config("# dunlin.yaml"), "http": {"keys": keys}})
    command = re.search("`dunlin (catalog import .*?) FILE`", PAGE)[1]
    assert dunlin(node, *command.split(), str(passwords))[0] == 0
    assert [log_in(node, user, "wrong")[1] for user in ("lamp2", "lamp3")] == [0x86, 0x86]

    def exercise(port):
        backend, dashboard, lamp2, lamp3 = (
            Wire.open(port, f"any-{user}", 5, user=user, password=PASSWORD)
            for user in ("backend", "dashboard", "lamp2", "lamp3")
        )
        guest = Wire.open(port, "guest", 5)
        for sender, topic, receiver in (
            (lamp2, "devices/lamp2/state", dashboard),
            (lamp3, "devices/lamp3/state", backend),
            (backend, "devices/lamp2/set", lamp2),
        ):
            assert receiver.subscribe(topic, 1) == 1
            for other in {dashboard, lamp2, lamp3, guest} - {sender}:
                assert other.publish_acked(topic, "denied") == 0x87
            sender.publish_acked(topic, "allowed")
            assert receiver.take().payload == b"allowed"
        assert guest.subscribe("public/#", 1) == backend.subscribe("$SYS/#", 1) == 1
        return lamp2.subscribe("devices/#", 1), dashboard.subscribe("devices/+/state", 1)

    (port,) = free_ports(1)
    lines = [f"listener {port} 127.0.0.1", "user root", "allow_anonymous true"]
    lines += [f"password_file {passwords}", f"acl_file {acl}"]
    old = mosquitto(tmp_path, "old", "\n".join(lines) + "\n")
    try:
        wait_until(lambda: "running" in old.log(), what=old.log_tail)
        # The two differences that the guide names.
        assert (exercise(port), exercise(node.port)) == ((1, 1), (0x87, 0x87))
    finally:
        old.terminate()


def test_check_and_the_log_warn_of_limits_of_zero(make_node):
    def warned(text):
        return set(re.findall(r"(\w+): 0 does not mean unlimited", text))

    node = make_node({"limits": {"queue_messages_max": 0, "client_messages_per_s": 0}})
    node.await_log(" ready ")
    assert warned(node.log()) == warned(dunlin(node, "check")[2]) == {"queue_messages_max"}

    limits = ["offline_sessions_max", "session_expiry_max_s", "delayed_seconds_max"]
    for kind in ("queue", "retained", "delayed"):
        limits += [f"{kind}_messages_max", f"{kind}_bytes_max"]
    store = {"away_s": 0, "away_bytes_max": 0}
    access = {"anonymous": True, "certificates": {"devices_max": 0}}
    rewrite(node, limits=dict.fromkeys(limits, 0), store=store, access=access)
    code, _, errors = dunlin(node, "check")
    assert (code, reload(node)[0]) == (0, 200)
    node.await_log(" reloaded ")
    assert warned(node.log()) == warned(errors) == {*limits, *store, "devices_max"}


def test_the_rights_from_emqx_decide_as_its_lines_say(make_node):
    node = make_node(node_config("access:"))
    lamp, backend = (
        Wire.open(node.port, f"any-{u}", 5, user=u, password=PASSWORD) for u in ("lamp1", "backend")
    )
    assert (lamp.subscribe("devices/lamp1/config", 1), lamp.subscribe("#", 1)) == (1, 0x87)
    assert lamp.publish_acked("devices/lamp1/state") < 0x80
    assert (
        lamp.publish_acked("devices/lamp1/config") == lamp.publish_acked("devices/lamp2/a") == 0x87
    )
    backend.publish_acked("$delayed/1/devices/lamp1/config", "dim")
    assert lamp.take().payload == b"dim"


def test_a_token_cannot_take_the_client_id_of_another_device(make_node, tmp_path):
    keys = tmp_path / "keys.json"
    keys.write_text(json.dumps({"keys": [{"kty": "oct", "k": base64url(SECRET)}]}))
    jwt = {"keys_file": str(keys), "issuer": "", "audience": "", "user_claim": "clientid"}
    role = yaml.safe_load(re.search("such as `({name: default.*?)`", PAGE)[1])
    node = make_node({"access": {"jwt": jwt, "roles": [role]}})
    password = token(clientid="lamp", acl={"all": ["devices/${clientid}/#"]})
    assert log_in(node, None, password, client_id="lock")[1] == 0x87
    lamp = Wire.open(node.port, "lamp", 5, password=password)
    assert [lamp.subscribe(f"devices/{name}/#", 1) for name in ("lamp", "lock")] == [1, 0x87]


def test_the_log_names_clients_that_subscribe_to_more_than_their_rights(make_node):
    config = node_config("access:")
    config["access"]["enforce"] = False
    node = make_node(config)
    assert Wire.open(node.port, "greedy", 5, user="lamp1", password=PASSWORD).subscribe("#", 1) == 1
    node.await_log("would_be_forbidden")
    assert re.search("would_be_forbidden.*greedy", node.log())


class OldHashes(Service):
    """Knows a client by its ID, with a salted SHA-256 of its password."""

    hashes = {"lamp1": hashlib.sha256(b"secret" + b"salt").digest()}  # noqa: RUF012

    @property
    def answer(self):
        asked = self.asked[-1]
        given = hashlib.sha256(asked["password"].encode() + b"salt").digest()
        return {"allow": self.hashes.get(asked["clientId"]) == given}

    @answer.setter
    def answer(self, _):
        pass


def test_a_service_checks_the_hashes_of_emqx(make_node):
    service = OldHashes()
    url = f"http://127.0.0.1:{service.server_port}/"
    node = make_node({"access": {"anonymous": False, "http": {"url": url}}})
    assert log_in(node, None, "secret", client_id="lamp1")[1] == 0x86
    assert log_in(node, "any", "secret", 4, client_id="lamp1")[1] == 0
    assert log_in(node, "any", "secret", client_id="lamp2")[1] == 0x86
    service.shutdown()


def test_the_first_rewriting_decides_and_rights_are_for_the_new_topic(make_node):
    rules = [
        {"filter": "up/#", "regex": "^up/(.+)$", "to": f"{to}/%u/$1"} for to in ("devices", "x")
    ]
    topics = {"rewrite": rules, "auto_subscribe": [{"filter": "devices/%u/%c", "qos": 1}]}
    node = make_node({**node_config("access:"), "topics": topics})
    lamp = Wire.open(node.port, "hall", 5, user="lamp1", password=PASSWORD)
    assert lamp.publish_acked("up/config") == 0x87
    lamp.publish("up/hall", "on")
    assert lamp.take().topic == "devices/lamp1/hall"


def test_websocket_tls_with_certificates_of_clients(make_node, tmp_path):
    ca, (port,) = Authority(tmp_path), free_ports(1)
    server = ca.server()
    tls = {
        "certificate": str(server.certificate),
        "key": str(server.key),
        "ca": str(ca.certificate),
    }
    tls |= {"client_certificate": "required", "user_name_from": "cn"}
    node = make_node(node_config("access:"), start=False)
    node.config["listeners"].append(
        {"name": "wss", "transport": "websocket_tls", "address": f"127.0.0.1:{port}", "tls": tls}
    )
    node.start()
    secured = ca.client_context(ca.issue("lamp", "lamp7")).wrap_socket(
        socket.create_connection(("127.0.0.1", port)), server_hostname="localhost"
    )
    lamp = Wire.open(None, "any", 5, sock=WebSocket(secured, path="/mqtt"))
    assert (lamp.subscribe("devices/lamp7/#", 1), lamp.subscribe("devices/lamp1/#", 1)) == (1, 0x87)


def product(make_node, secret):
    openapi, amqp = (f"127.0.0.1:{port}" for port in free_ports(2))
    config = {
        "product": {
            "keys": [{"id": "K", "secret": secret}],
            "device_role": "",
            "topics": ["home"],
            "address": openapi,
        },
        "http": {"keys": [{"name": "admin", "role": "admin", "secret": secret}]},
        "rules": [{"id": "home", "type": "outbound", "topic": "home", "queue": "up"}],
    }
    node = make_node(config, start=False)
    node.config["listeners"].append({"name": "sdk", "transport": "amqp", "address": amqp})
    node.start()
    node.sdk = Client(Config("K", secret, endpoint=openapi, protocol="http"))
    node.reader = Amqp(int(amqp.split(":")[1]), "K", secret)
    node.reader.consume("home")
    return node


def test_a_device_of_the_product_moves_with_its_credential(make_node):
    secret = "the-same-secret-at-both-of-them"
    old, new = product(make_node, secret), product(make_node, secret)
    for n in range(120):  # more than a page
        asked = models.RegisterDeviceCredentialRequest(instance_id="i", client_id=f"GID_a@@@{n}")
        had = old.sdk.register_device_credential(asked).body.device_credential
    script = {}
    exec(block("import csv"), script)
    with open(new.folder / "devices.csv", "w") as file:
        script["export_devices"](old.sdk, "i", "GID_a", file)
    assert dunlin(new, *re.search("`dunlin (devices import .*?)`", PAGE)[1].split())[0] == 0
    new.api.key = secret
    assert new.api.get("/api/v1/devices")[1].count("GID_a@@@") == 120

    name, user = had.client_id, f"DeviceCredential|{had.device_access_key_id}|i"
    signature = hmac.digest(had.device_access_key_secret.encode(), name.encode(), "sha1")
    command = models.SendMessageRequest(
        instance_id="i", mqtt_topic=f"home/p2p/{name}", payload="on"
    )
    for at in (old, new):
        device = Wire.open(at.port, name, user=user, password=base64.b64encode(signature).decode())
        for broker in (old, new):
            broker.sdk.send_message(command)
        assert device.take().payload == b"on"
        device.expect_nothing()
        device.publish_acked("home/state", "is on")
        assert at.reader.take()[1] == b"is on"
        device.disconnect()


def test_check_warns_of_the_placeholders_of_emqx(make_node):
    node = make_node({})
    rewrite = {"filter": "a/#", "regex": "^a/(.+)$", "to": "b/${clientid}/$1"}
    topics = {"rewrite": [rewrite], "auto_subscribe": [{"filter": "c/${clientid}"}]}
    node.config_path.write_text(yaml.safe_dump({"topics": topics}))
    code, out, told = dunlin(node, "check")
    assert (code, (out + told).count("the placeholders are %u and %c")) == (0, 2)


def test_a_password_with_a_comma_stays_out_of_the_error(make_node):
    node = make_node({})
    node.config_path.write_text("access: {users: [{name: a, password: top,hidden}]}")
    code, out, told = dunlin(node, "check")
    assert code == 2 and "put the secret in quotes" in told and "hidden" not in out + told
