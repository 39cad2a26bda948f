"""The overlay postgresql, while devices publish under the strict check of kit/history.py.

The database runs beside the control plane of the local cluster, outside of the pods.
"""

import json
import secrets
import time

import pytest

from kit.history import Fleet
from kit.node import wait_until
from kit.postgresql import PostgreSQL
from kit.wire import Wire
from kubernetes import CONTROL_PLANE, ROOT, is_ready, kubectl, machine

pytestmark = [pytest.mark.local, pytest.mark.timeout(600)]
NAMESPACE = "dunlin-postgresql"


def here(*arguments, **more):
    return kubectl(*arguments, namespace=NAMESPACE, **more)


def items(kind):
    return json.loads(here("get", kind, "--output", "json"))["items"]


def pods():
    return {pod["metadata"]["name"]: pod for pod in items("pods")}


def await_new_pods(former=()):
    def replaced():
        now = pods()
        return len(now) == 3 and not now.keys() & set(former) and all(map(is_ready, now.values()))

    wait_until(replaced, 180, lambda: f"three new pods: {here('get', 'pods')}", every=1)


@pytest.fixture(scope="module")
def server():
    server = PostgreSQL(standbys=2)
    here("delete", "namespace", NAMESPACE, "--ignore-not-found")
    here("create", "namespace", NAMESPACE)
    try:
        here("label", "namespace", NAMESPACE, "pod-security.kubernetes.io/enforce=restricted")
        url = server.start().database().link(CONTROL_PLANE).url
        create = "create", "secret", "generic"
        here(*create, "dunlin-cluster", f"--from-literal=secret={secrets.token_hex(32)}")
        here(*create, "dunlin-postgresql", f"--from-literal=url={url}")
        here("apply", "--kustomize", str(ROOT / "tests/k8s/small_postgresql"))
        await_new_pods()
        yield server
    finally:
        here("delete", "namespace", NAMESPACE, "--wait=false")
        server.remove()


@pytest.fixture
def fleet(server):
    service = json.loads(here("get", "service", "dunlin", "--output", "json"))
    address = service["spec"]["clusterIP"], 1883
    fleet = Fleet(lambda: [address], pairs=4)
    try:
        yield fleet.start()
    finally:
        fleet.ended.set()
        # The next fleet has the same client IDs, and must not inherit these sessions.
        for device in fleet.subscribers + fleet.publishers:
            device.join()
            Wire.open(address, device.client_id, clean=True, timeout=60).disconnect()


def test_all_pods_are_force_deleted(fleet):
    assert items("persistentvolumeclaims") == []
    former = pods()
    # Even a forced deletion lets the kubelet send SIGTERM, so the processes die first.
    for pod in former.values():
        container = pod["status"]["containerStatuses"][0]["containerID"].split("//")[1]
        kill = "ctr", "--namespace", "k8s.io", "tasks", "kill", "--signal", "KILL", container
        machine("exec", pod["spec"]["nodeName"], *kill)
    here("delete", "pods", "--all", "--force", "--grace-period=0")
    await_new_pods(former)
    assert fleet.finish() == []


def test_a_database_failover_neither_restarts_pods_nor_empties_the_service(server, fleet):
    def state():
        return {
            name: (is_ready(pod), pod["status"]["containerStatuses"][0]["restartCount"])
            for name, pod in pods().items()
        }

    probe = items("deployments")[0]["spec"]["template"]["spec"]["containers"][0]["livenessProbe"]
    before = state()
    assert all(ready for ready, _ in before.values())
    server.kill()
    # Longer than a failing liveness probe would take to restart a pod.
    end = time.monotonic() + probe["periodSeconds"] * (probe["failureThreshold"] + 1)
    while time.monotonic() < end:
        assert state() == before
        time.sleep(2)
    server.failover()
    assert fleet.finish() == []
    assert {name: restarts for name, (_, restarts) in state().items()} == {
        name: restarts for name, (_, restarts) in before.items()
    }


def test_a_rollout_replaces_every_pod(fleet):
    former = pods()
    here("rollout", "restart", "deployment/dunlin")
    await_new_pods(former)
    assert fleet.finish() == []
