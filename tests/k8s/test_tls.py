"""A running cluster gets a new secret and switches to TLS.

This file comes last, because the cluster stays like that.
"""

import os
import socket

import pytest
import yaml

from devices import Devices
from kit.certificates import Authority
from kit.wire import Wire
from kubernetes import (
    ROOT,
    address,
    as_the_manual_says,
    await_ready,
    get,
    kubectl,
    manifests,
    pods,
    standings,
)

pytestmark = [pytest.mark.local, pytest.mark.timeout(480)]  # five rolling restarts


def apply(folder, *components):
    """The cluster of the other tests, with these components."""

    def place(path):
        return os.path.relpath(ROOT / path, folder)

    kustomization = {
        "resources": [place("tests/k8s/small")],
        "components": [place(f"k8s/components/{name}") for name in components],
    }
    (folder / "kustomization.yaml").write_text(yaml.safe_dump(kustomization))
    kubectl("apply", "--filename", "-", stdin=manifests(folder))
    kubectl("rollout", "status", "statefulset/dunlin", "--timeout=120s")


def test_a_running_cluster_gets_a_new_secret_and_tls(cluster, tmp_path):
    authority = Authority(tmp_path)
    pair = authority.server(san="DNS:dunlin,DNS:*.dunlin-nodes")
    files = {"tls.crt": pair.certificate, "tls.key": pair.key, "ca.crt": authority.certificate}
    kubectl(
        *("create", "secret", "generic", "dunlin-tls"),
        *(f"--from-file={name}={path}" for name, path in files.items()),
    )
    with Devices(address()) as devices:
        as_the_manual_says("old=")
        apply(tmp_path, "tls", "tls-optional")
        apply(tmp_path, "tls")
    apply(tmp_path, "tls", "tls-only")
    await_ready(3)
    for name in pods():
        assert {standings(name)[other] for other in pods()} == {"alive"}, name
    host, _ = address()
    sockets = [
        authority.client_context().wrap_socket(
            socket.create_connection((host, 8883)), server_hostname="dunlin"
        )
        for _ in range(2)
    ]
    receiver, sender = (Wire.open(None, f"tls-{i}", sock=s) for i, s in enumerate(sockets))
    receiver.subscribe("secret", 1)
    sender.publish_acked("secret", "hidden")
    assert receiver.take().payload == b"hidden"
    with pytest.raises(OSError):  # the component tls-only
        socket.create_connection((get("pod", "dunlin-0")["status"]["podIP"], 1883), timeout=5)
    devices.check(disconnects_max=8, offline_max=1.0)
