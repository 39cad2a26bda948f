"""Logins with the tokens of a real Keycloak, as it issues them. run.sh provides the server."""

import json
import os
import secrets
import sys
import urllib.parse
import urllib.request
from pathlib import Path

import pytest

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "e2e"))
from kit import wire  # noqa: E402
from kit.node import Dunlin, Process, free_ports, wait_until  # noqa: E402

BINARY = os.environ.pop("DUNLIN_BIN")
for _name in [n for n in os.environ if n.startswith("DUNLIN_")]:
    del os.environ[_name]  # Dunlin reads DUNLIN_... as configuration
PASSWORD = secrets.token_hex(16)
ROLES = [
    {"name": "default", "topics": [{"filter": "plant/%u/#"}]},
    {"name": "backend", "client_id": "any", "topics": [{"filter": "plant/#"}]},
]
FOR_MQTT = {
    "name": "audience",
    "protocol": "openid-connect",
    "protocolMapper": "oidc-audience-mapper",
    "config": {"included.custom.audience": "mqtt", "access.token.claim": "true"},
}


def user(name, *roles):
    return {
        "username": name,
        "enabled": True,
        "email": f"{name}@example.org",
        "firstName": name,
        "lastName": name,
        "credentials": [{"type": "password", "value": PASSWORD}],
        "realmRoles": ["offline_access", *roles],
    }


def client(name, *mappers, **attributes):
    return {
        "clientId": name,
        "publicClient": True,
        "directAccessGrantsEnabled": True,
        "protocolMappers": mappers,
        "attributes": {key.replace("_", "."): value for key, value in attributes.items()},
    }


ALGORITHMS = ["PS256", "ES256", "EdDSA"]
REALM = {
    "realm": "plant",
    "enabled": True,
    "roles": {"realm": [{"name": "backend"}]},
    "users": [user("ann"), user("reports", "backend")],
    "clients": [
        client("app", FOR_MQTT),
        client("other-app"),
        client("brief", FOR_MQTT, access_token_lifespan="5"),
        *(client(a, FOR_MQTT, access_token_signed_response_alg=a) for a in ALGORITHMS),
    ],
}


class Keycloak(Process):
    def start(self):
        (port,) = free_ports(1)
        self.url = f"http://127.0.0.1:{port}"
        self.issuer = f"{self.url}/realms/plant"
        env = {
            **os.environ,
            "JAVA_OPTS_APPEND": "-XX:TieredStopAtLevel=1 -Xmx768m",
            "KC_BOOTSTRAP_ADMIN_USERNAME": "admin",
            "KC_BOOTSTRAP_ADMIN_PASSWORD": PASSWORD,
        }
        options = f"--http-enabled=true --http-host=127.0.0.1 --http-port={port} --cache=local"
        command = [f"{os.environ['KEYCLOAK_HOME']}/bin/kc.sh", "start", "--optimized"]
        self.launch([*command, f"--hostname={self.url}", *options.split()], env=env)
        wait_until(lambda: "Listening on" in self.log() or not self.running(), 600, self.log_tail)
        assert self.running(), self.log_tail()
        self.admin("POST", "", REALM)

    def call(self, request):
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as reply:
            return json.loads(reply.read() or "null")

    def token(self, name, client_id="app", realm="plant"):
        form = {"grant_type": "password", "client_id": client_id, "username": name}
        body = urllib.parse.urlencode({**form, "password": PASSWORD}).encode()
        url = f"{self.url}/realms/{realm}/protocol/openid-connect/token"
        return self.call(urllib.request.Request(url, body))["access_token"]

    def admin(self, method, path, body=None):
        headers = {
            "Authorization": f"Bearer {self.token('admin', 'admin-cli', 'master')}",
            "Content-Type": "application/json",
        }
        data = json.dumps(body).encode() if body else None
        url = f"{self.url}/admin/realms{path}"
        return self.call(urllib.request.Request(url, data, headers, method=method))


@pytest.fixture(scope="module")
def keycloak(tmp_path_factory):
    server = Keycloak(tmp_path_factory.mktemp("keycloak"), "keycloak")
    try:
        server.start()
        yield server
    finally:
        if server.running():
            server.terminate()


@pytest.fixture
def node(keycloak, tmp_path):
    jwt = {
        "keys_url": f"{keycloak.issuer}/protocol/openid-connect/certs",
        "issuer": keycloak.issuer,
        "audience": "mqtt",
        "user_claim": "preferred_username",
        "role_claim": "realm_access.roles",
        "keys_retry_s": 1,
        "disconnect_on_expiry": True,
    }
    started = Dunlin(BINARY, tmp_path, {"access": {"anonymous": False, "roles": ROLES, "jwt": jwt}})
    yield started.start()
    started.stop()


def log_in(node, name, token):
    c = wire.Wire(node.port, 5)
    c.send(wire.connect(name, 5, user=name, password=token))
    return c, c.expect("connack").reason


def await_login(node, name, token):
    """The node fetches unknown keys at most once a second."""
    wait_until(lambda: log_in(node, name, token)[1] == 0, 20, node.log_tail, every=0.5)


def test_the_user_and_the_role_come_from_the_token(keycloak, node):
    c, reason = log_in(node, "ann", keycloak.token("ann"))
    assert (reason, c.subscribe("plant/ann/#", 1), c.subscribe("plant/#", 1)) == (0, 1, 0x87)
    c, reason = log_in(node, "reports", keycloak.token("reports"))
    assert (reason, c.subscribe("plant/#", 1)) == (0, 1)


def test_tokens_of_another_user_application_or_realm_are_rejected(keycloak, node):
    assert log_in(node, "ann", keycloak.token("ann"))[1] == 0
    assert log_in(node, "reports", keycloak.token("ann"))[1] == 0x86
    assert log_in(node, "ann", keycloak.token("ann", "other-app"))[1] == 0x86
    assert log_in(node, "admin", keycloak.token("admin", "admin-cli", "master"))[1] == 0x86


@pytest.mark.parametrize("algorithm", ALGORITHMS)
def test_other_algorithms_work(keycloak, node, algorithm):
    await_login(node, "ann", keycloak.token("ann", algorithm))


def test_a_connection_ends_with_its_token(keycloak, node):
    await_login(node, "ann", keycloak.token("ann"))
    c, reason = log_in(node, "ann", keycloak.token("ann", "brief"))
    assert (reason, c.expect_closed(20)[-1].reason) == (0, 0x87)


def test_the_node_follows_a_key_rotation(keycloak, node):
    old = keycloak.token("ann")
    await_login(node, "ann", old)
    kind = "org.keycloak.keys.KeyProvider"
    for provider in keycloak.admin("GET", f"/plant/components?type={kind}"):
        if provider["providerId"] == "rsa-generated":
            keycloak.admin("DELETE", f"/plant/components/{provider['id']}")
    new_key = {"name": "new", "providerId": "rsa-generated", "providerType": kind}
    keycloak.admin("POST", "/plant/components", {**new_key, "config": {"priority": ["200"]}})
    await_login(node, "ann", keycloak.token("ann"))
    assert log_in(node, "ann", old)[1] == 0x86
