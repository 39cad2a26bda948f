"""A node is closed unless its configuration opens it: MQTT, the API and the cluster port."""

import copy
import json
import shutil
import socket

import pytest

from kit import wire
from kit.api import Api
from kit.certificates import Authority
from kit.deployment import NO_DATABASE, POSTGRESQL, both_clusters, deployments
from kit.node import free_ports, wait_until
from kit.operator import dunlin, rewrite
from kit.releases import RELEASED, needs_released
from kit.slow import WAIT_S
from kit.wire import Wire

pytestmark = pytest.mark.dunlin

USERS = {"users": [{"name": "ann", "password": "right"}]}


def by_default(node, **access):
    """Removes the lines with which the kit opens a node."""
    node.config["access"] = access
    del node.config["http"]["keys"]
    return node


def reason(node, **login):
    client = Wire(node.port)
    client.send(wire.connect("someone", **login))
    code = client.expect("connack").reason
    client.close()
    return code


def connect(node, ca, pair):
    plain = socket.create_connection(("127.0.0.1", node.tls_port))
    secure = ca.client_context(pair).wrap_socket(plain, server_hostname="localhost")
    client = Wire(node.tls_port, sock=secure)
    node.clients.append(client)
    client.send(wire.connect("lamp" if pair else "stranger"))
    return client, client.expect("connack").reason


def status(node, key=None):
    api = Api(node.http_port)
    api.key = key
    return api.get("/api/v1/node")[0]


def test_users_close_the_listeners_and_the_api(deploy):
    node = by_default(deploy.single(start=False), **USERS).start()
    assert reason(node) == 5 and reason(node, user="ann", password="right") == 0
    node.await_log("access.anonymous")
    assert status(node) == 401 and node.api.get("/metrics")[0] == 200
    assert json.loads(node.api.get("/console/login")[1]) == {"keyRequired": True}
    assert (node.data_dir / "admin.key").stat().st_mode & 0o777 == 0o600
    assert (node.data_dir / "closed").read_text().splitlines()[1:] == ["access.users"]

    key = dunlin(node, "api-key")[1].strip()
    assert status(node, key) == 200 and dunlin(node, "clients", "list")[0] == 0
    assert key not in node.log() + dunlin(node, "show-config")[1]
    node.stop()
    assert status(node.start(), key) == 200


def test_the_generated_key_stays_until_an_admin_key_is_configured(deploy):
    node = by_default(deploy.single(start=False), **USERS).start()
    generated = dunlin(node, "api-key")[1].strip()

    def configure(*keys):
        rewrite(node, http=node.config["http"] | {"keys": list(keys)})
        assert dunlin(node, "reload")[0] == 0

    viewer = {"name": "grafana", "role": "viewer", "secret": "v" * 32}
    configure(viewer)
    wait_until(lambda: status(node, viewer["secret"]) == 200, what="the new key works")
    assert dunlin(node, "bans", "add", "--user", "bob")[0] == 0
    assert "status=403" not in node.log()
    node.stop()
    assert status(node.start(), generated) == 200
    assert dunlin(node, "api-key")[1].strip() == generated
    assert "http.keys" in (node.data_dir / "closed").read_text()

    configure(viewer, {"name": "ops", "role": "admin", "secret": "a" * 32})
    wait_until(lambda: status(node, generated) == 401, what="the generated key has ended")
    assert dunlin(node, "api-key")[0] == 1


def test_a_configured_key_with_the_generated_secret_keeps_its_role(deploy):
    node = by_default(deploy.single(start=False), **USERS).start()
    node.stop()
    key = {"name": "grafana", "role": "viewer", "secret_file": str(node.data_dir / "admin.key")}
    rewrite(node, http=node.config["http"] | {"keys": [key]})
    node.start()
    assert dunlin(node, "clients", "list")[0] == 0
    assert dunlin(node, "bans", "add", "--user", "bob")[0] == 1


def start_closed_pair(deploy):
    """The kit probes a cluster with anonymous clients."""
    roles = [{"name": "anonymous", "client_id": "any", "topics": [{"filter": "probe/#"}]}]
    nodes = deploy(start=False)[:2]
    return [by_default(node, anonymous=True, roles=roles).start() for node in nodes]


def generated_key(node):
    return dunlin(node, "api-key")[1].strip()


@deployments(POSTGRESQL)
def test_one_generated_key_works_on_every_node(deploy):
    one, other = nodes = start_closed_pair(deploy)
    first = generated_key(one)
    assert status(other, first) == 200 and generated_key(other) == first
    for node in nodes:
        node.stop()
        shutil.rmtree(node.data_dir)
    assert [status(node.start(), first) for node in (other, one)] == [200, 200]

    (other.data_dir / "admin.key").unlink()
    api = Api(other.http_port)
    api.key = first
    assert api.call("POST", "/api/v1/reload")[0] == 200
    second = generated_key(other)
    wait_until(lambda: status(one, second) == 200, what="the new key works")
    assert [status(node, first) for node in nodes] == [401, 401]
    assert generated_key(one) == second

    one.stop()
    (one.data_dir / "admin.key").unlink()
    third = generated_key(one.start())
    wait_until(lambda: status(other, third) == 200, what="the key of a restart works")
    assert [status(node, second) for node in nodes] == [401, 401]


