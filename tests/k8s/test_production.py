"""The production cluster of the chart's README, with a backend and the load Job in other pods.

The local cluster has no cert-manager or Prometheus Operator, so the values omit what needs them,
and the manual's commands make the certificate. No controller serves the Ingresses or the balancer.
"""

import base64
import itertools
import json
import re
import shutil
import socket
import ssl
from types import SimpleNamespace
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import pytest

from kit.certificates import Authority
from kit.helm import CHART, PRODUCTION
from kit.node import wait_until
from kit.wire import Wire
from kubernetes import CONTROL_PLANE, NAMESPACE, ROOT, machine, manifests, seconds_between
from release import SMALL, new_release

pytestmark = [pytest.mark.local, pytest.mark.timeout(400)]
MANUAL = (ROOT / "docs/reference/kubernetes.md").read_text()
DEVICES = 200
ACCESS = {
    "anonymous": False,
    "users": [
        {"name": "backend", "password": "SECRET2", "role": "backend"},
        *({"name": f"device{n}", "password": f"SECRET-{n}"} for n in range(DEVICES)),
    ],
    "roles": [
        {"name": "default", "topics": [{"filter": "+/%u/#"}]},
        {"name": "backend", "client_id": "any", "topics": [{"filter": "#"}]},
    ],
}


def enable_tls(server, authority):
    pair, data = authority.server(san=f"IP:{CONTROL_PLANE}"), server.folder / str(server.primary)
    for file, name in ((pair.certificate, "server.crt"), (pair.key, "server.key")):
        shutil.chown(shutil.copy(file, data / name), data.owner())
    server.sql("ALTER SYSTEM SET ssl = on")
    server.sql("SELECT pg_reload_conf()")


@pytest.fixture(scope="module")
def release():
    with new_release() as release:
        yield release


@pytest.fixture(scope="module")
def production(release, postgresql, tmp_path_factory):
    folder, devices = tmp_path_factory.mktemp("production"), tmp_path_factory.mktemp("devices")
    authority = Authority(folder)
    enable_tls(postgresql, authority)
    database = postgresql.database().link(CONTROL_PLANE)
    shutil.copy(authority.certificate, folder / "ca.crt")
    (folder / "access.yaml").write_text(json.dumps(ACCESS))
    readme = (CHART / "README.md").read_text().replace("PASSWORD", database.password)
    production_steps = readme.partition("Save them as `values.yaml`")[2]
    release.paste(production_steps, "kubectl -n dunlin create secret .*", folder)
    release.paste(MANUAL, "openssl req -x509[^`]*", devices)
    values = {k: v for k, v in PRODUCTION.items() if k not in ("image", "tls", "podMonitor")} | {
        "components": [c for c in PRODUCTION["components"] if c != "cert-manager"],
        "resources": SMALL,
        "configuration": PRODUCTION["configuration"] | {"commands": {"enabled": True}},
        "autoscaling": {"maxReplicas": 3},
        "postgresql": {"url": database.url.replace(f":{database.password}@", "@")},
    }
    notes = release.helm("install", CHART, **values)
    release.await_rollout()
    return SimpleNamespace(notes=notes, database=database, ca=devices / "ca.crt")


def device(production, address, number):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(production.ca)
    plain = socket.create_connection(address, timeout=10)
    secure = context.wrap_socket(plain, server_hostname="mqtt.example.org")
    name, password = f"device{number}", f"SECRET-{number}"
    return Wire.open(None, name, sock=secure, clean=False, user=name, password=password)


def backend(release, name, *arguments):
    """Runs `dunlin` in a pod that has only the key "shop". Returns its phase and its output."""
    node = release.pods()[0]["spec"]
    container = {k: node["containers"][0][k] for k in ("name", "image", "securityContext")}
    container |= {"args": arguments, "volumeMounts": [{"name": "key", "mountPath": "/keys"}]}
    secret = {"secretName": "dunlin-api-keys", "items": [{"key": "shop", "path": "shop"}]}
    spec = {
        "restartPolicy": "Never",
        "securityContext": node["securityContext"],
        "containers": [container],
        "volumes": [{"name": "key", "secret": secret}],
    }
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}
    release.kubectl("create", "--filename", "-", stdin=json.dumps(pod))

    def phase():
        return release.get("pod", name)["status"]["phase"]

    wait_until(lambda: phase() in ("Succeeded", "Failed"), 60, f"{name} ends", every=1)
    return phase(), release.kubectl("logs", name)


def test_the_commands_of_the_notes_work(release, production):
    release.paste(production.notes, "kubectl .*")


def test_only_the_tls_port_is_external(release, production):
    services = [service["spec"] for service in release.get("services")["items"]]
    assert [p["port"] for s in services if s["type"] != "ClusterIP" for p in s["ports"]] == [8883]


def test_a_backend_pod_reaches_the_api_only_with_a_key(release, production):
    url = re.search(r"Backends reach the API at (\S+)", production.notes)[1]
    lamp = device(production, release.address(8883), 0)
    send = "commands", "send", "--url", url, "device0", "commands/device0"
    phase, output = backend(release, "without-key", *send, "off")
    assert phase == "Failed" and "requires an API key" in output, output
    phase, output = backend(release, "with-key", *send, "on", "--key-file", "/keys/shop")
    assert phase == "Succeeded", output
    assert lamp.take().payload == b"on"
    lamp.disconnect()


