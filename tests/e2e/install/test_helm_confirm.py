"""Mistakes that the chart refuses unless `confirm` permits them, and what else it looks up."""

import http.server
import json
import os
import subprocess
import threading

import pytest

from kit.helm import CHART, KUBERNETES, by_name, decided, program, render, template

pytestmark = [pytest.mark.dunlin, pytest.mark.timeout(240)]  # the first test installs Helm
DATABASE = ["cluster", "postgresql"]
MEMORY = {"limits": {"memory": "2Gi"}}


def test_an_autoscaler_needs_a_cpu_request():
    values = {"components": [*DATABASE, "autoscaler"], "resources": MEMORY}
    assert "confirm.autoscalerWithoutCpuRequest" in template(decided(values)).stderr
    for remedy in (
        {"components": DATABASE},
        {"resources": {"limits": {"cpu": 2}}},
        {"container": {"resources": {"requests": {"cpu": "500m"}}}},
        {"confirm": {"autoscalerWithoutCpuRequest": True}},
    ):
        render(**values | remedy)


def discovery():
    """The documents in which Helm finds the kinds of the chart's objects, by path."""
    kinds = {
        "v1": ["ConfigMap", "Secret", "Service"],
        "apps/v1": ["Deployment", "StatefulSet"],
        "networking.k8s.io/v1": ["NetworkPolicy"],
        "policy/v1": ["PodDisruptionBudget"],
    }
    groups = [
        {"name": api.removesuffix("/v1"), "versions": [{"groupVersion": api, "version": "v1"}]}
        for api in kinds.keys() - {"v1"}
    ]
    documents = {
        "/version": {"gitVersion": f"v{KUBERNETES}.0"},
        "/api": {"kind": "APIVersions", "versions": ["v1"]},
        "/apis": {"kind": "APIGroupList", "groups": groups},
    }
    for api, names in kinds.items():
        listed = [{"name": f"{k.lower()}s", "kind": k, "namespaced": True} for k in names]
        path = "/api/v1" if api == "v1" else f"/apis/{api}"
        documents[path] = {"kind": "APIResourceList", "groupVersion": api, "resources": listed}
    return documents


class ApiServer(http.server.BaseHTTPRequestHandler):
    """As much of Kubernetes as Helm's dry run needs, with the objects in `server.objects`."""

    def do_GET(self):
        path = self.path.split("?")[0]
        plural, _, name = path.partition("/namespaces/dunlin/")[2].partition("/")
        found = [o for o in self.server.objects if f"{o['kind'].lower()}s" == plural]
        if not plural:
            body = discovery().get(path)
        elif not name:
            body = {"apiVersion": "v1", "kind": "List", "items": found}
        else:
            body = next((o for o in found if o["metadata"]["name"] == name), None)
        self.send_response(200 if body else 404)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode() if body else b"")

    def log_message(self, *_):
        pass


@pytest.fixture
def upgrade(tmp_path):
    """Renders an upgrade of the release "fleet", in a namespace with these objects."""
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), ApiServer)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    kubeconfig = tmp_path / "kubeconfig"
    cluster = {"name": "c", "cluster": {"server": f"http://127.0.0.1:{server.server_port}"}}
    contexts = [{"name": "c", "context": {"cluster": "c"}}]
    kubeconfig.touch(0o600)
    kubeconfig.write_text(
        json.dumps({"clusters": [cluster], "contexts": contexts, "current-context": "c"})
    )

    def run(objects, **values):
        server.objects = objects
        command = [program("helm"), "template", "fleet", CHART, "--is-upgrade", "--dry-run=server"]
        command += ["--kubeconfig", kubeconfig, "--namespace", "dunlin"]
        command += ["--kube-version", KUBERNETES, "--disable-openapi-validation"]
        command += ["--values", "-"]
        environment = os.environ | {"KUBECACHEDIR": str(tmp_path / "cache")}
        return subprocess.run(
            command, input=json.dumps(values), capture_output=True, text=True, env=environment
        )

    yield run
    server.shutdown()
    server.server_close()


def installed(release="fleet", **values):
    objects = [o for o in render(**values).values() if o["apiVersion"] == "apps/v1"]
    for one in objects:
        one["metadata"]["annotations"] = {"meta.helm.sh/release-name": release}
    return objects


@pytest.mark.parametrize("name", ["dunlin", "mqtt"])
def test_an_upgrade_without_the_values_does_not_drop_the_database(upgrade, name):
    values = {"components": DATABASE, "fullnameOverride": name}
    live = installed(**values)
    done = upgrade(live, image={"tag": "next"})
    assert done.returncode != 0 and f"the Deployment {name} " in done.stderr, done.stderr
    for permitted in (values, {"confirm": {"removePostgresql": True}}):
        done = upgrade(live, **decided(permitted))
        assert done.returncode == 0, done.stderr


def test_other_deployments_do_not_hinder_an_upgrade(upgrade):
    for live in (
        installed("other", components=DATABASE, fullnameOverride="other"),
        installed(components=["cluster", "rocketmq"], fullnameOverride="former"),
        installed() + installed(components=DATABASE, fullnameOverride="second-subchart"),
    ):
        done = upgrade(live, **decided({}))
        assert done.returncode == 0, done.stderr


def test_only_a_secret_that_belongs_to_the_release_is_part_of_a_revision(upgrade):
    """A rollback would restore it."""

    def rendered(*objects):
        done = upgrade(objects, **decided({}))
        assert done.returncode == 0, done.stderr
        return by_name(done.stdout).get("Secret dunlin-cluster")

    created = rendered()
    assert created["metadata"]["annotations"]["helm.sh/hook"] == "pre-install,pre-upgrade"
    assert rendered(created) is None
    created["metadata"]["annotations"] = {"meta.helm.sh/release-name": "fleet"}
    kept = rendered(created)
    assert kept["metadata"]["annotations"] == {"helm.sh/resource-policy": "keep"}
    assert kept["data"] == created["data"]