@deployments(POSTGRESQL)
def test_a_new_node_does_not_make_a_configured_key_an_admin(deploy):
    one, other = start_closed_pair(deploy)
    key = {"name": "grafana", "role": "viewer", "secret": generated_key(one)}
    other.stop()
    shutil.rmtree(other.data_dir)
    rewrite(other, http=other.config["http"] | {"keys": [key]})
    assert generated_key(other.start()) != key["secret"]
    wait_until(lambda: status(one, key["secret"]) == 401, what="the former key has ended")


def test_a_reload_closes_and_opens_a_node(deploy):
    node = by_default(deploy.single(start=False)).start()
    stranger = node.client("stranger")
    assert status(node) == 200 and dunlin(node, "api-key")[0] == 1

    rewrite(node, access=USERS | {"roles": [{"name": "default"}]})
    assert dunlin(node, "reload")[0] == 0
    stranger.expect_closed()
    assert reason(node) == 5 and status(node) == 401
    wait_until(lambda: dunlin(node, "users", "add", "bob")[0] == 0, what="the catalog is loaded")

    rewrite(node, access={"users": [], "roles": []})
    assert dunlin(node, "reload")[0] == 0
    assert status(node) == 200 and reason(node, user="made", password="up") == 0


def test_an_optional_certificate_admits_only_the_client_that_has_it(deploy, tmp_path):
    ca = Authority(tmp_path)
    node = by_default(deploy.single(start=False), **USERS)
    node.add_tls(ca.server(), ca=str(ca.certificate), client_certificate="optional").start()

    lamp, code = connect(node, ca, ca.issue("lamp", "lamp"))
    assert code == 0 and connect(node, ca, None)[1] == 5 and reason(node) == 5

    rewrite(node, access={"users": [{"name": "bob", "password": "other"}]})
    assert dunlin(node, "reload")[0] == 0
    lamp.publish_acked("still/here", "x")
    rewrite(node, access=USERS | {"anonymous": False})
    assert dunlin(node, "reload")[0] == 0
    lamp.expect_closed()


def test_a_reload_ends_only_the_clients_that_no_listener_would_admit(deploy, tmp_path):
    ca = Authority(tmp_path)
    node = by_default(deploy.single(start=False), **USERS)
    node.add_tls(ca.server(), ca=str(ca.certificate), client_certificate="required")
    port = free_ports(1)[0]
    others = copy.deepcopy(node.config["listeners"])
    node.config["listeners"].append(
        {"name": "open", "address": f"127.0.0.1:{port}", "anonymous": True}
    )
    node.start()
    stranger = Wire.open(port, "stranger")
    lamp = connect(node, ca, ca.issue("lamp", "lamp"))[0]

    others[-1]["tls"]["client_certificate"] = "optional"
    rewrite(node, listeners=others)
    assert dunlin(node, "reload")[0] == 0
    stranger.expect_closed()
    lamp.publish_acked("still/here", "x")


def test_a_node_that_nobody_could_use_does_not_start(make_node):
    node = by_default(make_node(start=False))
    node.config["listeners"][0]["proxy_protocol"] = "on"
    rewrite(node)
    for command in ("check", "serve"):
        code, _, err = dunlin(node, command)
        assert code == 2 and "access.users" in err and "access: {anonymous: true}" in err, err


@both_clusters
def test_a_cluster_with_users_needs_a_secret(deploy):
    (node,) = deploy(count=1, start=False)
    del by_default(node, **USERS).config["cluster"]["secret"]
    rewrite(node)
    for command in ("check", "serve"):
        code, _, err = dunlin(node, command)
        assert code == 2 and "cluster.tls" in err and 'cluster: {secret: ""}' in err, err


@deployments(NO_DATABASE)
def test_a_cluster_must_name_its_store(deploy):
    (node,) = deploy(count=1, start=False)
    rewrite(node, store={})
    for command in ("check", "serve"):
        code, _, err = dunlin(node, command, timeout=WAIT_S)
        assert code == 2 and "{sessions: postgresql}" in err and "{sessions: disk}" in err, err
    assert dunlin(node, "check", "--set", "store.sessions=memory")[0] == 0


@needs_released
@both_clusters
def test_a_cluster_without_a_secret_upgrades_and_rolls_back(deploy, dunlin_bin):
    nodes = deploy(start=False)
    for node in nodes:
        by_default(node, **USERS, anonymous=True).config["cluster"]["secret"] = ""
        node.binary = RELEASED
    deploy.start()
    for binary in (dunlin_bin, RELEASED):
        for node in nodes:
            node.stop()
            node.binary = binary
            node.start()  # which waits for messages between all nodes
            assert dunlin(node, "cluster", "status")[0] == 0


@needs_released
def test_the_last_release_starts_after_a_run_with_the_generated_key(deploy):
    node = by_default(deploy.single(start=False), **USERS).start()
    node.stop()
    node.binary = RELEASED
    assert reason(node.start(), user="ann", password="right") == 0