def test_the_job_loads_the_cluster_from_four_pods_over_tls(release, production):
    header = (ROOT / "k8s/load-tls/kustomization.yaml").read_text()
    release.paste(header, "kubectl -n dunlin create secret .*")
    text = manifests("k8s/load-tls")
    for before, after in {
        NAMESPACE: release.namespace,
        "--devices=2500": f"--devices={DEVICES // 4}",
        "--rate=250": "--rate=50",
        "--seconds=60": "--seconds=10",
        "cpu: 250m": "cpu: 10m",
    }.items():
        assert before in text
        text = text.replace(before, after)
    release.kubectl("apply", "--filename", "-", stdin=text)

    def status():
        return release.get("job", "dunlin-load")["status"]

    wait_until(lambda: status().get("conditions"), 180, status, every=2)
    index = "batch.kubernetes.io/job-completion-index"
    logs = [release.kubectl("logs", "--selector", f"{index}={n}", "--tail=-1") for n in range(4)]
    print(*logs, sep="\n")
    assert status().get("succeeded") == 4
    assert all("worker 0 has the verdict of the run" in log for log in logs[1:])
    for line in (
        f"connected +{DEVICES + 4} of {DEVICES + 4}",
        "reports .* of 200.0/s, 0 missing",
        "commands .* of 100.0/s, 0 missing",
        "reconnects .* of 10.0/s, 0 sessions lost",
        "TLSv1.3",
        "verdict +ok",
    ):
        assert re.search(line, logs[0]), line
    assert production.database.sql("SELECT count(*) FROM dunlin.session") == "0"


def test_the_database_password_is_rotated_without_a_restart(release, production):
    def containers():
        return [pod["status"]["containerStatuses"][0]["containerID"] for pod in release.pods()]

    database, before = production.database, containers()
    assert database.password not in json.dumps(release.get("pods,configmaps"))
    database.sql(f"ALTER ROLE {database.name} PASSWORD 'rotated'")
    release.patch_secret("dunlin-postgresql", password="rotated")
    for pod in release.pods():
        node, uid = pod["spec"]["nodeName"], pod["metadata"]["uid"]
        file = f'"$K8S_RUN"/nodes/{node}/kubelet/pods/{uid}/volumes/*/postgresql-password/password'
        machine("exec", node, "sh", "-c", f"until grep -q rotated {file}; do sleep 1; done")

    own = f"FROM pg_stat_activity JOIN pg_stat_ssl USING (pid) WHERE usename = '{database.name}'"
    assert database.sql(f"SELECT bool_and(ssl) {own}") == "t"
    database.sql(f"SELECT pg_terminate_backend(pid, 10000) {own}")
    for number, pod in enumerate(release.pods()):  # each one stores a session and a message
        lamp = device(production, (pod["status"]["podIP"], 8883), number)
        lamp.subscribe(f"commands/device{number}", 1)
        lamp.publish(f"commands/device{number}", "on", 1)
        assert {lamp.recv().kind, lamp.recv().kind} == {"puback", "publish"}
        lamp.disconnect()
    assert containers() == before


def test_an_api_key_is_rotated_without_a_restart(release, production):
    def key():
        return base64.b64decode(release.get("secret", "dunlin-api-keys")["data"]["ops"]).decode()

    def status(url, key):
        try:
            return urlopen(Request(url, headers={"Authorization": f"Bearer {key}"})).status
        except HTTPError as error:
            return error.code

    urls = [f"http://{pod['status']['podIP']}:8080/api/v1/node" for pod in release.pods()]
    old = key()
    assert [status(url, old) for url in urls] == [200] * 3
    release.paste(MANUAL, "kubectl -n dunlin patch secret dunlin-api-keys .*")
    new = key()
    wait_until(lambda: all(status(url, new) == 200 for url in urls), 90, "the new key", every=3)
    assert [status(url, old) for url in urls] == [401] * 3
    release.await_rollout()


def test_users_are_imported_from_standard_input(release, production, tmp_path):
    (tmp_path / "users.csv").write_text(f"name,password\ndevice{DEVICES},SECRET-{DEVICES}\n")
    release.paste(MANUAL, "kubectl .* dunlin users import .*", tmp_path)
    device(production, release.address(8883), DEVICES).disconnect()


@pytest.mark.timeout(700)
def test_a_checked_upgrade_drains_one_pod_at_a_time(release, production):
    """Even if each pod needed its whole grace period."""

    def deletions():
        events = release.get("events", "--field-selector", "reason=SuccessfulDelete")["items"]
        return sorted(e["firstTimestamp"] for e in events)

    grace_s = release.pods()[0]["spec"]["terminationGracePeriodSeconds"]
    changed = {"checkBeforeUpgrade": True, "podAnnotations": {"rollout": "1"}}
    release.helm("upgrade", CHART, "--reuse-values", **changed)
    # A pod that is briefly unready begins its minReadySeconds again.
    wait_until(lambda: len(deletions()) == 3, 450, deletions, every=3)
    release.await_rollout()
    gaps = [seconds_between(*pair) for pair in itertools.pairwise(deletions())]
    print(f"seconds between the drains: {gaps}")
    assert min(gaps) >= grace_s
